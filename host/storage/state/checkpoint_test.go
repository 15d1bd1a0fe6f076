// SPDX-License-Identifier: Apache-2.0

package state

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/operator"
	"github.com/nervix-go/nervix/test/kit/require"
)

const checkpointsPath = storeDir + "/" + checkpointDir

func branchKey(branch int) operator.StateKey {
	return operator.StateKey{Domain: "shop", Processor: "p", DomainCreated: 2, Created: 3, Epoch: 4, Schemas: [32]byte{5}, Branch: fmt.Sprintf("%064x", branch), Generation: 1}
}

// saved carries its revision all through, so that a mixed up state is noticed.
func saved(revision uint64, size int) operator.Checkpoint {
	return operator.Checkpoint{State: bytes.Repeat(fmt.Appendf(nil, "%7d", revision), size/7+1)[:size], Revision: revision}
}

func await(begin func(done func(error))) error {
	result := make(chan error, 1)
	begin(func(err error) { result <- err })
	return <-result
}

func put(s *Store, p operator.StateKey, c operator.Checkpoint) error {
	return await(func(done func(error)) { s.PutCheckpoint(p, c, done) })
}

func get(s *Store, p operator.StateKey) (c operator.Checkpoint, err error) {
	err = await(func(done func(error)) {
		s.GetCheckpoint(p, func(got operator.Checkpoint, err error) { c = got; done(err) })
	})
	return c, err
}

func wantCode(t *testing.T, err error, code fault.Code) {
	t.Helper()
	if !fault.Has(err, code) {
		t.Fatalf("got %v, want %s", err, code)
	}
}

func wantStored(t *testing.T, s *Store, p operator.StateKey, want operator.Checkpoint) {
	t.Helper()
	got, err := get(s, p)
	has, _ := s.HasCheckpoint(p)
	if err != nil || got.Revision != want.Revision || !bytes.Equal(got.State, want.State) || has != (want.Revision > 0) {
		t.Fatalf("%+v: revision %d with %d bytes, has %v, %v; want %d with %d", p, got.Revision, len(got.State), has, err, want.Revision, len(want.State))
	}
}

// onDisk sums the files of the checkpoints whose names have a part.
func onDisk(fs vfs.FS, part string) (size int) {
	names, _ := fs.List(checkpointsPath)
	for _, n := range names {
		if info, err := fs.Stat(checkpointsPath + "/" + n); err == nil && strings.Contains(n, part) {
			size += int(info.Size())
		}
	}
	return size
}

func TestCheckpointsOfEverySize(t *testing.T) {
	// req: W-223
	fs := vfs.NewMem()
	s := mustOpen(t, fs)
	wantStored(t, s, branchKey(0), operator.Checkpoint{})
	require.NoError(t, await(func(done func(error)) { s.DeleteCheckpoint(branchKey(0), done) }))
	if s.Format() != 1 || onDisk(fs, "") != 0 {
		t.Fatal("the store changed before its first checkpoint")
	}
	for i, size := range []int{8, 0, inlineBytes, inlineBytes + 1, roundBytes + 9, 1, inlineBytes + 1, 0} {
		c, inFiles := saved(uint64(i+1), size), 0
		require.NoError(t, put(s, branchKey(0), c))
		wantCode(t, put(s, branchKey(0), c), fault.StateStale)
		if size > inlineBytes {
			inFiles = size
		}
		if got := onDisk(fs, filePrefix); got != inFiles {
			t.Fatalf("a state of %d bytes left %d in files", size, got)
		}
		mustClose(t, s)
		s = mustOpen(t, fs)
		wantStored(t, s, branchKey(0), saved(c.Revision, size))
		if s.Format() != 2 || s.CheckpointBytes() != uint64(size) {
			t.Fatalf("format %d with %d bytes, want %d", s.Format(), s.CheckpointBytes(), size)
		}
	}
	wantCode(t, put(s, operator.StateKey{}, saved(1, 1)), fault.StateMisuse)
	wantCode(t, put(s, branchKey(1), operator.Checkpoint{}), fault.StateMisuse)
	mustClose(t, s)
	wantCode(t, put(s, branchKey(1), saved(1, 1)), fault.StateClosed)
}

func TestEveryFieldOfAStateKeyCounts(t *testing.T) {
	// req: W-131 half: persisted and restored; there are no replicas
	s := mustOpen(t, vfs.NewMem())
	defer mustClose(t, s)
	require.NoError(t, put(s, branchKey(0), saved(1<<40, 8)))
	var p operator.StateKey
	for _, change := range []func(){
		func() { p.Domain, p.Processor = "sho", "pp" }, func() { p.Processor = "q" }, func() { p.DomainCreated++ }, func() { p.Created++ },
		func() { p.Epoch++ }, func() { p.Schemas[31]++ }, func() { p.Branch = "" }, func() { p.Generation++ },
	} {
		p = branchKey(0)
		change()
		wantStored(t, s, p, operator.Checkpoint{})
	}
}

