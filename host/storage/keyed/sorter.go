// SPDX-License-Identifier: Apache-2.0

package keyed

import (
	"bytes"
	"encoding/binary"
	"math"
	"math/bits"
	"slices"

	"github.com/nervix-go/nervix/internal/simd"
)

// sorter finds the last change of each key in some records, in the order of the keys.
type sorter struct {
	chunks         [][]byte
	items, scratch []mergeItem
	sink           byte  // keeps the reads of prefetch
	replaced       int64 // counts the yielded keys that existed before their first change
}

type mergeItem struct {
	word          uint64 // the part of the key that is being sorted by
	chunk, offset uint32
}

// sortWord returns the first seven bytes of key, followed by its length up to 8. Words sort as their
// keys do, and equal words with a length below 8 stand for equal keys.
func sortWord(key []byte) uint64 {
	if len(key) >= 8 {
		return binary.BigEndian.Uint64(key)&^0xff | 8
	}
	if cap(key) >= 8 { // reading beyond the key is much faster than copying it
		kept := ^(uint64(math.MaxUint64) >> (8 * len(key)))
		return binary.BigEndian.Uint64(key[:8])&kept | uint64(len(key))
	}
	var b [8]byte
	b[7] = byte(copy(b[:], key))
	return binary.BigEndian.Uint64(b[:])
}

// sort is Merger.Merge for the records of one partition, whose keys agree in their first depth bytes.
func (s *sorter) sort(p *partition, depth int, yield func(key, value []byte, deleted bool) error) error {
	s.chunks = append(p.full, p.open)
	items := slices.Grow(s.items[:0], p.records)
	for n, data := range s.chunks {
		simd.PrefetchSlice(data) // each record is found through the size of the previous one
		for at := 0; at < len(data); {
			key, _, size := splitRecord(data[at:])
			items = append(items, mergeItem{sortWord(key[depth:]), uint32(n), uint32(at)})
			at += size
		}
	}
	s.items, s.scratch = items, slices.Grow(s.scratch[:0], len(items))[:len(items)]
	return s.merge(items, s.scratch, depth, yield)
}

// merge handles items whose keys agree in their first depth bytes. The sort is stable, so the changes
// of one key stay in the order in which they were made.
func (s *sorter) merge(items, scratch []mergeItem, depth int, yield func(key, value []byte, deleted bool) error) error {
	sortItems(items, scratch)
	for unread := len(items); len(items) > 0; {
		if len(items) <= unread {
			unread = len(items) - s.prefetch(items)
		}
		n := 1
		for n < len(items) && items[n].word == items[0].word {
			n++
		}
		run := items[:n]
		items = items[n:]
		if n > 1 && byte(run[0].word) == 8 && !s.isOneKey(run, depth+7) {
			for i, it := range run {
				if i%prefetchItems == 0 {
					s.prefetch(run[i:])
				}
				key, _, _ := splitRecord(s.chunks[it.chunk][it.offset:])
				run[i].word = sortWord(key[depth+7:])
			}
			if err := s.merge(run, scratch, depth+7, yield); err != nil {
				return err
			}
			continue
		}
		last := s.chunks[run[n-1].chunk][run[n-1].offset:]
		deleted := last[0]&flagDeleted != 0
		if s.chunks[run[0].chunk][run[0].offset]&flagFresh == 0 {
			s.replaced++
		} else if deleted {
			continue
		}
		key, value, _ := splitRecord(last)
		if err := yield(key, value, deleted); err != nil {
			return err
		}
	}
	return nil
}

// isOneKey reports whether a few items, which agree in their first depth bytes, have the same key. That
// saves sorting the changes of a long key by each of its words. It returns false for many items, because
// it is called at each depth.
func (s *sorter) isOneKey(items []mergeItem, depth int) bool {
	if len(items) > prefetchItems || depth > maxComparedDepth {
		return false
	}
	first, _, _ := splitRecord(s.chunks[items[0].chunk][items[0].offset:])
	for _, it := range items[1:] {
		key, _, _ := splitRecord(s.chunks[it.chunk][it.offset:])
		if !bytes.Equal(first[depth:], key[depth:]) {
			return false
		}
	}
	return true
}

const (
	prefetchItems = 64
	// maxComparedDepth keeps the time linear for long keys that differ only near their end.
	maxComparedDepth = 128
)

// prefetch reads from the records of the first items, and returns their number. Sorted items lie all
// over the chunks. These reads do not depend on each other, so their cache misses overlap.
func (s *sorter) prefetch(items []mergeItem) int {
	items, sum := items[:min(len(items), prefetchItems)], byte(0)
	for _, it := range items {
		data := s.chunks[it.chunk]
		sum += data[it.offset] + data[min(int(it.offset)+40, len(data)-1)]
	}
	s.sink = sum
	return len(items)
}

// sortItems is a stable sort by word: an insertion sort, or a radix sort on as many of the leading bytes
// as should tell the items apart. Those that they leave tied are then sorted by the rest.
func sortItems(items, scratch []mergeItem) {
	if len(items) <= 48 {
		for i := 1; i < len(items); i++ {
			it, j := items[i], i
			for ; j > 0 && items[j-1].word > it.word; j-- {
				items[j] = items[j-1]
			}
			items[j] = it
		}
		return
	}
	var differ, descents, previous uint64
	for _, it := range items {
		differ |= it.word ^ items[0].word
		_, descends := bits.Sub64(it.word, previous, 0)
		descents += descends
		previous = it.word
	}
	if descents == 0 {
		return
	}
	const spareBits = 6 // the values of a byte are seldom uniform
	const minMeanRun = 32
	lowest := 56
	wantedBits := bits.Len(uint(len(items))) + spareBits
	if descents*minMeanRun <= uint64(len(items)) {
		// The items are long ascending runs, as from a sorted load. Dividing them by branch or table
		// often leaves parts that are in order.
		wantedBits = 1
	}
	for lowest > 0 && bits.OnesCount64(differ>>lowest) < wantedBits {
		lowest -= 8
	}
	radixSort(items, scratch, differ>>lowest<<lowest)
	if differ>>lowest<<lowest == differ {
		return
	}
	for start, end := 0, 1; start < len(items); start, end = end, end+1 {
		for end < len(items) && (items[end].word^items[start].word)>>lowest == 0 {
			end++
		}
		if end-start > 1 {
			sortItems(items[start:end], scratch)
		}
	}
}

// radixSort is a stable sort by those bytes of the words in which differ is not zero.
func radixSort(items, scratch []mergeItem, differ uint64) {
	from, to := items, scratch[:len(items)]
	for shift := 0; shift < 64; shift += 8 {
		if byte(differ>>shift) == 0 {
			continue
		}
		var next [256]uint32
		for _, it := range from {
			next[byte(it.word>>shift)]++
		}
		sum := uint32(0)
		for i, n := range next {
			next[i], sum = sum, sum+n
		}
		for _, it := range from {
			c := byte(it.word >> shift)
			to[next[c]] = it
			next[c]++
		}
		from, to = to, from
	}
	if &from[0] != &items[0] {
		copy(items, from)
	}
}
