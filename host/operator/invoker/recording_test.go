// SPDX-License-Identifier: Apache-2.0

package invoker_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/host/operator/invoker"
	"github.com/nervix-go/nervix/internal/soak"
	"github.com/nervix-go/nervix/test/kit/require"
	"github.com/nervix-go/nervix/test/kit/tallyguest"
	"github.com/nervix-go/nervix/wasm/protocol"
)

// Whatever a guest saves, it gives the results of an instance that was never closed.
func TestReplacedGuestsGiveTheSameResults(t *testing.T) {
	keys := []int{
		holds, keepsLast, countsKept, watches, -watches, ticks, forgets, renewsInRestore, savesHandle,
		countsCalls, escalates, renewsEachRow, renewsAtOnce, renewsByClock,
	}
	run := func(config invoker.Config, seed uint64, disturbed bool) string {
		config.Pacing = invoker.Paced
		f, random := start(t, config), rand.New(rand.NewPCG(seed, 0))
		defer f.Close()
		var at int64
		for id := range 150 {
			at += 1 + random.Int64N(minute/2)
			key := keys[random.IntN(len(keys))]
			f.SetNow(at)
			for range 1 + random.IntN(2) { // one by one, since some guests request a timeout for each batch
				f.Feed(0, row(key, id, at))
			}
			if disturbed && id%7 == 0 {
				f.Feed(0, row(key, traps, at))
			}
			if disturbed && id%20 == 0 {
				f.Restart(1 + id%3)
			}
			f.SetProgress(at)
		}
		f.Final()
		require.Equal(t, f.lost.Load(), 0)

		var results []string
		for _, out := range f.Take("results") {
			results = append(results, fmt.Sprint(out))
		}
		slices.Sort(results)
		return strings.Join(results, "")
	}
	roomy, crowded := tallyguest.Config(t, len(keys)), tallyguest.Config(t, 3)
	for seed := range soak.Seeds(1, 100) {
		require.Equal(t, run(crowded, seed, true), run(roomy, seed, false))
	}
}

// A key that gets no guest until the input has ended still raises the alarms that were due by then.
func TestWaitingKeyKeepsItsAlarm(t *testing.T) {
	config := tallyguest.Config(t, 1)
	f := start(t, config)
	f.Restart(1)
	f.feed(forgets, 1)
	f.SetNow(2*minute - 1)
	f.feed(holds, make([]int, 5000)...) // too many for an eviction
	f.SetNow(2 * minute)
	f.expect("results", "")
	f.Final()
	require.Equal(t, len(f.Take("results")), 5001)
}

// The guest has a timeout, and traps in the third batch of each instance, and so of each exact copy.
func TestFailingCopyFallsBack(t *testing.T) {
	const failsWithTimeout = -2
	f := start(t, tallyguest.Config(t, 3))
	for id := 1; id <= 4; id++ {
		f.feed(failsWithTimeout, id)
		f.Restart(1)
	}
	f.expect("results", "1|1 2|2 3|3 4|4")
	require.Equal(t, f.lost.Load(), 1)
}

// unreplayable is a module whose replays fail, and the protocol.Modules that provides it.
type unreplayable struct {
	protocol.Module
	modules protocol.Modules
}

func (u unreplayable) Acquire(ctx context.Context, pin protocol.Pin) (_ protocol.Module, err error) {
	u.Module, err = u.modules.Acquire(ctx, pin)
	return u, err
}

func (unreplayable) Replay(protocol.Limits, []byte) (protocol.Guest, protocol.Answer, error) {
	return nil, protocol.Answer{}, errors.New("no replay")
}

func TestFailedReplayFallsBack(t *testing.T) {
	config := tallyguest.Config(t, 3)
	config.Modules = unreplayable{modules: config.Modules}
	for _, test := range []struct {
		key     int
		results string
		losses  uint64
	}{
		{holds, "1|1 2|2", 0},
		{keepsLast, "1|1 2|2", 0},
		{countsKept, "1|1 2|3", 1},
		{savesHandle, "2|2", 1},
		{forgets, "", 1},
	} {
		t.Run(fmt.Sprint(test.key), func(t *testing.T) {
			f := start(t, config)
			f.feed(test.key, 1, 2)
			f.Restart(1)
			f.SetNow(2 * minute)
			f.Final()
			f.expect("results", test.results)
			require.Equal(t, f.lost.Load(), test.losses)
		})
	}
}

