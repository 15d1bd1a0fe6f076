// SPDX-License-Identifier: Apache-2.0

package main

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"log/slog"
	"os"
	"runtime/debug"
	"sync"
	"time"

	"github.com/nervix-go/nervix/bench/guests"
	"github.com/nervix-go/nervix/host/kernel/batch"
	"github.com/nervix-go/nervix/host/kernel/vtime"
	"github.com/nervix-go/nervix/host/operator"
	"github.com/nervix-go/nervix/host/storage/checkpoints"
	"github.com/nervix-go/nervix/host/storage/state"
	"github.com/nervix-go/nervix/wasm/protocol"
)

// padded are real guests whose dumps are replaced by a state of a given size that differs each time. It is copied once, as one out of a guest is.
type padded struct {
	protocol.Modules
	protocol.Module
	state []byte
}

func (p padded) Acquire(ctx context.Context, pin protocol.Pin) (_ protocol.Module, err error) {
	p.Module, err = p.Modules.Acquire(ctx, pin)
	return p, err
}

func (p padded) Instantiate(limits protocol.Limits, now vtime.Logical) (protocol.Guest, error) {
	g, err := p.Module.Instantiate(limits, now)
	return &paddedGuest{Guest: g, state: p.state}, err
}

type paddedGuest struct {
	protocol.Guest
	state []byte
	dumps uint64
}

func (g *paddedGuest) Dump() (protocol.Answer, error) {
	a, err := g.Guest.Dump()
	g.dumps++
	if a.Output = bytes.Clone(g.state); len(a.Output) > 0 {
		binary.LittleEndian.PutUint64(a.Output, g.dumps)
	}
	return a, err
}

// rows is the size of a batch.
const rows = 8

// inProcessor lends a processor on one lane that has no instance yet. Without a store its checkpoints are in memory. work gives batches to the
// branches in turn, and returns when all are acknowledged.
func (b *bench) inProcessor(s *state.Store, branches, size int, use func(work func(batches int))) {
	w, err := guests.NewWorld()
	check(err)
	if s != nil {
		w.Checkpoints = checkpoints.New(s, slog.Default())
	}
	p, err := w.NewProcessor("copying", padded{Modules: b.modules, state: noise(size)})
	check(err)
	keys := make([]*batch.Key, branches)
	for i := range keys {
		keys[i] = w.Key(i)
	}
	p.Prepare(keys, rows)
	var given int64
	use(func(batches int) {
		for p.Give(batches); p.Busy(); {
			pause(time.Millisecond)
		}
		p.Work(0)
		given += int64(batches)
	})
	check(p.Check(given, given*rows))
	check(p.Close())
	check(w.Close())
}

// rate is the batches a second of a processor whose branches have had one each.
func (b *bench) rate(s *state.Store, branches, size, batches int) (rate float64) {
	b.inProcessor(s, branches, size, func(work func(int)) {
		work(branches)
		rate = float64(batches) / seconds(func() { work(batches) })
	})
	return rate
}

// rates lets the store alone and a processor take turns; the processor makes as many checkpoints as the store just did.
func (b *bench) rates() {
	fmt.Println("| state | branches | store alone, checkpoints/s | processor | share, % | processor without a store |\n| --- | --- | --- | --- | --- | --- |")
	for _, size := range []int{1 << 10, 64 << 10} {
		for _, branches := range []int{1, 64, 1024} {
			var alone, whole, share, memory samples
			for i := range b.rounds {
				var saved int
				var took float64
				b.inStore(func(s *state.Store, _ string) { saved, took = saveWhile(s, branches, size, func() { pause(b.span) }) })
				b.inStore(func(s *state.Store, _ string) { whole = append(whole, b.rate(s, branches, size, saved)) })
				memory = append(memory, b.rate(nil, branches, size, 4096))
				alone = append(alone, float64(saved)/took)
				share = append(share, 100*whole[i]/alone[i])
			}
			fmt.Printf("| %d KiB | %d | %v | %v | %v | %v |\n", size>>10, branches, alone, whole, share, memory)
		}
	}
}

// idle measures what branches with 1 KiB of state keep resident, the store included, and how long their store takes to come back.
func (b *bench) idle() {
	b.inStore(func(s *state.Store, dir string) {
		few := max(b.branches/10, 1)
		b.inProcessor(nil, few, 0, func(work func(int)) {
			without := residentKiB(few, work) // these stay alive, so that the others reuse none of their memory
			b.inProcessor(s, b.branches, 1<<10, func(work func(int)) {
				fmt.Printf("%d idle branches with 1 KiB of state: %.1f KiB resident each; %d without state or store: %.1f KiB.\n", b.branches, residentKiB(b.branches, work), few, without)
			})
		})
		check(s.Close())
		var err error
		var places []operator.StateKey
		var waiting sync.WaitGroup
		done := func(err error) { check(err); waiting.Done() }
		opened := seconds(func() { s, err = state.Open(dir, state.Options{}); check(err) })
		swept := seconds(func() {
			waiting.Add(1)
			s.SweepCheckpoints(func(p operator.StateKey) bool { places = append(places, p); return false }, done)
			waiting.Wait()
		})
		read := seconds(func() {
			waiting.Add(len(places))
			for _, p := range places {
				s.GetCheckpoint(p, func(_ operator.Checkpoint, err error) { done(err) })
			}
			waiting.Wait()
		})
		fmt.Printf("Their store opens in %.3f s, is swept in %.3f s, and reads all %d in key order in %.2f s.\n", opened, swept, len(places), read)
		check(s.Close())
	})
}

// resident is the memory of the process in bytes, after a collection.
func resident() int {
	debug.FreeOSMemory()
	statm, err := os.ReadFile("/proc/self/statm")
	check(err)
	var all, pages int
	_, err = fmt.Sscan(string(statm), &all, &pages)
	check(err)
	return pages * os.Getpagesize()
}

// residentKiB is what a branch keeps after its first batch. A thousand are under way at once, as behind the window of a source.
func residentKiB(branches int, work func(int)) float64 {
	before := resident()
	for left := branches; left > 0; left -= 1000 {
		work(min(left, 1000))
	}
	return float64(resident()-before) / float64(branches) / 1024
}
