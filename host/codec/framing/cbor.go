// SPDX-License-Identifier: Apache-2.0

package framing

import "math"

// The major types of CBOR (RFC 8949).
const (
	CBORUnsigned = iota
	CBORNegative
	CBORBytes
	CBORText
	CBORArray
	CBORMap
	CBORTag
	CBORSimple
)

// CBORHead is the start of a CBOR item.
type CBORHead struct {
	Major byte
	// Size is the length of the head in bytes. It is 0 if the input ends inside it, and -1 if it is invalid.
	Size int
	// Argument is a value, a length or the bits of a float.
	Argument uint64
	// Indefinite marks a string or container that ends with a break, or, with CBORSimple, the break.
	Indefinite bool
}

// ReadCBORHead returns the head that data starts with.
func ReadCBORHead(data []byte) (h CBORHead) {
	if len(data) == 0 {
		return h
	}
	h.Major, h.Size = data[0]>>5, 1
	switch info := data[0] & 31; {
	case info < 24:
		h.Argument = uint64(info)
	case info < 28:
		if h.Size += 1 << (info - 24); h.Size > len(data) {
			return CBORHead{}
		}
		for _, b := range data[1:h.Size] {
			h.Argument = h.Argument<<8 | uint64(b)
		}
	case info == 31 && h.Major >= CBORBytes && h.Major != CBORTag:
		h.Indefinite = true
	default:
		h.Size = -1
	}
	return h
}

// maxIndefinite bounds the nesting of indefinite items. Codecs have a lower limit.
const maxIndefinite = 10_000

// cborSearch is the progress within an item. Definite containers need no stack: each adds its items to
// those that are pending.
type cborSearch struct {
	started bool
	at      int     // bytes of the unconsumed input that were scanned
	content int64   // bytes of a string that are yet to be scanned
	pending int64   // items that must precede the next break, or the end
	outer   []int64 // pending of the levels around each open indefinite item
	invalid bool
}

// scan advances through data and reports whether the item has ended.
func (q *cborSearch) scan(data []byte) bool {
	if !q.started {
		q.started, q.pending = true, 1
	}
	for !q.invalid {
		n := min(q.content, int64(len(data)-q.at))
		if q.at, q.content = q.at+int(n), q.content-n; q.content == 0 && q.pending == 0 && len(q.outer) == 0 {
			return true
		}
		h := ReadCBORHead(data[q.at:])
		if h.Size == 0 {
			return false
		}
		q.at += h.Size
		if h.Indefinite && h.Major == CBORSimple {
			if q.invalid = q.pending > 0; !q.invalid {
				q.pending, q.outer = q.outer[len(q.outer)-1], q.outer[:len(q.outer)-1]
			}
			continue
		}
		q.pending = max(q.pending-1, 0)
		switch sized := CBORBytes <= h.Major && h.Major <= CBORMap; {
		case h.Size < 0, sized && h.Argument > math.MaxInt32, q.pending > 1<<60, len(q.outer) > maxIndefinite:
			q.invalid = true
		case h.Indefinite:
			q.pending, q.outer = 0, append(q.outer, q.pending)
		case h.Major == CBORBytes, h.Major == CBORText:
			q.content = int64(h.Argument)
		case h.Major == CBORArray:
			q.pending += int64(h.Argument)
		case h.Major == CBORMap:
			q.pending += 2 * int64(h.Argument)
		case h.Major == CBORTag:
			q.pending++
		}
	}
	q.at = len(data)
	return false
}

// nextCBOR is Next for a sequence of CBOR items. Line numbers count items. After an invalid head no
// boundary can be found, so the rest of the input is one truncated record.
func (s *Splitter) nextCBOR(data []byte, input Input) (int, *Record) {
	q := &s.search.cbor
	whole := q.scan(data)
	n, size := q.at, s.search.skipped+int64(q.at)
	switch long := s.Skipping() || n > s.Limit; {
	case whole && !long:
		return n, s.emitDelimited(Record{Text: data[:n], Size: size})
	case whole:
		return n, s.emitDelimited(Record{Size: size, TooLong: true})
	case input == Ended:
		return len(data), s.emitDelimited(Record{Size: size + int64(len(data)-n), Unfinished: true, Truncated: true})
	case long:
		q.at, s.search.skipped = 0, size
		return n, nil
	}
	return 0, nil
}
