// SPDX-License-Identifier: Apache-2.0

package mysql

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/connectors/database/capture"
	"github.com/nervix-go/nervix/connectors/mysql/binlog"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

// maxRelations bounds the cache of definitions.
const maxRelations = 4096

// relation is a table as it was defined when some rows were logged.
type relation struct {
	// columns is nil if they cannot be decoded. oldValues marks those that are needed of an old row.
	columns   []binlog.Column
	oldValues []bool
	// decoders has nil for a column that needs no conversion.
	decoders []textDecoder
	readers  []rowReader
	children []childTable
}

// rowReader is a SQL table that follows a relation.
type rowReader struct {
	table *table
	// indexes has the place of each column of the table's plan, or -1.
	indexes []int
}

// childTable is a SQL table that a foreign key can change when the relation changes.
type childTable struct {
	table *table
	cascade
	// referenced has the places of cascade.parentColumns, or -1.
	referenced []int
}

// handleUnreadable records a miss for an event that may have rows which cannot be decoded.
func (s *stream) handleUnreadable(e binlog.Event) {
	if e.Type != binlog.RowsFragmentEvent {
		s.missAll(s.tables, fmt.Sprintf("the log has an event of the unknown type %d", e.Type))
		return
	}
	// The table of a fragment is one of those that its transaction has mapped.
	for _, id := range slices.Sorted(maps.Keys(s.mapped)) {
		s.missRelation(s.mapped[id], "the log has a row in fragments; raise binlog_row_event_fragment_threshold")
	}
}

func (s *stream) mapTable(e binlog.Event) (err error) {
	id, definition := e.TableID()
	r := s.relations[string(definition)]
	if r == nil {
		r, err = s.newRelation(definition)
		if err != nil {
			return err
		}
		if len(s.relations) >= maxRelations {
			clear(s.relations)
		}
		s.relations[string(definition)] = r
	}
	s.mapped[id] = r
	if s.transaction.xa != nil {
		s.retain(e, len(e.Body))
	}
	return nil
}

// newRelation finds the tables that a definition concerns, and their columns in it.
func (s *stream) newRelation(definition []byte) (*relation, error) {
	schema, unqualified, columns, err := binlog.TableName(definition)
	if err != nil {
		return nil, err
	}
	name, r := s.log.fold(tableName{schema, unqualified}), new(relation)
	if decoded, err := binlog.ParseColumns(columns, s.log.mariaDB); err == nil {
		r.columns = decoded
	}
	r.oldValues = make([]bool, len(r.columns))
	r.decoders = make([]textDecoder, len(r.columns))
	locate := func(name string, needsOldValue bool) int {
		i := slices.IndexFunc(r.columns, func(c binlog.Column) bool { return strings.EqualFold(c.Name, name) })
		if i >= 0 && needsOldValue {
			r.oldValues[i] = true
		}
		return i
	}
	for _, t := range s.tables {
		if t.plan == nil {
			continue
		}
		for _, c := range t.plan.cascades {
			if c.startsAt(name) && !(c.assumed() && name == t.name) {
				child := childTable{table: t, cascade: c}
				for _, column := range c.parentColumns {
					child.referenced = append(child.referenced, locate(column, true))
				}
				r.children = append(r.children, child)
			}
		}
		if t.name != name {
			continue
		}
		reader := rowReader{table: t}
		for n, c := range t.plan.sources {
			i := locate(c.name, t.plan.columns[n].Key || t.Keyless)
			reader.indexes = append(reader.indexes, i)
			if i >= 0 {
				r.decoders[i] = s.charsets.decoder(&r.columns[i], c)
			}
		}
		r.readers = append(r.readers, reader)
	}
	return r, r.decodeLabels()
}

// decodeLabels converts the labels of enums and sets, so that their values need no conversion.
func (r *relation) decodeLabels() (err error) {
	for i, decode := range r.decoders {
		labels := r.columns[i].Labels
		for n := 0; n < len(labels) && decode != nil && err == nil; n++ {
			labels[n], err = decode(labels[n])
			r.decoders[i] = nil
		}
	}
	return err
}

// handleRows adds the table changes of an event. Rows that were delivered before are still decoded,
// because they can cause a miss at the end of their transaction.
func (s *stream) handleRows(e binlog.Event) error {
	id, _ := e.TableID()
	r := s.mapped[id]
	rows, err := e.Rows()
	switch {
	case err != nil || rows.Len() == 0:
		return err
	case r == nil:
		return binlog.ErrMalformed
	}
	for _, reader := range r.readers {
		if !slices.Contains(s.transaction.written, reader.table) {
			s.transaction.written = append(s.transaction.written, reader.table)
		}
	}
	if s.transaction.xa != nil {
		s.retain(e, rows.Len())
		return nil
	}

	end := s.at.Sequence + uint64(rows.Len())
	for rows.Len() > 0 && (len(r.readers) > 0 || len(r.children) > 0 && !rows.Inserts()) {
		size := rows.Len()
		if rows.Next(r.columns, r.oldValues, &s.change) != nil {
			s.missRelation(r, "the log has a partial row (binlog_row_value_options), or one that cannot be decoded")
			break
		}
		isNew := s.advance(size - rows.Len())
		for i := range r.children {
			s.checkCascade(&r.children[i])
		}
		if err := errors.Join(r.decode(s.change.Before), r.decode(s.change.After)); err != nil {
			return err
		}
		for _, reader := range r.readers {
			s.applyChange(reader, isNew)
		}
		if err := s.flushIfFull(); err != nil {
			return err
		}
	}
	s.at.Sequence = end
	return nil
}

