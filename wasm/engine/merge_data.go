// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"cmp"
	"math"
	"slices"
)

const (
	// maxDataGap is the largest number of zero bytes with which two data segments are joined.
	maxDataGap = 1024
	// maxDataSegments is Wasmtime's limit for a module.
	maxDataSegments = 100_000
)

type dataSegment struct {
	address int64
	content []byte
}

func (s dataSegment) end() int64 { return s.address + int64(len(s.content)) }

// mergeDataSegments returns a module in which data segments that are close together form one.
//
// Go's linker starts a new segment after each run of zeros. Wasmtime compiles code for every segment, which
// then takes longer than all the module's functions.
//
// Inspect must have accepted wasm. The offsets of its code do not change, and its size at most doubles.
// It is returned unchanged if code can refer to its segments, or if they cannot be joined.
func mergeDataSegments(wasm []byte) []byte {
	for r := (&reader{b: wasm, at: 8}); r.left() > 0; {
		start := r.at
		id := r.byte()
		body := r.section(r.u32())
		if id == sectionDataCount { // memory.init and data.drop require it
			break
		}
		if id != sectionData {
			continue
		}
		segments := readDataSegments(&body)
		merged := joinNeighbors(segments, int64(len(wasm)))
		if merged == nil || len(merged) == len(segments) {
			break
		}
		section := encodeDataSegments(merged)
		return slices.Concat(wasm[:start], appendNumbers(nil, sectionData, uint64(len(section))), section, wasm[r.at:])
	}
	return wasm
}

// readDataSegments returns nil unless all segments are in the first memory, and at constant addresses.
func readDataSegments(r *reader) (segments []dataSegment) {
	for range min(r.count(), maxDataSegments) {
		flags, op := r.u32(), r.byte()
		address := r.signed()
		if flags != 0 || op != opI32Const || r.byte() != opEnd || address < 0 || address > math.MaxInt32 {
			return nil
		}
		segments = append(segments, dataSegment{address, r.bytes(r.u32())})
	}
	if r.err != nil || r.left() > 0 {
		return nil
	}
	return segments
}

// joinNeighbors sorts segments, and joins them with at most padding zeros in all. It returns nil if two
// overlap, since their order matters then.
func joinNeighbors(segments []dataSegment, padding int64) (merged []dataSegment) {
	slices.SortStableFunc(segments, func(a, b dataSegment) int { return cmp.Compare(a.address, b.address) })
	var end int64
	for _, segment := range segments {
		gap := segment.address - end
		end = segment.end()
		switch {
		case gap < 0:
			return nil
		case len(merged) == 0 || gap > min(maxDataGap, padding):
			segment.content = slices.Clip(segment.content) // appending must not overwrite the module
			merged = append(merged, segment)
		default:
			padding -= gap
			last := &merged[len(merged)-1]
			last.content = append(last.content, make([]byte, gap)...)
			last.content = append(last.content, segment.content...)
		}
	}
	return merged
}

func encodeDataSegments(segments []dataSegment) []byte {
	section := appendNumbers(nil, uint64(len(segments)))
	for _, s := range segments {
		var address [5]byte // at this length, the sign bit is clear
		putPadded(address[:], uint64(s.address))
		section = append(section, 0, opI32Const)
		section = append(section, address[:]...)
		section = append(section, opEnd)
		section = appendNumbers(section, uint64(len(s.content)))
		section = append(section, s.content...)
	}
	return section
}
