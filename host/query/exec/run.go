// SPDX-License-Identifier: Apache-2.0

package exec

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/expr"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/kernel/vtime"
	"github.com/nervix-go/nervix/host/query"
	"github.com/nervix-go/nervix/host/sql/sqlapi"
)

// A cursor computes the rows of a stage.
type cursor interface {
	// next returns at least one row, or nil at the end. It is not called again after that, or after an error.
	next() (arrow.RecordBatch, error)
}

// cursorFunc is a cursor whose state is in a closure.
type cursorFunc func() (arrow.RecordBatch, error)

func (f cursorFunc) next() (arrow.RecordBatch, error) { return f() }

// A run is one execution of a plan. It implements query.Rows.
type run struct {
	plan      *Plan
	snapshot  query.Snapshot
	arguments query.Arguments
	now       vtime.Logical
	// ctx is that of the current call of Next.
	ctx context.Context

	// err is the result of all further calls of Next, or nil.
	err error
	// grant points to ownGrant, except in a term of a recursion.
	grant    *grant
	ownGrant grant
	// forReply is set by Plan.Reply.
	forReply bool
	// partitioned lists the operators that have run out of memory in earlier attempts.
	partitioned []*sqlapi.Stage
	// hasOutput is set once a row was returned or a signal sent, so that the query cannot start again.
	hasOutput bool
	// profile is nil unless the query runs for EXPLAIN ANALYZE.
	profile *profile
	// inputStart is nil unless an input of UNION ALL can restart alone. It is the attempt before that input.
	inputStart *attempt
	attempt
}

// An attempt is the part of a run that restartPartitioned discards.
type attempt struct {
	// root is nil before the first call of Next.
	root   cursor
	scans  []*scanCursor
	spools map[*sqlapi.Stage]*spool
	// systemRows has the system relations that were read.
	systemRows map[ident.Name]arrow.RecordBatch
	// catalog is nil until it is needed.
	catalog Catalog
	// startedNS is the wall time at which the run was created.
	startedNS int64
	// fixpoints has the queries of WITH RECURSIVE that were read.
	fixpoints map[*recursion]*fixpoint
	// evaluator is nil until it is needed.
	evaluator *evaluator

	// held is what the query keeps, in bytes, and buffered the part of that which does not count toward its own limit.
	held, buffered int64
	// outOfMemory means that the last call of reserve has failed, and that a restart may help.
	outOfMemory bool
	// interruption is why an expression or a machine was refused memory, or nil. Their results are then invalid.
	interruption error
	// activeSort is the sorter that spills if memory runs out, or nil.
	activeSort *sorter
	// sorters has those of operators and scans.
	sorters []*sorterMemory
	// partitionable lists the operators that run in memory and could spill.
	partitionable []*operatorCursor
	// cleanups close the temporary files, whose total size is spilledBytes.
	cleanups     []func()
	spilledBytes int64
}

// Run starts the query, which does its work in the calls of Next. Arguments beyond the parameters are ignored.
// snapshot may be nil if the query reads no relation. The caller releases it after closing the result.
func (p *Plan) Run(snapshot query.Snapshot, arguments query.Arguments) (query.Rows, error) {
	r, err := p.newRun(snapshot, arguments)
	if err != nil {
		return nil, err
	}
	return r, nil
}

func (p *Plan) newRun(snapshot query.Snapshot, arguments query.Arguments) (*run, error) {
	if len(arguments) < len(p.parameters) {
		return nil, query.NewError(fault.QueryParameter, fmt.Sprintf("there is no value for $%d", len(arguments)+1),
			"pass a value for each parameter")
	}
	for i, parameter := range p.parameters {
		used := parameter.Type.Scalar != types.Invalid
		if used && (arguments[i].Len() != 1 || !arrow.TypeEqual(arguments[i].DataType(), parameter.Type.Arrow())) {
			return nil, query.NewError(fault.SQLType, fmt.Sprintf("the value of $%d is not one %s", i+1, parameter.Type), "")
		}
	}
	p, err := p.specialize(arguments)
	if err != nil {
		return nil, err
	}
	r := &run{plan: p, snapshot: snapshot, arguments: append(slices.Clip(arguments[:len(p.parameters)]), p.literals...)}
	r.grant, r.startedNS = &r.ownGrant, osclock.UTC().NS()
	if snapshot != nil && !p.usesWallClock {
		r.now = snapshot.Now()
	} else {
		r.now = vtime.LogicalFromNS(r.startedNS)
	}
	if p.cutsNow {
		r.now = vtime.LogicalFromNS(r.now.NS() / 1000 * 1000)
	}
	return r, nil
}

// Next implements query.Rows. Any error is final.
func (r *run) Next(ctx context.Context) (arrow.RecordBatch, error) {
	if r.err != nil {
		return nil, r.err
	}
	r.ctx = ctx
	rows, err := r.nextResult()
	for err != nil && r.restartPartitioned() {
		rows, err = r.nextResult()
	}
	r.hasOutput = true
	if rows == nil || err != nil {
		r.err = err
		r.Close()
		return nil, r.err
	}
	r.grant.trim()
	return rows, nil
}

func (r *run) nextResult() (_ arrow.RecordBatch, err error) {
	defer query.RecoverPanic(&err)
	if r.root == nil {
		window, err := r.window()
		if err != nil {
			return nil, err
		}
		r.root = r.openResult(window)
	}
	rows, err := r.pull(r.root)
	if rows == nil {
		return nil, err
	}
	return array.NewRecordBatch(r.plan.schema.Arrow(), r.plan.resultColumns(rows), rows.NumRows()), nil
}

