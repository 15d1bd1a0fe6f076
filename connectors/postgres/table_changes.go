// SPDX-License-Identifier: Apache-2.0

package postgres

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/nervix-go/nervix/connectors/postgres/pgoutput"
	"github.com/nervix-go/nervix/plugins/descriptor/bundled"
)

// relationTargets has the tables to which the changes of one relation belong.
type relationTargets struct {
	definition *pgoutput.Table
	generation int
	layouts    []*tupleLayout
}

// tupleLayout locates the columns of a table in the tuples of one definition.
type tupleLayout struct {
	table   *trackedSource
	key     []int
	columns []layoutColumn
}

type layoutColumn struct {
	*bundled.CapturedColumn
	index   int
	prefix  string // a comma, the member and a colon
	convert func(dst, text []byte) []byte
	warned  bool
}

func (s *snapshots) layoutOf(t *trackedSource, definition *pgoutput.Table) *tupleLayout {
	layout := &tupleLayout{table: t, key: t.plan.keyIn(definition)}
	var names []string
	for _, c := range definition.Columns {
		names = append(names, s.stream.readable(c.Name))
	}
	for n, declared := range t.Columns {
		if i := matchColumn(declared.Name, names); i >= 0 {
			convert, _ := definition.Columns[i].Converter(declared)
			layout.columns = append(layout.columns, layoutColumn{&t.Columns[n], i, `,"` + declared.Member + `":`, convert, false})
		}
	}
	return layout
}

// targetsOf returns the layouts of the tables that a relation is, or is a partition of. A failed query sets
// the error of the stream.
func (s *snapshots) targetsOf(definition *pgoutput.Table) []*tupleLayout {
	targets := s.targets[definition.OID]
	if targets != nil && targets.definition == definition && targets.generation == definition.Generation {
		return targets.layouts
	}
	oids := []uint32{definition.OID}
	if s.keyed && slices.ContainsFunc(s.tables, func(t *trackedSource) bool { return t.plan.Partitioned }) {
		oids = append(oids, s.ancestors(definition.OID)...)
	}
	targets = &relationTargets{definition: definition, generation: definition.Generation}
	for _, t := range s.tables {
		if t.plan != nil && slices.Contains(oids, t.plan.OID) {
			layout := s.layoutOf(t, definition)
			targets.layouts = append(targets.layouts, layout)
			if s.keyed && len(layout.columns) < len(t.plan.definition.Columns) { // a column may have been renamed
				s.validateNow(t)
			}
		}
	}
	s.targets[definition.OID] = targets
	return targets.layouts
}

// ancestors returns the tables that a relation is a partition of.
func (s *snapshots) ancestors(oid uint32) (oids []uint32) {
	err := s.lookups.use(s.stream.ctx, func(ctx context.Context) error {
		// The transaction that is being streamed may have created it.
		if _, err := s.lookups.awaitVisible(ctx, []*largeValue{{transaction: s.stream.transaction}}); err != nil {
			return err
		}
		rows, err := s.lookups.query(ctx, "SELECT relid::oid FROM pg_catalog.pg_partition_ancestors($1::oid)", fmt.Sprint(oid))
		for _, row := range rows {
			oids = append(oids, parseID(row[0]))
		}
		return err
	})
	if err != nil && s.stream.err == nil {
		s.stream.err = fmt.Errorf("finding the table of a partition: %s", cause(err))
	}
	return oids
}

// begin notes a transaction that is about to be streamed.
func (s *snapshots) begin(xid uint32) {
	if s.keyed || s.scanning() {
		s.unseen = append(s.unseen, xid)
	}
}

// observe applies a change to the waiting chunks, and adds its entries if the tables are keyed. e has the
// position before the change, and sequence is that of the change itself.
func (s *snapshots) observe(c *pgoutput.Change, e entry, sequence uint64) {
	if !s.keyed && len(s.waiting) == 0 {
		return
	}
	for _, layout := range s.targetsOf(c.Table) {
		after := pgoutput.KeyOf(c.Row, layout.key)
		before := after
		if len(c.Old) > 0 {
			before = pgoutput.KeyOf(c.Old, layout.key)
		}
		for _, chunk := range s.waiting {
			if chunk.table == layout.table && !chunk.visibility.sees(e.transaction.XID) && !chunk.apply(c, before, after) {
				s.discard()
				break
			}
		}
		if s.keyed {
			s.addChanges(layout, c, e, 2*sequence, before, after)
		}
	}
}