// While one checkpoint hangs in its fsync, positions go on, and other checkpoints gather into as
// few rounds as their bytes allow.
func TestRoundsOfCheckpoints(t *testing.T) {
	// req: W-192
	for size, rounds := range map[int]int64{1 << 10: 1, roundBytes / 32: 4} {
		var stall atomic.Bool
		var commits, durable atomic.Int64
		gate := make(chan struct{})
		s := mustOpen(t, errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
			if op.Kind == errorfs.OpFileSyncData && strings.HasPrefix(op.Path, checkpointsPath) && stall.Swap(false) {
				gate <- struct{}{}
				<-gate
			}
			return nil
		})))
		s.checkpoints.rounds.work = func(round []*request) error { commits.Add(1); return s.checkpoints.commit(round) }
		require.NoError(t, put(s, branchKey(0), saved(1, 1)))
		stall.Store(true)
		for i := range 101 {
			s.PutCheckpoint(branchKey(i), saved(2, size), func(err error) {
				if err == nil {
					durable.Add(1)
				}
			})
			if i == 0 {
				<-gate
			}
		}
		wait(t, s.PutPosition(key(0, 1, 0), position(1)))
		early := durable.Load()
		close(gate)
		mustClose(t, s)
		if early != 0 || durable.Load() != 101 || commits.Load() != 2+rounds {
			t.Errorf("%d bytes: %d were durable before the synchronization, %d after %d rounds", size, early, durable.Load(), commits.Load()-2)
		}
	}
}

// A large state takes the longer way and is not overtaken.
func TestRequestsForOneKeyKeepTheirOrder(t *testing.T) {
	s := mustOpen(t, vfs.NewMem())
	defer mustClose(t, s)
	done := func(err error) {
		if err != nil {
			t.Error(err)
		}
	}
	s.PutCheckpoint(branchKey(0), saved(1, 2*inlineBytes), done)
	s.PutCheckpoint(branchKey(0), saved(2, 1), done)
	wantStored(t, s, branchKey(0), saved(2, 1))
	s.PutCheckpoint(branchKey(0), saved(3, 2*inlineBytes), done)
	s.DeleteCheckpoint(branchKey(0), done)
	wantStored(t, s, branchKey(0), operator.Checkpoint{})
	s.PutCheckpoint(branchKey(1), saved(1, 2*inlineBytes), done)
	require.NoError(t, await(func(done func(error)) { s.SweepCheckpoints(func(operator.StateKey) bool { return true }, done) }))
	wantStored(t, s, branchKey(1), operator.Checkpoint{})
}

func TestTheReserveOfTheDisk(t *testing.T) {
	fs := vfs.NewMem()
	s := mustOpen(t, fs)
	defer mustClose(t, s)
	n := 0
	for total, reserve := range map[uint64]uint64{1 << 40: 256 << 20, 1000 << 20: 50 << 20} {
		for _, size := range []int{8, inlineBytes + 1} {
			n++
			fs.TestingSetDiskUsage(vfs.DiskUsage{TotalBytes: total, AvailBytes: reserve + 1<<20})
			require.NoError(t, put(s, branchKey(n), saved(1, size)))
			fs.TestingSetDiskUsage(vfs.DiskUsage{TotalBytes: total, AvailBytes: reserve - 1})
			wantCode(t, put(s, branchKey(n), saved(2, size)), fault.StateDiskFull)
			wantStored(t, s, branchKey(n), saved(1, size))
			wait(t, s.PutPosition(key(n, 1, 0), position(1)))
		}
	}
}

func TestTheReserveHasRoomForACompaction(t *testing.T) {
	fs := vfs.NewMem()
	s := mustOpen(t, fs)
	defer mustClose(t, s)
	for i := range 8 {
		require.NoError(t, put(s, branchKey(i), saved(1, 512<<10)))
	}
	require.NoError(t, dbIn(&s.checkpoints.db).Flush())
	fs.TestingSetDiskUsage(vfs.DiskUsage{TotalBytes: 1 << 40, AvailBytes: (256 + 3) << 20})
	wantCode(t, put(s, branchKey(0), saved(2, 8)), fault.StateDiskFull)
	fs.TestingSetDiskUsage(vfs.DiskUsage{TotalBytes: 1 << 40, AvailBytes: (256 + 5) << 20})
	require.NoError(t, put(s, branchKey(0), saved(2, 8)))
}

// An open iterator keeps replaced tables on the disk.
func TestASweepHoldsNoTables(t *testing.T) {
	s := mustOpen(t, vfs.NewMem())
	defer mustClose(t, s)
	require.NoError(t, put(s, branchKey(0), saved(1, 8)))
	db := dbIn(&s.checkpoints.db)
	require.NoError(t, db.Flush())
	require.NoError(t, await(func(done func(error)) {
		s.SweepCheckpoints(func(operator.StateKey) bool {
			if n := db.Metrics().TableIters; n > 0 {
				t.Errorf("%d tables are held", n)
			}
			return false
		}, done)
	}))
}

