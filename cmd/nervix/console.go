// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/nervix-go/nervix/client"
	"github.com/nervix-go/nervix/host/nspl/complete"
)

const consoleHelp = `Print the address of the node's web console and a login code.

The code logs in as the user of the context file. It works once, within 60 seconds, and only at the
printed address. --format jsonl prints {"url","code","valid_seconds"}.`

func consoleCommand(t terminal, o *options) *cobra.Command {
	return &cobra.Command{
		Use:   "console",
		Short: "Print the web console's address and a login code",
		Long:  consoleHelp,
		Args:  none("console takes no arguments"),
		RunE: func(cmd *cobra.Command, _ []string) error {
			c, err := connect(cmd.Context(), t, *o)
			if err != nil {
				return err
			}
			defer func() { _ = c.Close() }()
			login, err := c.ConsoleLogin(cmd.Context())
			switch {
			case errors.Is(err, client.ErrRejected):
				return exit(exitFailed,
					"node %s has no console\n  hint: start it with --console-listen and a free address", c.Node())
			case err != nil:
				return exit(exitConnect, "%v", err)
			case o.format == formatJSONL:
				return writeLine(t.out, login)
			}
			_, err = fmt.Fprintf(t.out, "console: %s\nlogin code: %s (single use, valid for %d s)\n",
				login.URL, login.Code, login.ValidSeconds)
			return err
		},
	}
}

// addSuggest adds --suggest and its companions to the root command.
func addSuggest(root *cobra.Command, t terminal, o *options) {
	var r complete.Request
	flags, run := root.Flags(), root.RunE
	flags.StringVar(&r.Text, "suggest", "", "print the completions of this NSPL `TEXT` as JSON; names need a node")
	flags.IntVar(&r.Cursor, "cursor", 0, "byte offset in the text of --suggest (default: its end)")
	flags.StringVar(&r.Continuation, "continuation", "", "continuation from the previous page of --suggest")
	root.RunE = func(cmd *cobra.Command, args []string) error {
		switch suggests := flags.Changed("suggest"); {
		case !suggests && (flags.Changed("cursor") || flags.Changed("continuation")):
			return usage("--cursor and --continuation need --suggest")
		case !suggests:
			return run(cmd, args)
		case len(o.commands)+len(o.files) > 0:
			return usage("--suggest cannot be combined with -c or -f")
		case !flags.Changed("cursor"):
			r.Cursor = len(r.Text)
		}
		r.Domain = o.domain
		return printSuggestions(cmd.Context(), t, *o, r)
	}
}

// printSuggestions prints the node's candidates, or only the keywords if there is no node to ask.
func printSuggestions(ctx context.Context, t terminal, o options, r complete.Request) error {
	result, err := complete.Suggest(r, nil)
	if err != nil {
		return usage(err.Error())
	}
	var c *client.Client
	path, login, err := readContext(t, o)
	switch {
	case err == nil:
		c, err = dial(ctx, path, login)
	case o.context == "":
		return writeLine(t.out, result)
	default:
		err = badContext(err)
	}
	if err == nil {
		defer func() { _ = c.Close() }()
		var online complete.Result
		if online, err = c.Suggest(ctx, r); err == nil {
			return writeLine(t.out, online)
		}
	}
	printer{terminal: t}.notef("names are missing: %v", err)
	if result.Status == complete.MissingContext {
		result.Status = complete.LookupFailed
	}
	return writeLine(t.out, result)
}