// addChanges adds the table changes for one change of the log. Deleting an old key takes number, and
// everything else the one after it.
func (s *snapshots) addChanges(layout *tupleLayout, c *pgoutput.Change, e entry, number uint64, before, after pgoutput.Key) {
	add := func(op int, number uint64, tuple []pgoutput.Field) {
		s.event = layout.appendChange(s.event[:0], op, number, tuple)
		s.addEvent(layout.table, e, s.checkValues(layout, op, tuple))
		s.stream.held = true
	}
	t := layout.table
	switch {
	case c.Op == "delete":
		add(bundled.OpDelete, number+1, c.Old)
		return
	case c.Op == "truncate" && c.Table.OID == t.plan.OID:
		add(bundled.OpTruncate, number+1, nil)
		return
	case c.Op == "truncate": // only a snapshot can tell which rows the partition had
		s.checkDue = true
		return
	}

	// A column had another name, or did not exist, when the change was logged.
	incomplete := len(layout.columns) < len(t.plan.definition.Columns)

	// Omitted values come from the stored row. If there is none yet, the scan will bring the whole row,
	// unless that moves to a key which the scan has passed. An insert omits values if an update makes a row
	// pass the publication's filter.
	op, omits, moves := bundled.OpUpsert, layout.omitted(c.Row) != nil, before != after
	_, awaited := t.lastReread[before]
	unscanned := !t.state.Done && !t.state.Cursor.ended
	rereads := incomplete ||
		omits && (t.WholeRows || !t.Snapshot || c.Op == "insert" || moves && (unscanned || awaited))
	if rereads && after != "" {
		t.scheduleReread(after, e.position)
		signal(s.stream.keepaliveWanted)
	}
	if rereads || unscanned || awaited {
		op = bundled.OpPatch
	}
	if moves {
		add(bundled.OpRekey, number, c.Old)
	}
	if !incomplete && (!omits || !t.WholeRows) {
		add(op, number+1, c.Row)
	}
}

// omitted lists the fields whose values a tuple lacks.
func (l *tupleLayout) omitted(tuple []pgoutput.Field) (fields []string) {
	for _, c := range l.columns {
		if tuple[c.index].Kind == pgoutput.Unchanged {
			fields = append(fields, c.Field)
		}
	}
	return fields
}

// appendChange appends the JSON of a table change. number is 0 and tuple nil if it has none.
func (l *tupleLayout) appendChange(dst []byte, op int, number uint64, tuple []pgoutput.Field) []byte {
	dst = appendChangeHead(dst, l.table.index+1, op, number)
	omits := false
	for i := range l.columns {
		c := &l.columns[i]
		switch {
		case tuple == nil, op > bundled.OpRead && !c.Key:
		case tuple[c.index].Kind == pgoutput.Text:
			dst = c.convert(append(dst, c.prefix...), tuple[c.index].Text)
		default:
			dst = append(append(dst, c.prefix...), "null"...)
			omits = omits || tuple[c.index].Kind == pgoutput.Unchanged
		}
	}
	if omits {
		dst = fmt.Appendf(dst, `,"%s":"%s"`, bundled.ChangeOmitted, strings.Join(l.omitted(tuple), ","))
	}
	return append(dst, '}')
}

func appendChangeHead(dst []byte, table, op int, number uint64) []byte {
	dst = strconv.AppendInt(append(dst, `{"`+bundled.ChangeTable+`":`...), int64(table), 10)
	dst = strconv.AppendInt(append(dst, `,"`+bundled.ChangeOp+`":`...), int64(op), 10)
	if number != 0 {
		dst = strconv.AppendUint(append(dst, `,"`+bundled.ChangeNumber+`":`...), number, 10)
	}
	return dst
}

// addControl adds a table change without a row.
func (s *snapshots) addControl(table, op int, number uint64) {
	s.stream.add(entry{position: s.stream.last}, append(appendChangeHead(nil, table, op, number), '}'), nil)
}

// reread is a key whose row must be read because of the change that follows a position.
type reread struct {
	key   pgoutput.Key
	cause position
}

func (t *trackedSource) scheduleReread(key pgoutput.Key, cause position) {
	if place, ok := t.lastReread[key]; ok && place >= t.served+t.issued {
		return
	}
	if t.lastReread == nil {
		t.lastReread = make(map[pgoutput.Key]int)
	}
	t.lastReread[key] = t.served + len(t.rereads)
	t.rereads = append(t.rereads, reread{key, cause})
}

// finishRereads removes the oldest n.
func (t *trackedSource) finishRereads(n int) {
	for i, r := range t.rereads[:n] {
		if t.lastReread[r.key] == t.served+i {
			delete(t.lastReread, r.key)
		}
	}
	t.rereads, t.issued, t.served = t.rereads[n:], t.issued-n, t.served+n
}

// resumable returns the position to store for an entry. Rereads are not stored, so the next session must
// see their causes again. s may be nil.
func (s *snapshots) resumable(at position) position {
	if s == nil || !s.keyed {
		return at
	}
	for _, t := range s.tables {
		if len(t.rereads) > 0 && t.rereads[0].cause.compare(at) < 0 {
			at = t.rereads[0].cause
		}
	}
	return at
}
