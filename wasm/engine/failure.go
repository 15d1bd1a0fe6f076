// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"fmt"
	"strings"
	"unicode/utf8"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/wasm/protocol"
)

func coded(code fault.Code, cause error, format string, args ...any) *fault.Error {
	return fault.New(code, "wasm.engine", ident.Ref{}, fmt.Sprintf(format, args...), cause)
}

func compileFailure(code fault.Code, format string, args ...any) *protocol.Failure {
	return &protocol.Failure{Stage: protocol.StageCompilation, Cause: coded(code, nil, format, args...)}
}

// TrapOutOfBounds is the Result.Trap of an access outside the guest's memory.
const TrapOutOfBounds = 1

var trapTexts = map[int]string{
	0: "call stack exhausted", TrapOutOfBounds: "out of bounds memory access",
	2: "misaligned atomic", 3: "out of bounds table access",
	4: "indirect call of a null element", 5: "indirect call of another type", 6: "integer overflow", 7: "integer division by zero",
	8: "invalid conversion to integer", 9: "unreachable executed",
}

// classify converts a failed result to a Failure. lim and spec supply the limits for the message.
func classify(op protocol.Op, res *Result, spec *protocol.Limits, lim *Limits, stopping bool) *protocol.Failure {
	cause, gone := cause(res, spec, lim, stopping)
	f := &protocol.Failure{Stage: op.Stage(), Export: res.At.String(), Gone: gone, Cause: cause}
	if op == protocol.OpInstantiate && res.At != Initialize {
		f.Export = ""
	}
	return because(f, res)
}

func cause(res *Result, spec *protocol.Limits, lim *Limits, stopping bool) (err error, gone bool) {
	switch res.Status {
	case StatusTrap:
		text, known := trapTexts[res.Trap]
		if !known {
			text = chain(res.Message)
		}
		return coded(fault.WasmTrap, nil, "wasm guest trapped: %s", text), true
	case StatusFuel:
		return coded(fault.WasmFuel, nil, "wasm guest exhausted MAX FUEL %d", spec.Fuel), true
	case StatusEpoch:
		if stopping {
			return errStopping, true
		}
		return coded(fault.WasmTime, nil, "wasm guest ran longer than the %s an operation may take", lim.OperationTime), true
	case StatusMemoryCeiling:
		return coded(fault.WasmMemory, nil, "wasm guest exceeded MAX MEMORY %d: it has %d pages of 64 KiB and asked for %d",
			spec.Memory, res.Memory/pageBytes, (res.Wanted+pageBytes-1)/pageBytes), true
	case StatusMemoryBudget:
		return coded(fault.WasmBudget, nil, "the node's budget for guest memory (%d bytes, %d memory maps) is used up; the guest asked for %d bytes",
			lim.LinearBytes, lim.Maps, res.Wanted), true
	case StatusMemoryOS:
		return coded(fault.WasmBudget, nil, "the operating system refused memory for a guest that asked for %d bytes", res.Wanted), true
	case StatusNoBuffer:
		return coded(fault.WasmRange, nil, "nervix_alloc gave no buffer of %d bytes", res.LiedLen), false
	case StatusRange:
		return coded(fault.WasmRange, nil, "the guest named the range of %d bytes at %d, outside its memory of %d bytes", res.LiedLen, res.LiedPtr, res.Memory), false
	case StatusTooLarge:
		return coded(fault.WasmBuffer, nil, "guest buffer size %d exceeds configured limit %d", res.LiedLen, lim.MaxBuffer), false
	default:
		return coded(fault.WasmTrap, nil, "the engine could not run the guest: %s", chain(res.Message)), true
	}
}

var errStopping = coded(fault.WasmStopped, nil, "the node is stopping its guests")

// because adds the guest's reason.
func because(f *protocol.Failure, res *Result) *protocol.Failure {
	if len(res.Reason) == 0 {
		return f
	}
	text := res.Reason
	if res.ReasonCut {
		text = cutRune(text)
	}
	reason, err := protocol.Reason(text)
	if err != nil {
		reason = protocol.Plain(err)
	} else {
		f.Reason = reason
	}
	f.Cause = protocol.Because(f.Cause, reason)
	return f
}

// checkResult returns a failure if the guest returned a negative or unknown code, or reported an
// error together with success.
func checkResult(op protocol.Op, entry Export, res *Result) *protocol.Failure {
	stage, code := op.Stage(), int32(res.Code)
	var err error
	switch {
	case res.Emitted || entry == DumpState:
		_, err = protocol.JudgeLength(res.At.String(), code)
	case entry == LoadState:
		var verdict protocol.Stage
		if verdict, err = protocol.JudgeRestore(code); verdict != "" {
			stage = verdict
		}
	default:
		err = protocol.JudgeStatus(entry.String(), code)
	}
	if err == nil && len(res.Reason) == 0 {
		return nil
	}
	if err == nil {
		err = coded(fault.WasmResult, nil, "wasm guest reported a global error")
	}
	f := &protocol.Failure{Stage: stage, Export: res.At.String(), Cause: err}
	return because(f, res)
}

// cutRune removes an incomplete rune from the end of b.
func cutRune(b []byte) []byte {
	for k := 1; k < utf8.UTFMax && k <= len(b); k++ {
		if utf8.RuneStart(b[len(b)-k]) {
			if !utf8.FullRune(b[len(b)-k:]) {
				return b[:len(b)-k]
			}
			break
		}
	}
	return b
}

// chain joins the library's multi-line error into one line of at most 300 bytes.
func chain(s string) string {
	var parts []string
	for line := range strings.Lines(s) {
		line = strings.TrimSpace(line)
		if number, rest, ok := strings.Cut(line, ": "); ok && len(number) <= 2 && strings.Trim(number, "0123456789") == "" {
			line = rest
		}
		if line != "" && line != "Caused by:" {
			parts = append(parts, line)
		}
	}
	s = strings.Join(parts, ": ")
	return strings.ToValidUTF8(s[:min(len(s), 300)], "?")
}
