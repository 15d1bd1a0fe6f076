// SPDX-License-Identifier: Apache-2.0

package origin

import (
	"math/bits"
	"slices"

	"github.com/nervix-go/nervix/host/kernel/lineage"
)

const (
	// maxBulkTables and maxBulkOffset bound the bitmaps of a Bulk.
	maxBulkTables = 64
	maxBulkOffset = 1 << 20
)

// Bulk adds the origins of whole batches to a Set, a word at a time. A shuffle leaves consecutive rows far
// apart, so it first collects them in a bitmap for each table. The zero value is ready to use.
type Bulk struct {
	tables []*Table
	// bitmaps has, for each of tables, a bit for each value in Compact.Offsets that the batch has.
	bitmaps [maxBulkTables][]uint64
	added   []addedBits
	count   int // of the bits in added
}

type addedBits struct {
	word *uint64
	mask uint64
}

// Add adds the origins of a batch of n rows, if all have Compact tables and none was applied before.
// Otherwise it returns false, s has the same origins as before, and the caller must use Rows.
func (b *Bulk) Add(s *Set, l lineage.Lineage, n int) (ok bool) {
	ok = b.collect(l)
	for i := 0; ok && i < len(b.tables); i++ {
		b.addTable(s, b.tables[i], b.bitmaps[i])
	}
	// A row that was present, or that occurs twice, leaves the count short.
	ok = ok && b.count == n
	for i := 0; !ok && i < len(b.added); i++ {
		*b.added[i].word &^= b.added[i].mask
	}
	clear(b.tables)
	clear(b.added)
	b.tables, b.added, b.count = b.tables[:0], b.added[:0], 0
	return ok
}

// collect fills the bitmaps. It returns false if a row does not fit them, or may lie below its floor.
func (b *Bulk) collect(l lineage.Lineage) bool {
	for _, run := range l.Runs() {
		carrier, ok := run.Block.(Carrier)
		if !ok {
			return false
		}
		t := carrier.Origins()
		at := slices.Index(b.tables, t)
		if at < 0 {
			at = len(b.tables)
			if t == nil || t.Compact == nil || at == maxBulkTables {
				return false
			}
			if w := t.Writers[t.Compact.Writer]; w == nil || w.Stream == 0 || t.Compact.First < w.Floor() {
				return false
			}
			b.tables = append(b.tables, t)
			b.bitmaps[at] = b.bitmaps[at][:0]
		}
		bitmap, offsets, list := b.bitmaps[at], t.Compact.Offsets, run.Members.List
		member, step := run.Members.First, uint32(run.Members.Step)
		for i := range run.Members.Len() {
			if list != nil {
				member = list[i]
			}
			offset := offsets[member]
			member += step
			if int(offset/64) >= len(bitmap) {
				if offset >= maxBulkOffset {
					return false
				}
				bitmap = append(bitmap, make([]uint64, int(offset/64)+1-len(bitmap))...)
			}
			bitmap[offset/64] |= 1 << (offset % 64)
		}
		b.bitmaps[at] = bitmap
	}
	return true
}

// addTable adds the origins of a bitmap. Each of its words covers up to two words of the Set.
func (b *Bulk) addTable(s *Set, t *Table, bitmap []uint64) {
	c, stream := t.Compact, t.Writers[t.Compact.Writer].Stream
	for i, word := range bitmap {
		offset := uint64(64 * i)
		if c.Sequences == nil {
			shift := c.First % 64
			b.addWord(s, Origin{stream, c.First + offset - shift, 0}, word<<shift)
			b.addWord(s, Origin{stream, c.First + offset - shift + 64, 0}, word>>(64-shift))
			continue
		}
		sequence, index := c.Sequences[offset/SequenceRows], uint32(offset%SequenceRows)
		b.addWord(s, Origin{stream, sequence, index + shallow}, word>>shallow)
		if index > 0 {
			b.addWord(s, Origin{stream, sequence, index + shallow - 64}, word<<(64-shallow))
			continue
		}
		for rest := word % (1 << shallow); rest != 0; rest &= rest - 1 { // each of these has another page
			b.addWord(s, Origin{stream, sequence, uint32(bits.TrailingZeros64(rest))}, 1<<(sequence%64))
		}
	}
}

// addWord sets bits in the word that has the bit of o, and records those that were clear.
func (b *Bulk) addWord(s *Set, o Origin, mask uint64) {
	if mask == 0 {
		return
	}
	first, bit := locate(o)
	p := s.openRecent(first)
	word := &p.words[bit/64]
	mask &^= *word
	*word |= mask
	s.touch(p)
	b.added = append(b.added, addedBits{word, mask})
	b.count += bits.OnesCount64(mask)
}