// The ids that select a behavior of the guest remind.c. A positive id is a delay in seconds.
const acknowledged, needsNewInstance, breaksRestore, trapsWhenDue = 0, -4, -5, 13

func TestOutageKeepsTheOrderOfTimeouts(t *testing.T) {
	f := start(t, tallyguest.ConfigOf(t, "remind", 3))
	f.feed(1, 130, acknowledged, 125) // the held tokens are not consecutive
	f.SetNow(2 * minute)
	f.feed(1, 20)
	f.Restart(1)
	f.SetNow(3 * minute)
	f.expect("results", "125|125 130|130 20|20")
	f.Final()
	require.Equal(t, f.Op.Observe().Rows, 0)
	require.Equal(t, f.lost.Load(), 0)
}

// The guest has a timeout at two minutes, and a heartbeat that requests the next one after 20 seconds.
func TestReorderedTimeoutsAreCounted(t *testing.T) {
	f := start(t, tallyguest.Config(t, 3))
	f.feed(-watches, 1)
	f.SetNow(minute) // the heartbeat is late, but the next one still comes first
	require.Equal(t, f.Op.ReorderedTimers(), 0)
	f.SetNow(2*minute - 1)
	require.Equal(t, f.Op.ReorderedTimers(), 1)
	f.Restart(2)
	require.Equal(t, f.Op.ReorderedTimers(), 1)

	// Both timeouts of this guest are periodic. The heartbeat is overtaken, but overtakes nothing.
	f = start(t, tallyguest.Config(t, 3))
	f.feed(-ticks, 1)
	f.SetNow(10 * minute)
	require.Equal(t, f.Op.ReorderedTimers(), 1)
}

// The guest still holds a row whose timeout has fired, so a new instance would repeat that.
func TestFailingRowAfterTimeout(t *testing.T) {
	config := tallyguest.ConfigOf(t, "remind", 3)
	for name, test := range map[string]struct {
		earlier, failing  int
		results, failures string
		losses            uint64
	}{
		"a bad row changes no timeout":   {acknowledged, traps, "7|7", "-2", 0},
		"a bad row needs no saved state": {breaksRestore, traps, "7|7", "-2", 0},
		"a repeated request is marked":   {acknowledged, needsNewInstance, "7|7", "", 1},
	} {
		t.Run(name, func(t *testing.T) {
			f := start(t, config)
			f.feed(1, test.earlier, 5)
			f.SetNow(minute)
			f.expect("results", "5|5")

			f.feed(1, test.failing)
			f.feed(1, 7)
			f.SetNow(2 * minute)
			f.expect("results", test.results)
			f.expect("failures", test.failures)
			require.Equal(t, f.lost.Load(), test.losses)
		})
	}
}

// Each fallback repeats the first timeout before it fails in the second, so there must be only one.
func TestFailingTimeoutFallsBackOnce(t *testing.T) {
	f := start(t, tallyguest.ConfigOf(t, "remind", 3))
	f.feed(1, 5, trapsWhenDue)
	f.SetNow(minute)
	f.expect("results", "5|5 5|5")
	require.Equal(t, f.lost.Load() > 0, true)
}

// An image replaces the stored calls, and a reset deletes the recording with its timeouts.
func TestRecordingIsDeleted(t *testing.T) {
	f := start(t, tallyguest.Config(t, 3))
	f.feed(ticks, 1)
	entries := f.Op.Observe().Keys
	for range 10 {
		f.feed(ticks, 1)
	}
	f.feed(ticks, make([]int, 5000)...) // large enough for an image
	require.Equal(t, f.Op.Observe().Keys < entries+10, true)

	f.feed(ticks, 1)
	f.feed(ticks, resets)
	require.Equal(t, f.Op.Observe().Keys, entries)
}
