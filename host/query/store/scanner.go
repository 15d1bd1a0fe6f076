// SPDX-License-Identifier: Apache-2.0

package store

import (
	"bytes"
	"context"
	"slices"
	"sync/atomic"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/operator/stateful"
	"github.com/nervix-go/nervix/host/operator/versioned"
	"github.com/nervix-go/nervix/host/storage/keyed"
)

// rowAt returns the row of an entry in the epoch that is read.
func (l *localRead) rowAt(state keyed.State, b keyed.Branch, key, value []byte) versioned.Version {
	if l.relation.Table.Changes != nil { // this is faster than the decoder
		row, err := l.entries.RowAt(value, l.epoch, &l.history)
		l.check(err)
		return versioned.Version{Row: row, Copies: int64(min(len(row), 1))}
	}
	v, err := l.decode.RowAt(l.epoch, state, b, key, value)
	if !l.check(err) {
		return versioned.Version{}
	}
	return v
}

// get is rowAt for a key that may have no entry.
func (l *localRead) get(state keyed.State, b keyed.Branch, key []byte) versioned.Version {
	value, exists := state.Get(b, versioned.RowsTable, key)
	if !exists {
		return versioned.Version{}
	}
	return l.rowAt(state, b, key, value)
}

// lookup is the source for keys whose branches are known.
type lookup struct {
	localRead
	unread []storedKey
}

// lookupBatch is the greatest number of keys that share a lock, and are loaded into the CPU cache together.
const lookupBatch = 64

func (l *lookup) next(ctx context.Context) (page, error) {
	if err := l.begin(ctx); err != nil {
		return page{}, err
	}
	for before := len(l.unread); before-len(l.unread) < pageRows && len(l.unread) > 0 && !l.full(); {
		branch := l.relation.branchOf(l.unread[0])
		subtask := l.subtasks[ident.SubtaskOf(branch.Group(), len(l.subtasks)).Index]
		if subtask == nil {
			l.unread = l.unread[1:]
			continue
		}
		l.check(subtask.View(ctx, int(branch.Group())%subtask.Parts(), l.epoch, l.readBatch))
	}
	return l.finish(ctx, len(l.unread) == 0)
}

// readBatch reads the first unread key and some that follow it in the same branch, until the page is full.
func (l *lookup) readBatch(state keyed.State) {
	n := 1
	for n < min(len(l.unread), lookupBatch) && l.unread[n].Group == l.unread[0].Group {
		n++
	}
	b, exists := state.Find(l.relation.branchOf(l.unread[0]))
	if !l.check(state.Err()) || !exists {
		l.unread = l.unread[n:]
		return
	}
	for _, k := range l.unread[1:n] {
		state.Hint(b, versioned.RowsTable, k.Key)
	}
	state.Warm()
	for ; n > 0 && !l.full(); n-- {
		if v := l.get(state, b, l.unread[0].Key); l.matches(v) {
			if !l.hasRoom(len(v.Row)) {
				break
			}
			l.add(opInsert, v)
		}
		l.unread = l.unread[1:]
	}
	l.check(state.Err())
}

// scanner is the source that follows an access path through all branches. Between two pages it keeps only
// the key at which to continue. That misses nothing, because the entries of a pinned epoch stay in place.
type scanner struct {
	localRead
	path    accessPath
	ownNode bool // see request

	// subtask and part are being read. branches has their unfinished branches, and is nil before they are listed.
	subtask, part int
	branches      []keyed.Branch
	// walk replaces branches for a full scan of a large part.
	walk       *keyed.Walk
	walkClosed *atomic.Bool
	// spans is what is left of the first branch, and is empty before that is begun. indexed selects their table.
	spans   []span
	indexed bool
	limit   spanLimit
	// visited counts the entries and branches in the current page.
	visited  int
	indexKey []byte
}

func (s *scanner) pageEnded() bool { return s.visited >= pageRows || s.full() }

func (s *scanner) next(ctx context.Context) (page, error) {
	if err := s.begin(ctx); err != nil {
		return page{}, err
	}
	s.visited = 0
	for s.subtask < len(s.subtasks) && !s.pageEnded() {
		subtask := s.subtasks[s.subtask]
		if subtask == nil || s.part == subtask.Parts() {
			s.subtask, s.part = s.subtask+1, 0
			continue
		}
		s.check(subtask.View(ctx, s.part, s.epoch, s.readPart))
		if len(s.branches) == 0 && s.walk == nil {
			s.part, s.branches = s.part+1, nil
		}
	}
	return s.finish(ctx, s.subtask == len(s.subtasks))
}

func (s *scanner) close() {
	if s.walk != nil {
		s.walkClosed.Store(true)
	}
	s.localRead.close()
}

// minWalkedRows is the size of a part from which a full scan ignores the order of keys.
const minWalkedRows = 1 << 16

