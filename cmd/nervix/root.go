// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/nervix-go/nervix/internal/cli"
	"github.com/nervix-go/nervix/internal/cli/runner"
	"github.com/nervix-go/nervix/internal/cli/shell"
)

const rootHelp = `nervix runs SQL on a Nervix server. On a terminal, without -c or -f, it opens a shell.
Start a server with "nervixd serve --data data", and then:

  export NERVIX_CONTEXT=data/context.json
  nervix -c 'CREATE DATABASE shop'
  export NERVIX_DOMAIN=shop
  nervix -c 'CREATE TABLE orders (id BIGINT PRIMARY KEY, amount BIGINT)'
  nervix -c 'CREATE VIEW revenue AS SELECT sum(amount) AS total FROM orders'
  nervix -c 'INSERT INTO orders VALUES (1, 12)' -c 'SELECT * FROM revenue'

A database is also called a domain. To query files without a server, use "nervixd sql".

The context file has the server address, CA certificate, user and password. It is taken from --context,
then NERVIX_CONTEXT, then nervix/context.json in the user's configuration directory.

A script can mix SQL and NSPL, and nothing is sent if it has a syntax error. USE selects the database
for later statements. A transaction that is still open at the end is rolled back. In a file,
{{ env.NAME }} in CONFIG and connector options is replaced by that environment variable.

--atomic runs all statements in one transaction on --domain. The script must not contain BEGIN, COMMIT,
REVERT, USE or CREATE DOMAIN. Consecutive definition changes are atomic, but a failed START does not
undo the changes before it.

After exit code 3, the outcome is unknown. A write may still appear after you have read the rows,
so repeat it only if that is harmless, as when it inserts a unique key. Resend any other
statement within 15 minutes, with the same domain and the printed --reference; it takes effect only once.

Every flag has an environment variable: NERVIX_DOMAIN sets --domain, and NERVIX_BACKUP_EVERY sets
--every of the command backup. Flags take precedence, and empty variables are ignored.

Exit codes: 0 done; 1 rejected or failed; 2 usage or syntax error; 3 outcome unknown; 4 cannot connect;
5 authentication failed.`

const rootExample = `  nervix --domain shop -c 'SHOW VIEWS' -c 'DESCRIBE VIEW revenue'
  nervix --domain shop subscribe --snapshot revenue
  nervix --domain shop export > shop.sql
  nervix apply --refuse-loss shop.sql`

func rootCommand(t cli.Terminal) *cobra.Command {
	var o cli.Options
	root := &cobra.Command{
		Use:                        "nervix [flags] [-c TEXT ... | -f FILE | -f -]",
		Short:                      "Nervix command line client",
		Long:                       rootHelp,
		Example:                    rootExample,
		SilenceErrors:              true,
		SilenceUsage:               true,
		SuggestionsMinimumDistance: 2,
		Args:                       unknownCommand,
		PersistentPreRunE:          func(cmd *cobra.Command, _ []string) error { return checkFormat(o.Format, cmd.Name()) },
		RunE:                       func(cmd *cobra.Command, _ []string) error { return runRoot(cmd.Context(), t, o) },
	}
	shared := root.PersistentFlags()
	shared.StringVar(&o.Context, "context", "", "context file")
	shared.StringVar(&o.Domain, "domain", "", "database to use, until a USE statement selects another")
	shared.StringVar(&o.Format, "format", cli.FormatTable, "output format: table, or jsonl for one JSON object per statement")
	own := root.Flags()
	own.StringVar(&o.OnError, "on-error", "stop", "stop or continue after a statement fails")
	own.StringVar(&o.Reference, "reference", "", "idempotency key for retrying a statement whose outcome is unknown")
	own.BoolVar(&o.Atomic, "atomic", false, "wrap the statements in one transaction")
	own.StringArrayVarP(&o.Commands, "command", "c", nil,
		"statements to run; repeatable (visible in ps: pass passwords with -f -)")
	own.StringArrayVarP(&o.Files, "file", "f", nil, "file of statements, - for standard input")
	root.AddCommand(statusCommand(t, &o), checkCommand(t, &o), domainClockCommand(t, &o), uploadCommand(t, &o),
		versionCommand(t, &o))
	root.AddCommand(applyCommand(t, &o), exportCommand(t, &o), graphCommand(t, &o), functionsCommand(t, &o), initCommand(t))
	root.AddCommand(subscribeCommand(t, &o), backupCommand(t, &o), restoreCommand(t, &o), consoleCommand(t, &o))
	addSuggest(root, t, &o)
	root.Version = version // makes the flag --version
	root.SetVersionTemplate(thisVersion().line())
	root.SetOut(t.Out)
	root.SetErr(t.Err)
	root.InitDefaultCompletionCmd() // by itself it answers an unknown shell with its help and success
	if c, _, err := root.Find([]string{"completion"}); err == nil {
		c.Args = cobra.ArbitraryArgs
		c.RunE = func(*cobra.Command, []string) error { return cli.Usage("name a shell: bash, zsh, fish or powershell") }
	}
	root.SetFlagErrorFunc(func(c *cobra.Command, err error) error {
		if words := c.Flags().Args(); c == root && len(words) > 0 {
			return unknownCommand(root, words) // the flag is one of the command that was meant
		}
		text, _, _ := strings.Cut(err.Error(), " in -") // what follows quotes the whole argument
		return cli.Usage(text)
	})
	return root
}

// unknownCommand refuses what is no command, and names those that it resembles.
func unknownCommand(root *cobra.Command, args []string) error {
	if len(args) == 0 {
		return nil
	}
	switch args[0] {
	case "run":
		return cli.Exitf(cli.ExitUsage, "run is a command of nervixd: use `nervixd run FILE` to run a program without a server, "+
			"or `nervix apply FILE` to deploy it to a server")
	case "serve", "dev":
		return cli.Exitf(cli.ExitUsage, "%s is a command of nervixd: use `nervixd serve --data DIR`", args[0])
	}
	if near := root.SuggestionsFor(args[0]); len(near) > 0 {
		return cli.Usage("unknown command: did you mean " + strings.Join(near, " or ") + "?")
	}
	var names []string
	for _, c := range root.Commands() {
		names = append(names, c.Name())
	}
	return cli.Usage("unexpected argument: pass statements with -c TEXT or -f FILE, and the commands are " +
		strings.Join(names, ", "))
}

// none refuses positional arguments without quoting them.
func none(text string) cobra.PositionalArgs {
	return func(_ *cobra.Command, args []string) error {
		if len(args) > 0 {
			return cli.Usage("unexpected argument: " + text)
		}
		return nil
	}
}

func checkFormat(format, command string) error {
	if format == cli.FormatTable || format == cli.FormatJSONL || command == "version" && format == "json" {
		return nil
	}
	return cli.Usage(fmt.Sprintf("--format %q is unknown: use table or jsonl", format))
}

// runRoot is nervix without a command.
func runRoot(ctx context.Context, t cli.Terminal, o cli.Options) error {
	if o.OnError != "stop" && o.OnError != "continue" {
		return cli.Usage(fmt.Sprintf("--on-error %q is unknown: use stop or continue", o.OnError))
	}
	if o.Atomic && o.OnError == "continue" {
		return cli.Usage("--atomic applies all statements or none, so --on-error continue cannot be used with it")
	}
	for i, command := range o.Commands {
		if statements, ok := shell.ExpandShorthand(command); ok {
			o.Commands[i] = statements
		}
	}
	if len(o.Commands)+len(o.Files) == 0 && shell.Interactive(t) {
		return shell.Run(ctx, t, o)
	}
	return runner.Run(ctx, t, o)
}
