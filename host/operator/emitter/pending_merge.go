// SPDX-License-Identifier: Apache-2.0

package emitter

import (
	"cmp"
	"encoding/binary"
	"slices"

	"github.com/nervix-go/nervix/host/flow/lanes"
	"github.com/nervix-go/nervix/host/kernel/batch"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/storage/keyed/rowcodec"
)

// A Debezium event names the row that it replaces. If the previous change of its key is pending, the
// consumer never got that row, and the sink would probably reject it again. The two changes are
// therefore merged into one that starts from the consumer's row. The result replaces the entry and is
// written by a retry, so that a crash cannot lose that row.

// noteRepeats updates mayRepeat before a batch is handled. The sink may already have the keys of a
// backfill, and those of restored entries, whose last retry may have succeeded.
func (d *pendingDriver) noteRepeats(backfill bool) {
	if d.mayRepeat && d.count() == 0 && len(d.deferred) == 0 && d.e.stats.holding() == 0 {
		d.mayRepeat = false
	}
	d.mayRepeat = d.mayRepeat || backfill
}

// mergeBatch merges the rows of a batch into the entries of their keys. It takes ownership of the batch,
// whose keys and origins must be bound, and returns the other rows, or nil.
func (d *pendingDriver) mergeBatch(l *lanes.Lane, in *batch.Batch) *batch.Batch {
	d.allFields.Reset(in.Record.Columns())
	defer d.allFields.Reset(nil)
	id := storeLayout(d.tables, pendingBranch, d.layout)
	merger := newChangeMerger(d.layout, d.e.previousRows())
	merger.mayRepeat = d.mayRepeat
	others := make([]uint32, 0, in.Rows())
	err := d.readLayouts()
	for row := 0; row < in.Rows() && err == nil; row++ {
		var merged bool
		merged, err = d.mergeRow(merger, id, row)
		if !merged {
			others = append(others, uint32(row))
		}
	}
	if err != nil {
		d.fail(d.e.unreadableState(err))
		in.Fail(err)
		return nil
	}
	if len(others) == in.Rows() {
		d.commit()
		return in
	}

	// The merged changes have not failed yet, so they do not wait for the backoff.
	if s := &d.retries; s.idlePasses > 0 && s.cursor == nil {
		l.Disarm(&s.timer)
		s.armed = false
		s.idlePasses = 0
	}
	d.commitAndRetry(l, in.Lineage)
	return in.Select(others, d.e.Benches.At(l).Alloc())
}

// mergeRow merges a bound row into the entry of its key, and reports whether there was a valid one.
func (d *pendingDriver) mergeRow(merger *changeMerger, id layoutID, row int) (merged bool, _ error) {
	key := d.keyOf(row)
	value, found := d.tables.Get(pendingBranch, tableChanges, key)
	if !found || d.origins.Settled(uint32(row)) {
		return false, nil
	}
	change, err := decodeChange(value)
	conversion := d.conversions[change.layout]
	if err != nil || conversion == nil {
		return false, rowcodec.ErrMalformed
	}
	if !conversion.keepsUpserts || conversion.lacksValues { // the entry is from another plan
		d.tables.Delete(pendingBranch, tableChanges, key)
		return false, nil
	}

	// Convert the entry to the current layout, and merge. The result has the origin of the later change,
	// and no row if the two cancel out.
	earlier, err := conversion.mapping.Append(nil, change.row)
	if err != nil {
		return false, err
	}
	change.row = earlier
	merger.merge(&change, d.allFields.AppendRow(nil, row))
	d.mayRepeat = d.mayRepeat || change.keyOnly // an insert may replace that delete
	change.layout = id
	change.origin = d.origins.Origins[row]
	switch {
	case merger.err != nil:
		return false, merger.err
	case change.row == nil:
		d.tables.Delete(pendingBranch, tableChanges, key)
	default:
		d.value = change.append(d.value[:0])
		d.tables.Put(pendingBranch, tableChanges, key, d.value)
	}
	return true, nil
}

