// SPDX-License-Identifier: Apache-2.0

package shim_test

import (
	"bytes"
	"fmt"
	"math"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/test/kit/require"
	"github.com/nervix-go/nervix/wasm/engine"
	"github.com/nervix-go/nervix/wasm/engine/shim"
	"github.com/nervix-go/nervix/wasm/engine/watguest"
	"github.com/nervix-go/nervix/wasm/protocol"
)

// bulk returns memory.copy or memory.fill with constant operands.
func bulk(instruction string, to, source, size int) string {
	return fmt.Sprintf("(memory.%s (i32.const %d) (i32.const %d) (i32.const %d))", instruction, to, source, size)
}

// echoAfter returns a guest that runs code, and then emits its input, which is at 1024.
func echoAfter(code string) watguest.Guest {
	return watguest.With("nervix_process_batch", code+" (global.set $emit (local.get 1)) i32.const 0")
}

func TestCopyAndFillCostOneUnit(t *testing.T) {
	each(t, engine.Limits{}, func(w world) {
		fuel := func(code string) uint64 {
			g := echoAfter(code)
			g.Imports = " " // the module has no import section to extend
			i := w.instance(g, plain)
			i.Begin(protocol.OpBatch, now)
			a, err := i.Deliver(engine.ProcessBatch, []byte("x"))
			require.NoError(w, err)
			return a.FuelUsed
		}
		const operands = 3
		want := fuel("") + operands + 1
		for _, instruction := range []string{"copy", "fill"} {
			if got := fuel(bulk(instruction, 0, 8, 100_000)); got != want {
				w.Errorf("memory.%s: got %d units, want %d", instruction, got, want)
			}
		}
	})
}

func TestCopyAndFill(t *testing.T) {
	const end = 2 << 16
	const grow = "(drop (memory.grow (i32.const 40)))"
	each(t, engine.Limits{}, func(w world) {
		for code, want := range map[string]string{
			bulk("copy", 1026, 1024, 4):                                       "ababcd",
			bulk("copy", 1024, 1026, 4):                                       "cdefef",
			bulk("fill", 1025, 0x100+'-', 3):                                  "a---ef",
			bulk("copy", end, end, 0) + bulk("fill", end, 0, 0):               "abcdef",
			bulk("fill", end-2, '!', 2) + bulk("copy", 1024, end-2, 2):        "!!cdef",
			grow + bulk("fill", 9*end, '+', 1) + bulk("copy", 1024, 9*end, 1): "+bcdef",
		} {
			got, err := w.batch(w.instance(echoAfter(code), plain), "abcdef")
			if got != want || err != nil {
				w.Errorf("%s: got %q and %v, want %q", code, got, err, want)
			}
		}
		for _, code := range []string{
			bulk("copy", end-1, 0, 2), bulk("copy", 0, end-1, 2), bulk("copy", 0, end+1, 0), bulk("copy", -1, 0, 2),
			bulk("copy", 8, 8, -8), bulk("fill", end-1, 0, 2), bulk("fill", end+1, 0, 0), bulk("fill", 8, 0, -8),
		} {
			_, err := w.batch(w.instance(echoAfter(code), plain), "abcdef")
			if f := want(w, err, fault.WasmTrap); !strings.Contains(f.Error(), "out of bounds memory access") {
				w.Errorf("%s: %v", code, f)
			}
		}
	})
}

func TestCopyBetweenMemories(t *testing.T) {
	g := echoAfter("(memory.copy $m $other (i32.const 1024) (i32.const 0) (i32.const 2))" + bulk("fill", 1026, '-', 1))
	g.Memories = `(memory $other 1) (data (memory $other) (i32.const 0) "xy")`
	each(t, engine.Limits{}, func(w world) {
		got, err := w.batch(w.instance(g, plain), "abcd")
		if got != "xy-d" || err != nil {
			w.Errorf("got %q and %v", got, err)
		}
	})
}

// lettered returns functions $f0 and so on, which fill a byte of the input with their letter. The
// indexes of $f0 and $f1 need one byte in the module, and two once the engine has added its imports.
func lettered(count int) string {
	const imports = 3
	text := strings.Repeat("(func)", 126-imports-len(watguest.Exports()))
	for k := range count {
		text += fmt.Sprintf("(func $f%d %s)", k, bulk("fill", 1024+k, 'a'+k, 1))
	}
	return text
}

