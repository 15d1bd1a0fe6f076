// SPDX-License-Identifier: Apache-2.0

package engine

// Opcodes of the binary format.
const (
	opNop      = 0x01
	opEnd      = 0x0b
	opCall     = 0x10
	opTableSet = 0x26
	opI32Const = 0x41
	opRefFunc  = 0xd2
	// opBulk and opVector are prefixes. A number that selects the instruction follows them.
	opBulk   = 0xfc
	opVector = 0xfd
)

// Instructions after opBulk.
const (
	bulkMemoryInit = 8 + iota
	bulkDataDrop
	bulkMemoryCopy
	bulkMemoryFill
	bulkTableInit
	bulkElemDrop
	bulkTableCopy
	bulkTableGrow
	bulkTableSize
	bulkTableFill
)

// skipNumbers skips n signed or unsigned LEB128 numbers.
func skipNumbers(r *reader, n int) {
	for n > 0 {
		if r.byte() < 0x80 {
			n--
		}
	}
}

// skipLocals skips the counts and types at the start of a function's body.
func skipLocals(r *reader) { skipNumbers(r, 2*r.count()) }

// skipImmediates skips the rest of an instruction, and reports whether that can change a table. It fails
// r if the instruction belongs to none of the enabled proposals.
func skipImmediates(r *reader, op byte) (changesTable bool) {
	switch op {
	case 0x00, opNop, 0x05, opEnd, 0x0f, 0x1a, 0x1b, 0xd1: // control, drop, select and ref.is_null
	case 0x02, 0x03, 0x04, 0x0c, 0x0d, opCall, // blocks and branches
		0x20, 0x21, 0x22, 0x23, 0x24, 0x25, opTableSet, // variables and table.get
		0x3f, 0x40, opI32Const, 0x42, 0xd0, opRefFunc: // memory.size, memory.grow and constants
		skipNumbers(r, 1)
	case 0x0e: // br_table
		skipNumbers(r, r.count()+1)
	case 0x11: // call_indirect
		skipNumbers(r, 2)
	case 0x1c: // select with types
		skipNumbers(r, r.count())
	case 0x43: // f32.const
		r.bytes(4)
	case 0x44: // f64.const
		r.bytes(8)
	case opBulk:
		return skipBulkImmediates(r, r.u32())
	case opVector:
		skipVectorImmediates(r)
	default:
		if op >= 0x28 && op <= 0x3e { // loads and stores
			skipMemoryArgument(r)
		} else if op < 0x45 || op > 0xc4 { // not arithmetic
			r.fail("instruction 0x%02x is unknown", op)
		}
	}
	return op == opTableSet
}

func skipMemoryArgument(r *reader) {
	const hasMemoryIndex = 1 << 6
	if r.u32()&hasMemoryIndex != 0 {
		skipNumbers(r, 1)
	}
	skipNumbers(r, 1)
}

func skipBulkImmediates(r *reader, op uint32) (changesTable bool) {
	switch op {
	case 0, 1, 2, 3, 4, 5, 6, 7: // saturating conversions
	case bulkMemoryInit, bulkMemoryCopy, bulkTableInit, bulkTableCopy:
		skipNumbers(r, 2)
	case bulkDataDrop, bulkMemoryFill, bulkElemDrop, bulkTableGrow, bulkTableSize, bulkTableFill:
		skipNumbers(r, 1)
	default:
		r.fail("instruction 0xfc %d is unknown", op)
	}
	return op == bulkTableInit || op == bulkTableCopy || op == bulkTableGrow || op == bulkTableFill
}

func skipVectorImmediates(r *reader) {
	switch op := r.u32(); {
	case op <= 11 || op == 92 || op == 93: // loads and stores
		skipMemoryArgument(r)
	case op <= 13: // v128.const and i8x16.shuffle
		r.bytes(16)
	case op >= 21 && op <= 34: // accesses to a lane
		r.byte()
	case op >= 84 && op <= 91: // loads and stores of a lane
		skipMemoryArgument(r)
		r.byte()
	}
}
