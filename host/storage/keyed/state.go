// SPDX-License-Identifier: Apache-2.0

// Package keyed holds the state of windows, deduplicators, reorderers, correlators and materialized
// relays: tables and timers by branch, divided into 256 key groups. It does no I/O. Changes leave as
// deltas, which a Log makes durable.
//
// # Structure
//
// Everything is an entry with a key of the form group, branch, table, subkey: also timers and the
// branches themselves. Entries are records in chunks of bytes, found through one hash
// index. From the first scan of a table on, its keys are also kept in a sorted set per group.
//
// The next delta consists of the records that were appended or rewritten since the last commit. A
// value that keeps its size is rewritten in place. While spilling, and in Expiring tables, the first
// change after a commit appends a copy of the record instead, and later changes modify that copy.
//
// # Spilling
//
// A Log merges deltas into sorted entries, which can be read back. When memory is short, the oldest
// chunks whose deltas have been merged are dropped. The invariant is that memory overrides the Log:
// while anything is spilled, every change that the Log has not merged is in memory, including
// deletions. The Log's Bloom filters spare most absent keys a read.
package keyed

import "github.com/nervix-go/nervix/host/kernel/batch"

// Table is an index into the layouts that a State was created with.
type Table uint8

// Layout describes a table. It is part of the stored format.
type Layout uint8

const (
	// Hashed tables support lookups only. Scan visits their entries in no particular order.
	Hashed Layout = iota
	// Ordered tables are sorted by the bytes of their subkeys.
	Ordered
	// Expiring tables are hashed, and each value starts with a little-endian int64 time. Expire
	// removes entries by that time, without a timer for each. They need the least memory, but Scan
	// reads the whole state, and Drop leaves their entries unreachable for Expire to remove.
	Expiring
)

// Branch identifies the state of one branch. It stays valid across commits and restarts until the
// branch is dropped, and is never reused. Open never returns zero.
type Branch uint64

const idBits = 56

// Group returns the key group of b.
func (b Branch) Group() uint8 { return uint8(b >> idBits) }

func (b Branch) id() uint64 { return uint64(b) & (1<<idBits - 1) }

// Shared returns the branch that holds a key group's state that belongs to no key. It always exists,
// and is never listed, counted or dropped.
func Shared(group uint8) Branch { return Branch(group) << idBits }

// Clock selects the time by which a timer is due.
type Clock uint8

const (
	// DomainTime is the domain clock.
	DomainTime Clock = iota
	// EventTime is the operator's watermark.
	EventTime
)

// Timer is a stored deadline. All four fields together identify it.
type Timer struct {
	Clock  Clock
	At     int64 // nanoseconds since 1970
	Branch Branch
	Subkey []byte
}

// State is the part of one operator's state that one lane owns. It is not safe for concurrent use.
//
// Arguments are copied. Returned slices are valid until the next call that adds, resizes or removes
// an entry, and never beyond a commit. A method may read spilled entries from the store and block
// meanwhile. If that fails, the method behaves as if the entry were absent and Err reports the
// failure; nothing is committed then.
type State interface {
	// Open returns the branch of key, which is nil for unbranched rows, and creates it if necessary.
	Open(key *batch.Key) Branch
	// Find is Open for a branch that must exist.
	Find(key *batch.Key) (b Branch, ok bool)
	// Key returns the key of b.
	Key(b Branch) *batch.Key
	// Branches calls yield for each branch until it returns false.
	Branches(yield func(Branch) bool)
	// Touch records that b accepted input at domain time now.
	Touch(b Branch, now int64)
	// Idlest returns the branch that was touched least recently, and when. It ignores branches that
	// were never touched.
	Idlest() (b Branch, touched int64, ok bool)
	// Drop removes b with its entries and timers.
	Drop(b Branch)

	// Get returns a value, which the caller must not modify.
	Get(b Branch, t Table, subkey []byte) (value []byte, ok bool)
	// Update returns a value for modification in place. A missing one is created as size zero bytes.
	Update(b Branch, t Table, subkey []byte, size int) (value []byte, created bool)
	// Put sets a value.
	Put(b Branch, t Table, subkey, value []byte)
	// Delete removes an entry if it exists.
	Delete(b Branch, t Table, subkey []byte)
	// Scan calls yield for each entry with from <= subkey < to until it returns false. A nil bound is
	// open. yield may update and delete entries, but must not add any to the scanned table.
	Scan(b Branch, t Table, from, to []byte, descending bool, yield func(subkey, value []byte) bool)
	// ScanKeys is an ascending Scan that may pass nil for each value, which saves a lookup.
	ScanKeys(b Branch, t Table, from []byte, yield func(subkey, value []byte) bool)
	// Expire removes entries of an Expiring table whose time is before the given one, at most limit of
	// them from memory, and reports whether more may remain. Removal may lag, and a spilled entry may
	// return after a restart, so readers compare the time themselves.
	Expire(t Table, before int64, limit int) (more bool)

	// Hint announces a lookup, and Warm loads the announced entries into the CPU cache. They change no
	// result, and pay off for tens to hundreds of lookups at a time.
	Hint(b Branch, t Table, subkey []byte)
	Warm()

	// SetTimer stores a timer. Setting it again has no effect.
	SetTimer(Timer)
	// ClearTimer removes a timer if it exists.
	ClearTimer(Timer)
	// NextTimer returns the earliest deadline on a clock.
	NextTimer(Clock) (at int64, ok bool)
	// PopTimer removes and returns the earliest timer that is due at or before until. Timers of one
	// branch with equal deadlines are ordered by subkey.
	PopTimer(c Clock, until int64) (t Timer, ok bool)

	// Err returns the first failure to read a spilled entry.
	Err() error
}