// changeMerger combines changes in the format of rowcodec. Column 0 is the operation, and the view's
// columns follow.
type changeMerger struct {
	columns   []rowcodec.Encoding
	view, key []int              // indexes of columns
	previous  model.PreviousRows // empty if updates have no previous rows
	mayRepeat bool               // as in pendingDriver
	err       error              // the first one
}

var opColumn = []int{0}

func newChangeMerger(layout *changeLayout, previous model.PreviousRows) *changeMerger {
	m := &changeMerger{key: layout.Key, previous: previous}
	for i, column := range layout.Columns {
		m.columns = append(m.columns, column.Encoding)
		if i > 0 && column.Relay == "" {
			m.view = append(m.view, i)
		}
	}
	return m
}

// merge adds the effect of a later change to c. It sets c.row to nil if the two cancel out. Merging the
// same change again leaves c as it is, so it may be redelivered.
func (m *changeMerger) merge(c *storedChange, later []byte) {
	if m.previous == "" {
		m.mergePlain(c, later)
		return
	}
	earlierOp := m.op(c.row)
	delivered, known := m.previous.AppendRow(nil, earlierOp) // the row that the consumer has
	if c.deleted && !c.keyOnly {
		delivered, known = m.extract(c.row, m.view), true
	}
	c.deleted = m.op(later) == model.OpDelete
	c.keyOnly = c.deleted && !known
	switch {
	case known && c.deleted:
		c.row = m.replace(later, m.view, delivered)
	case known:
		c.row = m.replace(later, opColumn, m.previous.AppendOp(nil, delivered))
	case !c.deleted && earlierOp == model.OpDelete:
		c.row = later
	case !c.deleted:
		c.row = m.replace(later, opColumn, m.extract(c.row, opColumn))
	case earlierOp == model.OpInsert && !m.mayRepeat:
		c.row = nil
	default: // the consumer may have a row, of which only the key is known
		sources := slices.Repeat([]int{-1}, len(m.view))
		for _, column := range m.key {
			sources[column-1] = column
		}
		c.row = m.replace(later, m.view, m.extract(later, sources))
	}
}

// mergePlain is merge for changes without previous rows. The result has the values of the later one.
func (m *changeMerger) mergePlain(c *storedChange, later []byte) {
	earlier := c.row
	inserted, wasDeleted := m.op(earlier) == model.OpInsert, c.deleted
	c.row, c.deleted = later, m.op(later) == model.OpDelete
	switch {
	case inserted && c.deleted && !m.mayRepeat:
		c.row = nil
	case c.deleted:
	case inserted:
		c.row = m.replace(later, opColumn, m.extract(earlier, opColumn))
	case wasDeleted:
		c.row = m.replace(later, opColumn, updateOp)
	}
}

// updateOp is a row of rowcodec with model.OpUpdate.
var updateOp = append([]byte{0, byte(len(model.OpUpdate))}, model.OpUpdate...)

// op returns the operation of a change.
func (m *changeMerger) op(change []byte) string {
	row := m.extract(change, opColumn)
	if m.err != nil {
		return ""
	}
	_, size := binary.Uvarint(row[1:]) // the length follows the bitmap of nulls
	return string(row[1+size:])
}

// extract returns a row with some columns of a change. The index -1 stands for null.
func (m *changeMerger) extract(change []byte, columns []int) []byte {
	mapping := rowcodec.Mapping{Columns: m.columns, Sources: columns}
	row, err := mapping.Append(nil, change)
	m.err = cmp.Or(m.err, err)
	return row
}

// replace returns a change in which some columns have other values, given as a row of those columns.
func (m *changeMerger) replace(change []byte, columns []int, values []byte) []byte {
	widening := rowcodec.Mapping{Sources: slices.Repeat([]int{-1}, len(m.columns))}
	replaced := make([]bool, len(m.columns))
	for i, column := range columns {
		widening.Columns = append(widening.Columns, m.columns[column])
		widening.Sources[column] = i
		replaced[column] = true
	}
	row, err := widening.Append(nil, values)
	if err == nil {
		row, err = rowcodec.AppendMerged(nil, m.columns, change, row, replaced)
	}
	m.err = cmp.Or(m.err, err)
	return row
}
