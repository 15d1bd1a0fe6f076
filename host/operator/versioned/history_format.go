// SPDX-License-Identifier: Apache-2.0

package versioned

import (
	"bytes"
	"encoding/binary"
	"slices"

	"github.com/nervix-go/nervix/host/flow/epoch"
	"github.com/nervix-go/nervix/host/operator/stateful"
)

// The bits that a History has in the flags of its entry. The others belong to the table.
const (
	flagQueued = 1 << (2 + iota)
	flagExpiring
	flagVersions
)

// Flags returns bits 2 to 4 of the entry's flags.
func (h *History) Flags() (flags byte) {
	if h.queued {
		flags |= flagQueued
	}
	if h.expiring {
		flags |= flagExpiring
	}
	if len(h.versions) > 0 {
		flags |= flagVersions
	}
	return flags
}

// Append appends the versions, if there are any: their total size, and for each its epoch, its copies and,
// unless those are 0, its row. A row that equals shared, which the entry stores anyway, is left empty.
//
// A skipped version starts with skippedMark, and has a patch of base instead of its row.
func (h *History) Append(dst, shared, base []byte) []byte {
	if len(h.versions) == 0 {
		return dst
	}
	start := len(dst)
	dst = append(dst, 0) // the size usually takes one byte
	for _, v := range h.versions {
		if v.skipped {
			dst = append(dst, skippedMark)
		}
		dst = binary.AppendUvarint(dst, uint64(v.changedIn))
		dst = binary.AppendUvarint(dst, uint64(v.Copies))
		switch {
		case v.Copies == 0:
		case v.skipped:
			dst = newPatch(base, v.Row).append(dst)
		case bytes.Equal(v.Row, shared):
			dst = append(dst, 0)
		default:
			dst = append(binary.AppendUvarint(dst, uint64(len(v.Row))), v.Row...)
		}
	}
	size := len(dst) - start - 1
	if size < 0x80 {
		dst[start] = byte(size)
		return dst
	}
	var encoded [binary.MaxVarintLen64]byte
	return slices.Replace(dst, start, start+1, binary.AppendUvarint(encoded[:0], uint64(size))...)
}

// CutVersions splits a value after what History.Append has written to an entry with these flags.
func CutVersions(flags byte, value []byte) (versions, rest []byte, err error) {
	if flags&flagVersions == 0 {
		return nil, value, nil
	}
	r := stateful.ValueReader{Rest: value}
	versions = r.Bytes()
	if r.Failed {
		return nil, nil, stateful.ErrMalformed
	}
	return versions, r.Rest, nil
}

// Decode makes h refer to the result of CutVersions. shared and base must be the rows that Append was given.
func (h *History) Decode(flags byte, versions, shared, base []byte) error {
	h.queued = flags&flagQueued != 0
	h.expiring = flags&flagExpiring != 0
	h.versions, h.patched = h.versions[:0], h.patched[:0]
	for r := (stateful.ValueReader{Rest: versions}); len(r.Rest) > 0; {
		v := pastVersion{skipped: r.Rest[0] == skippedMark}
		if v.skipped {
			r.Rest = r.Rest[1:]
		}
		v.changedIn = epoch.Number(r.Uvarint())
		v.Copies = int64(r.Uvarint())
		switch {
		case v.Copies == 0:
		case v.skipped:
			start := len(h.patched)
			h.patched = appendPatched(h.patched, base, &r)
			v.Row = h.patched[start:]
		default:
			v.Row = r.Bytes()
			if len(v.Row) == 0 {
				v.Row = shared
			}
		}
		if r.Failed || v.Copies < 0 || v.changedIn == 0 {
			return stateful.ErrMalformed
		}
		h.versions = append(h.versions, v)
	}
	return nil
}

// UnchangedSince is a quick test of whether epoch n has the current row of an entry. It takes the arguments
// of CutVersions. If it returns false, only History.At can tell.
func UnchangedSince(n epoch.Number, flags byte, value []byte) bool {
	if flags&flagVersions == 0 {
		return true
	}
	// It recognizes a single version that has no row or a patch, if all its lengths take one byte.
	if len(value) < 2 || value[0] < 2 || int(value[0]) >= min(len(value), 0x80) {
		return false
	}
	version := value[1 : 1+value[0]]
	skipped := version[0] == skippedMark
	if skipped {
		version = version[1:]
	}
	changedIn, size := binary.Uvarint(version)
	if size <= 0 || epoch.Number(changedIn) > n {
		return false
	}
	rest := version[size:]
	const patchStart = 4 // after the copies, the prefix, the suffix and the length
	if len(rest) < patchStart {
		return len(rest) == 1
	}
	return skipped && rest[0] == 1 && rest[1]|rest[2] < 0x80 && int(rest[3]) == len(rest)-patchStart
}

// skippedMark is the first byte of a skipped version. No epoch has that number.
const skippedMark = 0

// A patch turns one row into another. It keeps so many bytes at either end, and replaces the rest with middle.
type patch struct {
	prefix, suffix int
	middle         []byte
}

// newPatch returns the shortest patch from base to row. It borrows row.
func newPatch(base, row []byte) (p patch) {
	const word = 8
	limit := min(len(base), len(row))
	for p.prefix+word <= limit && [word]byte(base[p.prefix:]) == [word]byte(row[p.prefix:]) {
		p.prefix += word
	}
	for p.prefix < limit && base[p.prefix] == row[p.prefix] {
		p.prefix++
	}
	for p.prefix+p.suffix+word <= limit &&
		[word]byte(base[len(base)-p.suffix-word:]) == [word]byte(row[len(row)-p.suffix-word:]) {
		p.suffix += word
	}
	for p.prefix+p.suffix < limit && base[len(base)-1-p.suffix] == row[len(row)-1-p.suffix] {
		p.suffix++
	}
	p.middle = row[p.prefix : len(row)-p.suffix]
	return p
}

func (p patch) append(dst []byte) []byte {
	dst = binary.AppendUvarint(dst, uint64(p.prefix))
	dst = binary.AppendUvarint(dst, uint64(p.suffix))
	dst = binary.AppendUvarint(dst, uint64(len(p.middle)))
	return append(dst, p.middle...)
}

// appendPatched reads a patch, and appends the row that it makes of base. It sets r.Failed if they do not match.
func appendPatched(dst, base []byte, r *stateful.ValueReader) []byte {
	prefix, suffix, middle := r.Uvarint(), r.Uvarint(), r.Bytes()
	size := uint64(len(base))
	if prefix > size || suffix > size-prefix {
		r.Failed = true
		return dst
	}
	dst = append(dst, base[:prefix]...)
	dst = append(dst, middle...)
	return append(dst, base[size-suffix:]...)
}
