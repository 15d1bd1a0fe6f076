// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"fmt"
	"math"
	"strings"

	"github.com/nervix-go/nervix/wasm/protocol"
)

const (
	// maxSymbols bounds the function names of a module that are kept, and also its file names.
	maxSymbols = 1 << 16
	// maxSymbolBytes is the length to which each is truncated.
	maxSymbolBytes = 120
)

// symbols turns the frames of a stack into text. Function names come from a module's name section, and
// source lines from its DWARF. Both are optional and untrusted: what is damaged or exceeds a limit is left out.
type symbols struct {
	functions map[uint32]string
	lines     lineTable
	// codeStart is the offset of the code section's content in the user's file. DWARF addresses count from it.
	codeStart int
	// shift is the number of bytes that exportGlobals has inserted before the code.
	shift int
	// indexes undoes callBulkImports, which has run after exportGlobals.
	indexes indexMap
}

// readSymbols reads the symbols of a module that Inspect has accepted. The result does not refer to wasm.
func readSymbols(wasm []byte, shift int, indexes indexMap) symbols {
	s := symbols{shift: shift, indexes: indexes}
	var linePrograms reader
	var lineStrings []byte
	for r := (&reader{b: wasm, at: 8}); r.left() > 0; {
		id := r.byte()
		body := r.section(r.u32())
		switch id {
		case sectionCode:
			s.codeStart = body.at
		case sectionCustom:
			switch body.name() {
			case "name":
				s.functions = readFunctionNames(&body)
			case ".debug_line":
				linePrograms = body
			case ".debug_line_str":
				lineStrings = body.b[body.at:]
			}
		}
	}
	s.lines = readLineTable(&linePrograms, lineStrings)
	return s
}

// readFunctionNames returns the names in a name section by function index.
func readFunctionNames(r *reader) map[uint32]string {
	const functionNames = 1
	for r.left() > 0 {
		id := r.byte()
		body := r.section(r.u32())
		if id != functionNames {
			continue
		}
		names := make(map[uint32]string)
		for range min(body.count(), maxSymbols) {
			index := body.u32()
			name := body.bytes(body.u32())
			if len(name) > 0 {
				names[index] = symbolText(name)
			}
		}
		return names
	}
	return nil
}

func symbolText(name []byte) string {
	if len(name) > maxSymbolBytes {
		return protocol.Printable(cutRune(name[:maxSymbolBytes])) + "..."
	}
	return protocol.Printable(name)
}

// formatStack returns a protocol.Failure.Stack. cut means that the stack has further frames.
func (s *symbols) formatStack(frames []Frame, cut bool) string {
	var calls []string
	for _, frame := range frames {
		calls = append(calls, s.formatFrame(frame))
	}
	if cut {
		calls = append(calls, "...")
	}
	return strings.Join(calls, " <- ")
}

func (s *symbols) formatFrame(frame Frame) string {
	function := s.indexes.originalFunction(frame.Function)
	name, ok := s.functions[function]
	if !ok {
		name = fmt.Sprint("function ", function)
	}
	if frame.Offset == math.MaxUint32 {
		return name
	}
	offset := s.indexes.originalOffset(int(frame.Offset)) - s.shift
	if file, line := s.lines.find(uint32(offset - s.codeStart)); line > 0 {
		return fmt.Sprintf("%s (%s:%d)", name, file, line)
	}
	return fmt.Sprintf("%s (offset %#x)", name, offset)
}
