// SPDX-License-Identifier: Apache-2.0

package main

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/spf13/cobra"

	"github.com/nervix-go/nervix/host/control"
	"github.com/nervix-go/nervix/host/control/planner"
	"github.com/nervix-go/nervix/host/kernel/plain"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/internal/desired"
	"github.com/nervix-go/nervix/internal/resultset"
	"github.com/nervix-go/nervix/internal/sqlscript"
)

// sqlSampleBytes is how much text is examined for each quoted path without --sample-all.
const sqlSampleBytes = 16 << 20

const sqlHelp = `Run SQL and NSPL statements without a server. The domain sql and START are
implied. If the last statement is a query, its rows are printed: as a table on
a terminal, and otherwise as NDJSON. --csv prints them as CSV.

A quoted path can stand for a table. It names a JSON, CSV, Parquet or Avro file,
compressed or not, or a glob. Its columns are inferred from 16 MiB of text. If a
later row does not fit them, it is reported and the exit code is 1.
DESCRIBE 'path' prints the columns.

Over sources that end, an updating query prints its final rows, and ORDER BY
sorts any result. Over other sources, or with --changes, it prints each insert,
update and delete. With --data, the next run reads only new input: an updating
query then prints all its rows, and an append-only query the new ones.

The summary goes to standard output, or to standard error if a query or an
emitter prints rows. After a query it is printed only if input was skipped, or
with --verbose or --format. Exit codes are those of nervixd run.`

type sqlOptions struct {
	runOptions
	file                    string
	changes, sampleAll, csv bool
}

func sqlCommand() *cobra.Command {
	o := sqlOptions{runOptions: runOptions{piped: new(atomic.Bool)}}
	c := &cobra.Command{
		Use:     "sql (TEXT | -f FILE)",
		Short:   "Run a SQL query over files or streams, without a server",
		Long:    sqlHelp,
		Example: `  nervixd sql "SELECT sensor, AVG(temp) AS mean FROM 'readings.csv' GROUP BY sensor"`,
		RunE: func(c *cobra.Command, args []string) error {
			text, err := o.script(args)
			if err != nil {
				return err
			}
			if o.format == "csv" {
				return usage("--format applies to the summary; for rows as CSV, write --csv")
			}
			o.quiet = !o.verbose && !c.Flags().Changed("format")
			return runSQL(text, o)
		},
	}
	o.addFlags(c)
	f := c.Flags()
	f.StringVarP(&o.file, "file", "f", "", "read the statements from this file, or from standard input for -")
	f.BoolVar(&o.changes, "changes", false, "print the changes of an updating query instead of its final rows")
	f.BoolVar(&o.csv, "csv", false, "print the rows of the query as CSV with a header")
	f.BoolVar(&o.sampleAll, "sample-all", false, "infer the columns of quoted paths from all their rows")
	return c
}

// protectSQLComments keeps a script that begins with a -- comment from being parsed as a flag, by
// putting a space before it. Unlike a flag, it has several lines and white space before any =.
func protectSQLComments(args []string) []string {
	args = slices.Clone(args)
	for i, arg := range args {
		name, _, _ := strings.Cut(arg, "=")
		isComment := strings.HasPrefix(arg, "--") && strings.Contains(arg, "\n") && strings.ContainsAny(name, " \n")
		if args[0] == "sql" && isComment {
			args[i] = " " + arg
		}
	}
	return args
}

// script returns the statements that the command line gives.
func (o sqlOptions) script(args []string) (string, error) {
	var text []byte
	var err error
	switch {
	case len(args) > 1, (len(args) == 1) == (o.file != ""):
		return "", usage("sql takes its statements as one quoted argument, or with -f FILE")
	case o.file == "-":
		text, err = io.ReadAll(os.Stdin)
	case o.file != "":
		text, err = os.ReadFile(o.file)
	case strings.HasSuffix(args[0], ".sql") && !strings.ContainsAny(args[0], " \n"):
		return "", usage("to run a file, write -f " + args[0])
	default:
		return args[0], nil
	}
	return string(text), err
}

