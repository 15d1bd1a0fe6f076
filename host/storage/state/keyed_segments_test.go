// SPDX-License-Identifier: Apache-2.0

package state

import (
	"math"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/storage/keyed"
	"github.com/nervix-go/nervix/test/kit/require"
)

const spillingMemory = 256 << 10

func segmentPaths(fs vfs.FS) (paths []string) {
	names, _ := fs.List("state/" + keyedDir)
	for _, name := range names {
		if strings.HasPrefix(name, segmentFilePrefix) {
			paths = append(paths, "state/"+keyedDir+"/"+name)
		}
	}
	return paths
}

// insertRange inserts every step-th key of a range, and requires all to be new or all to exist.
func (l *dedupLoad) insertRange(from, to, step int, wantNew bool) {
	l.t.Helper()
	for i := from; i < to; i += step {
		if l.insert(i) != wantNew {
			l.t.Fatalf("key %d: want new = %v; error: %v", i, wantNew, l.tables.Err())
		}
		if i%500 == 0 {
			l.commit()
			synctest.Wait()
		}
	}
	l.commit()
	synctest.Wait()
}

// State that has spilled in the format of release 0.3 moves to segments while it is in use. It is
// then backed up, copied to a replica, and expires on both nodes.
func TestSegmentsFromUpgradeToExpiry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const keys = 20_000
		fs, replicaFS := vfs.NewCrashableMem(), vfs.NewMem()
		s := openKeyedStore(t, fs, spillingMemory)
		defer mustClose(t, s)
		l := newDedupLoad(t, s, false)
		s.keyed.minSegmentBytes = math.MaxInt64
		l.insertRange(0, keys/2, 1, true)
		l.insertRange(0, keys/2, 37, false)
		if s.Format() != formatKeyed || segmentPaths(fs) != nil || l.tables.Stats().Spilled == 0 {
			t.Fatalf("before the upgrade: format %d, %+v", s.Format(), l.tables.Stats())
		}
		early, err := s.Snapshot("shop")
		require.NoError(t, err)

		s.keyed.minSegmentBytes = s.keyed.options.minSegmentBytes()
		l.insertRange(keys/2, keys, 1, true)
		l.insertRange(0, keys, 37, false)
		if n := len(segmentPaths(fs)); s.Format() != formatSegments || n == 0 || n > 8 {
			t.Fatalf("after the upgrade: format %d, %d segments", s.Format(), n)
		}
		late, err := s.Snapshot("shop")
		require.NoError(t, err)
		restarted := openKeyedStore(t, fs.CrashClone(vfs.CrashCloneCfg{}), spillingMemory)
		newDedupLoad(t, restarted, false).insertRange(0, keys, 37, false)
		mustClose(t, restarted)

		replica := openKeyedStore(t, replicaFS, spillingMemory)
		defer mustClose(t, replica)
		for _, before := range []int64{0, keys / 2, keys} {
			retained, err := readOne(s, counter, s.KeyedHeads(shopScope)[counter]) // keeps the deltas
			require.NoError(t, err)
			l.tables.Expire(1, before, keys)
			require.NoError(t, commitTables(l.tables))
			r, err := readOne(s, counter, replica.KeyedHeads(shopScope)[counter])
			require.NoError(t, writeAll(replica, readAll(t, r, err)))
			retained.Close()
			for _, n := range []int64{l.tables.Count(1), mustTables(t, replica, counter).Count(1)} {
				if n < keys-before || n > (keys-before)*11/10 {
					t.Errorf("%d keys are left of those from %d on", n, before)
				}
			}
		}
		time.Sleep(2 * mergeInterval)
		for snapshot, want := range map[*Snapshot]int{early: keys / 2, late: keys} {
			got := -3 // entries of the branch
			require.NoError(t, snapshot.Entries(counter, func(_, _ []byte) error { got++; return nil }))
			snapshot.Close()
			if got != want {
				t.Errorf("a backup has %d keys, want %d", got, want)
			}
		}
		if own, copied := s.keyed.fileBytes(), replica.keyed.fileBytes(); own+copied > 256<<10 {
			t.Errorf("after expiry the files have %d and %d bytes", own, copied)
		}
		require.NoError(t, await(func(done func(error)) { s.SweepKeyed(func(keyed.ID) bool { return true }, done) }))
		if left := segmentPaths(fs); left != nil {
			t.Errorf("after the deletion %v are left", left)
		}
	})
}

func TestADamagedSegmentIsNotEmptyState(t *testing.T) {
	for _, damage := range []string{"missing", "index", "block"} {
		fs := vfs.NewMem()
		s := openKeyedStore(t, fs, spillingMemory)
		putGroups(t, mustTables(t, s, counter), strings.Repeat("x", 10_000), 1, 2, 3)
		mustTables(t, s, counter)
		mustClose(t, s)
		path := segmentPaths(fs)[0]
		data, _ := fs.UnsafeGetFileDataBuffer(path)
		switch damage {
		case "missing":
			require.NoError(t, fs.Remove(path))
		case "index":
			data[len(data)-15] ^= 1
		default:
			data[15_000] ^= 1
		}
		s, err := Open("state", Options{FS: fs})
		if damage != "block" {
			wantCode(t, err, fault.DaemonDamaged)
			continue
		}
		require.NoError(t, err)
		_, err = openTables(s, counter, 1)
		wantCode(t, err, fault.StateUnreadable)
		wantCode(t, s.Close(), fault.StateFailed)
	}
}

func TestDamagedStateCanBeDeletedThoughACompactionIsDue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fs := vfs.NewMem()
		s := openKeyedStore(t, fs, spillingMemory)
		s.keyed.mu.compactingSegments = true // no worker starts
		for len(segmentPaths(fs)) < 8 {
			putGroups(t, mustTables(t, s, counter), strings.Repeat("x", 10_000), 1, 2, 3)
		}
		mustTables(t, s, counter)
		mustClose(t, s)
		for _, path := range segmentPaths(fs) {
			data, _ := fs.UnsafeGetFileDataBuffer(path)
			data[15_000] ^= 1
		}

		s = openKeyedStore(t, fs, spillingMemory)
		defer mustClose(t, s)
		synctest.Wait()
		require.NoError(t, await(func(done func(error)) { s.SweepKeyed(func(keyed.ID) bool { return true }, done) }))
		if left := segmentPaths(fs); left != nil {
			t.Errorf("after the deletion %v are left", left)
		}
	})
}
