// SPDX-License-Identifier: Apache-2.0

// Package feed sends the stored rows of an operator to the views that read it, and then their changes.
// Result tables and aggregators have feeds. The machine reports each change to its Feed, and an Extension
// sends the stored rows between batches of input.
package feed

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"math"
	"slices"
	"strconv"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"

	"github.com/nervix-go/nervix/host/expr"
	"github.com/nervix-go/nervix/host/flow/epoch"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/operator/stateful"
	"github.com/nervix-go/nervix/host/storage/keyed"
)

// Source is a machine whose first table has rows that views read through a Feed.
type Source interface {
	// Feed returns nil if the operator has none.
	Feed() *Feed
	// FeedRow returns what the views have for an entry. It is valid until the next call.
	FeedRow(s *stateful.Step, b keyed.Branch, key, value []byte) Row
}

// Row is some copies of a row, whose columns are those of up to two rows of rowcodec.
type Row struct {
	Head, Tail []byte
	Copies     int64
}

// A Feed sends each new view the stored rows of an operator, and then their changes.
//
// In each branch, a reader has the rows of one range of keys, and gets exactly the changes within that range. A
// backfill moves the end of the range, and the retraction from a retired reader moves its start. The ranges are
// committed with the rows, so both can be interleaved with input and survive a crash.
//
// A nil Feed has no readers.
type Feed struct {
	// Cursors, if set, is the table that has the ranges instead of tableFeed: under each serial in decimal, the
	// end of its range, which is empty if that is open. No reader may then be retired.
	Cursors keyed.Table
	// RowsInValues means that Source.FeedRow does not access the state. A backfill can then leave spilled
	// entries on disk, instead of displacing those that are in use.
	RowsInValues bool

	plan *model.ViewFeed
	// changes have the event times that the machine gives them, and stored rows those of their columns.
	changes, stored *stateful.ChangeOutput
	// addresses has the encoded ast.ReadersField for each reader alone, and everyone that for all of them.
	addresses [][]byte
	everyone  []byte
	// updates is nil if every reader needs every update.
	updates *updateFilter

	branches map[keyed.Branch]*feedBranch
	// unfinished has, for each reader, the branches whose range has yet to move.
	unfinished [][]keyed.Branch
	loaded     bool
	// steppedIn is the epoch of the last call of advance.
	steppedIn epoch.Number
	// sentRows counts the stored rows that this Feed has sent.
	sentRows int
	// buffered has the rows that addStored has yet to decode, and bufferedBytes their memory.
	buffered      [][]byte
	bufferedBytes []byte
}

// feedBranch has the range of each reader in one branch. complete means that they all have all keys.
type feedBranch struct {
	ranges   []keyRange
	complete bool
}

// keyRange has the keys in [from, to), or all from the first on if open is set. The zero value is empty.
type keyRange struct {
	from, to []byte
	open     bool
	// copies is how many copies of the append-only row with the key to have been sent.
	copies int64
}

func (r *keyRange) has(key []byte) bool {
	return bytes.Compare(key, r.from) >= 0 && (r.open || bytes.Compare(key, r.to) < 0)
}

func (r *keyRange) empty() bool { return !r.open && len(r.to) == 0 }

// tableFeed has the ranges of a branch under the empty key:
// (serial:uvarint open:uvarint copies:uvarint from:bytes to:bytes)*.
// No machine has that many tables.
const tableFeed keyed.Table = 30

// A step of a backfill sends at most so many rows and bytes, so that input and epochs do not wait for long.
// Without writers, the steps of a large backfill grow up to maxFeedStepRows, because a shuffle divides the rows of
// each among 256 branches.
const (
	feedStepRows    = 2048
	maxFeedStepRows = 16 << 10
	feedStepBytes   = 1 << 20
)

// These keep Feed.buffered within the CPU cache.
const (
	maxBufferedRows     = 64
	maxBufferedRowBytes = 256
)

func hasReaders(plan *model.Relational) bool { return plan.Feed != nil && len(plan.Feed.Readers) > 0 }

