// SPDX-License-Identifier: Apache-2.0

package main

import (
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/nervix-go/nervix/internal/oneshot"
	"github.com/nervix-go/nervix/internal/process"
)

// runFlags are the flags that run and sql share.
type runFlags struct {
	oneshot.Options
	level      logLevel
	guestFlags guestOptions
	memory     stateMemory
}

func runCommand() *cobra.Command {
	var o runFlags
	c := &cobra.Command{
		Use:   "run FILE.nspl",
		Short: "Run a program to the end of its input, without a server",
		Long: `Run a program until its sources reach the end of their input, then print a
summary. The program must end with START.

Without --data, every run reads its sources from the beginning, except that
Kafka consumer groups, message brokers and PostgreSQL slots keep their positions.
Operators that read from those emit what they hold when the run is stopped.
With --data, a run applies any changes to the program and resumes where the
previous run ended.

At the end of the input, windows, reorderers and correlators emit what they
hold. With --data they keep it for the next run, unless --final is given.

Exit codes:
  0  all input was processed, or a signal stopped the run and it drained
  1  a statement was rejected, a source is blocked or unreadable, a sink did not
     finish, a signal interrupted the start, or rows were skipped and none emitted
     (with --strict: any skipped)
  2  invalid command line, or the program starts no ingestor
  3  the data directory is locked, corrupt, too new, or not a Nervix directory`,
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) != 1 {
				return process.Usage("run takes one file")
			}
			return nil
		},
		RunE: func(_ *cobra.Command, args []string) error {
			options, err := o.options()
			if err != nil {
				return err
			}
			return oneshot.RunFile(args[0], options)
		},
	}
	o.addFlags(c)
	return c
}

func (o *runFlags) addFlags(c *cobra.Command) {
	f := c.Flags()
	f.StringVar(&o.Data, "data", "", "data directory (default: a temporary one, removed afterwards)")
	f.BoolVar(&o.Prune, "prune", false, "with --data: drop or rename what the file no longer defines")
	f.BoolVar(&o.Final, "final", false, "with --data: close open windows and emit held rows at the end of the input")
	f.BoolVar(&o.Strict, "strict", false, "exit 1 if any row was skipped because of an error")
	f.BoolVar(&o.Verbose, "verbose", false, "also log INFO messages (implied by --log-format json)")
	f.StringVar(&o.Connectors, "connectors", "",
		"directory of additional or replacement connectors (default: connectors next to this binary)")
	f.StringVar(&o.Secrets, "secrets", "",
		"directory with one file for each {{ secret.NAME }} (default: secrets in the data directory)")
	f.StringVar(&o.FileRoot, "file-root", "", "directory that pipelines may read and write (default: the working directory)")
	f.StringVar(&o.HTTP, "http-listen", "", "TCP address of endpoints (default: none)")
	f.StringVar(&o.HTTPS, "https-listen", "", "TCP address of endpoints whose virtual host has TLS (default: none)")
	f.StringVar(&o.Admin, "admin-listen", "", "TCP address of health, metrics and profiles (default: none)")
	f.Var(&o.level, "log-level", "debug, info, warn or error (default: warn, or info with --verbose)")
	f.StringVar(&o.Format, "format", "text", "text or jsonl")
	f.StringVar(&o.LogFormat, "log-format", "text", "text or json")
	f.DurationVar(&o.DrainTimeout, "drain-timeout", 30*time.Second,
		"how long rows in flight and sink commands may take to finish when stopping")
	f.BoolVar(&o.AllowExec, "allow-exec", false, "allow the pipe connector to run shell commands as this user")
	o.guestFlags.flags(f)
	o.memory.flags(f)
	f.StringVar(&o.CPUProfile, "cpu-profile", "", "write a CPU profile of the daemon to this file")
}

// options validates the flags and returns the options of the run.
func (o *runFlags) options() (oneshot.Options, error) {
	if o.Format != "text" && o.Format != "jsonl" {
		return oneshot.Options{}, process.Usage(fmt.Sprintf("--format %q is unknown: use text or jsonl", o.Format))
	}
	if err := o.guestFlags.check(); err != nil {
		return oneshot.Options{}, err
	}
	options := o.Options
	options.LogLevel = o.level.level
	options.Verbose = o.Verbose || o.level.given
	options.Guests = o.guestFlags.options()
	options.StateMemory = int64(o.memory)
	return options, nil
}
