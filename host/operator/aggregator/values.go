// SPDX-License-Identifier: Apache-2.0

package aggregator

import (
	"encoding/binary"
	"slices"

	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/operator/stateful"
	"github.com/nervix-go/nervix/host/storage/keyed"
	"github.com/nervix-go/nervix/host/storage/keyed/rowcodec"
)

// values keeps a detail for each value whose weight is not zero. A detail starts with that weight.
type values struct {
	fields  []int
	tag     uint64
	encoder rowcodec.Encoder
}

func (v *values) load(in *operands) { v.encoder.Reset(pick(nil, in.columns, v.fields)) }
func (v *values) release()          { v.encoder.Reset(nil) }

// addWeight changes the weight of the existing detail under g.subkey, and returns the previous one.
func (g *group) addWeight(weight int64) (before int64) {
	value, _ := g.step.State.Update(g.branch, details, g.subkey, 8)
	if len(value) < 8 {
		g.step.Err = rowcodec.ErrMalformed
		return 0
	}
	before = getInt(value)
	addInt(value, weight)
	if before+weight == 0 {
		g.step.State.Delete(g.branch, details, g.subkey)
	}
	return before
}

// extremes computes MIN and MAX of updating input. Its details are in the order of their values, and end
// with the value.
//
// Nearly each row has a detail of its own. So addDetails only collects them, and flush looks them up together.
type extremes struct {
	values
	// lookups has the subkey of each collected row.
	lookups   keyed.KeyList
	collected []weightedRow
	value     []byte
}

type weightedRow struct {
	row    int
	weight int64
}

func (e *extremes) slotSize() int                              { return 0 }
func (e *extremes) addSlot([]byte, []uint32, stateful.Weights) {}

func (e *extremes) addDetails(g *group, rows []uint32, weights stateful.Weights) {
	for _, row := range rows {
		r := weightedRow{int(row), weights.At(int(row))}
		if r.weight == 0 || e.encoder.HasNull(r.row) {
			continue
		}
		if len(e.collected) == 0 {
			e.lookups.Reset(details)
		}
		prefix := binary.AppendUvarint(append(e.lookups.Begin(g.branch), g.key...), e.tag)
		e.lookups.End(e.encoder.AppendShortKey(prefix, r.row))
		e.collected = append(e.collected, r)
		if e.lookups.Full() {
			e.flush(g.step)
		}
	}
}

// flush adds the collected rows to their details.
func (e *extremes) flush(s *stateful.Step) {
	state := s.State.(*keyed.Tables)
	for i, r := range e.collected {
		// The last byte of the weight overwrites the null bitmap of the row.
		e.value = e.encoder.AppendRow(append(e.value[:0], make([]byte, 7)...), r.row)
		binary.LittleEndian.PutUint64(e.value, uint64(r.weight))
		if _, created := state.InsertAt(&e.lookups, i, e.value); !created {
			b, subkey := e.lookups.At(i)
			g := group{step: s, branch: b, subkey: subkey}
			g.addWeight(r.weight)
		}
	}
	e.collected = e.collected[:0]
	e.lookups.Reset(details)
	keyed.ReleaseScratch(&e.value)
}

func (e *extremes) appendResult(dst []byte, g *group, _ []byte, call *model.AggregatorCall) ([]byte, error) {
	g.scan(g.detail(e.tag), call.Function == "MAX", func(_, value []byte) bool {
		present := len(value) > 8 && getInt(value) > 0
		if present {
			dst = append(dst, value[8:]...)
		}
		return !present
	})
	return dst, nil
}

// distinct passes a row to another accumulator when its value appears or disappears.
type distinct struct {
	accumulator
	seen values
	// weights has, by row, 1 if its value appeared, -1 if it disappeared, and otherwise 0.
	weights stateful.Weights
	rows    []uint32 // working memory
}

func (d *distinct) load(in *operands) {
	d.accumulator.load(in)
	d.seen.load(in)
	d.weights = slices.Grow(d.weights[:0], len(in.times))[:len(in.times)]
}

func (d *distinct) release() {
	d.accumulator.release()
	d.seen.release()
}

// findChanges records the values of some runs, and sets the weights of their rows. It precedes addDetails.
func (d *distinct) findChanges(s *stateful.Step, m *machine, runs []run) {
	m.lookups.Reset(details)
	d.rows = d.rows[:0]
	for i := range runs {
		r := &runs[i]
		for _, row := range m.rows[r.first:r.end] {
			d.weights[row] = 0
			if d.seen.encoder.HasNull(int(row)) {
				continue
			}
			prefix := binary.AppendUvarint(append(m.lookups.Begin(r.branch), m.keyOf(r)...), d.seen.tag)
			m.lookups.End(stateful.ShortenKey(d.seen.encoder.AppendShortKey(prefix, int(row)), len(prefix)))
			d.rows = append(d.rows, row)
			if m.lookups.Full() {
				d.record(s, m)
			}
		}
	}
	d.record(s, m)
}

// record adds d.rows to the details in m.lookups, and empties both.
func (d *distinct) record(s *stateful.Step, m *machine) {
	state := s.State.(*keyed.Tables)
	var buffer [8]byte
	for i, row := range d.rows {
		before, weight := int64(0), m.batch.weights.At(int(row))
		if weight == 0 {
			continue
		}
		if _, created := state.InsertAt(&m.lookups, i, appendInt(buffer[:0], weight)); !created {
			if m.batch.weights == nil { // nothing is retracted, so a repeated value needs no write
				continue
			}
			b, subkey := m.lookups.At(i)
			g := group{step: s, branch: b, subkey: subkey}
			before = g.addWeight(weight)
		}
		if (before > 0) != (before+weight > 0) {
			d.weights[row] = max(-1, min(weight, 1))
		}
	}
	m.lookups.Reset(details)
	d.rows = d.rows[:0]
}

// selectChanges sets d.rows to those of rows whose value appeared or disappeared, and reports whether there are any.
func (d *distinct) selectChanges(rows []uint32) bool {
	d.rows = d.rows[:0]
	for _, row := range rows {
		if d.weights[row] != 0 {
			d.rows = append(d.rows, row)
		}
	}
	return len(d.rows) > 0
}

func (d *distinct) addDetails(g *group, rows []uint32, _ stateful.Weights) {
	if d.selectChanges(rows) {
		d.accumulator.addDetails(g, d.rows, d.weights)
	}
}

func (d *distinct) addSlot(slot []byte, rows []uint32, _ stateful.Weights) {
	if d.selectChanges(rows) {
		d.accumulator.addSlot(slot, d.rows, d.weights)
	}
}
