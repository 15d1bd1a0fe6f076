// SPDX-License-Identifier: Apache-2.0

package main

import (
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/nervix-go/nervix/client"
	"github.com/nervix-go/nervix/host/nspl/complete"
	"github.com/nervix-go/nervix/internal/cli"
	"github.com/nervix-go/nervix/internal/cli/shell"
)

const consoleHelp = `Print the address of the node's web console and a login code.

The code logs in as the user of the context file. It works once, within 60 seconds, and only at the
printed address. --format jsonl prints {"url","code","valid_seconds"}.`

func consoleCommand(t cli.Terminal, o *cli.Options) *cobra.Command {
	return &cobra.Command{
		Use:   "console",
		Short: "Print the web console's address and a login code",
		Long:  consoleHelp,
		Args:  none("console takes no arguments"),
		RunE: func(cmd *cobra.Command, _ []string) error {
			c, err := cli.Connect(cmd.Context(), t, *o)
			if err != nil {
				return err
			}
			defer func() { _ = c.Close() }()
			login, err := c.ConsoleLogin(cmd.Context())
			switch {
			case errors.Is(err, client.ErrRejected):
				return cli.Exitf(cli.ExitFailed,
					"node %s has no console\n  hint: start it with --console-listen and a free address", c.Node())
			case err != nil:
				return cli.Exitf(cli.ExitConnect, "%v", err)
			case o.Format == cli.FormatJSONL:
				return cli.WriteJSONLine(t.Out, login)
			}
			_, err = fmt.Fprintf(t.Out, "console: %s\nlogin code: %s (single use, valid for %d s)\n",
				login.URL, login.Code, login.ValidSeconds)
			return err
		},
	}
}

// addSuggest adds --suggest and its companions to the root command.
func addSuggest(root *cobra.Command, t cli.Terminal, o *cli.Options) {
	var r complete.Request
	flags, run := root.Flags(), root.RunE
	flags.StringVar(&r.Text, "suggest", "", "print the completions of this NSPL `TEXT` as JSON; names need a node")
	flags.IntVar(&r.Cursor, "cursor", 0, "byte offset in the text of --suggest (default: its end)")
	flags.StringVar(&r.Continuation, "continuation", "", "continuation from the previous page of --suggest")
	root.RunE = func(cmd *cobra.Command, args []string) error {
		switch suggests := flags.Changed("suggest"); {
		case !suggests && (flags.Changed("cursor") || flags.Changed("continuation")):
			return cli.Usage("--cursor and --continuation need --suggest")
		case !suggests:
			return run(cmd, args)
		case len(o.Commands)+len(o.Files) > 0:
			return cli.Usage("--suggest cannot be combined with -c or -f")
		case !flags.Changed("cursor"):
			r.Cursor = len(r.Text)
		}
		r.Domain = o.Domain
		return shell.PrintSuggestions(cmd.Context(), t, *o, r)
	}
}
