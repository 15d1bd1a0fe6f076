// SPDX-License-Identifier: Apache-2.0

package exec

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"

	"github.com/nervix-go/nervix/host/expr"
	"github.com/nervix-go/nervix/host/kernel/batch"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/operator/aggregator"
	"github.com/nervix-go/nervix/host/operator/expander"
	"github.com/nervix-go/nervix/host/operator/finite"
	"github.com/nervix-go/nervix/host/operator/joiner"
	"github.com/nervix-go/nervix/host/operator/ranker"
	"github.com/nervix-go/nervix/host/operator/runtime"
	"github.com/nervix-go/nervix/host/operator/stateful"
	"github.com/nervix-go/nervix/host/query"
	"github.com/nervix-go/nervix/host/sql/sqlapi"
	"github.com/nervix-go/nervix/host/storage/keyed"
	"github.com/nervix-go/nervix/host/storage/keyed/rowcodec"
)

// An operatorPlan describes the machine of a stage, and the finite operator that can replace it.
type operatorPlan struct {
	node *model.Node
	spec stateful.Spec
	// storesRows means that its state can grow with its input.
	storesRows bool
	// newFinite is nil if only the machine can compute the stage.
	newFinite finite.Constructor
	// rankingRules is nil except for a ranker.
	rankingRules *finite.RankingRules
}

func newOperatorPlan(node *model.Node) *operatorPlan {
	p := &operatorPlan{node: node, storesRows: true}
	switch node.Ref.Kind {
	case ident.KindAggregator:
		plan := model.PlanOf[model.Aggregator](node)
		p.spec, p.newFinite = aggregator.Spec(plan), aggregator.Finite(plan)
	case ident.KindJoiner:
		plan := model.PlanOf[model.Joiner](node)
		p.spec, p.newFinite = joiner.Spec(plan), finite.Join(plan)
	case ident.KindRanker:
		plan := model.PlanOf[model.Ranker](node)
		p.spec, p.newFinite = ranker.Spec(plan), ranker.Finite(plan)
		p.rankingRules = new(ranker.FiniteRules())
	default: // the compiler generates no other kind for a query
		p.spec = expander.Spec(model.PlanOf[model.Expander](node))
		p.storesRows = false
	}
	return p
}

// withAggregator returns a plan whose machine computes a variant of the same aggregator.
func (p *operatorPlan) withAggregator(variant *model.Aggregator) *operatorPlan {
	return &operatorPlan{node: p.node, spec: aggregator.Spec(variant), storesRows: true}
}

// An operatorCursor feeds a machine one whole input after the other, and returns its final results. If the
// plan has a finite operator and the state need not spill to a log, it leaves that work to a finiteDriver.
//
// A machine retracts only what it has emitted before its first input ended: a ranker the rows that it has displaced
// since, and a join the rows that it padded before it saw the other side. Such results are withheld until the end.
type operatorCursor struct {
	run    *run
	stage  *sqlapi.Stage
	plan   *operatorPlan
	inputs []cursor
	// log is nil unless the state of a single key may exceed the memory.
	log *stateLog

	// machine is nil before the first call of next, and again when it has finished. remainder is set then,
	// or from the start to a finiteDriver.
	machine   *stateful.Transient
	remainder cursor
	// unread has the indexes of the inputs that have not ended, in the order in which they are read.
	unread []int
	// stateBytes is reserved for the machine, and bufferBytes for the working memory and results of its last step.
	stateBytes, bufferBytes int64

	// results are those of the last step that have not been passed on.
	results  []stateful.Result
	withheld multiset
	// readAhead has the buffered sides of a join.
	readAhead []*spool
	// distinct is set by countDistinctOnDisk.
	distinct []*distinctCounter
}

// heldBytes returns the memory that partitioning the operator would bound.
func (c *operatorCursor) heldBytes() int64 {
	total := c.stateBytes + c.withheld.bytes
	for _, side := range c.readAhead {
		for _, b := range side.batches {
			total += b.bytes
		}
	}
	return total
}

func (c *operatorCursor) next() (_ arrow.RecordBatch, err error) {
	if c.machine == nil && c.remainder == nil {
		err = c.start()
	}
	for err == nil && c.remainder == nil {
		if len(c.results) == 0 {
			err = c.advance()
			continue
		}
		rows, err := c.route(&c.results[0])
		c.results[0] = stateful.Result{}
		c.results = c.results[1:]
		if rows != nil || err != nil {
			return rows, err
		}
	}
	if err != nil {
		return nil, err
	}
	return c.remainder.next()
}

func (c *operatorCursor) start() (err error) {
	switch join := model.PlanOf[model.Joiner](c.plan.node); {
	case c.unread != nil: // the cursor that has partitioned the inputs has chosen the order
	case join == nil:
		c.unread = []int{0}
	default:
		stored, err := c.chooseStoredSide(join)
		if err != nil {
			return err
		}
		c.unread = []int{stored, 1 - stored}
	}
	if c.plan.newFinite != nil && c.log == nil {
		c.remainder = c.newFiniteDriver()
		return nil
	}
	var log keyed.Log
	if c.log != nil {
		log = c.log
		c.run.cleanups = append(c.run.cleanups, log.Close)
	}
	c.machine, err = stateful.NewTransient(c.plan.node, c.plan.spec, log, c.run.bench(), c.run.now)
	if err != nil {
		return err
	}
	c.machine.Reserve = c.reserveForStep
	return c.run.reserve(c.plan.spec.EntryBytes)
}

