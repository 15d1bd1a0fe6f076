// SPDX-License-Identifier: Apache-2.0

package versioned

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"math"

	"github.com/nervix-go/nervix/host/kernel/temporal"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/operator/stateful"
	"github.com/nervix-go/nervix/host/storage/keyed"
	"github.com/nervix-go/nervix/host/storage/keyed/rowcodec"
)

const (
	// retentionStepKeys is the number of index entries that one step visits, unless it has credit.
	retentionStepKeys = 2048
	// retentionScanKeys is how many of them are read at a time.
	retentionScanKeys = 64
	// maxRetentionCredit limits retention.credit, and so the length of a step.
	maxRetentionCredit = 1 << 16
	// Without credit, expiry waits while the unacknowledged results have this size. An epoch closes only
	// when they are applied, so commits would wait for more.
	maxRetentionBytes              = stateful.MaxOutboxBytes / 8
	maxRetentionBytesBesideWriters = 64 << 10
)

// retention deletes the expired rows of one partition. It is replaced with the machine.
//
// It stores nothing of its own. An Index on the time column has the rows of each branch from the oldest
// on, and a cursor in memory marks where the current rows begin. The entries before it belong to deleted
// rows that a pinned epoch still reads, so no step visits those twice.
//
//	index     09:00  09:20  10:05  10:30      With a period of one hour, the next step
//	          (deleted)     ^ cursor          is due at 11:05:01.
//
// A write moves the cursor back if its row is older. A step moves it forward, deleting rows, until it
// finds one that has not expired. A step reads the current value of each row before it deletes it,
// so an update of the time always saves its row.
//
// Steps alternate with input, and are short beside writers. That alone could fall behind a bulk load.
// So each row that is written while others are overdue earns credit for two deletions, for which a step
// does not yield.
type retention struct {
	plan   *model.Retention
	index  Index
	fields *rowcodec.Fields
	// columns has only plan.Field.
	columns []int
	// isWide is set if that is a WIDE_DATETIME.
	isWide bool

	// cursors is nil until all indexes are built.
	cursors map[keyed.Branch]*retentionCursor
	// deadline is at most that of any cursor.
	deadline int64
	credit   int

	// The fields below are working memory.
	key, value []byte
	expired    keyBuffer
}

// A retentionCursor bounds the current rows of a branch that have a time.
type retentionCursor struct {
	// from is at most their first key in the index. It is nil if there are none.
	from []byte
	// deadline is at most the domain time at which the first of them expires.
	deadline int64
}

// newRetention returns nil if the table has no retention.
func newRetention(spec *tableSpec) *retention {
	if spec.retention == nil {
		return nil
	}
	columns := []int{spec.retention.Field}
	return &retention{
		plan: spec.retention, index: NewIndex(columns, spec.layouts),
		fields: rowcodec.NewFields(spec.rowSchema), columns: columns,
		isWide: types.IsWide(spec.rowSchema.Field(columns[0]).Type),
	}
}

// start sets each cursor to the first entry after the nulls. The index must be complete.
func (r *retention) start(state keyed.State) {
	afterNulls, _ := r.index.Span([]byte{1}, nil)
	r.cursors, r.deadline = make(map[keyed.Branch]*retentionCursor), math.MinInt64
	for b := range state.Branches {
		r.cursors[b] = &retentionCursor{from: bytes.Clone(afterNulls), deadline: math.MinInt64}
	}
}

// locate sets r.key to the key of a row in the index, and returns when the row expires. ok is false if
// there is no row, or its time is null.
func (r *retention) locate(s *stateful.Step, rowKey []byte, row Version) (deadline int64, ok bool) {
	if row.Copies <= 0 {
		return 0, false
	}
	deadline, ok = r.rowDeadline(s, row.Row)
	if ok {
		r.key = r.index.AppendKey(r.key[:0], r.fields, rowKey)
	}
	return deadline, ok
}

// rowDeadline returns when an encoded row expires, and leaves the row in r.fields. ok is false if its
// time is null.
func (r *retention) rowDeadline(s *stateful.Step, row []byte) (deadline int64, ok bool) {
	if rowcodec.IsNull(row, r.plan.Field) {
		return 0, false
	}
	if err := r.fields.Split(row); err != nil {
		s.Err = cmp.Or(s.Err, err)
		return 0, false
	}
	r.value = r.fields.AppendRow(r.value[:0], r.columns)
	return r.plan.Deadline(r.decodeTime(r.value[1:])), true // the first byte has the null bits
}

// decodeTime returns the date and the nanoseconds since midnight of an encoded timestamp or date.
func (r *retention) decodeTime(value []byte) (_ temporal.Date, sinceMidnight int64) {
	if r.isWide {
		return temporal.Timestamp(binary.LittleEndian.Uint64(value)).Split()
	}
	if len(value) == 8 {
		return temporal.Split(int64(binary.LittleEndian.Uint64(value)))
	}
	return temporal.Date(binary.LittleEndian.Uint32(value)), 0
}

// HasExpired reports whether the table's retention would delete an encoded row at once. row may be empty.
func (s *Step) HasExpired(row []byte) bool {
	if s.writes == nil || s.writes.retention == nil || len(row) == 0 {
		return false
	}
	deadline, ok := s.writes.retention.rowDeadline(s.base, row)
	return ok && deadline <= s.base.Now.NS()
}

