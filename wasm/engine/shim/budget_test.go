// SPDX-License-Identifier: Apache-2.0

package shim_test

import (
	"os"
	"os/exec"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/test/kit/require"
	"github.com/nervix-go/nervix/wasm/engine"
	"github.com/nervix-go/nervix/wasm/engine/shim"
	"github.com/nervix-go/nervix/wasm/engine/watguest"
	"github.com/nervix-go/nervix/wasm/protocol"
)

// A start function and the first call take two thirds of MAX FUEL each. Both fit; with half of that
// budget the start does not.
func TestFirstCallHasABudgetOfItsOwn(t *testing.T) {
	// req: W-015
	work := spin(10_000)
	each(t, engine.Limits{}, func(w world) {
		g := watguest.With("nervix_init", work+"i32.const 0")
		first := func(spec protocol.Limits) uint64 {
			i := w.instance(g, spec)
			i.Begin(protocol.OpInit, now)
			a, err := i.Deliver(engine.Init, []byte("x"))
			if err != nil {
				w.Fatalf("after %q: %v", g.Extra, err)
			}
			return a.FuelUsed
		}
		alone := first(plain)
		for _, g.Extra = range []string{"(func $begin " + work + ") (start $begin)", `(func (export "_initialize") ` + work + ")"} {
			spec := protocol.Limits{Fuel: alone * 3 / 2, Memory: plain.Memory}
			if used := first(spec); used != alone {
				w.Errorf("the first call took %d units after a start, %d without", used, alone)
			}
			spec.Fuel /= 2
			_, err := w.module(g).Instantiate(spec, now)
			want(w, err, fault.WasmFuel)
		}
	})
}

// Where eight calls share a core, an operation has eight times as many periods.
func TestTimePassesSlowerInACrowd(t *testing.T) {
	var periods atomic.Int64
	w := open(t, engine.Config{
		Limits: engine.Limits{EpochPeriod: time.Millisecond, OperationTime: 20 * time.Millisecond},
		Crowding: func() float64 {
			periods.Add(1)
			return 8
		},
	}, shim.Open)
	_, err := w.batch(w.instance(watguest.With("nervix_process_batch", forever), protocol.Limits{Fuel: 1 << 60, Memory: plain.Memory}), "x")
	want(t, err, fault.WasmTime)
	if n := periods.Load(); n < 8*20 {
		t.Errorf("interrupted after %d periods", n)
	}
}

func TestEndlessRecursionTraps(t *testing.T) {
	w := open(t, engine.Config{Limits: engine.Limits{StackBytes: 2 << 20}}, shim.Open)
	g := watguest.With("nervix_process_batch", "(call $deep) i32.const 0")
	g.Extra = "(func $deep (call $deep))"
	_, err := w.batch(w.instance(g, plain), "x")
	want(t, err, fault.WasmTrap)
	g.Extra += " (start $deep)"
	_, err = w.module(g).Instantiate(plain, now)
	want(t, err, fault.WasmTrap)
}

// The same holds, and traps still arrive as signals, where the threads of the process have less
// stack than a guest may use.
func TestSmallThreadStacks(t *testing.T) {
	self, err := os.Executable()
	require.NoError(t, err)
	out, err := exec.Command("sh", "-c", `ulimit -s 512 && exec "$0" -test.v -test.run='^Test(EndlessRecursionTraps|TrapsAcrossThreads)$'`, self).CombinedOutput()
	if err != nil || strings.Count(string(out), "\n--- PASS") != 2 {
		t.Fatalf("%v\n%s", err, out)
	}
}
