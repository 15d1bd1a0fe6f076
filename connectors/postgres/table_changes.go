// SPDX-License-Identifier: Apache-2.0

package postgres

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/connectors/database/capture"
	"github.com/nervix-go/nervix/connectors/postgres/pgoutput"
	"github.com/nervix-go/nervix/plugins/descriptor"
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
	columns []capture.Column
	enums   []enumColumn
	// hashed has the columns that identify a row of a table without a key.
	hashed []capture.Column
	// logsKey means that the replica identity covers key, so an update without an old tuple has not changed it.
	logsKey bool
	// incomplete means that a column had another name, or did not exist, when the changes were logged.
	incomplete bool
	// redefined means that the table of a mirror had other types or another key than in the plan when they
	// were logged. They must not reach its copy, and a snapshot replaces them.
	redefined bool
	// gapReported means that a change without a key has been reported.
	gapReported bool
}

func (s *snapshots) layoutOf(t *trackedSource, definition *pgoutput.Table) *tupleLayout {
	layout := &tupleLayout{table: t, key: t.plan.keyIn(definition), enums: t.plan.enumsIn(definition)}
	var names []string
	for _, c := range definition.Columns {
		names = append(names, s.stream.readable(c.Name))
	}
	for n, declared := range t.Columns {
		if i := capture.MatchColumn(declared.Name, names); i >= 0 {
			convert, _ := definition.Columns[i].Converter(declared)
			layout.columns = append(layout.columns, capture.NewColumn(&t.Columns[n], i, convert))
		}
	}
	if t.Keyless {
		layout.hashed = capture.DistinctColumns(layout.columns)
	}
	layout.logsKey = !slices.ContainsFunc(layout.key, func(i int) bool { return i < 0 || !definition.Columns[i].Key })
	layout.incomplete = len(layout.columns) < len(t.Columns)-t.plan.use.Missing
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
	if s.keyed && slices.ContainsFunc(s.tables, func(t *trackedSource) bool { return t.takesChanges() && t.plan.Partitioned }) {
		oids = append(oids, s.ancestors(definition.OID)...)
	}
	altered := targets != nil && targets.definition != definition
	targets = &relationTargets{definition: definition, generation: definition.Generation}
	for _, t := range s.tables {
		if t.takesChanges() && slices.Contains(oids, t.plan.OID) {
			layout := s.layoutOf(t, definition)
			layout.redefined = t.Mirrored && (t.plan.hasOtherTypes(definition) ||
				logsOnlyKey(definition) && !layout.logsKey || !t.Keyless && !s.keyHeld(t, definition.OID))
			targets.layouts = append(targets.layouts, layout)
			if s.keyed && (altered || layout.incomplete) {
				s.checkDue = true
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
func (s *snapshots) observe(c *pgoutput.Change, e capture.Entry, sequence uint64) {
	if !s.keyed && len(s.waiting) == 0 {
		return
	}
	var missed []*tupleLayout
	layouts := s.targetsOf(c.Table)
	for _, layout := range layouts {
		if layout.table.Keyless {
			if !s.addKeylessChanges(layout, c, e, 2*sequence) {
				missed = append(missed, layout)
			}
			continue
		}
		if layout.redefined {
			missed = append(missed, layout)
			continue
		}
		before, after := layout.keys(c)
		for _, chunk := range s.waiting {
			if chunk.table == layout.table && !chunk.visibility.sees(e.Transaction.XID) && !chunk.apply(c, before, after) {
				s.discard()
				break
			}
		}
		if s.keyed && !s.addChanges(layout, c, e, 2*sequence, before, after) {
			missed = append(missed, layout)
		}
		if s.keyed && len(layout.enums) > 0 {
			s.noteLabels(layout, c.Row)
		}
	}
	// A notice has the position after the change, so it must follow the entries of all tables.
	for _, layout := range missed {
		if t := layout.table; t.Snapshot || !layout.gapReported {
			layout.gapReported = true
			s.missChanges(t, layout.missReason())
		}
	}
	if s.keyed && c.Defined != 0 && c.Op != "truncate" {
		for _, layout := range layouts {
			s.notePartition(layout.table, c.Defined)
		}
	}
}

// missReason explains why a change could not be applied.
func (l *tupleLayout) missReason() string {
	switch {
	case l.redefined:
		return "table " + l.table.Source + " has a new key or column type"
	case l.table.Keyless:
		return "the log lacks values of a changed row of table " + l.table.Source + ", which has no key"
	}
	return "the log does not identify a changed row of table " + l.table.Source +
		", because its key or replica identity was altered, or the key was not unique"
}

// logsOnlyKey reports whether the replica identity of a relation is an index.
func logsOnlyKey(definition *pgoutput.Table) bool {
	return !definition.FullIdentity && slices.ContainsFunc(definition.Columns, func(c pgoutput.Column) bool { return c.Key })
}

// hasOtherTypes reports whether a column of the plan has another type in a definition from the log.
func (p *tablePlan) hasOtherTypes(definition *pgoutput.Table) bool {
	return slices.ContainsFunc(p.read, func(c sourceColumn) bool {
		i := definition.Index(string(c.Name))
		return i >= 0 && (definition.Columns[i].TypeOID != c.TypeOID || definition.Columns[i].TypeModifier != c.TypeModifier)
	})
}

// keys returns the row key before and after a change. Either is empty if the change lacks it.
func (l *tupleLayout) keys(c *pgoutput.Change) (before, after pgoutput.Key) {
	after = pgoutput.KeyOf(c.Row, l.key)
	if len(c.Old) == 0 {
		return after, after
	}
	return pgoutput.KeyOf(c.Old, l.key), after
}

// addChanges adds the table changes for one change of the log. Deleting an old key takes number, and
// everything else the one after it. It reports false if the table may differ from its source afterwards.
func (s *snapshots) addChanges(
	layout *tupleLayout, c *pgoutput.Change, e capture.Entry, number uint64, before, after pgoutput.Key,
) (exact bool) {
	add := func(op int, number uint64, tuple []capture.Field) {
		s.encodeChange(layout, op, number, tuple, before)
		s.addEvent(layout.table, e, s.checkValues(layout, op, tuple))
		s.stream.held = true
	}
	t := layout.table
	if c.Op == "truncate" {
		if c.Table.OID == t.plan.OID {
			add(descriptor.OpTruncate, number+1, nil)
			t.truncated = true
		} else { // only a snapshot can tell which rows the partition had
			s.checkDue = true
		}
		return true
	}
	exact = before != "" && (layout.logsKey || len(c.Old) > 0 || c.Op == "insert")
	moves := before != after && before != ""

	// Another row may have the old key too.
	switch t.written.observe(layout, c, e.Transaction.LSN, before, after) {
	case noCollision:
	case keyTaken:
		moves = false
	case keyUncertain:
		s.reread(t, before, e.Position)
	case rowDisplaced:
		exact = false
	}
	if after == "" { // a delete, unless the new row has no key
		if moves {
			add(descriptor.OpDelete, number+1, c.Old)
		}
		return exact && c.Op == "delete"
	}

	// Omitted values come from the stored row. If there is none yet, the scan will bring the whole row,
	// unless that moves to a key which the scan has passed. An insert omits values if an update makes a row
	// pass the publication's filter. Under a deferrable key, another row may have replaced the stored one.
	op, omits := descriptor.OpUpsert, layout.omitted(c.Row) != nil
	_, awaited := t.lastReread[before]
	unscanned := !t.state.Done && !t.state.Cursor.Ended
	unusable := layout.incomplete || omits && (t.WholeRows || layout.omitsKey(c.Row))
	rereads := unusable ||
		omits && (!t.Snapshot || t.plan.deferrable || c.Op == "insert" || moves && (unscanned || awaited))
	if rereads {
		s.reread(t, after, e.Position)
	}
	if rereads || unscanned || awaited {
		op = descriptor.OpPatch
	}
	if moves && (unusable || !t.plan.indirect) { // a change with row ids removes the old row itself
		add(descriptor.OpRekey, number, c.Old)
	}
	if !unusable {
		add(op, number+1, c.Row)
	}
	return exact
}

// reread schedules a query for the row of a key, unless the table is suspended.
func (s *snapshots) reread(t *trackedSource, key pgoutput.Key, cause position) {
	if t.problem == "" {
		t.scheduleReread(key, cause)
		s.beginHold(t)
		s.mayReread = true
		capture.Signal(s.stream.keepaliveWanted)
	}
}

// omitsKey reports whether a tuple lacks a value of the declared key.
func (l *tupleLayout) omitsKey(tuple []capture.Field) bool {
	return slices.ContainsFunc(l.columns, func(c capture.Column) bool {
		return c.Key && tuple[c.Index].Kind == capture.Unchanged
	})
}

// omitted lists the fields whose values a tuple lacks.
func (l *tupleLayout) omitted(tuple []capture.Field) (fields []string) {
	for _, c := range l.columns {
		if tuple[c.Index].Kind == capture.Unchanged {
			fields = append(fields, c.Field)
		}
	}
	return fields
}

// encodeChange sets s.event to the result of appendChange. While that exceeds the payload limit, it drops the
// largest value of a nullable column.
func (s *snapshots) encodeChange(l *tupleLayout, op int, number uint64, tuple []capture.Field, before pgoutput.Key) {
	s.event = l.appendChange(s.event[:0], op, number, tuple, before)
	for len(s.event) > s.stream.maxPayload {
		tuple = capture.DropLargest(l.columns, tuple, l.key)
		if tuple == nil {
			return
		}
		s.event = l.appendChange(s.event[:0], op, number, tuple, before)
	}
}

// appendChange appends the JSON of a table change. number is 0 and tuple nil if it has none. before is
// the row key before the change, or empty for a row of a snapshot.
func (l *tupleLayout) appendChange(dst []byte, op int, number uint64, tuple []capture.Field, before pgoutput.Key) []byte {
	dst = capture.AppendChangeHead(dst, l.table.index+1, op, number)
	dst, omits := capture.AppendValues(dst, l.columns, op, tuple)
	if l.table.plan.indirect && tuple != nil {
		after := pgoutput.KeyOf(tuple, l.key)
		dst = append(dst, `,"`+descriptor.ChangeOmitted+`":"`+descriptor.RowIDs...)
		dst = append(appendRowID(dst, cmp.Or(before, after)), ',')
		dst = append(appendRowID(dst, after), ',')
		dst = append(dst, strings.Join(l.omitted(tuple), ",")...)
		dst = append(dst, '"')
	} else if omits {
		dst = fmt.Appendf(dst, `,"%s":"%s"`, descriptor.ChangeOmitted, strings.Join(l.omitted(tuple), ","))
	}
	return append(dst, '}')
}

// addControl adds a table change without a row.
func (s *snapshots) addControl(table, op int, number uint64) {
	event, n := capture.Control(table, op, number)
	s.stream.add(capture.Entry{Position: s.stream.last, Notice: n}, event, nil)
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
	if s == nil || !s.keyed || !s.mayReread {
		return at
	}
	s.mayReread = false
	for _, t := range s.tables {
		s.mayReread = s.mayReread || len(t.rereads) > 0
		if len(t.rereads) > 0 && t.rereads[0].cause.Compare(at) < 0 {
			at = t.rereads[0].cause
		}
	}
	return at
}
