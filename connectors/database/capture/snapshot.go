// SPDX-License-Identifier: Apache-2.0

package capture

import (
	"cmp"
	"slices"
	"sync"

	"github.com/nervix-go/nervix/plugins/descriptor"
)

const (
	// MaxPageBytes bounds the memory of a Page, apart from its last row. A page aims at half of that.
	MaxPageBytes = 16 << 20
	// MaxPageRows bounds its rows. The first page has firstPageRows, which tell the size of a row.
	MaxPageRows, firstPageRows = 10_000, 128
	// MaxStoredKey is the longest Cursor.After that fits into the identity of a partition.
	MaxStoredKey = 450
	// fieldOverhead is the size of a Field.
	fieldOverhead = 32
)

// Cursor is how far a table has been read. It is stored as JSON.
type Cursor struct {
	// After is the key of the last row, and Limit the number of rows to read next.
	After []byte `json:"after,omitempty"`
	Limit int    `json:"limit,omitempty"`
	Rows  uint64 `json:"rows,omitempty"`
	Ended bool   `json:"-"`

	// rowBytes is the mean size of the values of a row in the last page.
	rowBytes int
}

// PageRows returns the LIMIT of the next query.
func (c Cursor) PageRows() int { return cmp.Or(c.Limit, firstPageRows) }

// Progress describes the snapshot of a table. problem is the reason why it is suspended, or is empty.
func (c Cursor) Progress(t *descriptor.CapturedTable, problem string, done bool, estimate uint64) descriptor.SnapshotProgress {
	state := descriptor.SnapshotRunning
	switch {
	case !t.Snapshot:
		return descriptor.SnapshotProgress{}
	case problem != "":
		return descriptor.SnapshotProgress{Table: t.Source, State: descriptor.SnapshotWaiting, Detail: problem}
	case done:
		state, estimate = descriptor.SnapshotComplete, c.Rows
	}
	return descriptor.SnapshotProgress{Table: t.Source, State: state, Rows: c.Rows, EstimatedRows: estimate}
}

// Page is the rows of one query, while they wait for their place in the stream.
type Page struct {
	// Rows has nil for a removed row. Bytes is the memory that they take.
	Rows  [][]Field
	Bytes int

	limit int
	// byKey indexes Rows once a change has needed that.
	byKey map[string]int
	// text and fields hold the rows as they were read. Earlier rows stay valid when they grow.
	text   []byte
	fields []Field
}

var sparePages = sync.Pool{New: func() any { return new(Page) }}

// NewPage returns a page with room for limit rows like those before a cursor. Growing step by step would
// take several times the memory, because the rows keep each outgrown array alive.
func NewPage(limit, columns int, from Cursor) *Page {
	spare := sparePages.Get().(*Page)
	return &Page{
		limit:  limit,
		Rows:   slices.Grow(spare.Rows[:0], limit),
		fields: slices.Grow(spare.fields[:0], limit*columns),
		text:   slices.Grow(spare.text[:0], min(limit*(from.rowBytes+1)*9/8, MaxPageBytes)),
	}
}

// Release lets later pages reuse the memory.
func (p *Page) Release() { sparePages.Put(p) }

// Add copies a row, in which nil is NULL.
func (p *Page) Add(values [][]byte) {
	for _, text := range values {
		p.text = append(p.text, text...)
		f := Field{Kind: Text, Text: p.text[len(p.text)-len(text):]}
		if text == nil {
			f.Kind = Null
		}
		p.fields = append(p.fields, f)
		p.Bytes += len(text) + fieldOverhead
	}
	p.Rows = append(p.Rows, p.fields[len(p.fields)-len(values):])
}

// Full reports whether no further row may be added.
func (p *Page) Full() bool { return p.Bytes >= MaxPageBytes }

// Truncated reports whether the query may have more rows than the page could take.
func (p *Page) Truncated() bool { return p.Full() && len(p.Rows) < p.limit }

// NextLimit returns the number of rows for the following page.
func (p *Page) NextLimit() int {
	return max(1, min(8*p.limit, MaxPageRows, (len(p.Rows)+1)*(MaxPageBytes/2)/(p.Bytes+1)))
}

// Advance returns the cursor after the page. The caller sets After if there are rows.
func (p *Page) Advance(from Cursor) Cursor {
	return Cursor{
		After: from.After, Limit: p.NextLimit(), Rows: from.Rows + uint64(len(p.Rows)),
		Ended: !p.Full() && len(p.Rows) < p.limit, rowBytes: len(p.text) / max(len(p.Rows), 1),
	}
}

// Find returns the index of the row with a key, unless it was removed. keyOf must not differ between calls.
func (p *Page) Find(key string, keyOf func([]Field) string) (at int, found bool) {
	if p.byKey == nil {
		p.byKey = make(map[string]int, len(p.Rows))
		for i, row := range p.Rows {
			p.byKey[keyOf(row)] = i
		}
	}
	at, found = p.byKey[key]
	return at, found && p.Rows[at] != nil
}