func runSQL(text string, o sqlOptions) error {
	status := newStatusLine(o.logFormat)
	confined := o.fileRoot != ""
	log, err := o.resolve(status.share(os.Stderr))
	if err != nil {
		return err
	}
	stderr = status.share(stderr)
	expansion := sqlscript.Options{Directory: o.fileRoot, Confined: confined, Changes: o.changes}
	if !o.sampleAll {
		expansion.SampleBytes = sqlSampleBytes
	}
	expansion.Connectors = o.offlineConnectors()
	r := &fileRun{log: log}
	if errs := r.setProgram(text); len(errs) > 0 {
		return r.refuse(errs)
	}
	described, errs := sqlscript.Describe(r.source, expansion)
	if len(errs) > 0 {
		return r.refuse(errs)
	}
	if described != nil {
		printInferenceNotes(described)
		return printColumns(described, o.csv)
	}
	program, errs := sqlscript.Expand(r.source, expansion)
	if len(errs) == 0 {
		errs = program.Locate(needServer(program.Statements))
	}
	if len(errs) > 0 {
		return r.refuse(errs)
	}
	for _, t := range program.Tables {
		printInferenceNotes(t)
	}
	r.source, r.sql = program.Text, &sqlRun{Program: program, status: status, csv: o.csv}
	o.fileRoot = program.FileRoot
	o.quiet = o.quiet && program.Plan != nil
	run := func(stdout *os.File) error {
		o.stdout = stdout
		return r.run(cmp.Or(o.file, "the script"), program.Statements, o.runOptions)
	}
	if program.Plan == nil && o.csv {
		return usage("--csv needs a query as the last statement; in an emitter, write ENCODE CSV")
	}
	if program.Plan == nil {
		return run(nil)
	}
	o.piped.Store(true)
	return r.sql.printResult(run)
}

func printInferenceNotes(t *sqlscript.Table) {
	for _, note := range t.Notes {
		fmt.Fprintf(stderr, "note: %s: %s\n", t.Path, note)
	}
}

// printColumns prints the columns of a table as the rows of a result.
func printColumns(t *sqlscript.Table, csv bool) error {
	var rows bytes.Buffer
	encoder := json.NewEncoder(&rows)
	encoder.SetEscapeHTML(false)
	for _, column := range t.Columns() {
		if err := encoder.Encode(column); err != nil {
			return err
		}
	}
	printer := resultset.NewPrinter(os.Stdout, resultset.Options{
		Table: !csv && isTerminal(os.Stdout), CSV: csv,
		Columns: []resultset.Column{{Name: "column_name"}, {Name: "column_type"}},
	})
	defer printer.Close()
	if err := printer.Consume(&rows); err != nil {
		return err
	}
	if err := printer.Finish(); err != nil {
		return err
	}
	return printer.Flush()
}

// offlineConnectors returns the descriptors of the connectors that the node will load.
func (o runOptions) offlineConnectors() planner.Connectors {
	self, _ := os.Executable()
	dir := cmp.Or(o.connectors, filepath.Join(filepath.Dir(self), "connectors"))
	all, err := desired.Connectors(os.DirFS(dir))
	if err != nil { // the node reports it, if it matters
		all, _ = desired.Connectors(nil)
	}
	return all
}

// printAnswer executes a statement such as EXPLAIN or DESCRIBE, and prints its answer.
func (r *fileRun) printAnswer(ctx context.Context, s ast.Statement) error {
	at := s.Where()
	out := r.node.Control().Execute(ctx, control.Request{
		User: r.node.Operator(), Domain: r.domain, Text: r.source[at.Offset:at.End()], Transaction: r.transaction,
	})
	if out.Disposition != control.Completed {
		return r.refuse(out.Diagnostics.Shift(at.Offset))
	}
	w := stderr
	if r.sql.Plan == nil {
		w = plain.Writer{To: os.Stdout}
	}
	_, err := fmt.Fprintln(w, strings.TrimRight(out.Text, "\n"))
	return err
}
