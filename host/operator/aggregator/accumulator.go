// SPDX-License-Identifier: Apache-2.0

package aggregator

import (
	"encoding/binary"
	"errors"

	"github.com/apache/arrow-go/v18/arrow"

	"github.com/nervix-go/nervix/host/aggregate"
	"github.com/nervix-go/nervix/host/expr"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/operator/runtime"
	"github.com/nervix-go/nervix/host/operator/stateful"
	"github.com/nervix-go/nervix/host/storage/keyed"
	"github.com/nervix-go/nervix/host/storage/keyed/rowcodec"
)

// accumulator implements a model.Accumulator. Its empty state is a slot of zeros and no details.
type accumulator interface {
	slotSize() int
	// load borrows the operands of a batch until release, and fails the rows that must not be added.
	load(in *operands)
	release()
	// addDetails and then addSlot add the same rows to a group. addSlot must not use the state.
	addDetails(g *group, rows []uint32, weights stateful.Weights)
	addSlot(slot []byte, rows []uint32, weights stateful.Weights)
	// appendResult appends a value of rowcodec, or nothing for a null. It fails if the value is too large.
	appendResult(dst []byte, g *group, slot []byte, call *model.AggregatorCall) ([]byte, error)
}

// overflowUnless returns the error of a result that does not fit its type, or nil.
func overflowUnless(fits bool, call *model.AggregatorCall) error {
	if fits {
		return nil
	}
	return errors.New(overflowText(call))
}

func overflowText(call *model.AggregatorCall) string {
	return call.Function + " does not fit " + call.Type.String()
}

func newAccumulator(plan *model.Aggregator, index int) (made accumulator) {
	a, tag := plan.Accumulators[index], uint64(2*index)
	switch a.Kind {
	case model.AppendOnly:
		made = &appendOnly{
			set: a.Set, in: a.Set.NewInput(), tag: tag, empty: make([]byte, a.Set.Size()),
			storesValues: a.Set.HasUnboundedSketch(),
		}
	case model.SQLAggregate:
		made = newSQLAccumulator(a.SQL, tag)
	case model.ValueCount:
		made = &valueCount{field: a.Fields[0]}
	case model.SortedValues:
		made = &extremes{values: values{fields: a.Fields, tag: tag}}
	case model.ExactSum:
		count, typ := valueCount{field: a.Fields[0]}, plan.InputSchema.Field(a.Fields[0]).Type
		if typ.Scalar.Float() {
			made = &floatSum{valueCount: count, tag: tag}
		} else {
			made = &fixedSum{valueCount: count, typ: typ}
		}
	}
	if a.Distinct {
		return &distinct{accumulator: made, seen: values{fields: a.Fields, tag: tag + 1}}
	}
	return made
}

// operands describes the batch that is being applied.
type operands struct {
	env     *expr.Env
	columns []arrow.Array
	weights stateful.Weights
	times   []int64
	// ends has the field of CLOSE AT, and horizon is stateful.Step.Horizon. Both are zero without it.
	ends    []int64
	horizon int64
	// lastEnds has the field of model.Aggregator.LastEnd, or else equals ends.
	lastEnds []int64
	failed   map[int]runtime.Failure // by row; usually nil
}

func (in *operands) fail(row int, f runtime.Failure) {
	if in.failed == nil {
		in.failed = make(map[int]runtime.Failure)
	}
	f.Row = uint32(row)
	in.failed[row] = f
}

// group addresses the entries of one group.
type group struct {
	// suspend, if set, returns in a later step; see largeGroup.
	suspend func()

	step   *stateful.Step
	branch keyed.Branch
	key    []byte

	subkey, end []byte
}

// detail returns the subkey of the detail with a tag, or the prefix of several. It is valid until the
// next call.
func (g *group) detail(tag uint64) []byte {
	g.subkey = binary.AppendUvarint(append(g.subkey[:0], g.key...), tag)
	return g.subkey
}

// scan visits the details that start with a prefix.
func (g *group) scan(prefix []byte, descending bool, yield func(subkey, value []byte) bool) {
	g.end = append(g.end[:0], prefix...)
	g.step.State.Scan(g.branch, details, prefix, stateful.PrefixEnd(g.end), descending, yield)
}

// deleteDetails deletes details until the step should yield, and reports whether none is left.
func (g *group) deleteDetails() (done bool) {
	done = true
	g.scan(g.key, false, func(subkey, _ []byte) bool {
		g.step.State.Delete(g.branch, details, subkey)
		done = !g.step.ShouldYield()
		return done
	})
	return done
}

// appendOnly keeps a state of package aggregate: in its slot if the size is fixed, and else as a detail.
type appendOnly struct {
	set          *aggregate.Set
	in           *aggregate.Input
	tag          uint64
	empty, state []byte
	storesValues bool // see aggregate.Set.HasUnboundedSketch
}

func (a *appendOnly) slotSize() int {
	if a.set.Fixed() {
		return a.set.Size()
	}
	return 0
}

func (a *appendOnly) load(in *operands) {
	for _, f := range a.in.Load(in.env, in.times) {
		in.fail(f.Row, failure(f.Kind, f.Text, f.Fields))
	}
}

func (a *appendOnly) release() { a.in.Release() }

func (a *appendOnly) stored(g *group) []byte {
	state, ok := g.step.State.Get(g.branch, details, g.detail(a.tag))
	if ok && len(state) < len(a.empty) {
		g.step.Err = rowcodec.ErrMalformed
	}
	if len(state) < len(a.empty) {
		return a.empty
	}
	return state
}

func (a *appendOnly) addDetails(g *group, rows []uint32, _ stateful.Weights) {
	if !a.set.Fixed() {
		a.state = a.in.Add(a.state[:0], a.stored(g), rows)
		if !a.storesValues || g.step.AdmitSketch(len(a.state)) {
			g.step.State.Put(g.branch, details, g.detail(a.tag), a.state)
		}
	}
}

func (a *appendOnly) addSlot(slot []byte, rows []uint32, _ stateful.Weights) {
	if a.set.Fixed() {
		a.in.AddInPlace(slot, rows)
	}
}

func (a *appendOnly) appendResult(dst []byte, g *group, slot []byte, call *model.AggregatorCall) ([]byte, error) {
	if !a.set.Fixed() {
		slot = a.stored(g)
	}
	dst, fits := a.set.AppendResult(dst, slot, &call.Use)
	return dst, overflowUnless(fits, call)
}

// valueCount sums the weights of the values that are not null, in the first word of its slot.
type valueCount struct {
	field  int
	column arrow.Array
}

func (c *valueCount) slotSize() int     { return 8 }
func (c *valueCount) load(in *operands) { c.column = in.columns[c.field] }
func (c *valueCount) release()          { c.column = nil }

func (c *valueCount) addDetails(*group, []uint32, stateful.Weights) {}

func (c *valueCount) addSlot(slot []byte, rows []uint32, weights stateful.Weights) {
	var n int64
	for _, row := range rows {
		if c.column.IsValid(int(row)) {
			n += weights.At(int(row))
		}
	}
	addInt(slot, n)
}

func (c *valueCount) appendResult(dst []byte, _ *group, slot []byte, _ *model.AggregatorCall) ([]byte, error) {
	return appendInt(dst, max(getInt(slot), 0)), nil
}
