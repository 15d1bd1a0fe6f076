// SPDX-License-Identifier: Apache-2.0

package origin

import (
	"bytes"
	"encoding/binary"
	"errors"
	"math/bits"
	"slices"
)

const (
	pageBits = 1024
	// shallow is the number of leading rows of a payload whose pages run along the sequence. Later rows
	// get pages that run along the index. Both many small payloads and a few large ones then fill pages.
	shallow = 16
	// KeyBytes is the length of the key of a stored entry.
	KeyBytes = 20
)

// Set is a set of origins, kept as pages of a bitmap. Each page is one stored entry. The zero value is
// empty. It is not safe for concurrent use.
type Set struct {
	pages   map[Origin]*page // by the origin of their first bit
	streams map[Stream]*streamPages
	// recent is a direct-mapped cache of pages. The rows of a bundle are sorted by key, so consecutive
	// ones seldom share a page.
	recent  [128]*page
	changed []*page
}

type page struct {
	first Origin
	dirty bool // listed in Set.changed
	words [pageBits / 64]uint64
}

type streamPages struct {
	all   []*page
	floor uint64 // of the last pruning; 0 if a page was added since
}

// locate returns the first origin of o's page, and o's bit in it.
func locate(o Origin) (first Origin, bit uint) {
	if o.Index < shallow {
		return Origin{o.Stream, o.Sequence &^ (pageBits - 1), o.Index}, uint(o.Sequence % pageBits)
	}
	bit = uint((o.Index - shallow) % pageBits)
	return Origin{o.Stream, o.Sequence, o.Index - uint32(bit)}, bit
}

func (s *Set) slot(first Origin) **page {
	h := first.Sequence/pageBits + first.Sequence + uint64(first.Index/pageBits) + uint64(first.Index)*9
	return &s.recent[(h+uint64(first.Stream))%uint64(len(s.recent))]
}

// open returns a page, which it creates if necessary.
func (s *Set) open(first Origin) *page {
	p := s.pages[first]
	if p != nil {
		return p
	}
	if s.pages == nil {
		s.pages, s.streams = make(map[Origin]*page), make(map[Stream]*streamPages)
	}
	stream := s.streams[first.Stream]
	if stream == nil {
		stream = new(streamPages)
		s.streams[first.Stream] = stream
	}
	p = &page{first: first}
	s.pages[first] = p
	stream.all = append(stream.all, p)
	// The new page may lie below the last floor, so the next Prune must not skip the stream.
	stream.floor = 0
	return p
}

// openRecent is open through the cache.
func (s *Set) openRecent(first Origin) *page {
	slot := s.slot(first)
	if *slot == nil || (*slot).first != first {
		*slot = s.open(first)
	}
	return *slot
}

func (s *Set) touch(p *page) {
	if !p.dirty {
		p.dirty = true
		s.changed = append(s.changed, p)
	}
}

// Add adds o and reports whether it was absent. An origin of the zero Stream is never present.
func (s *Set) Add(o Origin) bool {
	if o.Stream == 0 {
		return true
	}
	first, bit := locate(o)
	p := s.openRecent(first)
	word, mask := &p.words[bit/64], uint64(1)<<(bit%64)
	if *word&mask != 0 {
		return false
	}
	*word |= mask
	s.touch(p)
	return true
}

// addAbsent adds the leading origins that are absent, and returns their number. It is Add with a shorter
// path for the first row of a payload whose page has changed recently.
func (s *Set) addAbsent(origins []Origin) int {
	for i := range origins {
		o := &origins[i]
		first := Origin{Stream: o.Stream, Sequence: o.Sequence &^ (pageBits - 1)}
		// A dirty page is listed in s.changed already, so setting the bit is all that is left.
		if p := *s.slot(first); o.Index == 0 && p != nil && p.first == first && p.dirty {
			word, mask := &p.words[o.Sequence%pageBits/64], uint64(1)<<(o.Sequence%64)
			if *word&mask != 0 {
				return i
			}
			*word |= mask
		} else if !s.Add(*o) {
			return i
		}
	}
	return len(origins)
}

