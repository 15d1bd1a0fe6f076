// SPDX-License-Identifier: Apache-2.0

// Package ranker implements RANKER, which sorts the rows of each partition. Its clauses select a machine:
//
//   - topN emits the first rows with their ranks.
//   - frames computes a few functions of a bounded number of preceding rows, without storing results.
//   - updatingOver computes any window function, and corrects its results as rows change.
//   - finalOver and runningOver emit each result once, when the watermark has made it final.
//   - matcher finds the sequences of rows that match a pattern.
//
// sortedOver is no machine. It computes the same window functions for a query, whose rows are sorted at once.
//
// The subkey of a row has three parts: its partition key, its sort key, and its remaining fields, which
// break ties. If the partition is a window, its key starts with the end of that. A row whose summed weight
// is not positive counts as absent.
package ranker

import (
	"bytes"
	"fmt"
	"slices"
	"weak"

	"github.com/apache/arrow-go/v18/arrow"

	"github.com/nervix-go/nervix/host/expr"
	"github.com/nervix-go/nervix/host/expr/construct"
	"github.com/nervix-go/nervix/host/flow/lag"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/operator/finite"
	"github.com/nervix-go/nervix/host/operator/runtime"
	"github.com/nervix-go/nervix/host/operator/stateful"
	"github.com/nervix-go/nervix/host/storage/keyed"
	"github.com/nervix-go/nervix/host/storage/keyed/rowcodec"
)

// maxSortKeyBytes bounds the encoded values of ORDER BY, which cannot be stored as a digest.
const maxSortKeyBytes = 16 << 10

// visitsPerWork is how many visits of rows count as one unit of stateful.Step.Work, which is a result.
const visitsPerWork = 16

// Spec returns the description of a ranker for the driver.
func Spec(plan *model.Ranker) stateful.Spec {
	spec := stateful.RelationalSpec(&plan.Relational, func() stateful.Machine {
		switch {
		case plan.Limit > 0:
			return newTopN(plan)
		case plan.Match != nil:
			return newMatcher(plan)
		case plan.Calls == nil:
			return newFrames(plan)
		case !plan.EventTime:
			return newUpdatingOver(plan)
		case isRunning(plan):
			return newRunningOver(plan)
		}
		return newFinalOver(plan)
	})
	spec.LazyTimers = plan.InTimeOrder
	spec.KeepsTimers = plan.Gap > 0 && isRunning(plan)
	if !plan.EventTime && plan.Match == nil && len(plan.Dependencies) == 0 {
		spec.Lag = lag.Policy{Class: lag.Revising, Cause: "a row changes the ranks or window functions of many others"}
	}
	if len(plan.Partition) > 0 {
		spec.LoadSorting = stateful.SortBeyondMemory
	}
	return spec
}

// machine is what all forms share: it sorts an input into changes of partitions.
type machine struct {
	plan   *model.Ranker
	out    *stateful.ChangeOutput
	result resultRow

	// The current input, between begin and end.
	columns           []arrow.Array
	weights           stateful.Weights
	closeTimes        []int64
	partition, fields rowcodec.Encoder
	order, ties       stateful.OrderEncoder
	operands          operandSet
	late              stateful.LateRows
	refused           []runtime.Failure
	changes           []change
	subkeys           []byte // of changes
	// released has the buffers of the last input if they were too large to keep. The next input reuses them unless
	// they were collected meanwhile, so a series of large batches does not grow them again for each.
	released weak.Pointer[changeBuffers]
}

// changeBuffers has the empty buffers for machine.changes and machine.subkeys.
type changeBuffers struct {
	changes []change
	subkeys []byte
}

// change is an input row.
type change struct {
	branch keyed.Branch
	subkey []byte
	row    uint32
	// partitionEnd and sortEnd are the offsets in subkey after those parts.
	partitionEnd, sortEnd uint32
}

func (c *change) partition() []byte { return c.subkey[:c.partitionEnd] }

func newMachine(plan *model.Ranker) machine {
	keys := slices.Clone(plan.Partition)
	for _, f := range plan.Order {
		keys = append(keys, f.Field)
	}
	result, split := plan.Result.Fields(), plan.Rows.Values.Len()
	return machine{
		plan:  plan,
		order: stateful.NewOrderEncoder(plan.Order),
		ties:  stateful.NewTieBreaker(plan.Rows.Values, keys...),
		out: stateful.NewChangeOutput(&plan.Node,
			stateful.ChangePart{Record: expr.RecordInput, Fields: result[:split]},
			stateful.ChangePart{Record: expr.RecordInput, Fields: result[split : len(result)-1]},
		),
	}
}

