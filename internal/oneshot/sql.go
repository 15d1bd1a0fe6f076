// SPDX-License-Identifier: Apache-2.0

package oneshot

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/control"
	"github.com/nervix-go/nervix/host/control/planner"
	"github.com/nervix-go/nervix/host/flow/budget"
	"github.com/nervix-go/nervix/host/kernel/plain"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/internal/desired"
	"github.com/nervix-go/nervix/internal/process"
	"github.com/nervix-go/nervix/internal/resultset"
	"github.com/nervix-go/nervix/internal/scaffold"
	"github.com/nervix-go/nervix/internal/sqlscript"
)

// sqlSampleBytes is how much text is examined for each quoted path without --sample-all.
const sqlSampleBytes = 16 << 20

// SQLOptions configure RunSQL.
type SQLOptions struct {
	Options
	File      string // names the script in messages; may be empty
	Changes   bool   // print the changes of an updating query, not its final rows
	SampleAll bool   // infer columns from all rows
	Dates     bool   // print a DATE without a time of day
	CSV       bool
	// EscapeFormulas applies to the output of CSV.
	EscapeFormulas bool
	// Input applies to the CSV files behind quoted paths.
	Input scaffold.CSVOptions
	Pace  sqlscript.Pace
}

// RunSQL runs a script as RunFile does, and prints the rows of its last query.
func RunSQL(text string, o SQLOptions) error {
	budget.DelayFirstCollection()
	status := process.NewStatusLine(o.LogFormat)
	resumable := o.Data != ""
	confined := o.FileRoot != ""
	log, err := o.resolve(status.Share(os.Stderr))
	if err != nil {
		return err
	}
	process.Stderr = status.Share(process.Stderr)
	expansion := sqlscript.Options{Directory: o.FileRoot, Confined: confined, Changes: o.Changes, CSV: o.Input, Dates: o.Dates}
	if !o.SampleAll {
		expansion.SampleBytes = sqlSampleBytes
	}
	if !resumable { // another constant would make it another query in each run
		expansion.StartTime = time.Unix(0, osclock.UTC().NS())
	}
	expansion.Pace = o.Pace
	expansion.Connectors = o.offlineConnectors()
	expansion.Sources = o.sourceDescriber(log)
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
		return o.printColumns(described.Columns())
	}
	program, errs := sqlscript.Expand(r.source, expansion)
	if len(errs) == 0 {
		errs = program.Locate(needServer(program.Statements))
	}
	if len(errs) > 0 {
		return r.refuse(errs)
	}
	if len(program.Tables) == 0 && o.Input != (scaffold.CSVOptions{}) {
		return process.Usage("--encoding, --header and --no-header apply to quoted paths; " +
			"for a declared table, write ENCODING or HEADER in a CSV wire schema")
	}
	for _, t := range program.Tables {
		printInferenceNotes(t)
	}
	if program.EndsWithDescribe() {
		return o.printColumns(program.Columns())
	}
	r.source = program.Text
	r.sql = &sqlRun{Program: program, status: status, csv: o.CSV, escapeFormulas: o.EscapeFormulas}
	if err := r.sql.compareInputs(o); err != nil {
		return err
	}
	defer r.sql.inputs.firstSums.Wait()
	o.FileRoot = program.FileRoot
	o.Quiet = o.Quiet && (program.Plan != nil || program.EndsWithExplain())
	run := func(stdout *os.File) error {
		o.stdout = stdout
		return r.run(cmp.Or(o.File, "the script"), program.Statements, o.Options)
	}
	if program.Plan == nil && o.CSV {
		return process.Usage("--csv needs a query as the last statement; in an emitter, write ENCODE CSV")
	}
	if program.Plan == nil && o.Dates {
		return process.Usage("--dates needs a query as the last statement; in an emitter, write ENCODE JSON WITH DATES")
	}
	if program.Plan == nil {
		return run(nil)
	}
	o.piped.Store(true)
	r.sql.findUnprinted(o.Data)
	r.sql.mayQuery = r.sql.suitsQuery(o)
	return r.sql.printResult(run)
}

func (o SQLOptions) printColumns(columns []scaffold.SQLColumn) error {
	return sqlscript.PrintColumns(os.Stdout, columns, resultset.Options{
		Table: !o.CSV && process.IsTerminal(os.Stdout), CSV: o.CSV, EscapeFormulas: o.EscapeFormulas,
	})
}

func printInferenceNotes(t *sqlscript.Table) {
	for _, note := range t.Notes {
		fmt.Fprintf(process.Stderr, "note: %s: %s\n", t.Path, note)
	}
}

// offlineConnectors returns the descriptors of the connectors that the node will load.
func (o Options) offlineConnectors() planner.Connectors {
	self, _ := os.Executable()
	dir := cmp.Or(o.Connectors, filepath.Join(filepath.Dir(self), "connectors"))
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
	w := process.Stderr
	if r.sql.Plan == nil {
		w = plain.Writer{To: os.Stdout}
	}
	_, err := fmt.Fprintln(w, strings.TrimRight(out.Text, "\n"))
	return err
}
