// SPDX-License-Identifier: Apache-2.0

package joiner

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"

	"github.com/nervix-go/nervix/host/operator/stateful"
	"github.com/nervix-go/nervix/host/storage/keyed"
)

// The hash join stores the rows of a key in pages. Most keys have few rows, which then take one entry
// and one lookup.
//
// The subkey of the head page is the join key, followed in an interval join by the time. The subkeys of
// overflow pages extend that. On an append-only side they are former head pages, with their number. On a
// weighted side each has one row, and its subkey identifies the row.
//
// A page starts with its number of rows, a byte, and the number of overflow pages, a little-endian uint32
// that is meaningful only in the head. Each row is the words of its rowFormat and its fields with their length.
type page []byte

const (
	pageHeader = 5
	// A page is rewritten for each new row, so it is kept small. Its first row may have any size.
	maxPageRows  = 16
	maxPageBytes = 512
)

func (p page) rows() int        { return int(p[0]) }
func (p page) overflow() uint32 { return binary.LittleEndian.Uint32(p[1:]) }

func (p page) addOverflow(n int) { binary.LittleEndian.PutUint32(p[1:], p.overflow()+uint32(n)) }

func (p page) isEmpty() bool { return p.rows() == 0 && p.overflow() == 0 }

func (p page) fits(fields []byte) bool {
	return p.rows() == 0 || p.rows() < maxPageRows && len(p)+len(fields) <= maxPageBytes
}

// storedRow is a row of a page.
type storedRow struct {
	// matches is the summed weight of the rows that it matches. If those are append-only, only its sign
	// is kept up to date.
	matches           int64
	weight, eventTime int64
	fields            []byte
}

// rowFormat lists the words that precede the fields of a side's rows. They have the order of these flags.
type rowFormat struct{ matches, weight, eventTime bool }

// add appends a row to a page.
func (f rowFormat) add(p page, r *storedRow) page {
	p[0]++
	if f.matches {
		p = stateful.AppendWords(p, r.matches)
	}
	if f.weight {
		p = stateful.AppendWords(p, r.weight)
	}
	if f.eventTime {
		p = stateful.AppendWords(p, r.eventTime)
	}
	return stateful.AppendSized(p, r.fields)
}

// read sets r to the row at an offset of a page, and returns the offset after it.
func (f rowFormat) read(p page, offset int, r *storedRow) (next int) {
	rest := p[offset:]
	r.weight = 1
	if f.matches {
		r.matches, rest = stateful.Word(rest, 0), rest[stateful.WordSize:]
	}
	if f.weight {
		r.weight, rest = stateful.Word(rest, 0), rest[stateful.WordSize:]
	}
	if f.eventTime {
		r.eventTime, rest = stateful.Word(rest, 0), rest[stateful.WordSize:]
	}
	r.fields, rest = stateful.CutSized(rest)
	return len(p) - len(rest)
}

// fieldsOffset returns the size of the words that precede the fields of a row.
func (f rowFormat) fieldsOffset() (size int) {
	for _, present := range [...]bool{f.matches, f.weight, f.eventTime} {
		if present {
			size += stateful.WordSize
		}
	}
	return size
}

// merge adds the weight of r to the equal row of a page, and removes that if none is left.
func (f rowFormat) merge(p page, r storedRow) (_ page, found bool) {
	skipped := f.fieldsOffset()
	for offset := pageHeader; offset < len(p); {
		fields, rest := stateful.CutSized(p[offset+skipped:])
		if !bytes.Equal(fields, r.fields) {
			offset = len(p) - len(rest)
			continue
		}
		var old storedRow
		next := f.read(p, offset, &old)
		p = append(p[:offset], p[next:]...)
		p[0]--
		r.weight += old.weight
		if r.weight != 0 {
			p = f.add(p, &r)
		}
		return p, true
	}
	return p, false
}

// pageTable writes the pages of one side.
type pageTable struct {
	rowFormat
	table keyed.Table

	// unsaved means that head has changes for the key of the next insert.
	unsaved bool

	// Scratch space.
	head, extra page
	subkey      []byte
}

// load copies a page to buffer. A missing one is empty.
func (t *pageTable) load(state keyed.State, b keyed.Branch, subkey []byte, buffer page) (_ page, exists bool) {
	value, exists := state.Get(b, t.table, subkey)
	if !exists {
		return append(buffer[:0], make([]byte, pageHeader)...), false
	}
	return append(buffer[:0], value...), true
}

func (t *pageTable) save(state keyed.State, b keyed.Branch, subkey []byte, p page) {
	if p.isEmpty() {
		state.Delete(b, t.table, subkey)
	} else {
		state.Put(b, t.table, subkey, p)
	}
}

// insert adds a row under a key, and reports whether the key had rows before. again promises that the next
// use of the table is an insert of the same key. The two halves of an update then leave its page in place.
func (t *pageTable) insert(state keyed.State, b keyed.Branch, key []byte, r *storedRow, again bool) (existed bool) {
	existed = t.unsaved
	if !t.unsaved {
		t.head, existed = t.load(state, b, key, t.head)
	}
	if t.weight {
		t.insertWeighted(state, b, key, r)
	} else {
		t.appendRow(state, b, key, r)
	}
	t.unsaved = again
	if !again {
		t.save(state, b, key, t.head)
	}
	return existed
}

// appendRow adds an append-only row to t.head. A full head becomes an overflow page first.
func (t *pageTable) appendRow(state keyed.State, b keyed.Branch, key []byte, r *storedRow) {
	if !t.head.fits(r.fields) {
		t.subkey = binary.BigEndian.AppendUint32(append(t.subkey[:0], key...), t.head.overflow())
		state.Put(b, t.table, t.subkey, t.head)
		t.head = t.head[:pageHeader]
		t.head[0] = 0
		t.head.addOverflow(1)
	}
	t.head = t.add(t.head, r)
}

// insertWeighted updates t.head and the overflow pages. A row stays in the page that it was first added to.
func (t *pageTable) insertWeighted(state keyed.State, b keyed.Branch, key []byte, r *storedRow) {
	var found bool
	t.head, found = t.merge(t.head, *r)
	if found {
		return
	}
	fits := t.head.fits(r.fields)
	if !fits || t.head.overflow() > 0 {
		t.subkey = appendIdentity(append(t.subkey[:0], key...), r.fields)
		t.extra, found = t.load(state, b, t.subkey, t.extra)
	}
	switch {
	case found:
		t.extra, _ = t.merge(t.extra, *r)
		t.head.addOverflow(t.extra.rows() - 1)
	case fits:
		t.head = t.add(t.head, r)
		return
	default:
		t.extra = t.add(t.extra, r)
		t.head.addOverflow(1)
	}
	t.save(state, b, t.subkey, t.extra)
}

// appendIdentity appends the fields of a row, or their digest if that is not longer.
func appendIdentity(subkey, fields []byte) []byte {
	if len(fields) < sha256.Size {
		return append(subkey, fields...)
	}
	digest := sha256.Sum256(fields)
	return append(subkey, digest[:]...)
}

// releaseScratch drops the buffers that a large row has grown.
func (t *pageTable) releaseScratch() {
	if !t.unsaved {
		keyed.ReleaseScratch((*[]byte)(&t.head), (*[]byte)(&t.extra), &t.subkey)
	}
}
