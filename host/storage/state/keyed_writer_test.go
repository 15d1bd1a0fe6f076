// SPDX-License-Identifier: Apache-2.0

package state

import (
	"testing"
	"testing/synctest"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/storage/keyed"
	"github.com/nervix-go/nervix/test/kit/require"
)

func counterRecords(sequence uint64, delta []byte) []Record {
	return Delta{ID: counter, At: Stamp{Revision: sequence}, Bytes: delta}.Records()
}

// A shard makes an empty commit before it moves, and a full disk is a reason to move it.
func TestAFullReplicaStoresOnlyEmptyCommits(t *testing.T) {
	fs := &nearlyFull{FS: vfs.NewMem()}
	s := openKeyedStore(t, fs, 0)
	defer mustClose(t, s)
	w := s.WriteKeyed()
	defer w.Close()
	commit := func(sequence uint64, delta []byte) error {
		return await(func(done func(error)) { w.Commit(counterRecords(sequence, delta), done) })
	}
	require.NoError(t, commit(1, groupDelta("a")))

	fs.full.Store(true)
	require.NoError(t, commit(2, keyed.EmptyDelta()))
	wantCode(t, commit(3, groupDelta("b")), fault.StateDiskFull)
	wantGroups(t, s, counter, "0=a")
}

func TestACommitWithADropFollowsTheQueuedOnes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := openKeyedStore(t, vfs.NewMem(), 0)
		defer mustClose(t, s)
		putGroups(t, mustTables(t, s, member(0)), "dropped", 0)
		w := s.WriteKeyed()
		defer w.Close()
		results := make(chan error, 3)
		done := func(err error) { results <- err }

		// The first commit blocks the worker, so the second is still queued when the third arrives.
		release := s.Hold()
		w.Commit(counterRecords(1, groupDelta("a")), done)
		synctest.Wait()
		w.Commit(counterRecords(2, groupDelta("b")), done)
		drop := NewKeyedRecord(KeyedDrop, member(0), Stamp{}, nil)
		go w.Commit(append(counterRecords(3, groupDelta("c")), drop), done)
		synctest.Wait()
		release()

		for range cap(results) {
			require.NoError(t, <-results)
		}
		wantGroups(t, s, counter, "0=c")
		wantGroups(t, s, member(0), "")
	})
}