// New returns the feed of an operator, or nil if that has no reader. Row.Head has the first head columns.
func New(plan *model.Relational, head int) *Feed {
	if !hasReaders(plan) {
		return nil
	}
	feed := plan.Feed
	parts := []stateful.ChangePart{
		{Record: expr.RecordInput, Fields: feed.Columns[:head]},
		{Record: expr.RecordInput, Fields: feed.Columns[head:]},
		{Record: expr.RecordInput, Fields: []types.Field{{Type: types.Of(types.I64)}}},
	}
	f := &Feed{
		plan:       feed,
		changes:    stateful.NewChangeOutput(&plan.Node, parts...),
		stored:     stateful.NewChangeOutput(&plan.Node, parts...),
		branches:   make(map[keyed.Branch]*feedBranch),
		unfinished: make([][]keyed.Branch, len(feed.Readers)),
	}
	f.changes.Routes = []int{feed.Route}
	f.stored.Routes = f.changes.Routes
	for _, r := range feed.Readers {
		f.addresses = append(f.addresses, encodeAddress(-r.Serial))
		f.everyone = encodeAddress(r.Serial)
	}
	if len(feed.UsedColumns) > 0 && head == len(feed.Columns) {
		f.updates = newUpdateFilter(feed)
	}
	return f
}

// encodeAddress returns a value of ast.ReadersField as a row of rowcodec.
func encodeAddress(value int) []byte {
	return binary.LittleEndian.AppendUint64([]byte{0}, uint64(value))
}

// load reads the ranges. It must precede all other work of a machine, so that any later branch is known to be new.
func (f *Feed) load(s *stateful.Step) {
	if f == nil || f.loaded {
		return
	}
	f.loaded = true
	for _, b := range slices.Collect(s.State.Branches) {
		branch := f.addBranch(b)
		f.loadRanges(s, b, branch)
		branch.summarize()
		for i, r := range f.plan.Readers {
			if r.Retired && !branch.ranges[i].empty() || !r.Retired && !branch.ranges[i].open {
				f.unfinished[i] = append(f.unfinished[i], b)
			}
		}
	}
}

func (f *Feed) loadRanges(s *stateful.Step, b keyed.Branch, branch *feedBranch) {
	if f.Cursors != 0 {
		for i, r := range f.plan.Readers {
			end, begun := s.State.Get(b, f.Cursors, []byte(strconv.Itoa(r.Serial)))
			branch.ranges[i] = keyRange{to: bytes.Clone(end), open: begun && len(end) == 0}
		}
		return
	}
	value, _ := s.State.Get(b, tableFeed, nil)
	for in := (stateful.ValueReader{Rest: bytes.Clone(value)}); len(in.Rest) > 0; {
		serial := int(in.Uvarint())
		stored := keyRange{open: in.Uvarint() != 0, copies: int64(in.Uvarint()), from: in.Bytes(), to: in.Bytes()}
		if in.Failed {
			s.Err = stateful.ErrMalformed
			return
		}
		i := slices.IndexFunc(f.plan.Readers, func(r model.FeedReader) bool { return r.Serial == serial })
		if i >= 0 {
			branch.ranges[i] = stored
		}
	}
}

func (f *Feed) addBranch(b keyed.Branch) *feedBranch {
	f.branches[b] = &feedBranch{ranges: make([]keyRange, len(f.plan.Readers))}
	return f.branches[b]
}

func (b *feedBranch) summarize() {
	b.complete = !slices.ContainsFunc(b.ranges, func(r keyRange) bool { return !r.open || len(r.from) > 0 })
}

// store writes the ranges of a branch. Those of readers that are gone are dropped, since no serial is used again.
func (f *Feed) store(s *stateful.Step, b keyed.Branch) {
	branch := f.branches[b]
	branch.summarize()
	if f.Cursors != 0 {
		f.storeCursors(s, b)
		return
	}
	var value []byte
	for i, r := range branch.ranges {
		value = append(binary.AppendUvarint(value, uint64(f.plan.Readers[i].Serial)), 0)
		if r.open {
			value[len(value)-1] = 1
		}
		value = binary.AppendUvarint(value, uint64(r.copies))
		for _, key := range [...][]byte{r.from, r.to} {
			value = append(binary.AppendUvarint(value, uint64(len(key))), key...)
		}
	}
	s.State.Put(b, tableFeed, nil, value)
}

