// SPDX-License-Identifier: Apache-2.0

package finite

import (
	"encoding/binary"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"

	"github.com/nervix-go/nervix/host/aggregate"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/operator/stateful"
)

// An accumulator has the states of a model.Accumulator for all groups.
type accumulator interface {
	// bytes returns its memory once it has so many groups, and has room for the values of so many further rows.
	bytes(groups, rows int) int64
	// add adds some ascending rows of a batch to their groups. It fails with ErrTooLarge.
	add(b *groupedBatch, rows []uint32) error
	// end follows the last batch, of which there may be none.
	end(groups int)
	// appendResult appends a value of rowcodec, or nothing for a null.
	appendResult(dst []byte, group int, call *aggregate.Use) (_ []byte, fits bool)
}

func newAccumulator(plan model.Accumulator, hasKey bool) (made accumulator) {
	if plan.Kind == model.ValueCount {
		made = &counter{field: plan.Fields[0]}
	} else {
		made = &setStates{set: plan.Set, input: plan.Set.NewInput()}
	}
	if plan.Distinct {
		return &distinctFilter{accumulator: made, fields: plan.Fields, hasKey: hasKey}
	}
	return made
}

// A counter counts the values of a field that are not null, or all rows if the field is model.NoField.
type counter struct {
	field  int
	counts []int64
}

func (c *counter) bytes(groups, _ int) int64 { return extendedBytes(c.counts, groups) }
func (c *counter) end(groups int)            { c.counts = extended(c.counts, groups) }

func (c *counter) add(b *groupedBatch, rows []uint32) error {
	c.counts = extended(c.counts, b.groups)
	counts, numbers := c.counts, b.numbers
	switch {
	case c.field != model.NoField && b.columns[c.field].NullN() > 0:
		column := b.columns[c.field]
		for _, row := range rows {
			counts[numbers[row]] += int64(bit(column.IsValid(int(row))))
		}
	case b.groups == 1:
		counts[0] += int64(len(rows))
	default:
		for _, row := range rows {
			counts[numbers[row]]++
		}
	}
	return nil
}

func (c *counter) appendResult(dst []byte, group int, _ *aggregate.Use) ([]byte, bool) {
	return binary.LittleEndian.AppendUint64(dst, uint64(c.counts[group])), true
}

// A distinctFilter passes only the first row with each value in a group to another accumulator.
type distinctFilter struct {
	accumulator
	fields []int
	// seen has the values, after the number of their group if hasKey is set.
	seen   KeyTable
	hasKey bool

	// The fields below are working memory.
	numbers   []int32
	firstRows []uint32
}

func (d *distinctFilter) bytes(groups, rows int) int64 {
	return d.seen.BytesWith(rows) + d.accumulator.bytes(groups, rows)
}

func (d *distinctFilter) end(groups int) {
	d.seen = KeyTable{}
	d.accumulator.end(groups)
}

// add must get all rows of the batch.
func (d *distinctFilter) add(b *groupedBatch, rows []uint32) error {
	known := d.seen.Len()
	if known+len(rows) > MaxKeys {
		return ErrTooLarge
	}
	values := stateful.SelectColumns(b.columns, d.fields)
	keys := values
	if d.hasKey {
		keys = append(slices.Clip(keys), columnOf(arrow.PrimitiveTypes.Int32, b.numbers))
	}
	d.numbers = resized(d.numbers, len(rows))
	d.seen.Insert(keys, d.numbers)
	d.firstRows = appendFirstRows(d.firstRows[:0], d.numbers, known)
	for _, column := range values {
		if column.NullN() > 0 {
			d.firstRows = slices.DeleteFunc(d.firstRows, func(row uint32) bool { return column.IsNull(int(row)) })
		}
	}
	return d.accumulator.add(b, d.firstRows)
}

// setStates has a state of package aggregate for each group, so it computes exactly what a machine does.
type setStates struct {
	set   *aggregate.Set
	input *aggregate.Input
	// If the set is Fixed, slots has the states one after the other. Otherwise states has each, or nil for
	// an empty one, and stateBytes is their total capacity.
	slots      []byte
	states     [][]byte
	stateBytes int64

	// The fields below are working memory.
	runs    groupRuns
	entries [][]byte
	state   []byte
}

// minMeanRun is the number of rows for each group from which it pays to sort a batch by group.
const minMeanRun = 4

func (s *setStates) bytes(groups, _ int) int64 {
	if s.set.Fixed() {
		return extendedBytes(s.slots, groups*s.set.Size())
	}
	return extendedBytes(s.states, groups) + extendedBytes(s.runs.runOf, groups) + s.stateBytes + int64(cap(s.state))
}