// openResult returns the final rows of the root stage.
func (r *run) openResult(w window) cursor {
	result := r.openRoot(w)
	if len(r.plan.compiled.Order) > 0 {
		result = r.sorted(result, w)
	} else if w != allRows {
		result = r.limited(result, w)
	}
	if r.plan.sendsSignals() {
		result = r.signalled(result)
	}
	return result
}

// resultColumns returns the selected columns for rows of the root stage.
func (p *Plan) resultColumns(rows arrow.RecordBatch) []arrow.Array {
	columns := make([]arrow.Array, len(p.columns))
	for i, c := range p.compiled.Columns {
		if c.Field == sqlapi.None {
			columns[i] = expr.Nulls(memory.DefaultAllocator, c.Type, int(rows.NumRows()))
		} else {
			columns[i] = rows.Column(c.Field)
		}
	}
	return columns
}

// Close implements query.Rows.
func (r *run) Close() {
	if r.err == nil {
		r.recycleEvaluator()
	}
	r.releaseSince(attempt{})
	r.ownGrant.account.Close()
	*r = run{err: cmp.Or(r.err, io.EOF)}
}

// releaseSince returns to an earlier copy of the attempt. It releases the scans, files and memory that
// were added since.
func (r *run) releaseSince(start attempt) {
	for _, scan := range r.scans[len(start.scans):] {
		scan.close()
	}
	for _, cleanup := range r.cleanups[len(start.cleanups):] {
		cleanup()
	}
	if r.spilledBytes != start.spilledBytes {
		r.plan.executor.spilled.Add(start.spilledBytes - r.spilledBytes)
	}
	if r.held != start.held {
		r.release(r.held - start.held)
	}
	clear(r.partitionable[len(start.partitionable):]) // start may share the array
	r.attempt = start
}

// pull returns the next rows of a cursor, unless the query is cancelled. They are nil at the end or after an error.
func (r *run) pull(c cursor) (arrow.RecordBatch, error) {
	if r.ctx.Err() != nil {
		return nil, context.Cause(r.ctx)
	}
	rows, err := c.next()
	if err != nil || r.interruption != nil {
		return nil, cmp.Or(r.interruption, err)
	}
	return rows, nil
}

// open returns a cursor for one reader of a stage. It does no work yet.
func (r *run) open(stage *sqlapi.Stage) cursor {
	readers := r.plan.readers[stage]
	if readers <= 1 || stage.Kind == sqlapi.StageScan { // scanning again takes no memory
		return r.newCursor(stage)
	}
	if r.spools == nil {
		r.spools = map[*sqlapi.Stage]*spool{}
	}
	if r.spools[stage] == nil {
		r.spools[stage] = &spool{run: r, input: r.newCursor(stage), readers: readers}
	}
	return r.spools[stage].newReader()
}

func (r *run) newCursor(stage *sqlapi.Stage) cursor {
	return r.profile.measure(stage, r.newStageCursor(stage))
}

func (r *run) newStageCursor(stage *sqlapi.Stage) cursor {
	switch stage.Kind {
	case sqlapi.StageScan:
		scan := &scanCursor{run: r, plan: stage.Scan}
		r.scans = append(r.scans, scan)
		if len(stage.Scan.Fields) > 0 && hasSensitiveOrder(stage.Scan.Relation) {
			return r.hideOrder(scan)
		}
		return scan
	case sqlapi.StageOneRow:
		return oneRow()
	case sqlapi.StageProject:
		return r.newProjection(stage)
	case sqlapi.StageLimit:
		return r.limited(r.open(stage.Inputs[0]), window{limit: stage.Limit})
	}
	inputs := make([]cursor, len(stage.Inputs))
	for i, input := range stage.Inputs {
		if stage.Kind == sqlapi.StageUnion {
			inputs[i] = r.openRestartable(input)
		} else {
			inputs[i] = r.open(input)
		}
	}
	if stage.Kind == sqlapi.StageUnion {
		return r.concatenated(inputs)
	}
	plan := r.plan.operators[stage]
	spills := slices.Contains(r.partitioned, stage)
	switch top := plan.sortedRanker(); {
	case top != nil && top.Limit > maxInMemoryRank: // it would keep most of its input
		return r.sortedTop(stage, inputs)
	case spills && plan.newFinite != nil && plan.hasKey():
		return &bucketedCursor{run: r, stage: stage, plan: plan, inputs: inputs}
	case spills && !plan.hasOneGroup():
		return r.computeBySorting(stage, inputs)
	}
	operator := &operatorCursor{run: r, stage: stage, plan: plan, inputs: inputs}
	if spills {
		operator.log = r.newStateLog(plan)
		operator.countDistinctOnDisk()
	} else if plan.storesRows {
		r.partitionable = append(r.partitionable, operator)
	}
	return operator
}

// constant evaluates a value that reads no field.
func (r *run) constant(value *sqlapi.Value) (arrow.Array, error) {
	if value.Argument != sqlapi.None {
		return r.arguments[value.Argument], nil
	}
	bench := r.bench()
	bench.BeginRows(1, nil, r.now)
	result := value.Program.Eval(&bench.Env)
	return result.Array, r.valueError(value, result.Failed)
}
