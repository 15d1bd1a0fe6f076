// SPDX-License-Identifier: Apache-2.0

package main

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/kernel/plain"
	"github.com/nervix-go/nervix/internal/process"
	"github.com/nervix-go/nervix/plugins/descriptor"
	"github.com/nervix-go/nervix/plugins/supervise"
	"github.com/nervix-go/nervix/plugins/verify"
)

type verifyOptions struct {
	config, format, fileRoot, secrets string
	timeout                           time.Duration
}

func connectorCommand() *cobra.Command {
	var o verifyOptions
	c := &cobra.Command{
		Use:   "verify BINARY --config FILE",
		Short: "Check a connector against the system behind it",
		Long: `Runs the conformance suite on a connector: it reads, rejects, resumes and writes
test records, and kills the connector in between. Use a topic, table or file
made for the purpose.

FILE is a JSON object:
  kind            the connector's kind
  client          the CONFIG of its client
  source, sink    the options of each side to check
  feed            a command that makes each line of its input a source record
  read            a command that prints the records that the sink has written
  values          optional constants for the VALUES that the sink declares

These optional keys add checks:
  key             the primary key of the sink's table, a text column
  expire          a command that removes the source's unread records
  corrupt         a command that adds a record that the source cannot read
  reject          a text for which the sink's system refuses a record
  break, repair   commands that make the sink's system refuse all writes, and
                  accept them again

A sink without payloads, such as postgres, writes each record to the column
"payload". Each trait that the connector declares is checked, or listed as
unchecked.

Exit codes:
  0  all checks hold or do not apply
  1  a check fails
  2  invalid command line or FILE, or BINARY is not such a connector`,
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) != 1 || o.config == "" {
				return process.Usage("specify one connector program and --config FILE")
			}
			return nil
		},
		RunE: func(_ *cobra.Command, args []string) error { return verifyConnector(args[0], o) },
	}
	f := c.Flags()
	f.StringVar(&o.config, "config", "", "JSON file that says how to reach the system (required)")
	f.StringVar(&o.format, "format", "text", "text or jsonl")
	f.StringVar(&o.fileRoot, "file-root", "", "directory that the connector may read and write "+
		"(default: the client's root if absolute, else the working directory)")
	f.StringVar(&o.secrets, "secrets", "secrets", "directory with one file for each {{ secret.NAME }}")
	f.DurationVar(&o.timeout, "timeout", 30*time.Second, "how long each check may take")
	parent := &cobra.Command{Use: "connector", Short: "Create and check connectors", RunE: noCommand}
	parent.AddCommand(connectorInitCommand(), c)
	return parent
}

func verifyConnector(program string, o verifyOptions) error {
	if o.format != "text" && o.format != "jsonl" {
		return process.Usage(fmt.Sprintf("--format %q is unknown: use text or jsonl", o.format))
	}
	text, err := os.ReadFile(o.config)
	if err != nil {
		return process.Usage(err.Error())
	}
	config, err := verify.ParseConfig(text)
	if err != nil {
		return process.Usage(o.config + ": " + err.Error())
	}
	if root := config.Client[descriptor.Root]; o.fileRoot == "" && filepath.IsAbs(root) {
		o.fileRoot = root
	}
	if o.fileRoot, err = process.ResolveFileRoot(o.fileRoot); err != nil {
		return err
	}
	if _, err := os.Stat(program); err != nil {
		installed, _ := exec.LookPath(program)
		program = cmp.Or(installed, program)
	}
	ctx, stop := process.StopSignals()
	defer stop()
	loading, cancel := osclock.WithTimeout(ctx, o.timeout)
	defer cancel()
	installed, err := verify.Load(loading, program, config.Kind)
	if err != nil {
		return process.Usage(program + ": " + err.Error())
	}
	// The findings repeat what matters from the log, and the kills would fill it with expected errors.
	log := slog.New(slog.DiscardHandler)
	host := supervise.New(supervise.Options{
		Connectors: map[string]supervise.Installed{config.Kind: installed},
		FileRoot:   o.fileRoot, Secrets: supervise.NewSecrets(o.secrets), Log: log,
	})
	defer host.Close(context.Background())
	report := verify.Run(ctx, host, config, o.timeout)
	if err := report.Write(plain.Writer{To: os.Stdout}, o.format); err != nil {
		return err
	}
	fmt.Fprintf(process.Stderr, "%s: %s\n", program, report.Summary())
	if report.Failed() > 0 {
		return process.ReportedError{}
	}
	return nil
}
