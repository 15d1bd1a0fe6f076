// SPDX-License-Identifier: Apache-2.0

package capture

import (
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
	"iter"
	"slices"

	"github.com/nervix-go/nervix/plugins/descriptor"
)

// A table without a key is a multiset: a change adds or removes one row with some values. Such changes
// are not idempotent, and there is no order in which a scan could resume. So its snapshot is one query
// in one transaction, on a connection of its own, and starts again after any interruption:
//
//  1. Until the query begins, the table's changes are dropped. So are those that the query sees.
//  2. Its rows join the stream in pages, between the later changes.
//  3. A delete waits for the end of the query, because its row may not have been read yet.

// maxDeferredDeletes bounds the memory of a scan to some 200 MB.
const maxDeferredDeletes = 4 << 20

// A RowHash identifies the values of a row. It is stored as part of a key, so it must not change.
type RowHash [16]byte

// WithoutRowID returns a table without the key column that the host computes for a keyless one.
func WithoutRowID(t descriptor.CapturedTable) descriptor.CapturedTable {
	if t.Keyless {
		t.Columns = slices.DeleteFunc(slices.Clone(t.Columns), func(c descriptor.CapturedColumn) bool { return c.Key })
	}
	return t
}

// DistinctColumns returns the first column for each source column, which a mirror may read twice.
func DistinctColumns(columns []Column) []Column {
	seen := map[string]bool{}
	return slices.DeleteFunc(slices.Clone(columns), func(c Column) bool {
		repeated := seen[c.Name]
		seen[c.Name] = true
		return repeated
	})
}

// HashRow returns the hash of some columns of a tuple. whole is false if that lacks one of their
// values. Nulls do not count, so that a new column without a default changes no hash.
func HashRow(columns []Column, tuple []Field) (_ RowHash, whole bool) {
	text := make([]byte, 0, 1024)
	for _, c := range columns {
		switch f := tuple[c.Index]; f.Kind {
		case Null:
		case Text:
			text = append(append(text, c.Field...), 0)
			text = append(binary.AppendUvarint(text, uint64(len(f.Text))), f.Text...)
		default:
			return RowHash{}, false
		}
	}
	sum := sha256.Sum256(text)
	return RowHash(sum[:]), true
}

// KeylessChange adds or removes one row of a table without a key.
type KeylessChange struct {
	// Table, Op and Number are the arguments of AppendChangeHead.
	Table, Op int
	Number    uint64
	// Hash is zero in a change that only advances Number. Tuple is nil in a delete.
	Hash  RowHash
	Tuple []Field
}

// KeylessChanges returns the changes by which one tuple replaces another. Either may be empty. The delete
// takes number, and the insert the one after it. There are none unless both tuples are whole.
func KeylessChanges(hashed []Column, before, after []Field, number uint64) (changes []KeylessChange, whole bool) {
	if len(before) > 0 {
		hash, whole := HashRow(hashed, before)
		if !whole {
			return nil, false
		}
		changes = append(changes, KeylessChange{Op: descriptor.OpDelete, Number: number, Hash: hash})
	}
	if len(after) > 0 {
		hash, whole := HashRow(hashed, after)
		if !whole {
			return nil, false
		}
		changes = append(changes, KeylessChange{Op: descriptor.OpUpsert, Number: number + 1, Hash: hash, Tuple: after})
	}
	return changes, true
}

// Encode overwrites dst with the JSON of the change. While that exceeds maxBytes, it drops the largest value.
func (c KeylessChange) Encode(dst []byte, columns []Column, maxBytes int) []byte {
	for {
		dst = AppendChangeHead(dst[:0], c.Table, c.Op, c.Number)
		dst, _ = AppendValues(dst, columns, c.Op, c.Tuple)
		dst = append(dst, `,"`+descriptor.ChangeOmitted+`":"`+descriptor.RowHash...)
		if c.Hash != (RowHash{}) {
			dst = base64.RawURLEncoding.AppendEncode(dst, c.Hash[:])
		}
		dst = append(dst, `"}`...)
		if len(dst) <= maxBytes {
			return dst
		}
		c.Tuple = DropLargest(columns, c.Tuple, nil)
		if c.Tuple == nil {
			return dst
		}
	}
}

// DeferredDeletes counts the deletes of each row during a scan. It is nil outside one.
type DeferredDeletes map[RowHash]int

// Absorb reports whether a change must not be sent: it is a delete that has to wait, or adds a row
// that such a delete removes.
func (d DeferredDeletes) Absorb(c KeylessChange) bool {
	switch count := d[c.Hash]; {
	case d != nil && c.Op == descriptor.OpDelete:
		d[c.Hash]++
	case count == 0:
		return false
	case count == 1:
		delete(d, c.Hash)
	default:
		d[c.Hash]--
	}
	return true
}

// Overflowed reports whether the scan must start again to free its memory.
func (d DeferredDeletes) Overflowed() bool { return len(d) > maxDeferredDeletes }

// Remaining returns the deletes to send at the end of the scan. They have no Table.
func (d DeferredDeletes) Remaining() iter.Seq[KeylessChange] {
	return func(yield func(KeylessChange) bool) {
		for hash, count := range d {
			for range count {
				if !yield(KeylessChange{Op: descriptor.OpDelete, Hash: hash}) {
					return
				}
			}
		}
	}
}

// AppendFields appends the values of a row of a query, in which nil is NULL. It does not copy them.
func AppendFields(dst []Field, values [][]byte) []Field {
	for _, text := range values {
		f := Field{Kind: Text, Text: text}
		if text == nil {
			f.Kind = Null
		}
		dst = append(dst, f)
	}
	return dst
}
