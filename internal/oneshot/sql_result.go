// SPDX-License-Identifier: Apache-2.0

package oneshot

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/engine"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/parse"
	"github.com/nervix-go/nervix/host/operator/joinfilter"
	"github.com/nervix-go/nervix/host/session/script"
	"github.com/nervix-go/nervix/internal/process"
	"github.com/nervix-go/nervix/internal/resultset"
	"github.com/nervix-go/nervix/internal/sqlscript"
)

// refreshEvery is how often buffered rows and the progress are printed.
const refreshEvery = 250 * time.Millisecond

var errNoResult = errors.New("interrupted before the result was complete; --changes prints rows as they change")

// sqlRun is what `nervixd sql` adds to a run.
type sqlRun struct {
	*sqlscript.Program
	status         *process.StatusLine
	csv            bool
	escapeFormulas bool
	// printer is nil if the rows go directly to standard output. Otherwise satisfied is closed when it
	// takes no more of them.
	printer   *resultset.Printer
	satisfied chan struct{}
	// complete reports that the printer was sent the whole result.
	complete  bool
	unprinted unprintedMarker
	inputs    inputLedger
	// order is the argument of OrderTables, or nil.
	order map[ident.Name]joinfilter.Input
	// mayQuery is the result of suitsQuery.
	mayQuery bool
	// resumed reports that the result includes what earlier runs have read.
	resumed bool
}

// withholds reports whether no row can be printed before the end of the input.
func (s *sqlRun) withholds() bool {
	return s.CreateOutput != "" || s.Plan != nil && s.Plan.Order != nil
}

// printResult calls run with the file to which the emitter of the query must write, and prints the rows.
func (s *sqlRun) printResult(run func(stdout *os.File) error) error {
	table := !s.csv && process.IsTerminal(os.Stdout)
	options := sqlscript.ResultOptions(s.Program)
	if !table && !s.csv && !s.withholds() && s.Plan.Limit == nil && !options.HasTuples() {
		err := run(os.Stdout)
		return errors.Join(err, s.unprinted.remove())
	}
	rows, emitted, err := os.Pipe()
	if err != nil {
		return err
	}
	defer rows.Close()
	options.Table = table
	options.CSV = s.csv
	options.EscapeFormulas = s.escapeFormulas
	s.printer = resultset.NewPrinter(s.status.Share(os.Stdout), options)
	defer s.printer.Close()
	s.satisfied = make(chan struct{})
	var printErr error
	var reader sync.WaitGroup
	reader.Go(func() {
		printErr = s.printer.Consume(rows)
		close(s.satisfied)
		_, _ = io.Copy(io.Discard, rows) // so that the run can drain
	})
	err = run(emitted)
	err = errors.Join(err, emitted.Close())
	reader.Wait()
	if printErr == nil && s.complete {
		printErr = s.printer.Finish()
	}
	printErr = cmp.Or(printErr, s.printer.Flush())
	if printErr == nil && !s.printer.ReachedLimit() && (s.complete || !s.withholds()) {
		printErr = s.unprinted.remove()
	}
	if errors.Is(printErr, syscall.EPIPE) {
		printErr = errOutputClosed
	}
	return errors.Join(err, printErr)
}

// wait is watch with the steps of `nervixd sql`, if this run has them. A signal cancels ctx.
func (r *fileRun) wait(ctx context.Context, o Options) error {
	s := r.sql
	if s == nil {
		return r.watch(ctx, o)
	}
	reading, stop := context.WithCancel(ctx)
	var helpers sync.WaitGroup
	helpers.Go(func() { s.refresh(reading, r.node.Engine()) })
	helpers.Go(func() {
		select {
		case <-s.satisfied:
			if s.onlyQueryEmits() {
				stop()
			}
		case <-reading.Done():
		}
	})
	err := r.watch(reading, o)
	if err == nil && reading.Err() == nil {
		err = r.repeatAfterGaps(reading, o)
	}
	stop()
	helpers.Wait()
	if err != nil || len(r.node.Engine().Failures()) > 0 || r.node.Err() != nil {
		return err
	}
	misfits := s.checkSamples(r.node.Engine().Report())
	if s.CreateOutput != "" && ctx.Err() == nil {
		if errs := r.execute(ctx, s.CreateOutput); len(errs) > 0 {
			return r.refuse(script.Unlocated(errs))
		}
		err = r.watch(ctx, o)
	}
	if ctx.Err() != nil && s.withholds() {
		return errNoResult
	}
	s.complete = err == nil
	return cmp.Or(err, misfits)
}

