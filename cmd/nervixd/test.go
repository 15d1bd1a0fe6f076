// SPDX-License-Identifier: Apache-2.0

package main

import (
	"time"

	"github.com/spf13/cobra"

	"github.com/nervix-go/nervix/internal/casetest"
	"github.com/nervix-go/nervix/internal/process"
)

func testCommand() *cobra.Command {
	var o casetest.Suite
	c := &cobra.Command{
		Use:   "test PROGRAM.nspl [CASES...]",
		Short: "Test a program with simulated sources, sinks and time",
		Long: `Run a program against case files. Its sources, sinks and clock are simulated,
so it needs no server, secret or input file. CASES are files, or directories
with *.case files. The default is PROGRAM.case. A program without CREATE DOMAIN
runs in the domain sql, as under nervixd sql.

A case file lists steps. Rows are indented below their step:

  case Drops a repeated job
  feed reader
    {"job":1}
    {"job":1}
  advance 1h
  restart
  expect writer
    {"job":1}

Exit codes:
  0  all cases passed, or were updated
  1  a case failed
  2  the command line, the program or a case file is invalid`,
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) == 0 {
				return process.Usage("test takes a program and its case files")
			}
			return nil
		},
		RunE: func(_ *cobra.Command, args []string) error { return o.Run(args[0], args[1:]) },
	}
	f := c.Flags()
	f.BoolVar(&o.Update, "update", false, "rewrite the rows of the expect steps that do not match")
	f.StringVar(&o.JUnit, "junit", "", "write a JUnit XML report to this file")
	f.StringVar(&o.Pattern, "run", "", "run only the cases whose name matches this regular expression")
	f.DurationVar(&o.Timeout, "timeout", 30*time.Second, "elapsed time that one row or timer may take")
	f.StringVar(&o.Connectors, "connectors", "",
		"directory of additional connectors, for their options (default: connectors next to this binary)")
	onnxLibraryFlag(f, &o.ONNXLibrary)
	return c
}