func TestASweepFreesAFullDisk(t *testing.T) {
	fs := vfs.NewMem()
	s := mustOpen(t, fs)
	var written sync.WaitGroup
	for i := range 1500 {
		written.Add(1)
		s.PutCheckpoint(branchKey(i), saved(1, 1<<10), func(error) { written.Done() })
	}
	written.Wait()
	kept := branchKey(0)
	kept.Generation++
	require.NoError(t, put(s, kept, saved(1, 9)))
	require.NoError(t, put(s, branchKey(7), saved(2, inlineBytes+1)))
	mustClose(t, s)
	before := onDisk(fs, ".sst")
	fs.TestingSetDiskUsage(vfs.DiskUsage{TotalBytes: 1 << 40, AvailBytes: 1 << 20})
	s = mustOpen(t, fs)
	require.NoError(t, await(func(done func(error)) { s.SweepCheckpoints(func(p operator.StateKey) bool { return p != kept }, done) }))
	wantStored(t, s, kept, saved(1, 9))
	wantStored(t, s, branchKey(1499), operator.Checkpoint{})
	mustClose(t, s)
	if left := onDisk(fs, ".sst") + onDisk(fs, filePrefix); s.CheckpointBytes() != 9 || before < 1<<20 || left > before/10 {
		t.Errorf("%d bytes of state are left, and %d of %d on disk", s.CheckpointBytes(), left, before)
	}
}

// Damage is never taken for a guest without state.
func TestDamagedCheckpoints(t *testing.T) {
	fs := vfs.NewMem()
	s := mustOpen(t, fs)
	for i := range 4 {
		require.NoError(t, put(s, branchKey(i), saved(1, inlineBytes+1)))
	}
	write(t, fs, checkpointDir+"/"+fileName(1), strings.Repeat("x", inlineBytes+1))
	write(t, fs, checkpointDir+"/"+fileName(2), "short")
	require.NoError(t, fs.Remove(checkpointsPath+"/"+fileName(3)))
	for i := range 3 {
		_, err := get(s, branchKey(i))
		wantCode(t, err, fault.StateUnreadable)
		require.NoError(t, await(func(done func(error)) { s.DeleteCheckpoint(branchKey(i), done) }))
	}
	wantStored(t, s, branchKey(3), saved(1, inlineBytes+1))
	mustClose(t, s)
	require.NoError(t, fs.RemoveAll(checkpointsPath))
	for range 2 { // missing, then empty
		_, err := Open(storeDir, options(fs))
		wantCode(t, err, fault.DaemonDamaged)
		require.NoError(t, fs.MkdirAll(checkpointsPath, 0o700))
	}
}

var someTraffic = Traffic{Edge{"JUNCTION", "j", "r", 9, true, 2}, 77, Rates{true, 1, 2, 3}, Rates{}}

func TestTrafficLivesWithItsDomain(t *testing.T) {
	fs := vfs.NewMem()
	s := mustOpen(t, fs)
	s.PutTraffic(ident.ShardID{Domain: "shop"}, []Traffic{someTraffic, someTraffic})
	s.PutTraffic(ident.ShardID{Domain: "gone"}, []Traffic{someTraffic})
	s.DeleteDomain("gone")
	mustClose(t, s)
	s = mustOpen(t, fs)
	defer mustClose(t, s)
	if got := s.GetTraffic(ident.ShardID{Domain: "shop"}); len(got) != 2 || got[1] != someTraffic || s.GetTraffic(ident.ShardID{Domain: "gone"}) != nil || s.Format() != 2 {
		t.Errorf("format %d has %v and %v", s.Format(), got, s.GetTraffic(ident.ShardID{Domain: "gone"}))
	}
}

// decodeTraffic uses binary.Decode, so this also compares the encoder with the layout of trafficNumbers.
func TestTrafficEncodingKeepsEveryField(t *testing.T) {
	want := []Traffic{
		{Edge{"JUNCTION", "j", "r", 1 << 40, true, 1 << 20}, 1 << 50, Rates{true, 1, 2, 3}, Rates{true, 4, 5, 6}},
		{Edge{"EMITTER", "e", "q", 7, false, 0}, 8, Rates{}, Rates{true, 0.5, 0.25, 0.125}},
	}
	encoded, err := encodeTraffic(want)
	require.NoError(t, err)
	if got, ok := decodeTraffic(encoded); !ok || !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func FuzzCheckpointsAndTraffic(f *testing.F) {
	traffic, _ := encodeTraffic([]Traffic{someTraffic})
	for _, b := range [][]byte{
		entryKey(branchKey(1)), traffic, entry{1, 2, 3, 4, 0, packPointer{}}.encode(),
		entry{1, 2, 3, 4, 5, packPointer{}}.encode(), entry{1, 2, 0, 4, 0, packPointer{6, 7, 8}}.encode(),
	} {
		for n := range len(b) + 1 {
			f.Add(b[:n])
		}
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		if p, ok := parseEntryKey(b); ok && !bytes.Equal(entryKey(p), b) {
			t.Errorf("read as %+v", p)
		}
		if e, ok := decodeEntry(b); ok && !bytes.Equal(e.encode(), b) {
			t.Errorf("read as %+v", e)
		}
		if all, ok := decodeTraffic(b); ok {
			if again, err := encodeTraffic(all); err == nil && len(again) != len(b) {
				t.Errorf("read as %+v", all)
			}
		}
	})
}
