// SPDX-License-Identifier: Apache-2.0

package region

import (
	"errors"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nervix-go/nervix/host/storage/keyed"
	"github.com/nervix-go/nervix/test/kit/require"
)

// manualGroup is a commit whose outcome the test decides.
type manualGroup struct{ done func(error) }

func (g *manualGroup) Collect(_ keyed.Log, appendDeltas func() error) { _ = appendDeltas() }
func (g *manualGroup) Submit(done func(error))                        { g.done = done }

// finish reports whether a commit had been submitted.
func (g *manualGroup) finish(err error) bool {
	done := g.done
	g.done = nil
	if done != nil {
		done(err)
	}
	return done != nil
}

// Members pass numbered messages around a ring. No commit may have a receipt without its sending, and Sync
// must cover all that was sent before it.
func TestCommitsAreConsistentCuts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const size = 4
		type counts struct{ sent, received int }
		var live, collected, durable [size]counts
		var members [size]*Member
		group, random := new(manualGroup), rand.New(rand.NewPCG(1, 1))
		r := New(func() keyed.Group { return group }, func(err error) { t.Error(err) })
		for i := range members {
			members[i] = r.Join(func() {}, func(error) {})
		}
		commits := 0
		for range 20_000 {
			i := random.IntN(size)
			switch m, action := members[i], random.IntN(10); {
			case action < 4:
				live[i].received = live[(i+1)%size].sent
				if _, mayPass := m.Changed(false); mayPass {
					live[i].sent++
				}
			case action == 4:
				sent := live[i].sent
				check := func() { require.Equal(t, durable[i].sent >= sent, true) }
				if !r.Sync(check) {
					check()
				}
			case m.Due():
				m.Commit(nil, func() error {
					collected[i] = live[i]
					return nil
				})
			case group.done != nil:
				durable = collected
				for i := range durable {
					require.Equal(t, durable[i].received <= durable[(i+1)%size].sent, true)
				}
				group.finish(nil)
				commits++
			}
		}
		require.Equal(t, commits > 100, true)
	})
}

func TestUnrequestedChangesAreCommitted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for interval, want := range map[time.Duration]time.Duration{maxIdleDelay: maxIdleDelay, time.Millisecond: maxDelay} {
			m := New(func() keyed.Group { return new(manualGroup) }, nil).Join(func() {}, nil)
			began := time.Now()
			for !m.Due() {
				m.Changed(false)
				time.Sleep(interval)
				synctest.Wait()
			}
			require.Equal(t, time.Since(began), want)
		}
	})
}

func TestNothingFollowsAFailure(t *testing.T) {
	var reported, outcome error
	group, failure := new(manualGroup), errors.New("the disk is full")
	r := New(func() keyed.Group { return group }, func(err error) { reported = err })
	m := r.Join(func() {}, func(err error) { outcome = err })
	m.Changed(false)
	r.Sync(func() { t.Error("a failed commit counts as durable") })
	m.Commit(nil, func() error { return nil })
	require.Equal(t, group.finish(failure), true)
	require.Equal(t, reported == failure && outcome == failure, true)

	_, mayPass := m.Changed(true)
	require.Equal(t, mayPass || m.Due(), false)
	require.Equal(t, r.Sync(func() { t.Error("a commit follows the failure") }), true)
}

// A member that has lost its changes skips the commit, which would then store effects without their cause.
func TestFailureAbortsTheCommitInProgress(t *testing.T) {
	group, failure := new(manualGroup), errors.New("the changes are lost")
	r := New(func() keyed.Group { return group }, func(error) {})
	var outcome error
	failing := r.Join(func() {}, func(error) {})
	waiting := r.Join(func() {}, func(err error) { outcome = err })
	failing.Changed(true)
	waiting.Changed(false) // joins the next commit

	r.Fail(failure)
	failing.Skip()
	require.Equal(t, errors.Is(outcome, failure), true)
	if group.finish(nil) {
		t.Error("a commit was submitted after the failure")
	}
}
