// SPDX-License-Identifier: Apache-2.0

package main

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/nervix-go/nervix/internal/newconnector"
	"github.com/nervix-go/nervix/internal/process"
)

func connectorInitCommand() *cobra.Command {
	var p newconnector.Project
	c := &cobra.Command{
		Use:   "init DIRECTORY",
		Short: "Create the project of a new connector",
		Long: `Creates a working source and sink in DIRECTORY, whose name becomes their kind.
In it, "make try" runs a query through them, and "make verify" checks them.`,
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) != 1 {
				return process.Usage("specify one directory, such as: nervixd connector init shop")
			}
			return nil
		},
		RunE: func(_ *cobra.Command, args []string) error {
			p.Directory = args[0]
			return initConnector(p)
		},
	}
	f := c.Flags()
	f.StringVar(&p.Language, "language", "go", "go or python")
	f.StringVar(&p.Checkout, "checkout", "", "a clone of Nervix whose SDK to use (default: download the latest)")
	return c
}

func initConnector(p newconnector.Project) error {
	files, err := p.Files()
	if err != nil {
		return process.Usage(err.Error())
	}
	if err := newconnector.Write(p.Directory, files); err != nil {
		return err
	}
	fmt.Fprintf(process.Stderr, "created %s; run \"make try\" and \"make verify\" in it\n", p.Directory)
	return nil
}
