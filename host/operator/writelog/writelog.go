// SPDX-License-Identifier: Apache-2.0

// Package writelog implements the operator that commits the transactions on a domain's writable tables.
//
// The log has no inputs. Each transaction is a call, which either is rejected or puts all its changes
// into the outbox. The driver stores the outbox atomically, and resends it until the tables have
// applied it. Calls wait while the log is drained, so no epoch splits a transaction.
//
// A large transaction is staged instead: it arrives in several calls, waits in the state, and moves to
// the outbox over many epochs, which omit its tables; see staged.go.
//
// Sessions check constraints against the epoch that they have read. The log only has to verify that
// none of the written keys has changed since.
//
// A transaction that drops or renames a table after reading it commits to two logs: this one, and then
// that of the control plane. The step that accepts it also puts a fence on the table, which keeps other
// writes out until the control plane has finished.
package writelog

import (
	"encoding/binary"
	"hash/maphash"
	"slices"
	"strings"
	"time"

	"github.com/nervix-go/nervix/host/expr"
	"github.com/nervix-go/nervix/host/flow/epoch"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/kernel/vtime"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/operator/stateful"
	"github.com/nervix-go/nervix/host/storage/keyed"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

// records is the only table of the machine. It maps a model.LoggedTable.ID to a tableRecord,
// which is followed by the transaction of its fence if it has one. It also has the sequences.
const records keyed.Table = 0

// rowIDBytes is the size of a hidden key, which ends its row.
const rowIDBytes = 8

// tableRecord is what the log stores about a table. Its fields are stored in order, little-endian.
type tableRecord struct {
	// Written and Truncated are the epochs of the last change and of the last TRUNCATE.
	Written, Truncated epoch.Number
	// LastID is the greatest number that a hidden key or a truncation has been given.
	LastID uint64
}

// table is the state of the log for one of its routes.
type table struct {
	model.LoggedTable
	tableRecord
	route int
	// name is that of the table, and operator that of its result table.
	name, operator ident.Name
	fence          fence
	// forgotten is the last epoch whose keys may be missing from machine.recent.
	forgotten epoch.Number
	seed      maphash.Seed
	// ranges covers the keys that staged transactions have not added to machine.recent.
	ranges []keyRange
	out    *stateful.ChangeOutput // nil until the first write
}

type machine struct {
	plan *model.Expander
	// tables is nil until the first call. Until then, inherited has those from before a live change.
	tables      map[string]*table
	inherited   map[string]*table
	branch      keyed.Branch
	recent      recentKeys
	reservation reservation
	stage       *stage
	// changed lists the tables whose records the current step has changed.
	changed []*table
}

// Spec returns the description of the log for the driver. plan.Logged must be set.
func Spec(plan *model.Expander) stateful.Spec {
	return stateful.Spec{
		New: func() stateful.Machine { return &machine{plan: plan} }, TakesCalls: true,
		Extension: stageSpec{}, MostlyCold: true,
		EarlierSchemas: func(route int) []*types.Schema {
			return earlierSchemas(plan.Logged[route], plan.Routes[route].Relay.Schema)
		},
	}
}

// earlierSchemas returns the schemas of a table's changes before each of its columns was added. A domain
// can stop with a transaction in the outbox, which must apply whole even if a table then gains a column.
func earlierSchemas(t model.LoggedTable, current *types.Schema) (earlier []*types.Schema) {
	declared := t.Columns
	if t.HiddenKey {
		declared--
	}
	fields := current.Fields()
	for n := 1; n < declared; n++ {
		earlier = append(earlier, types.NewSchema(current.Name(), slices.Concat(fields[:n], fields[declared:])))
	}
	return earlier
}

// Commit decides on a transaction in a step of the log. It is committed once the verdict is Accepted
// and the step is durable. now times the reservations and fences.
func Commit(log stateful.Machine, s *stateful.Step, tx *Transaction, now vtime.Mono) Outcome {
	if s.Epoch == nil {
		return Outcome{Verdict: Unavailable}
	}
	m := log.(*machine)
	m.load(s, now)
	m.removeFences(tx.EndedFences)
	if len(tx.Tables) == 0 && len(tx.Sequences) > 0 {
		return m.commitSequences(s, tx, now)
	}
	m.reservation.release(tx, now)
	if tx.Part.Abort {
		m.stage.abort(tx.Part.ID)
		return Outcome{Verdict: Staged}
	}
	if m.reservation.blocks(tx) || m.stage.blocks(tx) {
		return Outcome{Verdict: Reserved}
	}

	// Check all tables before any of them changes.
	for i, w := range tx.Tables {
		outcome := m.check(s, tx, w, now)
		if outcome.Verdict != Accepted {
			outcome.Table = i
			return outcome
		}
	}
	if tx.Part.ID != 0 {
		return m.stage.receive(s, tx, now)
	}
	for _, w := range tx.Tables {
		t := m.tables[w.Table.ID]
		if w.Truncated != 0 || len(w.Changes) > 0 {
			truncation := m.beginWrite(s, t, w.Truncated != 0)
			m.recent.grow(w.Changes)
			m.emit(s, t, w.Changes, truncation, func(key []byte) { m.remember(t, key) })
		}
		if w.Copied != 0 {
			m.raiseFence(t, tx, w, now)
		}
	}
	m.changeSequences(s, tx.Sequences)
	return Outcome{Verdict: Accepted, Epoch: s.Epoch.Epoch}
}

// check returns the verdict on one table of a transaction. A conflict may reserve its tables.
func (m *machine) check(s *stateful.Step, tx *Transaction, w TableWrites, now vtime.Mono) Outcome {
	// The name must match too. After a swap of names, the write would go to the table that was replaced.
	t := m.tables[w.Table.ID]
	if t == nil || t.LoggedTable != w.Table || w.Name != "" && w.Name != t.name {
		return Outcome{Verdict: TableChanged}
	}
	if t.fence.blocks(tx) {
		return Outcome{Verdict: Fenced, Fence: t.fence.holder, FenceAge: now.Sub(t.fence.since)}
	}
	// After groups have merged, the number of the open epoch could go back again. That is impossible
	// once the table has published its predecessor.
	if s.Epoch.View(t.operator).Published+1 != s.Epoch.Epoch {
		return Outcome{Verdict: Unavailable}
	}
	changedAt, forgotten := m.conflict(t, w)
	if changedAt == 0 {
		return Outcome{Verdict: Accepted}
	}
	if m.reservation.acquire(tx, now) {
		changedAt = s.Epoch.Epoch // the next attempt must see all writes so far
	}
	return Outcome{Verdict: Conflict, Epoch: changedAt, Forgotten: forgotten}
}

// Succeed implements stateful.Successor. Without the recent keys, a change of any table's definition
// would fail the open transactions on all others.
func (m *machine) Succeed(previous stateful.Machine) {
	old := previous.(*machine)
	m.recent, m.reservation = old.recent, old.reservation
	m.inherited = old.tables
	if old.tables == nil { // it has had no call
		m.inherited = old.inherited
	}
}

func (m *machine) tableName(route int) ident.Name {
	return ident.Name(strings.TrimSuffix(string(m.plan.Routes[route].Relay.Ref.Name), ast.ChangesSuffix))
}

// load reads the records of the tables, and deletes those of dropped ones.
func (m *machine) load(s *stateful.Step, now vtime.Mono) {
	if m.tables != nil {
		return
	}
	m.tables = make(map[string]*table, len(m.plan.Logged))
	for route, logged := range m.plan.Logged {
		name := m.tableName(route)
		m.tables[logged.ID] = &table{
			LoggedTable: logged, route: route, name: name, operator: name + ast.RowsSuffix, seed: maphash.MakeSeed(),
		}
	}
	m.branch = s.State.Open(nil)
	s.State.Scan(m.branch, records, nil, nil, false, func(id, value []byte) bool {
		tableID, _, isSequence := strings.Cut(string(id), sequenceSeparator)
		t := m.tables[tableID]
		if t == nil {
			s.State.Delete(m.branch, records, id)
			return true
		}
		if isSequence {
			return true
		}
		var size int
		size, s.Err = binary.Decode(value, binary.LittleEndian, &t.tableRecord)
		copy(t.fence.holder[:], value[size:])
		t.fence.since = now
		if t.Written > s.Epoch.Epoch {
			// A restore has numbered the epochs again. Each of them includes all restored writes.
			t.Written, t.Truncated = 0, 0
		}

		// The written keys are known only if this process has seen all writes up to the stored one.
		t.forgotten = t.Written
		if old := m.inherited[t.ID]; old != nil && old.Written == t.Written {
			t.seed, t.forgotten, t.ranges, t.fence = old.seed, old.forgotten, old.ranges, old.fence
		}
		return s.Err == nil
	})
	m.inherited = nil
}

// conflict returns an epoch that may have changed what the writes have read, or 0 if there is none.
// forgotten means that the log no longer knows which keys that epoch has changed.
func (m *machine) conflict(t *table, w TableWrites) (_ epoch.Number, forgotten bool) {
	if w.Truncated != 0 && t.Written > w.Truncated || w.Copied != 0 && t.Written > w.Copied {
		return t.Written, false
	}
	for _, c := range Changes(w.Changes) {
		// A TRUNCATE changes every key. Otherwise only a key that others can know may conflict, and
		// one that is no longer remembered counts as changed in the last forgotten epoch.
		changedAt, forgottenAt := t.Truncated, epoch.Number(0)
		if c.Read < t.Written && (c.Op == Put || c.Op == Delete || c.Op == Claim) {
			changedAt = max(changedAt, m.recent.changedAt(maphash.Bytes(t.seed, c.Key), c.Read))
			forgottenAt = t.forgottenAt(c.Key)
		}
		if latest := max(changedAt, forgottenAt); latest > c.Read {
			return latest, changedAt <= c.Read
		}
	}
	return 0, false
}

// markChanged has Finish store the record of a table.
func (m *machine) markChanged(t *table) {
	if !slices.Contains(m.changed, t) {
		m.changed = append(m.changed, t)
	}
}

// fields returns the columns of a table, followed by the control fields of its changes.
func (m *machine) fields(t *table) []types.Field { return m.plan.Routes[t.route].Relay.Schema.Fields() }

// remember records that the open epoch changes a key. It must follow beginWrite.
func (m *machine) remember(t *table, key []byte) { m.recent.add(maphash.Bytes(t.seed, key), t.Written) }

// beginWrite records that the step changes a table. If that begins with a TRUNCATE, it emits the
// truncation and returns its number.
func (m *machine) beginWrite(s *stateful.Step, t *table, truncates bool) (truncation uint64) {
	if t.out == nil {
		fields := m.fields(t)
		t.out = stateful.NewChangeOutput(&m.plan.Node,
			stateful.ChangePart{Record: expr.RecordInput, Fields: fields[:t.Columns]},
			stateful.ChangePart{Record: expr.RecordInput, Fields: fields[t.Columns:]})
		t.out.Routes = []int{t.route}
	}
	m.markChanged(t)
	now := s.Now.NS()
	t.Written = s.Epoch.Epoch
	if t.LastID == 0 {
		// Starting at the time keeps the numbers unique even if the table has outlived the log's state.
		t.LastID = uint64(max(now, 0) / int64(time.Microsecond))
	}

	if truncates {
		t.Truncated = t.Written
		t.LastID++
		truncation = t.LastID
		t.out.Add(s, m.branch, now, 1, nil, t.control(descriptor.OpTruncate, truncation))
	}
	return truncation
}

// emit adds changes to the results of the step, and passes the keys that can conflict to remember. It
// must follow beginWrite.
func (m *machine) emit(s *stateful.Step, t *table, changes []byte, truncation uint64, remember func(key []byte)) {
	now := s.Now.NS()
	upsert, deletion := t.control(descriptor.OpUpsert, truncation), t.control(descriptor.OpDelete, truncation)
	var numbered []byte
	for _, c := range Changes(changes) {
		switch c.Op {
		case Put:
			remember(c.Key)
			t.out.Add(s, m.branch, now, 1, c.Row, upsert)
		case Delete:
			remember(c.Key)
			t.out.Add(s, m.branch, now, 1, c.Row, deletion)
		case PutNew: // nobody can write this key without having read it from this epoch or a later one
			t.LastID++
			numbered = append(numbered[:0], c.Row[:len(c.Row)-rowIDBytes]...)
			numbered = binary.LittleEndian.AppendUint64(numbered, t.LastID)
			t.out.Add(s, m.branch, now, 1, numbered, upsert)
		case Claim:
			remember(c.Key)
		case DeleteNew:
		}
	}
}

// control encodes the fields that follow the columns of a change: its operation, its number, no
// omitted columns, and the table's tag as the record key.
func (t *table) control(op, number uint64) []byte {
	const omittedIsNull = 1 << 2
	row := append(make([]byte, 0, 24), omittedIsNull)
	row = binary.LittleEndian.AppendUint64(row, op)
	row = binary.LittleEndian.AppendUint64(row, number)
	return append(binary.AppendUvarint(row, uint64(len(t.Tag()))), t.Tag()...)
}

// Finish implements stateful.Machine.
func (m *machine) Finish(s *stateful.Step) {
	for _, t := range m.changed {
		if t.out != nil {
			t.out.Flush(s)
		}
		value, _ := binary.Append(nil, binary.LittleEndian, t.tableRecord) // its size is fixed
		if !t.fence.holder.IsZero() {
			value = append(value, t.fence.holder[:]...)
		}
		s.State.Put(m.branch, records, []byte(t.ID), value)
	}
	m.changed = m.changed[:0]

	forgotten := m.recent.expire(s.Now.NS())
	if forgotten == 0 {
		return
	}
	for _, tables := range []map[string]*table{m.tables, m.inherited} {
		for _, t := range tables {
			t.forgotten = max(t.forgotten, min(forgotten, t.Written))
		}
	}
}

// Layouts implements stateful.Machine.
func (*machine) Layouts() []keyed.Layout { return []keyed.Layout{records: keyed.Ordered} }

// Rows implements stateful.Machine. There is no input.
func (*machine) Rows(*stateful.Step, *stateful.Input) {}

// Timer implements stateful.Machine. There are no timers.
func (*machine) Timer(*stateful.Step, keyed.Timer) {}

// Evict implements stateful.Machine. Its branch holds no rows.
func (*machine) Evict(*stateful.Step, keyed.Branch) {}
