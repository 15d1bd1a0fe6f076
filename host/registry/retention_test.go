// SPDX-License-Identifier: Apache-2.0

package registry_test

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/registry"
	"github.com/nervix-go/nervix/host/registry/stored"
	"github.com/nervix-go/nervix/test/kit/require"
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
		w.state, w.milli = restore(t, stored.EncodeSnapshot(w.state)), epoch+1000
		w.want(&registry.Conclude{}, "")
		for _, r := range append(during, before) {
			w.wantExpired(r)
		}
		if size := len(stored.EncodeSnapshot(w.state)); size > 70<<10 {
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

// wantNoneAgain sets the clock to the time of each reference, and wants it recognized.
func (w *world) wantNoneAgain(ran []ident.Reference) {
	w.t.Helper()
	for _, r := range ran {
		then := *w
		then.milli = r.UnixMilli() - 1000
		then.do(&registry.ObserveClock{})
		if _, known := then.state.Recall(r, "ann", "d", registry.Digest{}); !known {
			w.t.Fatalf("the command of %s would run again", r)
		}
	}
}

func TestNoSettingOfTheClockRunsACommandTwice(t *testing.T) {
	// req: X-074 half: no second leader
	limits := registry.DefaultLimits()
	limits.References = 50
	w, random := newWorld(t, limits), rand.New(rand.NewPCG(1, 2))
	var ran []ident.Reference
	for i := range 8000 { // more than are remembered one by one
		w.milli += random.Int64N(2000)
		if i%20 == 0 {
			w.milli += random.Int64N(8_000_000) - 4_000_000
		}
		if res, r := w.do(&registry.Conclude{}); res.Verdict == registry.Applied && i%13 == 0 {
			ran = append(ran, r)
		}
	}
	if len(ran) < 4096/13 {
		t.Fatalf("only %d of the sample ran", len(ran))
	}
	w.state = restore(t, stored.EncodeSnapshot(w.state))
	w.wantNoneAgain(ran)
}

func TestCommandsInALogOfFormat2DoNotRunAgain(t *testing.T) {
	for _, h := range format2(t) {
		w := &world{t: t, state: registry.NewState()}
		var ran []ident.Reference
		for i, entry := range h.Entries {
			c, err := stored.DecodeCommand(entry)
			require.NoError(t, err)
			w.state, _, _ = registry.Apply(w.state, ident.Revision(i+1), c)
			if _, kept := w.state.Execution(c.Reference); kept {
				ran = append(ran, c.Reference)
			}
		}
		w.wantNoneAgain(ran)
	}
}
