// SPDX-License-Identifier: Apache-2.0

package shim_test

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/vtime"
	"github.com/nervix-go/nervix/test/kit/require"
	"github.com/nervix-go/nervix/wasm/engine"
	"github.com/nervix-go/nervix/wasm/engine/shim"
	"github.com/nervix-go/nervix/wasm/engine/watguest"
	"github.com/nervix-go/nervix/wasm/protocol"
)

// mixing saves nothing. Its output depends on all earlier input, times and handles, through globals,
// grown memory and a data segment that it erases.
var mixing = watguest.Guest{
	Memory: "2 5",
	Extra:  `(global $sum (mut i64) (i64.const -1)) (global $calls (mut f32) (f32.const 0)) (data (i32.const 70000) "x")`,
	Bodies: map[string]string{"nervix_process_batch": `
		(drop (memory.grow (i32.const 1)))
		(global.set $calls (f32.add (global.get $calls) (f32.const 1)))
		(global.set $sum (i64.add (global.get $sum) (i64.mul (call $now) (call $after (i64.const 1)))))
		(i64.store (i32.const 140000) (i64.add (i64.load (i32.const 140000)) (i64.load (local.get 0))))
		(i64.store (i32.const 1024) (i64.xor (global.get $sum) (i64.load (i32.const 140000))))
		(f32.store (i32.const 1032) (global.get $calls))
		(i32.store (i32.const 1036) (i32x4.extract_lane 0 (v128.load (i32.const 70000))))
		(memory.fill (i32.const 70000) (i32.const 0) (i32.const 1))
		(global.set $emit (i32.const 16)) i32.const 0`},
}

func TestReplayIsExact(t *testing.T) {
	for _, profile := range []engine.Profile{engine.ProfileGuard, engine.ProfileDense} {
		w := open(t, engine.Config{Profile: profile}, shim.Open)
		limits := plain
		limits.Record = true
		module, original := w.module(mixing), w.instance(mixing, plain)
		var copied protocol.Guest = w.instance(mixing, limits)
		var recording []byte
		random := rand.New(rand.NewPCG(1, 1))
		for range 300 {
			at := vtime.LogicalFromNS(int64(random.Uint64()))
			message := protocol.Bytes(fmt.Sprintf("%-2000d", random.Int()))
			send := func(g protocol.Guest) string {
				g.Begin(protocol.OpBatch, at)
				answer, err := g.Send(message)
				require.NoError(t, err)
				return fmt.Sprint(answer)
			}
			require.Equal(t, send(copied), send(original))

			part, first := copied.Record()
			if first {
				recording = nil
			}
			recording = append(recording, part...)
			require.Equal(t, len(recording) < 64<<10, true)
			if random.IntN(10) == 0 {
				require.NoError(t, copied.Close())
				var err error
				copied, _, err = module.Replay(plain, recording)
				require.NoError(t, err)
			}
		}
	}
}

func TestModulesWithoutImages(t *testing.T) {
	w := open(t, engine.Config{}, shim.Open)
	for _, extra := range []string{
		"(memory 1)",
		"(global (mut v128) (v128.const i64x2 0 0))",
		"(table 1 funcref) (func (table.set (i32.const 0) (ref.null func)))",
		"(table 1 funcref) (func (drop (table.grow (ref.null func) (i32.const 1))))",
	} {
		g := watguest.Guest{Extra: extra}
		i := w.instance(g, plain)
		recording, _ := i.Record()
		require.Equal(t, i.Replayable(), false)
		_, _, err := w.module(g).Replay(plain, recording)
		want(t, err, fault.WasmModule)
	}
}

// Each byte of a recording is damaged in turn. The replay may fail, but must free its instance.
func TestDamagedRecording(t *testing.T) {
	w := open(t, engine.Config{}, shim.Open)
	module, i := w.module(mixing), w.instance(mixing, plain)
	recording, _ := i.Record()
	i.Begin(protocol.OpBatch, now)
	_, err := i.Send(protocol.Bytes("a message"))
	require.NoError(t, err)
	call, _ := i.Record()
	recording = append(recording, call...)

	for at := range recording {
		for _, mask := range []byte{0x80, 0x20, 0x01} {
			recording[at] ^= mask
			var g protocol.Guest
			g, _, err = module.Replay(plain, recording)
			if err == nil {
				require.NoError(t, g.Close())
			}
			recording[at] ^= mask
		}
	}
	want(t, err, fault.WasmModule) // the last byte belongs to the checksum
	require.Equal(t, w.Usage().Stores, 1)
}
