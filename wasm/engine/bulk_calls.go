// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"bytes"
	"encoding/binary"
	"sort"

	"github.com/nervix-go/nervix/wasm/protocol"
)

// The functions of protocol.ImportModule that a backend provides in place of memory.copy and memory.fill.
// They take the operands of those instructions, and trap like them. Inspect rejects a module that imports
// them itself.
const (
	MemoryCopyImport = "memory.copy"
	MemoryFillImport = "memory.fill"
)

// The function indexes of these imports.
const (
	memoryCopyIndex = iota
	memoryFillIndex
	bulkImports // their number
)

// callBulkImports returns a module that calls host functions instead of memory.copy and memory.fill.
//
// MAX FUEL counts each of these instructions as one unit. Wasmtime charges another unit for each byte, and
// its C API cannot change that. A guest that saves 1 MiB of state would then fail with MAX FUEL 1000000.
// The call of a host function costs exactly one unit:
//
//	call 7         becomes   call 9
//	memory.copy    becomes   call 0, nop, nop
//
// The two imports come first, so the index of every other function grows by two.
//
// Inspect must have accepted wasm. It is returned unchanged, with a zero indexMap, if it has neither
// instruction, has several memories, or is damaged.
func callBulkImports(wasm []byte) ([]byte, indexMap) {
	w := &bulkRewriter{wasm: wasm, out: make([]byte, 0, len(wasm))}
	r := &reader{b: wasm, at: 8}
	for r.left() > 0 {
		w.section(r)
	}
	if r.err != nil || !w.found {
		return wasm, indexMap{}
	}
	w.copyUpTo(len(wasm))
	return w.out, indexMap{functions: bulkImports, shifts: w.shifts}
}

// indexMap translates the frames of a rewritten module back. The zero value changes nothing.
type indexMap struct {
	// functions is the number of functions that were inserted before all others.
	functions uint32
	// shifts is sorted by offset.
	shifts []shift
}

// shift is the distance by which the bytes at and after an offset in the rewritten module have moved.
type shift struct{ offset, distance int32 }

func (m indexMap) originalFunction(index uint32) uint32 { return index - m.functions }

func (m indexMap) originalOffset(offset int) int {
	next := sort.Search(len(m.shifts), func(k int) bool { return int(m.shifts[k].offset) > offset })
	if next == 0 {
		return offset
	}
	return offset - int(m.shifts[next-1].distance)
}

// bulkRewriter copies a module from front to back, and replaces ranges of it on the way. The readers that its
// methods take are positioned in wasm.
type bulkRewriter struct {
	wasm, out []byte
	// copied is the offset in wasm up to which out is complete.
	copied int
	shifts []shift
	// importType is the index of the type that is appended for the imports.
	importType int
	// imported means that out has the imports, and found that it calls one.
	imported, found bool
}

func (w *bulkRewriter) copyUpTo(offset int) {
	if offset > w.copied { // a reader that has failed is at 0
		w.out = append(w.out, w.wasm[w.copied:offset]...)
		w.copied = offset
	}
}

// replace writes with instead of wasm[start:end].
func (w *bulkRewriter) replace(start, end int, with ...byte) {
	w.copyUpTo(start)
	w.out = append(w.out, with...)
	w.copied = max(w.copied, end)
	if len(with) != end-start {
		w.shifts = append(w.shifts, shift{offset: int32(len(w.out)), distance: int32(len(w.out) - end)})
	}
}

// putPadded fills dst with n as an LEB128 number of that length.
func putPadded(dst []byte, n uint64) {
	for k := range dst {
		dst[k] = byte(n) | 0x80
		n >>= 7
	}
	dst[len(dst)-1] &^= 0x80
}

// increase adds to the next number and returns its old value. It keeps the number's length if it can.
func (w *bulkRewriter) increase(r *reader, by uint64) int {
	start := r.at
	old := uint64(r.u32())
	if r.err != nil {
		return 0
	}
	var buffer [binary.MaxVarintLen32]byte
	number := buffer[:max(binary.PutUvarint(buffer[:], old+by), r.at-start)]
	putPadded(number, old+by)
	w.replace(start, r.at, number...)
	return int(old)
}

// sized rewrites a section or a function body, and corrects the size that precedes it.
func (w *bulkRewriter) sized(r *reader, rewrite func(*reader)) {
	start := r.at
	body := r.section(r.u32())
	if r.err != nil {
		return
	}
	var size [binary.MaxVarintLen32]byte
	w.replace(start, body.at, size[:]...)
	content := len(w.out)
	rewrite(&body)
	if body.err != nil {
		r.fail("%v", body.err)
		return
	}
	w.copyUpTo(r.at)
	putPadded(w.out[content-len(size):content], uint64(len(w.out)-content))
}