func (s *setStates) end(groups int) { s.extend(groups) }

func (s *setStates) extend(groups int) {
	if s.set.Fixed() {
		s.slots = extended(s.slots, groups*s.set.Size())
	} else {
		s.states = extended(s.states, groups)
	}
}

func (s *setStates) stateOf(group int) []byte {
	size := s.set.Size()
	switch {
	case s.set.Fixed():
		return s.slots[group*size:][:size]
	case s.states[group] == nil:
		return make([]byte, size)
	}
	return s.states[group]
}

func (s *setStates) add(b *groupedBatch, rows []uint32) error {
	s.extend(b.groups)
	failures := s.input.Load(b.env, b.times[:len(b.numbers)])
	defer s.input.Release()
	switch {
	case len(failures) > 0:
		if b.failure == nil || failures[0].Row <= b.failure.Row {
			b.failure = new(failures[0])
		}
	case len(rows) == 0:
	case s.set.Fixed():
		s.addInPlace(b, rows)
	default:
		s.addByCopying(b, rows)
	}
	return nil
}

func (s *setStates) addInPlace(b *groupedBatch, rows []uint32) {
	if b.groups == 1 {
		s.input.AddInPlace(s.slots, rows)
		return
	}
	if b.groups*minMeanRun <= len(rows) {
		s.runs.collect(b, rows)
		for i, group := range s.runs.groups {
			s.input.AddInPlace(s.stateOf(int(group)), s.runs.rowsOf(i))
		}
		return
	}

	// Each row is a run of its own. The states of a chunk stay in the cache while their parts are updated in turn.
	slots, size := s.slots, s.set.Size()
	s.entries = resized(s.entries, min(len(rows), chunkRows))
	for chunk := range slices.Chunk(rows, chunkRows) {
		entries := s.entries[:len(chunk)]
		for i, row := range chunk {
			entries[i] = slots[int(b.numbers[row])*size:]
		}
		s.input.AddRuns(entries, 0, chunk, b.indexes)
	}
	clear(s.entries)
}

func (s *setStates) addByCopying(b *groupedBatch, rows []uint32) {
	s.runs.collect(b, rows)
	for i, group := range s.runs.groups {
		s.state = s.input.Add(s.state[:0], s.stateOf(int(group)), s.runs.rowsOf(i))
		s.stateBytes -= int64(cap(s.states[group]))
		s.states[group] = append(s.states[group][:0], s.state...)
		s.stateBytes += int64(cap(s.states[group]))
	}
}

func (s *setStates) appendResult(dst []byte, group int, call *aggregate.Use) ([]byte, bool) {
	return s.set.AppendResult(dst, s.stateOf(group), call)
}

// groupRuns sorts rows of a batch by their group. The rows of a group keep their order.
type groupRuns struct {
	// Run i belongs to groups[i], and has rows[bounds[i]:bounds[i+1]].
	groups []int32
	bounds []uint32
	rows   []uint32
	// runOf has an element for each group. During collect, that is the index of its run plus one, and otherwise 0.
	runOf []int32
}

func (r *groupRuns) rowsOf(run int) []uint32 { return r.rows[r.bounds[run]:r.bounds[run+1]] }

// collect replaces the runs with those of some rows.
func (r *groupRuns) collect(b *groupedBatch, rows []uint32) {
	r.runOf, r.rows = extended(r.runOf, b.groups), resized(r.rows, len(rows))
	r.groups, r.bounds = r.groups[:0], append(r.bounds[:0], 0)

	// bounds[i+1] is first the length of run i, then its start, and at last its end.
	for _, row := range rows {
		group := b.numbers[row]
		if r.runOf[group] == 0 {
			r.groups, r.bounds = append(r.groups, group), append(r.bounds, 0)
			r.runOf[group] = int32(len(r.groups))
		}
		r.bounds[r.runOf[group]]++
	}
	var start uint32
	for i, length := range r.bounds {
		r.bounds[i] = start
		start += length
	}
	for _, row := range rows {
		next := &r.bounds[r.runOf[b.numbers[row]]]
		r.rows[*next] = row
		*next++
	}
	for _, group := range r.groups {
		r.runOf[group] = 0
	}
}

// extended returns s with at least n elements. The new ones are zero, unless s was shortened before.
func extended[T any](s []T, n int) []T { return withRoom(s, n-len(s))[:max(n, len(s))] }

// extendedBytes returns the memory of the result of extended.
func extendedBytes[T any](s []T, n int) int64 {
	if n <= cap(s) {
		return int64(cap(s) * sizeOf[T]())
	}
	return int64(max(n, 2*cap(s)) * sizeOf[T]())
}
