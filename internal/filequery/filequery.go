// SPDX-License-Identifier: Apache-2.0

// Package filequery computes the final rows of the query of `nervixd sql` once, with package exec, instead of
// maintaining its view. That needs no stored state, origins or acknowledgements, and is several times cheaper.
//
// Only the view can skip a row, warn of its input, or say why an expression fails. So Run is optimistic: it gives up
// at the first thing that the view would report, and the caller then discards its output and starts the view.
// For that to be enough, Run examines all the input that the view would. It asks the sources for the same columns and
// row groups, reads the tables in the order of the view's joinfilter.Schedule, and drops no row that the view keeps.
package filequery

import (
	"context"
	"errors"
	"io"
	"sync/atomic"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/vtime"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/operator/connector"
	"github.com/nervix-go/nervix/host/operator/joinfilter"
	"github.com/nervix-go/nervix/host/query/exec"
)

// Config describes a query.
type Config struct {
	// Graph has the view of the query, its tables, and the emitter model.QueryOutput. It must not be running.
	Graph   *model.Graph
	View    ident.Name
	Sources connector.Sources
	// TableBytes has the size of the files of each table that the view reads.
	TableBytes map[ident.Name]int64
	// Schedule is the one that the view would have, and may be nil. Run uses it up.
	Schedule *joinfilter.Schedule
	// MemoryBytes is divided between the cached rows of tables and the operators.
	MemoryBytes int64
	Now         vtime.Logical
	// RowsRead is increased while the query runs.
	RowsRead *atomic.Uint64
}

// errNeedsView is for the cases that no other package detects.
var errNeedsView = errors.New("only the view can compute the query")

// Run writes the lines that the emitter of the view would write for its final rows, in any order. After an
// error, which is not meant for users, the lines are incomplete.
func Run(ctx context.Context, c Config, out io.Writer) error {
	view, isView := c.Graph.Catalog().Relation(c.View).(*ast.CreateView)
	if !isView {
		return errNeedsView
	}
	executor := &exec.Executor{MemoryLimit: c.MemoryBytes / 2}
	plan, err := executor.PrepareView(c.Graph, view, func(table ident.Name) int64 { return c.TableBytes[table] })
	if err != nil {
		return err
	}
	if plan.HasUnorderedLimit() { // the view would report the failures of the rows beyond it
		return errNeedsView
	}
	output, err := newOutput(c, plan.Schema(), out)
	if err != nil {
		return err
	}
	tables, err := newTableSet(c, plan)
	if err != nil {
		return err
	}
	if err := tables.load(ctx); err != nil {
		return err
	}

	rows, err := plan.Run(tables, nil)
	if err != nil {
		return err
	}
	defer rows.Close()
	for {
		result, err := rows.Next(ctx)
		if err == io.EOF { //nolint:errorlint // a wrapped io.EOF is a broken connection
			return tables.checkUnread(ctx)
		}
		if err != nil {
			return err
		}
		if err := output.write(result); err != nil {
			return err
		}
	}
}