func (w *bulkRewriter) section(r *reader) {
	start := r.at
	switch r.byte() {
	case sectionType:
		w.sized(r, w.types)
	case sectionImport:
		w.sized(r, w.imports)
	case sectionFunction:
		if !w.imported {
			imports := w.appendImports([]byte{bulkImports})
			w.replace(start, start, append([]byte{sectionImport, byte(len(imports))}, imports...)...)
		}
		r.section(r.u32())
	case sectionMemory:
		if body := r.section(r.u32()); body.count() != 1 {
			r.fail("the imports know only one memory")
		}
	case sectionGlobal:
		w.vector(r, w.global)
	case sectionExport:
		w.vector(r, w.export)
	case sectionStart:
		w.sized(r, w.functionIndex)
	case sectionElement:
		w.vector(r, w.elementSegment)
	case sectionCode:
		w.vector(r, func(r *reader) { w.sized(r, w.functionBody) })
	default:
		r.section(r.u32())
	}
}

// vector rewrites each entry of a section.
func (w *bulkRewriter) vector(r *reader, entry func(*reader)) {
	w.sized(r, func(r *reader) { repeat(r, entry) })
}

// repeat reads a count, and calls entry that often or until r fails.
func repeat(r *reader, entry func(*reader)) {
	for n := r.count(); n > 0 && r.err == nil; n-- {
		entry(r)
	}
}

func (w *bulkRewriter) types(r *reader) {
	const function, i32 = 0x60, 0x7f
	w.importType = w.increase(r, 1)
	w.replace(len(r.b), len(r.b), function, 3, i32, i32, i32, 0)
}

func (w *bulkRewriter) imports(r *reader) {
	w.increase(r, bulkImports)
	w.replace(r.at, r.at, w.appendImports(nil)...)
	w.imported = true
}

func (w *bulkRewriter) appendImports(dst []byte) []byte {
	for _, name := range []string{memoryCopyIndex: MemoryCopyImport, memoryFillIndex: MemoryFillImport} {
		dst = appendName(appendName(dst, protocol.ImportModule), name)
		dst = appendNumbers(dst, externFunc, uint64(w.importType))
	}
	return dst
}

func (w *bulkRewriter) functionIndex(r *reader) { w.increase(r, bulkImports) }

func (w *bulkRewriter) global(r *reader) {
	r.bytes(2) // its type and mutability
	w.constant(r)
}

func (w *bulkRewriter) export(r *reader) {
	r.bytes(r.u32())
	if r.byte() == externFunc {
		w.functionIndex(r)
	} else {
		r.u32()
	}
}

func (w *bulkRewriter) elementSegment(r *reader) {
	const notActive, hasTableIndex, hasExpressions = 1, 2, 4
	flags := r.u32()
	if flags&notActive == 0 {
		if flags&hasTableIndex != 0 {
			r.u32()
		}
		w.constant(r) // the offset in the table
	}
	if flags&(notActive|hasTableIndex) != 0 {
		r.byte() // the type of the elements
	}
	if flags&hasExpressions != 0 {
		repeat(r, w.constant)
	} else {
		repeat(r, w.functionIndex)
	}
}

// constant rewrites a constant expression.
func (w *bulkRewriter) constant(r *reader) {
	for r.err == nil && w.instruction(r) != opEnd {
	}
}

func (w *bulkRewriter) functionBody(r *reader) {
	skipLocals(r)
	for r.left() > 0 {
		w.instruction(r)
	}
}

// instruction rewrites the next instruction, and returns its opcode.
func (w *bulkRewriter) instruction(r *reader) byte {
	start := r.at
	op := r.byte()
	switch op {
	case opCall, opRefFunc:
		w.functionIndex(r)
	case opBulk:
		switch bulkOp := r.u32(); bulkOp {
		case bulkMemoryCopy:
			w.callImport(r, start, memoryCopyIndex, 2)
		case bulkMemoryFill:
			w.callImport(r, start, memoryFillIndex, 1)
		default:
			skipBulkImmediates(r, bulkOp)
		}
	default:
		skipImmediates(r, op)
	}
	return op
}

// callImport replaces the instruction at start, of which r has not read the memory indexes yet. It pads the
// call with nops, which cost no fuel.
func (w *bulkRewriter) callImport(r *reader, start int, function byte, memoryIndexes int) {
	for range memoryIndexes {
		if r.u32() != 0 {
			r.fail("the memory does not exist")
		}
	}
	if r.err != nil {
		return
	}
	call := bytes.Repeat([]byte{opNop}, r.at-start)
	call[0], call[1] = opCall, function
	w.replace(start, r.at, call...)
	w.found = true
}
