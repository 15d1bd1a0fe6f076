// SPDX-License-Identifier: Apache-2.0

package oneshot

import (
	"cmp"
	"context"
	"io"
	"maps"
	"math"
	"sync"
	"sync/atomic"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/flow/budget"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/vtime"
	"github.com/nervix-go/nervix/host/operator/joinfilter"
	"github.com/nervix-go/nervix/host/session/script"
	"github.com/nervix-go/nervix/host/storage/extsort"
	"github.com/nervix-go/nervix/host/storage/state"
	"github.com/nervix-go/nervix/internal/filequery"
	"github.com/nervix-go/nervix/internal/sqlscript"
)

// minQueryBytes is the size of the files from which a script runs as a query. Below it, starting the node takes
// most of the time.
const minQueryBytes = 1 << 20

// suitsQuery reports whether the flags and the statements allow package filequery to replace the view. They must
// ask only for rows that are printed at the end, and for nothing that describes running operators.
func (s *sqlRun) suitsQuery(o SQLOptions) bool {
	showsOperators := !o.Quiet || o.Admin != "" || o.LogFormat == "json"
	return o.Data == "" && !showsOperators && !s.SetsClock() && s.IsSingleQuery() && s.withholds() && s.Plan.Limit == nil
}

// tryQuery precedes the START of a script. If the script can run as a query, it writes the rows to o.stdout and sets
// r.sql.complete. Otherwise it leaves the definitions as they were, and has printed nothing.
func (r *fileRun) tryQuery(ctx context.Context, o Options) error {
	s := r.sql
	if s == nil || !s.mayQuery {
		return nil
	}
	sizes := s.tableBytes()
	var total int64
	for _, size := range sizes {
		total += size
	}
	if total < minQueryBytes {
		return nil
	}
	lines, err := extsort.CreateTempFile()
	if err != nil {
		return nil // the view may need no temporary file
	}
	defer lines.Close()

	if s.CreateOutput != "" && len(r.execute(ctx, s.CreateOutput)) > 0 {
		return nil // the view reports it when it gets there
	}
	err = r.runQuery(ctx, o, sizes, lines)
	switch {
	case ctx.Err() != nil:
		return errNoResult
	case err == nil && maps.Equal(sizes, s.tableBytes()): // a file may have been read twice
		r.log.Debug("the rows were computed without a view")
		_, err = io.Copy(o.stdout, io.NewSectionReader(lines, 0, math.MaxInt64))
		s.complete = err == nil
		return err
	}
	r.log.Debug("the query starts again as a view", "code", fault.CodeOf(err))
	if s.CreateOutput == "" {
		return nil
	}
	if errs := r.execute(ctx, sqlscript.DropOutput); len(errs) > 0 {
		return r.refuse(script.Unlocated(errs))
	}
	return nil
}

// tableBytes returns the sizes of the tables that the query reads, as far as those are local files that end.
func (s *sqlRun) tableBytes() map[ident.Name]int64 {
	sizes := map[ident.Name]int64{}
	definitions := s.Catalogs[0]
	for def := range definitions.OfKind(ident.KindTable) {
		if t := s.newInputTable(definitions, def); t != nil && !t.unread {
			sizes[t.ref.Name] = s.bytesOf(t)
		}
	}
	return sizes
}

// runQuery calls filequery.Run, and shows its progress.
func (r *fileRun) runQuery(ctx context.Context, o Options, sizes map[ident.Name]int64, out io.Writer) error {
	s := r.sql
	graph, err := r.node.Engine().Graph(r.node.Control().State().Domains[s.View.Domain])
	if err != nil {
		return err
	}
	config := filequery.Config{
		Graph: graph, View: s.View.Name, Sources: r.node.Sources(), TableBytes: sizes,
		MemoryBytes: cmp.Or(o.StateMemory, min(state.DefaultKeyedMemory, budget.KeyLimit())),
		Now:         vtime.LogicalFromNS(osclock.UTC().NS()), RowsRead: new(atomic.Uint64),
	}
	if s.order != nil {
		config.Schedule = joinfilter.NewSchedule(graph, s.order)
	}

	running, stop := context.WithCancel(ctx)
	var progress sync.WaitGroup
	defer progress.Wait()
	defer stop()
	progress.Go(func() {
		defer s.status.Set("")
		began := osclock.Mono()
		osclock.Every(running, refreshEvery, func() {
			if seconds := osclock.Mono().Sub(began).Seconds(); seconds >= 1 {
				s.showProgress(config.RowsRead.Load(), seconds)
			}
		})
	})
	return filequery.Run(running, config, out)
}