func TestEveryReferenceToAFunctionSurvives(t *testing.T) {
	code := `(call $f0) (drop (call $now))
	  (table.init $t $indexes (i32.const 4) (i32.const 0) (i32.const 1))
	  (table.init $t $expressions (i32.const 5) (i32.const 0) (i32.const 1))
	  (table.set $t (i32.const 6) (ref.func $f7)) (table.set $t (i32.const 7) (ref.func $f8))
	  (table.set $t (i32.const 8) (global.get $reference))
	  (table.copy $t $u (i32.const 2) (i32.const 0) (i32.const 2))`
	for slot := range 9 {
		code += fmt.Sprintf("(call_indirect $t (i32.const %d))", slot)
	}
	g := echoAfter(code)
	g.Extra = lettered(11) + `(table $t 9 funcref) (table $u 2 funcref) (start $f10)
	  (elem (i32.const 0) $f1) (elem (i32.const 1) funcref (ref.func $f2))
	  (elem (table $u) (i32.const 0) func $f3) (elem (table $u) (i32.const 1) funcref (ref.func $f4))
	  (elem $indexes func $f5) (elem $expressions funcref (ref.func $f6) (ref.null func))
	  (elem declare func $f7) (elem declare funcref (ref.func $f8))
	  (global $reference funcref (ref.func $f9))`
	g.Bodies["nervix_read_emit"] = "(select (i32.const 11) (i32.const 0) (global.get $emit))"
	each(t, engine.Limits{}, func(w world) {
		got, err := w.batch(w.instance(g, plain), "..........")
		if got != "abcdefghijk" || err != nil {
			w.Errorf("got %q and %v", got, err)
		}
	})
}

func TestStackHasTheOffsetsOfTheUsersModule(t *testing.T) {
	g := echoAfter("(call $outer)")
	g.Extra = lettered(2) + "(func $outer (call $f0) (call $f1) (call $inner))" +
		"(func $inner (call $f1) " + bulk("fill", -1, 0, 2) + ")"
	module := wasm(t, g)
	fill := bytes.LastIndex(module, []byte{0xfc, 0x0b, 0x00})
	call := bytes.LastIndex(module, []byte{0x10, 0x81, 0x01})
	stack := fmt.Sprintf("inner (offset %#x) <- outer (offset %#x) <- function 9 ", fill, call)

	w := open(t, engine.Config{}, shim.Open)
	_, err := w.batch(w.instance(g, plain), "x")
	if got := want(t, err, fault.WasmTrap).Stack; !strings.HasPrefix(got, stack) {
		t.Errorf("got %q, want the prefix %q", got, stack)
	}
}

func TestInitializersNeedNoFuel(t *testing.T) {
	g := watguest.Guest{Extra: `(func $f) (table 3000 funcref) (data (i32.const 2000) "` + strings.Repeat("x", 9000) + `")` +
		"(elem func " + strings.Repeat("$f ", 3000) + ")" +
		"(elem (i32.const 0) funcref " + strings.Repeat("(ref.func $f)", 3000) + ")" +
		strings.Repeat(`(data (i32.const 0) "") (elem (i32.const 0) $f) (global funcref (ref.func $f))`, 100)}
	padded := watguest.Guest{Extra: `(data (i32.const 0) "a") (data (i32.const 300) "b")`}
	each(t, engine.Limits{}, func(w world) {
		for _, fuel := range []uint64{1, math.MaxUint64} {
			w.instance(g, protocol.Limits{Fuel: fuel, Memory: plain.Memory})
			w.instance(padded, protocol.Limits{Fuel: fuel, Memory: plain.Memory})
		}
	})
}

func TestRejectedModules(t *testing.T) {
	each(t, engine.Limits{}, func(w world) {
		reject := func(g watguest.Guest, code fault.Code) {
			_, err := w.Acquire(w.Context(), wasm(w.T, g))
			want(w, err, code)
		}
		reject(watguest.Guest{Imports: `(import "env" "memory.copy" (func (param i32 i32 i32)))`}, fault.WasmImport)
		reject(watguest.Guest{Extra: "(tag)"}, fault.WasmModule)
		reject(echoAfter("(memory.fill 1 (i32.const 0) (i32.const 0) (i32.const 0))"), fault.WasmModule)
		reject(echoAfter(bulk("fill", 0, 0, 0)+"(call 4294967294 (i32.const 0) (i32.const 0) (i32.const 0))"), fault.WasmModule)
	})
}
