// SPDX-License-Identifier: Apache-2.0

package ranker

import (
	"bytes"
	"slices"

	"github.com/nervix-go/nervix/host/expr"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/operator/runtime"
	"github.com/nervix-go/nervix/host/operator/stateful"
	"github.com/nervix-go/nervix/host/storage/keyed"
	"github.com/nervix-go/nervix/host/storage/keyed/rowcodec"
)

// sorted is the only table of frames. It has the weight of each row as a word, and its fields.
const sorted keyed.Table = 0

// A segment takes no further changes, and the segments so far are evaluated, at these bounds.
const (
	segmentRows  = 8192
	segmentBytes = 4 << 20
)

// frames computes functions of each row and those before it. It does not store results.
//
// A change affects its own row and the next `reach` rows, whose frames extend to `reach` rows before it.
// Those form a segment, together with any further changes among them. The results of a segment are
// computed for the weights before and after the changes, and the difference is emitted. A result depends
// only on the rows of its frame, so a retraction equals its insertion even for sums of floats.
type frames struct {
	machine
	reach int64 // the greatest number of preceding rows
	calls []frameCall

	// rows has the segments that await evaluation, one after the other. Their fields are in rowBytes.
	rows     []segmentRow
	rowBytes []byte
	copies   int64 // an upper bound for the length of their sequences
	writes   []write

	evaluation
	value, bound []byte
}

// segmentRow is a distinct row of a segment.
type segmentRow struct {
	// copies has its number before and after the changes.
	copies    [2]int64
	fields    []byte
	branch    keyed.Branch
	eventTime int64
	// first marks the start of a segment. A context row lies before the changes and has no results.
	first, context bool
}

// write is a new weight for a row. It waits until the scan of its segment has ended.
type write struct {
	subkey, fields []byte
	weight         int64
}

func newFrames(plan *model.Ranker) *frames {
	f := &frames{machine: newMachine(plan)}
	f.decoder = rowcodec.NewSchemaDecoder(plan.Rows.Values.Arrow())
	for _, call := range plan.Frames {
		f.reach = max(f.reach, int64(call.Preceding))
		f.calls = append(f.calls, newFrameCall(call))
	}
	return f
}

// Layouts implements stateful.Machine.
func (f *frames) Layouts() []keyed.Layout { return []keyed.Layout{sorted: keyed.Ordered} }

// Timer implements stateful.Machine. There are none.
func (f *frames) Timer(*stateful.Step, keyed.Timer) {}

// Rows implements stateful.Machine.
func (f *frames) Rows(s *stateful.Step, in *stateful.Input) {
	f.begin(in)
	defer f.end(s)
	invalid := f.invalidOperands(s)
	for row, b := range in.All() {
		if reason, ok := invalid[row]; ok {
			f.refused = append(f.refused, reason)
		} else {
			f.addChange(b, row)
		}
	}
	f.applyChanges(s, func(changes []change) int {
		taken := f.addSegment(s, changes, in.Batch.Low[changes[0].row])
		if f.full() {
			f.evaluate(s)
		}
		return taken
	})
	f.evaluate(s)
}

// invalidOperands returns the input rows that an aggregate does not accept, such as NaN in a sum.
func (f *frames) invalidOperands(s *stateful.Step) map[int]runtime.Failure {
	invalid := make(map[int]runtime.Failure)
	env := s.Bench.Env
	env.Columns[expr.RecordInput] = f.columns
	for _, call := range f.calls {
		if call.Aggregate == nil {
			continue
		}
		for _, x := range call.input.Load(&env, nil) {
			invalid[x.Row] = failure(x.Row, opAggregate, x.Kind, x.Text)
		}
		call.input.Release()
	}
	return invalid
}

func (f *frames) full() bool { return f.copies >= segmentRows || len(f.rowBytes) >= segmentBytes }

// addRow copies a row into the current segment, and returns the copy of its fields.
func (f *frames) addRow(fields []byte, before, after int64) []byte {
	start := len(f.rowBytes)
	f.rowBytes = append(f.rowBytes, fields...)
	fields = f.rowBytes[start:]
	if before > 0 || after > 0 {
		f.rows = append(f.rows, segmentRow{copies: [2]int64{max(before, 0), max(after, 0)}, fields: fields})
		f.copies += min(max(before, after), f.reach+1)
	}
	return fields
}

// addSegment applies the first of a partition's sorted changes and those near it. It returns their number.
func (f *frames) addSegment(s *stateful.Step, changes []change, eventTime int64) (taken int) {
	c, start := &changes[0], len(f.rows)
	missing := f.reach
	if missing > 0 && len(c.subkey) > 0 {
		s.Scan(c.branch, sorted, c.partition(), c.subkey, true, func(_, value []byte) bool {
			weight := stateful.Word(value, 0)
			f.addRow(value[stateful.WordSize:], weight, weight)
			missing -= max(weight, 0)
			return missing > 0
		})
	}
	slices.Reverse(f.rows[start:])
	contextEnd := len(f.rows)

	taken = f.mergeChanges(s, changes)
	for i := start; i < len(f.rows); i++ {
		row := &f.rows[i]
		row.branch, row.eventTime = c.branch, eventTime
		row.first, row.context = i == start, i < contextEnd
	}
	for _, w := range f.writes {
		if w.weight == 0 {
			s.State.Delete(c.branch, sorted, w.subkey)
			continue
		}
		f.value = append(stateful.AppendWords(f.value[:0], w.weight), w.fields...)
		s.State.Put(c.branch, sorted, w.subkey, f.value)
	}
	f.writes = f.writes[:0]
	return taken
}

// mergeChanges adds changes and stored rows to the segment in their order, until `reach` unchanged rows
// follow the last change. It returns the number of changes.
func (f *frames) mergeChanges(s *stateful.Step, changes []change) (taken int) {
	var missing int64
	more := func() bool { return taken == 0 || taken < len(changes) && !f.full() }
	// take adds all changes of the next row. stored is its entry, or nil.
	take := func(stored []byte) {
		c := &changes[taken]
		if stored == nil {
			f.value = f.fields.AppendRow(stateful.AppendWords(f.value[:0], 0), int(c.row))
			stored = f.value
		}
		before := stateful.Word(stored, 0)
		after := before
		for ; taken < len(changes) && bytes.Equal(changes[taken].subkey, c.subkey); taken++ {
			after += f.weights.At(int(changes[taken].row))
		}
		s.Held += after - before
		f.writes = append(f.writes, write{c.subkey, f.addRow(stored[stateful.WordSize:], before, after), after})
		missing = f.reach
	}

	c, ended := &changes[0], false
	f.bound = append(f.bound[:0], c.partition()...)
	s.Scan(c.branch, sorted, c.subkey, stateful.PrefixEnd(f.bound), false, func(subkey, value []byte) bool {
		for more() && bytes.Compare(changes[taken].subkey, subkey) < 0 {
			take(nil)
		}
		switch {
		case more() && bytes.Equal(changes[taken].subkey, subkey):
			take(value)
		case missing > 0:
			weight := stateful.Word(value, 0)
			f.addRow(value[stateful.WordSize:], weight, weight)
			missing -= max(weight, 0)
		default:
			ended = true
		}
		return !ended
	})
	for !ended && more() {
		take(nil)
	}
	return taken
}
