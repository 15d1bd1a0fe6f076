// SPDX-License-Identifier: Apache-2.0

package main

import (
	"github.com/spf13/cobra"

	"github.com/nervix-go/nervix/internal/cli"
	"github.com/nervix-go/nervix/internal/cli/runner"
)

const checkHelp = `check validates a program without a server. Pass - to read standard input.

It checks syntax, names, types, routes, cycles, transactions and the selected domain. Validation of a
domain stops at its first invalid statement. Warnings point out likely mistakes, such as a field that
stays null or a relay without a reader, and statements that depend on objects outside the file.

It does not open input files or WASM modules. Options of connectors that are not built in are
validated only with --connectors.

Exit codes: 0 valid, even with warnings; 1 invalid; 2 usage or syntax error.`

func checkCommand(t cli.Terminal, o *cli.Options) *cobra.Command {
	var folder string
	c := &cobra.Command{
		Use:   "check FILE",
		Short: "Validate a program offline",
		Long:  checkHelp,
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) != 1 {
				return cli.Usage("check takes one file")
			}
			return nil
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := cli.ExitOnSignal(cmd.Context()); err != nil {
				return err
			}
			return runner.Check(t, *o, args[0], folder)
		},
	}
	c.Flags().StringVar(&folder, "connectors", "", "directory of connectors, used to validate their options and metadata")
	return c
}
