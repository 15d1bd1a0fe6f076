// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"slices"
	"strconv"
)

// Sections of the binary format.
const (
	sectionCustom    = 0
	sectionType      = 1
	sectionImport    = 2
	sectionFunction  = 3
	sectionTable     = 4
	sectionMemory    = 5
	sectionGlobal    = 6
	sectionExport    = 7
	sectionStart     = 8
	sectionElement   = 9
	sectionCode      = 10
	sectionData      = 11
	sectionDataCount = 12
)

// exportGlobals returns a module that also exports its mutable globals, and their names. Inspect must
// have accepted wasm. If an image could miss some of its state, ok is false and wasm is returned.
//
// Dropped segments are no such state, since dropping one can only make a later instruction trap.
func exportGlobals(wasm []byte) (rewritten []byte, names []string, ok bool) {
	const externGlobal = 3
	var added []byte
	rewritten, ok = wasm, true
	for r := (&reader{b: wasm, at: 8}); ok && r.left() > 0; {
		start := r.at
		id := r.byte()
		body := r.section(r.u32())
		switch id {
		case sectionMemory:
			ok = body.count() == 1
		case sectionGlobal:
			for _, index := range mutableGlobals(&body) {
				name := "\x00nervix global " + strconv.Itoa(index)
				names = append(names, name)
				added = appendName(added, name)
				added = appendNumbers(added, externGlobal, uint64(index))
			}
		case sectionExport:
			count := appendNumbers(nil, uint64(body.count()+len(names)))
			exports := slices.Concat(count, body.b[body.at:], added)
			header := appendNumbers(nil, sectionExport, uint64(len(exports)))
			rewritten = slices.Concat(wasm[:start], header, exports, wasm[r.at:])
		case sectionCode:
			ok = keepsTables(&body)
		}
		ok = ok && body.err == nil
	}
	if !ok {
		return wasm, nil, false
	}
	return rewritten, names, true
}

func appendName(dst []byte, name string) []byte {
	return append(appendNumbers(dst, uint64(len(name))), name...)
}

// mutableGlobals returns their indexes. It fails r if one is not a number, or if there are too many.
func mutableGlobals(r *reader) (indexes []int) {
	const f64, maxGlobals = 0x7c, 10_000
	for index := range r.count() {
		valueType, mutable := r.byte(), r.byte() != 0
		if mutable {
			indexes = append(indexes, index)
		}
		if mutable && valueType < f64 || len(indexes) > maxGlobals {
			r.fail("an image cannot hold global %d", index)
		}
		for op := r.byte(); op != opEnd && r.err == nil; op = r.byte() {
			skipImmediates(r, op)
		}
	}
	return indexes
}

// keepsTables reports whether no instruction of a code section can change a table.
func keepsTables(r *reader) bool {
	for range r.count() {
		body := r.section(r.u32())
		skipLocals(&body)
		for body.left() > 0 {
			if skipImmediates(&body, body.byte()) {
				return false
			}
		}
		if body.err != nil {
			return false
		}
	}
	return true
}