func (f *Feed) storeCursors(s *stateful.Step, b keyed.Branch) {
	for i, r := range f.branches[b].ranges {
		if !r.empty() {
			s.State.Put(b, f.Cursors, []byte(strconv.Itoa(f.plan.Readers[i].Serial)), r.to)
		}
	}
}

// Replace sends the change of an entry from old to next. The insertion precedes the retraction, so that the key
// does not vanish downstream in between. It may write to the state.
func (f *Feed) Replace(s *stateful.Step, b keyed.Branch, key []byte, old, next Row) {
	if f == nil {
		return
	}
	if bytes.Equal(old.Head, next.Head) && bytes.Equal(old.Tail, next.Tail) {
		next.Copies -= old.Copies
		old.Copies = 0
	}

	// An update goes only to the readers that use a changed column, unless a backfill is in progress.
	if f.updates != nil && old.Copies != 0 && old.Copies == next.Copies && f.isComplete(b) {
		addresses, err := f.updates.recipients(old.Head, next.Head)
		s.Err = cmp.Or(s.Err, err)
		for _, address := range addresses {
			f.changes.Add(s, b, s.Now.NS(), next.Copies, next.Head, nil, address)
			f.changes.Add(s, b, s.Now.NS(), -old.Copies, old.Head, nil, address)
		}
		return
	}
	old.Copies = -old.Copies
	f.Add(s, b, key, s.Now.NS(), next)
	f.Add(s, b, key, s.Now.NS(), old)
}

// isComplete reports whether all readers have all rows of a branch.
func (f *Feed) isComplete(b keyed.Branch) bool {
	branch := f.branches[b]
	return branch != nil && branch.complete
}

// Add sends further copies of the row of an entry, or retracts some. It may write to the state.
func (f *Feed) Add(s *stateful.Step, b keyed.Branch, key []byte, eventTime int64, row Row) {
	if f == nil || row.Copies == 0 {
		return
	}
	branch := f.branches[b]
	if branch == nil { // no reader has missed a row of a new branch
		branch = f.addBranch(b)
		for i, r := range f.plan.Readers {
			branch.ranges[i].open = !r.Retired
		}
		f.store(s, b)
	}
	if branch.complete {
		f.changes.Add(s, b, eventTime, row.Copies, row.Head, row.Tail, f.everyone)
		return
	}
	for i := range branch.ranges {
		if branch.ranges[i].has(key) {
			f.changes.Add(s, b, eventTime, row.Copies, row.Head, row.Tail, f.addresses[i])
		}
	}
}

// Flush must be called by stateful.Machine.Finish.
func (f *Feed) Flush(s *stateful.Step) {
	if f != nil {
		f.changes.Flush(s)
	}
}

// hasUnfinished reports whether some backfill or retraction has not ended.
func (f *Feed) hasUnfinished() bool {
	return f != nil && slices.ContainsFunc(f.unfinished, func(branches []keyed.Branch) bool { return len(branches) > 0 })
}

// loadingSerials returns those of the readers whose backfill or retraction has not ended.
func (f *Feed) loadingSerials() (serials []int) {
	if f == nil {
		return nil
	}
	for i, branches := range f.unfinished {
		if len(branches) > 0 {
			serials = append(serials, f.plan.Readers[i].Serial)
		}
	}
	return serials
}

// feedBudget is what is left of a step.
type feedBudget struct{ rows, bytes int }

// advance continues the backfills and retractions for one step, which must do nothing else.
func (f *Feed) advance(s *stateful.Step, source Source) {
	if !s.State.(*keyed.Tables).PrepareScan(0) {
		return
	}
	budget := feedBudget{feedStepRows, feedStepBytes}
	if !s.Sliced() {
		budget.rows = min(max(f.sentRows/8, feedStepRows), maxFeedStepRows)
	}
	for i := range f.unfinished {
		for len(f.unfinished[i]) > 0 && budget.rows > 0 && s.Err == nil {
			b := f.unfinished[i][0]
			if f.moveRange(s, source, b, i, &budget) {
				f.unfinished[i] = f.unfinished[i][1:]
			}
			f.store(s, b)
		}
	}
	f.stored.Flush(s)
	for i := range s.Results {
		f.restoreEventTimes(&s.Results[i])
		f.sentRows += s.Results[i].Rows
	}
}

