// SPDX-License-Identifier: Apache-2.0

package main

import (
	_ "embed"
	"io"

	"github.com/spf13/cobra"

	"github.com/nervix-go/nervix/host/expr"
	"github.com/nervix-go/nervix/internal/cli"
	"github.com/nervix-go/nervix/internal/cli/functions"
)

//go:embed functions_head.txt
var functionsHead string

func functionsCommand(t cli.Terminal, o *cli.Options) *cobra.Command {
	var markdown bool
	c := &cobra.Command{
		Use:     "functions [NAME]",
		Short:   "List the built-in functions, or describe one",
		Example: "  nervix functions regexp_replace",
		RunE: func(_ *cobra.Command, args []string) error {
			list, err := functions.Find(args)
			if err != nil {
				return err
			}
			if markdown {
				_, err = io.WriteString(t.Out, functionsHead+functions.Page(list))
				return err
			}
			for _, f := range list {
				if err := functions.Explain(t.Out, f, o.Format); err != nil {
					return err
				}
			}
			return nil
		},
		ValidArgs: expr.FunctionNames(),
	}
	c.Flags().BoolVar(&markdown, "markdown", false, "print the reference page as Markdown")
	return c
}
