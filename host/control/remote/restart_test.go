// SPDX-License-Identifier: Apache-2.0

package remote

import (
	"context"
	"testing"
	"time"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/operator"
)

func (w *world) pauseForCorrection() (resume func()) {
	w.do("START")
	w.taken()
	resume, err := w.nodes[leader].term.Load().Quiesce(w.t.Context(), operator.Change{Domain: "d", CorrectsSinks: true})
	w.check(err)
	return resume
}

func (w *world) mayRestart() bool {
	ctx, cancel := osclock.WithTimeout(w.t.Context(), time.Second)
	defer cancel()
	_, err := w.nodes[owner].AnnounceRestart(ctx, "d")
	return err == nil
}

func TestRestartWaitsForCorrection(t *testing.T) {
	in(t, func(t *testing.T, w *world) {
		resume := w.pauseForCorrection()
		if w.mayRestart() {
			t.Error("the owner may restart before the change is committed")
		}
		resume()
		if !w.mayRestart() {
			t.Error("the owner may not restart after the change")
		}
		w.saw("n2 pause, n2 resume")
	})
}

func TestRestartRepeatsUnfinishedPause(t *testing.T) {
	in(t, func(t *testing.T, w *world) {
		w.on("n2 drain", func(context.Context) {
			if !w.mayRestart() {
				t.Error("the restart waits for a pause that needs its execution")
			}
		})
		defer w.pauseForCorrection()()
		w.saw("n2 pause, n2 resume, n2 pause")
	})
}

func TestWaitingRestartIsAdmittedBeforeTheOwnerResumes(t *testing.T) {
	in(t, func(t *testing.T, w *world) {
		resume := w.pauseForCorrection()
		admitted := make(chan bool, 1)
		go func() { admitted <- w.mayRestart() }()
		w.pass(100 * time.Millisecond)
		w.on("n2 resume", func(context.Context) { w.pass(2 * time.Second) })
		resume()
		if !<-admitted {
			t.Error("the restart still waits after the change")
		}
	})
}

func TestOnlyTheCurrentLeaderAdmitsARestart(t *testing.T) {
	in(t, func(t *testing.T, w *world) {
		w.elect(asked)
		for _, node := range []*Node{w.nodes[leader], w.nodes[asked]} {
			_, err := node.admitRestart(t.Context(), restartRequest{Domain: "d", Term: 1})
			if err == nil {
				t.Errorf("%s admits a restart in a term that has ended", node.self)
			}
		}
	})
}