func (r *relation) decode(row []capture.Field) (err error) {
	for i := 0; i < len(row) && err == nil; i++ {
		if decode := r.decoders[i]; decode != nil {
			row[i].Text, err = decode(row[i].Text)
		}
	}
	return err
}

// missRelation records a miss for each table that the rows of a relation can change.
func (s *stream) missRelation(r *relation, reason string) {
	for _, reader := range r.readers {
		s.miss(miss{table: reader.table, reason: reason})
	}
	for _, child := range r.children {
		s.miss(miss{table: child.table, reason: reason, frequent: true})
	}
}

// checkCascade records a miss if s.change can cascade to a child.
func (s *stream) checkCascade(child *childTable) {
	if s.transaction.logsCascades {
		return
	}
	before, after := s.change.Before, s.change.After
	differs := func(i int) bool {
		return i < 0 || after[i].Kind != capture.Unchanged && !sameValue(before[i], after[i])
	}
	updates := len(before) > 0 && len(after) > 0
	if len(after) == 0 && child.onDelete || updates && child.onUpdate && slices.ContainsFunc(child.referenced, differs) {
		s.miss(miss{table: child.table, reason: "a foreign key may have cascaded, which the server does not log", frequent: true})
	}
}

func sameValue(a, b capture.Field) bool { return a.Kind == b.Kind && bytes.Equal(a.Text, b.Text) }

// project appends the values of a logged row in the order of the table's plan. It reports false if one is
// absent, or with keyOnly one of the key.
func (r rowReader) project(dst, row []capture.Field, keyOnly bool) (_ []capture.Field, complete bool) {
	for n := 0; n < len(r.indexes) && len(row) > 0; n++ {
		column := &r.table.plan.columns[n]
		f := capture.Field{Kind: capture.Unchanged}
		if i := r.indexes[n]; i >= 0 {
			f = row[i]
		} else if !column.Required && !r.table.Snapshot && r.table.problem == "" {
			f.Kind = capture.Null // it was added later, which has been reported as a gap
		}
		if f.Kind == capture.Unchanged && (!keyOnly || column.Key) {
			return dst, false
		}
		dst = append(dst, f)
	}
	return dst, true
}

// applyChange adds s.change to a table. Deleting an old key takes an even number, and anything else the
// one after it.
func (s *stream) applyChange(r rowReader, isNew bool) {
	t := r.table
	if !t.takesChanges() {
		return
	}
	before, hasKey := r.project(s.before[:0], s.change.Before, !t.Keyless)
	after, hasValues := r.project(s.after[:0], s.change.After, false)
	s.before, s.after = before, after
	if !hasKey || !hasValues {
		s.miss(miss{table: t, reason: "the log has a partial row (binlog_row_image or binlog_row_metadata), " +
			"or one from before a change of its columns"})
		return
	}
	if !isNew {
		return
	}
	if s.waiting != nil && s.waiting.table == t {
		s.waiting.remove(before)
		s.waiting.remove(after)
	}
	e, number := capture.Entry{Transaction: capture.Transaction{Time: s.transaction.time}}, 2*s.at.Sequence
	if t.Keyless {
		s.addKeylessChanges(t, e, number, before, after)
		return
	}
	if len(after) == 0 {
		s.addRow(t, e, descriptor.OpDelete, number+1, before)
		return
	}
	differs := func(i int) bool { return !sameValue(before[i], after[i]) }
	if len(before) > 0 && slices.ContainsFunc(t.plan.keyColumns, differs) {
		s.addRow(t, e, descriptor.OpRekey, number, before)
	}
	s.addRow(t, e, descriptor.OpUpsert, number+1, after)
}

// addRow adds a table change. While that exceeds the payload limit, it drops the largest nullable value.
func (s *stream) addRow(t *table, e capture.Entry, op int, number uint64, row []capture.Field) {
	columns := t.plan.columns
	problem := capture.CheckValues(t.Source, columns, op, row, func(n *capture.Notice) {
		n.Gap = capture.TableGap(n.Gap, t.index, len(s.tables), false)
		s.addNotice(n)
	})
	for ; row != nil && problem == ""; row = capture.DropLargest(columns, row, nil) {
		s.event = capture.AppendChangeHead(s.event[:0], t.index+1, op, number)
		s.event, _ = capture.AppendValues(s.event, columns, op, row)
		s.event = append(s.event, '}')
		if len(s.event) <= s.maxPayload {
			s.add(e, s.event, nil)
			return
		}
	}
	problem = cmp.Or(problem, fmt.Sprintf("of %s has %d bytes, the limit is %d", t.Source, len(s.event), s.maxPayload))
	s.add(e, nil, []byte(capture.TableGap("a row "+problem, t.index, len(s.tables), false)))
}
