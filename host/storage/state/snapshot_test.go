// SPDX-License-Identifier: Apache-2.0

package state

import (
	"bytes"
	"fmt"
	"maps"
	"math/rand/v2"
	"runtime"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/nervix-go/nervix/host/operator"
	"github.com/nervix-go/nervix/host/storage/keyed"
	"github.com/nervix-go/nervix/test/kit/require"
)

func TestSnapshotKeepsReplacedCheckpoints(t *testing.T) {
	fs := vfs.NewMem()
	s := mustOpen(t, fs)
	defer mustClose(t, s)
	packed := make([]int, inlineBytes/packedSize+2)
	for i := range packed {
		packed[i] = i
	}
	want := map[operator.StateKey]operator.Checkpoint{}
	write := func(revision uint64) {
		require.NoError(t, putTogether(s, revision, packed...))
		for _, b := range packed {
			want[branchKey(b)] = versionOf(b, revision)
		}
		for i, size := range []int{0, 100, inlineBytes + 1} {
			want[branchKey(1000+i)] = saved(revision, size)
			require.NoError(t, put(s, branchKey(1000+i), want[branchKey(1000+i)]))
		}
	}
	write(1)
	snapshot, err := s.Snapshot("shop")
	require.NoError(t, err)
	defer snapshot.Close()
	pinned, one := maps.Clone(want), onDisk(fs, filePrefix)
	for revision := range uint64(4) { // these would remove the file and overwrite the pack
		write(2 + revision)
	}
	if size := onDisk(fs, filePrefix); size != 2*one || onDisk(fs, packPrefix) == 0 {
		t.Errorf("the files have %d bytes, want the pinned and the newest version of %d", size, one)
	}
	all := func(operator.StateKey) bool { return true }
	require.NoError(t, snapshot.Checkpoints("p", all, func(key operator.StateKey, c operator.Checkpoint) error {
		if c.Revision != 1 || !bytes.Equal(c.State, pinned[key].State) {
			t.Errorf("branch %s has revision %d with %d bytes", key.Branch, c.Revision, len(c.State))
		}
		delete(pinned, key)
		return nil
	}))
	snapshot.Close()
	if len(pinned) > 0 || onDisk(fs, filePrefix) != one {
		t.Errorf("%d checkpoints were not listed, and the files have %d bytes", len(pinned), onDisk(fs, filePrefix))
	}
}

func TestSnapshotOfKeyedState(t *testing.T) {
	s := mustOpen(t, vfs.NewMem())
	defer mustClose(t, s)
	logs, err := s.OpenKeyed(t.Context(), counter, 1)
	require.NoError(t, err)
	defer logs[0].Close()
	random, entries := rand.New(rand.NewPCG(1, 2)), map[string]string{}
	var snapshots []*Snapshot
	var want []map[string]string
	for step := range 12 {
		delta := keyed.EmptyDelta()
		for range 20 {
			key := []byte{byte(random.IntN(4)), 0, 0, byte(random.IntN(8))} // group, branch, table, subkey
			entries[string(key)] = fmt.Sprint(step)
			if random.IntN(3) == 0 {
				delete(entries, string(key))
				delta = append(append(delta, 1, byte(len(key)), 0), key...)
			} else {
				delta = keyed.AppendEntry(delta, key, []byte(entries[string(key)]))
			}
		}
		require.NoError(t, await(func(done func(error)) { logs[0].Append(delta, done) }))
		if step%4 == 2 { // so that snapshots have only deltas, only merged entries, and both
			_, err := s.GetKeyed(counter, keyed.FingerprintKey())
			require.NoError(t, err)
		}
		snapshot, err := s.Snapshot("shop")
		require.NoError(t, err)
		defer snapshot.Close()
		snapshots, want = append(snapshots, snapshot), append(want, maps.Clone(entries))
	}
	require.NoError(t, await(func(done func(error)) { s.SweepKeyed(func(keyed.ID) bool { return true }, done) }))
	for i, snapshot := range snapshots {
		got, last := map[string]string{}, ""
		require.NoError(t, snapshot.Entries(snapshot.KeyedIDs()[0], func(key, value []byte) error {
			if string(key) <= last {
				t.Errorf("key %x follows %x", key, last)
			}
			got[string(key)], last = string(value), string(key)
			return nil
		}))
		if !maps.Equal(got, want[i]) {
			t.Errorf("snapshot %d has %q, want %q", i, got, want[i])
		}
	}
}

func TestHoldDelaysCompletions(t *testing.T) {
	s := mustOpen(t, vfs.NewMem())
	defer mustClose(t, s)
	logs, err := s.OpenKeyed(t.Context(), counter, 1)
	require.NoError(t, err)
	defer logs[0].Close()
	write := func(revision uint64) (done chan error) {
		done = make(chan error, 3)
		report := func(err error) { done <- err }
		logs[0].Append(keyed.AppendEntry(keyed.EmptyDelta(), []byte{0, 0, 0, 1}, []byte("v")), report)
		s.CopyRecord(NewRecord(branchKey(1), 0, saved(revision, 10)), report)
		s.PutPosition(key(1, 1, 0), position(revision)).Notify(report)
		return done
	}
	done := write(1) // creates the databases
	for range 3 {
		require.NoError(t, <-done)
	}

	first, second := s.Hold(), s.Hold()
	defer second()
	done = write(2)
	first()
	first()
	// Each of the three workers must reach the hold instead of its callback.
	for stacks := make([]byte, 1<<20); bytes.Count(stacks[:runtime.Stack(stacks, true)], []byte("(*hold).wait(")) < 3; {
		runtime.Gosched()
		if len(done) > 0 {
			t.Fatalf("a write completed during a hold: %v", <-done)
		}
	}
	second()
	for range 3 {
		require.NoError(t, <-done)
	}
}