// noteWrite must be called with each new current row. r may be nil.
func (r *retention) noteWrite(s *stateful.Step, b keyed.Branch, rowKey []byte, row Version) {
	if r == nil || r.cursors == nil {
		return
	}
	deadline, ok := r.locate(s, rowKey, row)
	if !ok {
		return
	}
	c := r.cursors[b]
	if c == nil {
		c = &retentionCursor{deadline: math.MaxInt64}
		r.cursors[b] = c
	}
	if c.from == nil || bytes.Compare(r.key, c.from) < 0 {
		c.from = append(c.from[:0], r.key...)
	}
	c.deadline = min(c.deadline, deadline)
	r.deadline = min(r.deadline, deadline)
	if r.deadline <= s.Now.NS() {
		r.credit = min(r.credit+2, maxRetentionCredit)
	}
}

// collect sets r.expired to the keys of the next expired rows of a branch, and moves its cursor past them.
// It returns the number of entries that it has visited.
func (r *retention) collect(s *stateful.Step, decode EntryDecoder, b keyed.Branch) (visited int) {
	c := r.cursors[b]
	next := retentionCursor{deadline: math.MaxInt64}
	r.expired.reset()
	s.State.Scan(b, IndexTable, c.from, r.index.end(), false, func(key, value []byte) bool {
		if visited == retentionScanKeys {
			next = retentionCursor{from: bytes.Clone(key), deadline: c.deadline}
			return false
		}
		visited++

		// Reading the row can invalidate the key.
		start := len(r.expired.data)
		r.expired.data = append(r.expired.data, key...)
		entry := r.expired.data[start:]
		rowKey, err := r.index.RowKey(entry, value)
		s.Err = cmp.Or(s.Err, err)

		deadline, hasTime := r.locate(s, rowKey, currentRow(s, decode, b, rowKey))
		switch {
		case !hasTime || !bytes.Equal(r.key, entry): // only a pinned epoch has this entry
		case deadline > s.Now.NS():
			next = retentionCursor{from: bytes.Clone(entry), deadline: deadline}
			return false
		default:
			r.expired.keys = append(r.expired.keys, rowKey)
		}
		return s.Err == nil
	})
	*c = next
	return visited
}

// currentRow returns what a key holds. It is valid until the next use of decode or the state.
func currentRow(s *stateful.Step, decode EntryDecoder, b keyed.Branch, key []byte) Version {
	value, exists := s.State.Get(b, RowsTable, key)
	if !exists {
		return Version{}
	}
	current, _, err := decode(s.State, b, key, value)
	s.Err = cmp.Or(s.Err, err)
	return current
}

// retentionDeadline returns the domain time at which expireRows has work. ok is false if it has none, or
// must wait for other work of the partition.
func (p *partition) retentionDeadline(c stateful.Conditions) (at int64, ok bool) {
	r, indexes := p.writes.retention, p.writes.indexes
	if r == nil || indexes.known == nil || len(indexes.unfinished) > 0 {
		return 0, false
	}
	// A feed cannot retract an append-only row, so the rows must stay while a reader is loading them.
	if !p.spec.updating && p.feed.Status(c).Loading {
		return 0, false
	}
	if r.cursors == nil {
		return math.MinInt64, true
	}
	return r.deadline, r.deadline != math.MaxInt64
}

// nextExpiry returns a step of expireRows if that is due and has room.
func (p *partition) nextExpiry(c stateful.Conditions) stateful.Task {
	at, ok := p.retentionDeadline(c)
	if !ok || at > c.DomainTime || c.Draining || c.Held {
		return stateful.Task{}
	}
	limit := int64(maxRetentionBytes)
	if p.writes.retention.credit > 0 {
		limit = stateful.MaxOutboxBytes
	} else if c.HasWriters {
		limit = maxRetentionBytesBesideWriters
	}
	if c.BlockingBytes >= limit {
		return stateful.Task{}
	}
	return stateful.Task{Run: p.expireRows, ChangesRows: true}
}

// expireRows is one step that deletes expired rows.
func (p *partition) expireRows(s *stateful.Step) {
	r, state := p.writes.retention, s.State.(*keyed.Tables)
	if !state.PrepareScan(IndexTable) {
		return
	}
	if r.cursors == nil {
		r.start(state)
	}
	visited := 0
	proceeds := func() bool {
		if visited < r.credit {
			return !s.Full() && !state.CommitDue()
		}
		return visited < retentionStepKeys && !s.ShouldYield()
	}

	// The order of the map varies, so no branch starves.
	r.deadline = math.MaxInt64
	for b, c := range r.cursors {
		for c.deadline <= s.Now.NS() && s.Err == nil && (visited == 0 || proceeds()) {
			visited += r.collect(s, p.writes.decode, b)
			p.deleteExpired(s, b)
		}
		r.deadline = min(r.deadline, c.deadline)
	}
	r.credit = max(r.credit-visited, 0)
	if r.deadline > s.Now.NS() {
		r.credit = 0
	}
}

// deleteExpired deletes the rows that retention.collect has found.
func (p *partition) deleteExpired(s *stateful.Step, b keyed.Branch) {
	p.writes.hidesDeletes = !p.spec.updating
	for _, key := range p.writes.retention.expired.keys {
		p.machine.ExpireRow(s, b, key)
		s.WantsEpoch = true
	}
	p.writes.hidesDeletes = false
}