// dropFinalOutput drops the emitter that has printed the final rows, so that the next run finds the program
// unchanged. It returns the part of report that later reports lack.
func (r *fileRun) dropFinalOutput(ctx context.Context, report engine.Report) []engine.EmitterReport {
	if r.sql == nil || r.sql.CreateOutput == "" || !r.sql.complete {
		return nil
	}
	if errs := r.execute(ctx, sqlscript.DropOutput); len(errs) > 0 {
		return nil // the next run drops it
	}
	own := func(e engine.EmitterReport) bool { return !sqlscript.IsHelper(e.Name) }
	return slices.DeleteFunc(slices.Clone(report.Emitters), own)
}

// onlyQueryEmits reports whether the run can end as soon as the query has printed enough rows.
func (s *sqlRun) onlyQueryEmits() bool {
	return !slices.ContainsFunc(s.Statements, func(p parse.Parsed) bool {
		emitter, ok := p.Stmt.(*ast.CreateEmitter)
		return ok && !sqlscript.IsImplied(emitter)
	})
}

// refresh prints buffered rows and the progress until ctx ends.
func (s *sqlRun) refresh(ctx context.Context, e *engine.Engine) {
	defer s.status.Set("")
	// Rows that do not pass the printer may reach the same terminal, also through another program.
	info, err := os.Stdout.Stat()
	alone := s.withholds() || s.printer != nil && process.IsTerminal(os.Stdout) || err == nil && info.Mode().IsRegular()
	began := osclock.Mono()
	osclock.Every(ctx, refreshEvery, func() {
		if s.printer != nil {
			_ = s.printer.Flush() // printResult reports the error
		}
		seconds := osclock.Mono().Sub(began).Seconds()
		switch p := e.Progress(); {
		case !alone || seconds < 1:
		case p.Early > 0:
			now := time.Unix(0, p.Now.NS()).UTC().Format(time.DateTime)
			s.status.Set(fmt.Sprintf("replaying %s; rows to come: %d", now, p.Early))
		case p.Finite > 0:
			s.showProgress(p.Read, seconds)
		}
	})
}

func (s *sqlRun) showProgress(rows uint64, seconds float64) {
	s.status.Set(fmt.Sprintf("%d rows read in %.0f s, %.0f rows/s", rows, seconds, float64(rows)/seconds))
}

// checkSamples fails a run that skipped rows which inference has not seen. They may be valid, and the
// guessed columns at fault.
func (s *sqlRun) checkSamples(report engine.Report) error {
	for _, t := range s.Tables {
		for _, i := range report.Ingestors {
			malformed := max(uint64(t.Malformed), i.Rejected["syntax"])
			if t.Partial && string(i.Table) == t.Name && total(i.Rejected) > malformed {
				return fmt.Errorf("the result lacks rows of %s that do not fit the columns inferred from a sample\n"+
					"  hint: run it again with --sample-all, or declare the columns with CREATE TABLE", t.Path)
			}
		}
	}
	return nil
}

// useDisplayNames renames the view and the emitter of the last query in a report.
func useDisplayNames(report engine.Report) {
	for i, ingestor := range report.Ingestors {
		report.Ingestors[i].View = sqlscript.DisplayName(ingestor.View)
	}
	for i, p := range report.Processors {
		report.Processors[i].Name = sqlscript.DisplayName(p.Name)
	}
	for i, e := range report.Emitters {
		report.Emitters[i].Name = sqlscript.DisplayName(e.Name)
	}
}
