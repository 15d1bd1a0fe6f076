// SPDX-License-Identifier: Apache-2.0

package postgres

import (
	"github.com/zeebo/xxh3"

	"github.com/nervix-go/nervix/connectors/database/capture"
	"github.com/nervix-go/nervix/connectors/postgres/pgoutput"
)

// Within a transaction, two rows can share a key that is deferrable or that a migration has dropped. In
// UPDATE t SET id = id + 1, row 1 arrives at key 2 before row 2 leaves it.
//
// A SQL table holds the row that was last written to a key. The key is unique at the commit, so that row
// is right if no change follows. Only a row that leaves a key which the transaction has written needs care.

// collision describes the key that a row leaves.
type collision int

const (
	// noCollision means that no other row has the key.
	noCollision collision = iota
	// keyTaken means that the table holds another row under the key, which must not be deleted.
	keyTaken
	// keyUncertain means that the row may have replaced another, so the key must be read again.
	keyUncertain
	// rowDisplaced is keyUncertain for an indirect key, by which rows cannot be read.
	rowDisplaced
)

// maxWrittenKeys bounds the memory of writtenKeys. Beyond it, any key may have been written.
const maxWrittenKeys = 1 << 20

// writtenKeys tracks the rows that one transaction writes to a table. It does no I/O.
type writtenKeys struct {
	commitLSN uint64
	// digests maps the hash of a row key to tupleLayout.digest of the row that was last written with it.
	digests    map[xxh3.Uint128]uint64
	overflowed bool
}

// observe records a change, whose row has the row keys before and after.
func (w *writtenKeys) observe(l *tupleLayout, c *pgoutput.Change, commitLSN uint64, before, after pgoutput.Key) collision {
	plan := l.table.plan
	if w.digests != nil && w.commitLSN != commitLSN {
		*w = writtenKeys{}
	}
	if w.digests == nil {
		// An ordinary key is tracked only from the first change that looks like a renumbering. That keeps
		// the rows in place until the check of the catalog finds that the key was dropped.
		renumbers := c.Table.FullIdentity && !plan.indirect && after != "" && before != after
		if !plan.deferrable && !renumbers {
			return noCollision
		}
		*w = writtenKeys{commitLSN: commitLSN, digests: map[xxh3.Uint128]uint64{}}
	}

	oldKey := xxh3.HashString128(string(before))
	last, written := w.digests[oldKey]
	result := noCollision
	switch {
	case before == "", c.Op == "insert":
	case !written && !(w.overflowed && plan.deferrable):
	case plan.indirect:
		if after == "" || last != l.digest(c.Row) {
			result = rowDisplaced
		}
	case before == after:
	case l.removesOtherRow(c, last):
		result = keyTaken
	default:
		result = keyUncertain
		if written {
			w.digests[oldKey] = 0 // the table has no row there now
		}
	}
	if after != "" {
		w.record(after, l.digest(c.Row))
	}
	return result
}

func (w *writtenKeys) record(key pgoutput.Key, digest uint64) {
	hash := xxh3.HashString128(string(key))
	if _, known := w.digests[hash]; known || len(w.digests) < maxWrittenKeys {
		w.digests[hash] = digest
	} else {
		w.overflowed = true
	}
}

// removesOtherRow reports whether the old row of a change is known to differ from the row with a digest.
func (l *tupleLayout) removesOtherRow(c *pgoutput.Change, digest uint64) bool {
	plan := l.table.plan
	viaRoot := plan.Partitioned && c.Table.OID == plan.OID // the partition may log less than its root
	if digest == 0 || !c.Table.FullIdentity || viaRoot {
		return false
	}
	old := l.digest(c.Old)
	return old != 0 && old != digest
}

// digest hashes the declared columns of a tuple, or only the declared key if that is indirect. It returns 0
// if the tuple lacks a value.
func (l *tupleLayout) digest(tuple []capture.Field) (digest uint64) {
	for _, c := range l.columns {
		f := tuple[c.Index]
		switch {
		case l.table.plan.indirect && !c.Key:
		case l.incomplete, f.Kind == capture.Unchanged, f.Kind == capture.Oversized:
			return 0
		default:
			digest = xxh3.HashSeed(f.Text, digest+uint64(f.Kind))
		}
	}
	return digest
}

// observeRepeated tracks a change that an earlier session has delivered, because the rest of its transaction
// may collide with it. s may be nil.
func (s *snapshots) observeRepeated(c *pgoutput.Change) {
	if s == nil || !s.keyed {
		return
	}
	for _, layout := range s.targetsOf(c.Table) {
		before, after := layout.keys(c)
		layout.table.written.observe(layout, c, s.stream.transaction.LSN, before, after)
	}
}