// reserveForStep implements stateful.Transient.Reserve. It also accounts for what the step has added to the state.
func (c *operatorCursor) reserveForStep(bytes int) bool {
	growth := c.machine.Memory() - c.stateBytes
	c.stateBytes += growth
	c.bufferBytes += int64(bytes)
	c.run.buffered += int64(bytes)
	if err := c.run.reserve(growth + int64(bytes)); err != nil {
		c.run.interruption = err
	}
	return c.run.interruption == nil
}

// advance runs one step. If the machine has no work, it passes it more input or ends it.
func (c *operatorCursor) advance() error {
	step, err := c.machine.Step()
	switch {
	case c.run.ctx.Err() != nil:
		return context.Cause(c.run.ctx)
	case c.run.interruption != nil:
		return c.run.interruption
	case c.log != nil && c.log.err != nil:
		return c.log.err
	case err != nil:
		return stepError(err)
	case step != nil:
		return c.accept(step)
	case len(c.unread) == 0:
		c.machine = nil
		if c.log != nil {
			c.log.Close()
		}
		c.run.release(c.stateBytes + c.bufferBytes + c.plan.spec.EntryBytes)
		c.run.buffered -= c.bufferBytes
		c.stateBytes, c.bufferBytes = 0, 0
		c.remainder, err = c.withheld.drain(c.run, c.stage.Schema.Arrow())
		return err
	}

	input := c.unread[0]
	rows, err := c.run.pull(c.inputs[input])
	if err != nil {
		return err
	}
	for _, counter := range c.distinct {
		if err := counter.add(c.run, rows); err != nil {
			return err
		}
	}
	if rows != nil {
		c.machine.Offer(input, rows)
		return nil
	}
	c.machine.End(input)
	c.unread = c.unread[1:]
	return nil
}

// stepError converts stateful.ErrStepTooLarge, and returns any other error unchanged.
func stepError(err error) error {
	if errors.Is(err, stateful.ErrStepTooLarge) {
		return query.NewError(fault.QueryMemory, err.Error(), "use smaller groups or frames, or give the node more memory")
	}
	return err
}

// accept takes the results of a step, unless a row has failed or the state is too large.
func (c *operatorCursor) accept(step *stateful.Step) error {
	if len(step.Rejections) > 0 {
		return c.rowError(step.Rejections[0].Failures)
	}
	if c.machine.Violated() {
		return query.NewError(fault.QueryCardinality, c.plan.spec.Violation, "")
	}
	c.results = step.Results
	growth := c.machine.Memory() - c.stateBytes
	c.stateBytes += growth
	c.run.profile.noteState(c.stage, c.stateBytes+c.withheld.bytes)

	// Frames, results and the log cannot spill, so they count only on the node.
	buffered := c.machine.FrameBytes() - c.bufferBytes
	for i := range c.results {
		buffered += resultBytes(&c.results[i])
	}
	if c.log != nil {
		buffered += c.log.memory()
	}
	c.bufferBytes += buffered
	c.run.buffered += buffered
	return c.run.reserve(growth + buffered)
}

func resultBytes(result *stateful.Result) (bytes int64) {
	for _, column := range slices.Concat(result.Columns[:]...) {
		bytes += int64(batch.ValueBytes(column.Data(), 0, column.Len()))
	}
	return bytes
}

func (c *operatorCursor) rowError(failures []runtime.Failure) error {
	return c.run.rowError(cmp.Or(c.stage.SQL, "the query"), fault.Span{}, failures[0])
}

// construct computes the fields of the stage for a result.
func (c *operatorCursor) construct(result *stateful.Result) (arrow.RecordBatch, error) {
	bench := c.run.bench()
	bench.BeginColumns(result.Columns, result.Rows, nil, c.run.now)
	defer bench.End()
	c.plan.node.Routes[0].Construct.Run(&bench.Env, &bench.Out)
	if len(bench.Out.Failures) > 0 {
		return nil, c.rowError(runtime.FromConstruct(nil, bench.Out.Failures[:1]))
	}
	return array.NewRecordBatch(c.stage.Schema.Arrow(), bench.Out.Columns, int64(result.Rows)), nil
}

// route returns the rows of the stage that are final in a result of the machine, or nil.
func (c *operatorCursor) route(result *stateful.Result) (arrow.RecordBatch, error) {
	if len(result.Failures) > 0 && len(result.Failures[0]) > 0 {
		return nil, c.rowError(result.Failures[0])
	}
	for _, counter := range c.distinct {
		counter.replaceResults(model.PlanOf[model.Aggregator](c.plan.node), result.Columns[expr.RecordInput])
	}
	rows, err := c.construct(result)
	if err != nil {
		return nil, err
	}

	record := result.Columns[expr.RecordInput]
	weights := record[len(record)-1].(*array.Int64).Int64Values()
	provisional := c.stage.Retracts && len(c.unread) == len(c.inputs)
	if !provisional && !slices.ContainsFunc(weights, func(weight int64) bool { return weight != 1 }) {
		return rows, nil
	}

	var encoder rowcodec.Encoder
	encoder.Reset(rows.Columns())
	var final []int32
	var row []byte
	var growth int64
	for i, weight := range weights {
		if weight == 1 && !provisional {
			final = append(final, int32(i))
			continue
		}
		row = encoder.AppendRow(row[:0], i)
		growth += c.withheld.add(row, weight)
	}
	err = c.run.reserve(growth)
	if err == nil && c.log != nil && c.withheld.bytes > c.run.partitionBytes() {
		err = c.withheld.spill(c.run)
	}
	if err != nil || final == nil {
		return nil, err
	}
	return takeRows(rows, final), nil
}
