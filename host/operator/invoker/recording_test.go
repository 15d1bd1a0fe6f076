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

func (unreplayable) Replay(protocol.Limits, []byte) (protocol.RecordedGuest, protocol.Answer, error) {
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