// Evict implements stateful.Machine. The ranks of an open window are not final, so it emits nothing.
func (m *machine) Evict(*stateful.Step, keyed.Branch) {}

// SortOrder implements stateful.Sortable.
func (m *machine) SortOrder(_ *stateful.Step, in *stateful.Input) []uint32 {
	columns, _ := in.Split(m.plan.Rows)
	return finite.GroupedOrder(stateful.SelectColumns(columns, m.plan.Partition), in.Batch.Rows())
}

// Finish implements stateful.Machine.
func (m *machine) Finish(s *stateful.Step) { m.out.Flush(s) }

// begin selects the input. The caller must call end.
func (m *machine) begin(in *stateful.Input) {
	if buffers := m.released.Value(); buffers != nil && m.subkeys == nil {
		m.changes, m.subkeys = buffers.changes, buffers.subkeys
	}
	m.columns, m.weights = in.Split(m.plan.Rows)
	m.partition.Reset(stateful.SelectColumns(m.columns, m.plan.Partition))
	m.fields.Reset(m.columns)
	m.order.Reset(m.columns)
	m.ties.Reset(m.columns)
	m.operands.reset(m.columns)
	if m.plan.EventTime {
		m.closeTimes = stateful.Times(m.columns[m.plan.CloseAt])
	}
}

func (m *machine) end(s *stateful.Step) {
	s.Refuse(m.refused)
	m.partition.Reset(nil)
	m.fields.Reset(nil)
	m.order.Reset(nil)
	m.ties.Reset(nil)
	m.operands.reset(nil)
	m.columns, m.weights, m.closeTimes, m.refused = nil, nil, nil, nil
	m.changes, m.subkeys = m.changes[:0], m.subkeys[:0]
	if cap(m.subkeys) > keyed.MaxScratchBytes {
		m.released = weak.Make(&changeBuffers{m.changes, m.subkeys})
		m.changes, m.subkeys = nil, nil
	}
}

// addChange appends a row to m.changes, or refuses it if its sort key is too long.
func (m *machine) addChange(b keyed.Branch, row int) {
	key, start := m.subkeys, len(m.subkeys)
	if m.plan.EventTime && !m.plan.InTimeOrder {
		key = stateful.AppendTimeKey(key, m.closeTimes[row])
	}
	key = stateful.ShortenKey(m.partition.AppendShortKey(key, row), len(key))
	partitionEnd := len(key)
	key = m.order.Append(key, row)
	sortEnd := len(key)
	if size := sortEnd - partitionEnd; size > maxSortKeyBytes {
		m.refused = append(m.refused, sortKeyFailure(row, size))
		return
	}
	m.subkeys = m.ties.Append(key, row)
	m.changes = append(m.changes, change{
		branch: b, subkey: m.subkeys[start:], row: uint32(row),
		partitionEnd: uint32(partitionEnd - start), sortEnd: uint32(sortEnd - start),
	})
}

// sortKeyFailure returns the failure of a row whose sort key has size bytes, which exceeds maxSortKeyBytes.
func sortKeyFailure(row, size int) runtime.Failure {
	reason := fmt.Sprintf("the values of ORDER BY take %d bytes, and the limit is %d; "+
		"sort by a prefix, such as left(text, 1000)", size, maxSortKeyBytes)
	return failure(row, "order_by", expr.Overflow, reason)
}

func failure(row int, operation string, kind expr.Kind, reason string) runtime.Failure {
	return runtime.Failure{
		Row: uint32(row), Code: runtime.CodeEvaluation, Operation: operation, Index: construct.NoIndex,
		Class: kind.String(), Reason: kind.String() + ": " + reason,
	}
}

// applyChanges calls apply with the sorted changes of each partition. apply returns how many it has
// taken, at least one, and gets the rest again. Once the step should yield, all others are postponed.
func (m *machine) applyChanges(s *stateful.Step, apply func(changes []change) int) {
	for rest := m.changes; len(rest) > 0; {
		n := 1
		for n < len(rest) && rest[n].branch == rest[0].branch {
			n++
		}
		slices.SortFunc(rest[:n], func(a, b change) int { return bytes.Compare(a.subkey, b.subkey) })
		rest = rest[n:]
	}
	rest, n := m.changes, 0 // the first n of rest are known to share a partition
	for len(rest) > 0 {
		for n < len(rest) && rest[n].branch == rest[0].branch && bytes.Equal(rest[n].partition(), rest[0].partition()) {
			n++
		}
		taken := apply(rest[:n])
		rest, n = rest[taken:], n-taken
		if s.Again || s.ShouldYield() {
			break
		}
	}
	for _, c := range rest {
		s.Postponed = append(s.Postponed, c.row)
	}
}