// walkPart is readPart for s.walk.
func (s *scanner) walkPart(state keyed.State) {
	if !s.walk.Reads(state) {
		s.check(errInterrupted(s.relation.name, "its operator was restarted"))
		return
	}
	done := s.walk.Continue(2*walkedPageRows, func(b keyed.Branch, key, value []byte) bool {
		if v := s.rowAt(state, b, key, value); s.matches(v) {
			s.add(opInsert, v)
			// A walk cannot return to a row. The next page gets room for another of this size.
			s.hasRoom(len(v.Row))
		}
		return !s.full()
	})
	if s.ownNode { // the first page is small, because many scans need no other
		s.maxRows = walkedPageRows
	}
	s.visited = pageRows
	s.check(state.Err())
	if done {
		s.walkClosed.Store(true)
		s.walk = nil
	}
}

// readPart continues with the current part until that or the page ends.
func (s *scanner) readPart(state keyed.State) {
	tables, isLoaded := state.(*keyed.Tables)
	if isLoaded && s.path.full && s.branches == nil && s.walk == nil && tables.Count(versioned.RowsTable) >= minWalkedRows {
		s.walkClosed = new(atomic.Bool)
		s.walk = tables.StartWalk(versioned.RowsTable, s.walkClosed.Load)
	}
	if s.walk != nil {
		s.walkPart(state)
		return
	}
	if s.branches == nil {
		s.branches = slices.Collect(state.Branches)
	}
	for len(s.branches) > 0 && !s.pageEnded() {
		b := s.branches[0]
		indexed := s.path.index != nil && s.path.index.Complete(state, b)
		switch {
		case len(s.spans) == 0 && indexed:
			s.spans, s.indexed = append(s.spans, s.path.indexSpans...), true
		case len(s.spans) == 0:
			s.spans, s.indexed = append(s.spans, s.path.rows...), false
		case s.indexed && !indexed:
			s.check(errInterrupted(s.relation.name, "its index was dropped"))
		}
		for len(s.spans) > 0 && !s.pageEnded() && s.readSpan(state, b, &s.spans[0]) {
			s.finishSpan()
		}
		if len(s.spans) == 0 {
			s.branches = s.branches[1:]
			s.visited++
		}
	}
	s.check(state.Err())
}

// finishSpan removes the first span.
func (s *scanner) finishSpan() {
	s.limit.rows = 0
	if len(s.spans) == 1 {
		s.spans = s.spans[:0] // the next branch reuses the memory
		return
	}
	s.spans = s.spans[1:]
	s.visited++ // even empty spans must not hold the lock for long
}

// rangeReader is implemented by each state that a Subtask has. See keyed.Tables for the methods.
type rangeReader interface {
	PrepareScan(keyed.Table) (done bool)
	ReadRange(b keyed.Branch, t keyed.Table, from, to []byte, yield func(subkey, value []byte) bool)
}

// readSpan adds the rows of a span to the page. If that ends first, it advances the span and returns false.
func (s *scanner) readSpan(state keyed.State, b keyed.Branch, keys *span) (done bool) {
	table, first := versioned.RowsTable, s.path.rowsFirst
	if s.indexed {
		table, first = versioned.IndexTable, s.path.indexFirst
	} else if stateful.IsShortened(keys.From) {
		first = nil
	}
	descending := first != nil && first.Descending
	// The first scan of a table sorts its keys. That too is divided into pages.
	if !state.(rangeReader).PrepareScan(table) {
		s.visited = pageRows
		return false
	}
	done = true
	resumeAt := func(key []byte) {
		if descending {
			keys.To = slices.Concat(key, []byte{0})
		} else {
			keys.From = bytes.Clone(key)
		}
		done = false
	}
	visit := func(key, value []byte) bool {
		if s.pageEnded() {
			resumeAt(key)
			return false
		}
		s.visited++
		var v versioned.Version
		if s.indexed {
			v = s.indexedRow(state, b, key, value)
		} else {
			v = s.rowAt(state, b, key, value)
		}
		if !s.matches(v) {
			return true
		}
		if !s.hasRoom(len(v.Row)) {
			resumeAt(key)
			return false
		}
		if first != nil && s.check(s.fields.Split(v.Row)) && !s.limit.admit(first, s.fields, v.Copies) {
			return false
		}
		s.add(opInsert, v)
		return true
	}
	if descending {
		state.Scan(b, table, keys.From, keys.To, true, visit)
	} else {
		state.(rangeReader).ReadRange(b, table, keys.From, keys.To, visit)
	}
	return done
}

// indexedRow returns the row of an index entry, or none if the entry is for another epoch.
func (s *scanner) indexedRow(state keyed.State, b keyed.Branch, key, value []byte) (none versioned.Version) {
	rowKey, err := s.path.index.RowKey(key, value)
	if !s.check(err) {
		return none
	}
	v := s.get(state, b, rowKey)
	if v.Copies <= 0 || !s.check(s.fields.Split(v.Row)) {
		return none
	}
	s.indexKey = s.path.index.AppendKey(s.indexKey[:0], s.fields, rowKey)
	if !bytes.Equal(s.indexKey, key) {
		return none
	}
	return v
}
