// SPDX-License-Identifier: Apache-2.0

package registry_test

import (
	"testing"
	"time"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/registry"
)

func (w *world) pass(d time.Duration) { w.milli += d.Milliseconds() }

// wantExpired asks for the outcome of a reference.
func (w *world) wantExpired(r ident.Reference) {
	w.t.Helper()
	if res, _ := w.state.Recall(r, "ann", "d", registry.Digest{}); res.Outcome.Code != fault.ControlExpired {
		w.t.Fatalf("reference %s: %+v, want it expired", r, res)
	}
}

// TestAClockThatRanAhead: commands work as soon as the clock is right, and none whose outcome was dropped meanwhile runs again.
func TestAClockThatRanAhead(t *testing.T) {
	// req: X-074 half: no second leader
	for ahead, commands := range map[time.Duration]int{2 * time.Hour: 1, 3 * time.Hour: 2000, 10 * 365 * 24 * time.Hour: 6000} {
		w := newWorld(t, registry.DefaultLimits())
		_, before := w.do(&registry.Conclude{})
		w.pass(ahead)
		var during []ident.Reference
		for range commands {
			w.pass(time.Second)
			_, r := w.do(&registry.Conclude{})
			during = append(during, r)
		}
		w.pass(time.Hour)
		w.want(&registry.Conclude{}, "")
		w.state, w.milli = restore(t, registry.EncodeSnapshot(w.state)), epoch+1000
		w.want(&registry.Conclude{}, "")
		for _, r := range append(during, before) {
			w.wantExpired(r)
		}
		if size := len(registry.EncodeSnapshot(w.state)); size > 70<<10 {
			t.Errorf("%d dropped outcomes leave a snapshot of %d bytes", commands, size)
		}
		w.milli = during[commands-1].UnixMilli() - 500 // the right time arrives among the commands of the wrong one
		w.want(&registry.Conclude{}, "")
	}
}

func TestAFenceThatFormat2LeftAheadComesBack(t *testing.T) {
	state := restore(t, format2(t)[0].Snapshot)
	w := &world{t: t, state: state, milli: state.Now.UnixMilli()}
	w.pass(time.Hour)
	w.want(&registry.ObserveClock{}, "") // the first start of this version has the wrong clock too
	w.pass(-3 * time.Hour)
	w.want(&registry.Conclude{}, "")
	w.wantExpired(ident.NewReference(w.milli-1, [10]byte{})) // its outcome may have been dropped
}

func TestWhatWasDatedAheadTakesNoRoomForLong(t *testing.T) {
	limits := registry.DefaultLimits()
	limits.References = 3
	w := newWorld(t, limits)
	w.pass(24 * time.Hour)
	_, open := w.do(&registry.BeginTransaction{})
	_, ended := w.do(&registry.BeginTransaction{})
	w.want(&registry.SetTransactionState{Transaction: ended, To: registry.TransactionReverted}, "")
	w.pass(-23 * time.Hour)
	w.want(&registry.SetTransactionState{Transaction: open, To: registry.TransactionExpired}, fault.TransactionIdle)
	w.pass(limits.Idle)
	w.want(&registry.SetTransactionState{Transaction: open, To: registry.TransactionExpired}, "")
	if _, kept := w.state.Transaction(ended); kept {
		t.Error("the tombstone outlives its retention")
	}
}