// moveRange sends reader i further rows of a branch, or their retractions, and reports whether none are left.
func (f *Feed) moveRange(s *stateful.Step, source Source, b keyed.Branch, i int, budget *feedBudget) (done bool) {
	r, retired := &f.branches[b].ranges[i], f.plan.Readers[i].Retired
	cursor, sign := &r.to, int64(1)
	var end []byte
	if retired {
		cursor, sign = &r.from, -1
		if !r.open {
			end = r.to
		}
	}

	done = true
	send := func(key, value []byte) bool {
		row := source.FeedRow(s, b, key, value)
		weight := row.Copies
		if !f.plan.Weighted {
			weight = 1
		}
		for ; r.copies < row.Copies; r.copies += weight {
			if budget.rows == 0 {
				*cursor, done = bytes.Clone(key), false
				return false
			}
			f.addStored(s, b, sign*weight, row, f.addresses[i])
			budget.rows--
			budget.bytes -= len(row.Head) + len(row.Tail)
			if budget.bytes <= 0 || s.ShouldYield() {
				budget.rows = 0
			}
		}
		r.copies = 0
		return true
	}
	if f.RowsInValues {
		s.State.(*keyed.Tables).ReadRange(b, 0, *cursor, end, send)
	} else {
		s.State.Scan(b, 0, *cursor, end, false, send)
	}
	f.flushBuffered(s, b, f.addresses[i])
	if done {
		*r = keyRange{open: !retired}
	}
	return done
}

// addStored adds a row of a backfill or retraction to f.stored. Most rows are short, and have one copy and
// no tail. Those wait in f.buffered, because decoding many at once is faster.
func (f *Feed) addStored(s *stateful.Step, b keyed.Branch, weight int64, row Row, address []byte) {
	if weight != 1 || len(row.Tail) > 0 || len(row.Head) == 0 || len(row.Head) > maxBufferedRowBytes {
		f.flushBuffered(s, b, address)
		f.stored.Add(s, b, s.Now.NS(), weight, row.Head, row.Tail, address)
		return
	}
	start := len(f.bufferedBytes)
	f.bufferedBytes = append(f.bufferedBytes, row.Head...)
	f.buffered = append(f.buffered, f.bufferedBytes[start:])
	if len(f.buffered) == maxBufferedRows {
		f.flushBuffered(s, b, address)
	}
}

// flushBuffered moves f.buffered to f.stored. It must be called before the branch or the address changes.
func (f *Feed) flushBuffered(s *stateful.Step, b keyed.Branch, address []byte) {
	f.stored.AddRows(s, b, s.Now.NS(), f.buffered, nil, address)
	f.buffered, f.bufferedBytes = f.buffered[:0], f.bufferedBytes[:0]
}

// restoreEventTimes stamps stored rows with the latest event time that their columns allow.
func (f *Feed) restoreEventTimes(r *stateful.Result) {
	for row := 0; row < r.Rows && len(f.plan.Times) > 0; row++ {
		least := int64(math.MaxInt64)
		for at, offset := range f.plan.Times {
			if column := r.Columns[expr.RecordInput][at]; column.IsValid(row) {
				least = min(least, nanosecondsAt(column, row)+offset)
			}
		}
		if least != math.MaxInt64 {
			r.Low[row], r.High[row] = least, least
		}
	}
}

// nanosecondsAt returns a date or timestamp as an event time, in whose range it must be.
func nanosecondsAt(column arrow.Array, row int) int64 {
	if dates, ok := column.(*array.Date32); ok {
		return dates.Value(row).ToTime().UnixNano()
	}
	if types.IsWide(column.DataType()) { // it has microseconds
		return stateful.Times(column)[row] * 1000
	}
	return stateful.Times(column)[row]
}
