// SPDX-License-Identifier: Apache-2.0

package state

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/storage/keyed"
	"github.com/nervix-go/nervix/test/kit/require"
)

func member(i int) keyed.ID { return keyed.ID{Ref: counter.Ref, Generation: fmt.Sprint("member", i)} }

// openGroup returns the logs of three members.
func openGroup(t *testing.T, s *Store) (logs []keyed.Log) {
	for i := range 3 {
		opened, err := s.OpenKeyed(t.Context(), member(i), 1)
		require.NoError(t, err)
		logs = append(logs, opened...)
	}
	require.NoError(t, PrepareGroups(t.Context(), logs...))
	return logs
}

func groupDelta(value string) []byte { return keyed.AppendEntry(nil, groupKey(0), []byte(value)) }

// commitTo commits a value to some logs of a group. The channel gets the outcome of each, and then that
// of the commit.
func commitTo(members []keyed.Log, value string, abort error, logs ...keyed.Log) chan error {
	results := make(chan error, len(logs)+1)
	done := func(err error) { results <- err }
	var g KeyedGroup
	for _, log := range members {
		g.Collect(log, func() error {
			if slices.Contains(logs, log) {
				log.Append(groupDelta(value), done)
			}
			return abort
		})
	}
	g.Submit(done)
	return results
}

func TestAFailedGroupCommitStopsAllItsLogs(t *testing.T) {
	for _, cause := range []string{"abort", "reopened member", "deleted member", "full disk"} {
		t.Run(cause, func(t *testing.T) {
			fs := &nearlyFull{FS: vfs.NewMem()}
			s := openKeyedStore(t, fs, 0)
			defer mustClose(t, s)
			logs := openGroup(t, s)
			require.NoError(t, <-commitTo(logs, "a", nil, logs...))
			var abort error
			switch cause {
			case "abort":
				abort = errors.New("a step has failed")
			case "reopened member":
				mustTables(t, s, member(1))
			case "deleted member":
				deleted := func(id keyed.ID) bool { return id == member(1) }
				require.NoError(t, await(func(done func(error)) { s.SweepKeyed(deleted, done) }))
			case "full disk":
				fs.full.Store(true)
			}
			results := commitTo(logs, "lost", abort, logs[0], logs[1])
			for range cap(results) {
				require.Equal(t, <-results != nil, true)
			}
			fs.full.Store(false)
			for _, i := range []int{0, 2} {
				err := await(func(done func(error)) { logs[i].Append(groupDelta("late"), done) })
				require.Equal(t, err != nil, true)
				wantGroups(t, s, member(i), "0=a")
			}
		})
	}
}

// A smaller backlog delays only the work that causes it.
func TestBackgroundWorkWaitsForMergesBeforeAGroupDoes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := openKeyedStore(t, vfs.NewMem(), spillingMemory)
		defer mustClose(t, s)
		logs := openGroup(t, s)
		resumeMerges := s.keyed.lock()
		backlog := strings.Repeat("a", maxMergeBacklog*s.keyed.options.mergeBytes())
		require.NoError(t, <-commitTo(logs, backlog, nil, logs[0]))

		small := commitTo(logs, "b", nil, logs[0], logs[1])
		synctest.Wait()
		committed, yields := len(small) > 0, s.YieldToMerges()
		resumeMerges()
		require.Equal(t, committed, true)
		require.Equal(t, yields, true)
		synctest.Wait()
		require.Equal(t, s.YieldToMerges(), false)
	})
}

// A commit waits for the merges of one member. Nothing that depends on it may overtake it.
func TestADelayedGroupCommitKeepsItsPlace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := openKeyedStore(t, vfs.NewMem(), spillingMemory)
		defer mustClose(t, s)
		logs := openGroup(t, s)
		unrelated := mustTables(t, s, counter)
		resumeMerges := s.keyed.lock()
		backlog := strings.Repeat("a", (maxMergeBacklog+2)*s.keyed.options.mergeBytes())
		require.NoError(t, <-commitTo(logs, backlog, nil, logs[0]))

		first := commitTo(logs, "b", nil, logs[0], logs[1])
		later := make(chan error, 2)
		for _, log := range logs[1:] {
			log.Append(groupDelta("c"), func(err error) { later <- err })
		}
		putGroups(t, unrelated, "d", 0)
		synctest.Wait()
		completed := len(first) + len(later)
		resumeMerges()
		require.Equal(t, completed, 0)
		require.NoError(t, errors.Join(<-first, <-later, <-later))
		wantGroups(t, s, member(0), "0=b")
		wantGroups(t, s, member(1), "0=c")
	})
}

func TestGroupsSplitAndMergeWithoutReopening(t *testing.T) {
	s, other := openKeyedStore(t, vfs.NewMem(), 0), openKeyedStore(t, vfs.NewMem(), 0)
	defer mustClose(t, s)
	defer mustClose(t, other)
	logs := openGroup(t, s)
	require.NoError(t, <-commitTo(logs[:2], "a", nil, logs[:2]...))
	before := s.keyed.commits.Load()
	require.NoError(t, <-commitTo(logs, "b", nil, logs[1:]...))
	require.NoError(t, <-commitTo(logs, "nothing", nil))
	require.Equal(t, s.keyed.commits.Load(), before+1)
	for i, want := range []string{"0=a", "0=b", "0=b"} {
		wantGroups(t, s, member(i), want)
	}

	err := PrepareGroups(t.Context(), logs[0], openGroup(t, other)[0])
	wantCode(t, err, fault.CodeOf(misuse("")))
}