// Has reports whether o is present.
func (s *Set) Has(o Origin) bool {
	first, bit := locate(o)
	p := s.pages[first]
	return p != nil && p.words[bit/64]>>(bit%64)&1 != 0
}

// Remove removes o, for a row that turned out to leave the state unchanged.
func (s *Set) Remove(o Origin) {
	if s.Has(o) {
		first, bit := locate(o)
		p := s.pages[first]
		p.words[bit/64] &^= 1 << (bit % 64)
		s.touch(p)
	}
}

// Empty reports whether the set has no pages.
func (s *Set) Empty() bool { return len(s.pages) == 0 }

// Prune drops the pages that lie wholly below the floors of their streams. floor is Upstream.Floor.
func (s *Set) Prune(floor func(Stream) uint64) {
	for id, stream := range s.streams {
		f := floor(id)
		if f <= stream.floor {
			continue
		}
		stream.floor = f
		stream.all = slices.DeleteFunc(stream.all, func(p *page) bool {
			if p.last() >= f && f != Ended {
				return false
			}
			// No row of the page can be redelivered. Drop it from the cache too, or Add would write to a
			// page that is no longer in the set. Changes reports an empty page as a deletion.
			delete(s.pages, p.first)
			*s.slot(p.first) = nil
			clear(p.words[:])
			s.touch(p)
			return true
		})
		if len(stream.all) == 0 {
			delete(s.streams, id)
		}
	}
}

// last returns the greatest sequence in the page.
func (p *page) last() uint64 {
	if p.first.Index < shallow {
		for i, word := range slices.Backward(p.words[:]) {
			if word != 0 {
				return p.first.Sequence + uint64(64*i+bits.Len64(word)-1)
			}
		}
	}
	return p.first.Sequence
}

// Changed reports whether Changes has anything to return.
func (s *Set) Changed() bool { return len(s.changed) > 0 }

// Changes calls put, in order, for each entry that has changed since the last call. A nil value
// deletes the entry. The slices are valid during the call.
func (s *Set) Changes(put func(key, value []byte)) {
	var buffer [KeyBytes + 1 + pageBits/8]byte
	for _, p := range s.changed {
		p.dirty = false
		put(p.encode(buffer[:0]))
	}
	clear(s.changed)
	s.changed = s.changed[:0]
}

// encode returns the page's entry. The key is its first origin, big-endian. The value is the number of
// leading zero bytes of the bitmap, followed by the rest without trailing zeros.
func (p *page) encode(b []byte) (key, value []byte) {
	b = binary.BigEndian.AppendUint64(b, uint64(p.first.Stream))
	b = binary.BigEndian.AppendUint64(b, p.first.Sequence)
	b = append(binary.BigEndian.AppendUint32(b, p.first.Index), 0)
	for _, word := range p.words {
		b = binary.LittleEndian.AppendUint64(b, word)
	}
	key, value = b[:KeyBytes:KeyBytes], bytes.TrimRight(b[KeyBytes:], "\x00")
	if len(value) == 0 {
		return key, nil
	}
	zeros := len(value) - 1 - len(bytes.TrimLeft(value, "\x00"))
	value[zeros] = byte(zeros)
	return key, value[zeros:]
}

var errEntry = errors.New("an entry of the applied origins is malformed")

// Load adds the origins of a stored entry, so loading the entries of several sets unites them. The
// entry counts as changed, because the union may differ from what is stored.
func (s *Set) Load(key, value []byte) error {
	if len(key) != KeyBytes || len(value) < 2 || int(value[0])+len(value)-1 > pageBits/8 {
		return errEntry
	}
	be := binary.BigEndian
	first := Origin{Stream(be.Uint64(key)), be.Uint64(key[8:]), be.Uint32(key[16:])}
	if _, bit := locate(first); bit != 0 || first.Stream == 0 {
		return errEntry
	}
	p := s.open(first)
	for i, b := range value[1:] {
		at := int(value[0]) + i
		p.words[at/8] |= uint64(b) << (at % 8 * 8)
	}
	s.touch(p)
	return nil
}
