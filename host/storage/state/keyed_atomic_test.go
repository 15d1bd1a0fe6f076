// SPDX-License-Identifier: Apache-2.0

package state_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/storage/keyed"
	"github.com/nervix-go/nervix/host/storage/state"
	"github.com/nervix-go/nervix/host/storage/state/transfertest"
	"github.com/nervix-go/nervix/internal/soak"
	"github.com/nervix-go/nervix/test/kit/require"
)

const (
	// filePadding makes a delta go to a file.
	filePadding = 70 << 10
	// smallMemory makes a store merge, use segments and spill staged deltas from 64 KiB on.
	smallMemory = 1 << 20
)

var ledgerScope = state.Scope{ShardID: ident.ShardID{Domain: "shop"}}

// faultyDisk calls beforeWrite, if it is set, before each change of a file.
type faultyDisk struct {
	vfs.FS
	mem         *transfertest.Disk
	beforeWrite atomic.Pointer[func() error]
}

func newFaultyDisk(mem *vfs.MemFS) *faultyDisk {
	d := &faultyDisk{mem: &transfertest.Disk{MemFS: mem}}
	d.FS = errorfs.Wrap(d.mem, errorfs.InjectorFunc(func(op errorfs.Op) error {
		f := d.beforeWrite.Load()
		harmless := op.Kind == errorfs.OpFileClose || op.Kind == errorfs.OpFilePreallocate
		if f == nil || op.Kind.ReadOrWrite() != errorfs.OpIsWrite || harmless {
			return nil
		}
		return (*f)()
	}))
	return d
}

func openStore(t *testing.T, fs vfs.FS, memory int64) *state.Store {
	t.Helper()
	s, err := state.Open("state", state.Options{FS: fs, KeyedMemory: memory})
	require.NoError(t, err)
	return s
}

func openLedger(t *testing.T, l *transfertest.Ledger, s *state.Store) *transfertest.Writer {
	t.Helper()
	w, err := l.Open(t.Context(), s.OpenKeyed)
	require.NoError(t, err)
	return w
}

// Transfers commit and merge until the power is lost or a write fails at a random operation. The next run
// must find whole commits, and all that were acknowledged.
func TestTransfersOverPowerLossAndWriteErrors(t *testing.T) {
	for seed := range soak.Seeds(3, 150) {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			r, mem, ledger := rand.New(rand.NewPCG(seed, 3)), vfs.NewCrashableMem(), transfertest.NewLedger("shop")
			for range 4 {
				mem = transferUntilCrash(t, r, mem, ledger)
			}
			s := openStore(t, mem, 0)
			defer s.Close()
			openLedger(t, ledger, s).Close()
		})
	}
}

func transferUntilCrash(t *testing.T, r *rand.Rand, mem *vfs.MemFS, ledger *transfertest.Ledger) *vfs.MemFS {
	disk := newFaultyDisk(mem)
	s := openStore(t, disk.FS, []int64{smallMemory, 0}[r.IntN(2)])
	w := openLedger(t, ledger, s)
	defer w.Close()
	// The failed write freezes the files, as a power loss would, and nothing is acknowledged after it.
	var fuse atomic.Int64
	fuse.Store(1 + r.Int64N(150))
	disk.beforeWrite.Store(new(func() error {
		if fuse.Add(-1) == 0 {
			return syscall.EIO
		}
		return nil
	}))
	for previous := w.Transfer(0); ; {
		next := w.Transfer([]int{0, 0, 100, filePadding}[r.IntN(4)])
		if <-previous != nil {
			break
		}
		previous = next
	}
	_ = s.Close()
	require.Equal(t, fuse.Load() <= 0, true)
	return disk.mem.Crash(50*r.IntN(3), r.Uint64())
}

// missingRecords returns the records that bring one store to the last commit of another.
func missingRecords(t *testing.T, from, to *state.Store) []state.Record {
	t.Helper()
	r, err := from.ReadKeyed(ledgerScope.ContainsKeyed, to.KeyedHeads(ledgerScope))
	require.NoError(t, err)
	defer r.Close()
	return readAll(t, r)
}

func readAll(t *testing.T, r *state.KeyedReader) (records []state.Record) {
	t.Helper()
	for {
		next, ok, err := r.Next()
		require.NoError(t, err)
		if !ok {
			return records
		}
		records = append(records, next)
	}
}

// install stages records one by one, and then commits them.
func install(s *state.Store, records []state.Record) error {
	w := s.WriteKeyed()
	defer w.Close()
	for _, r := range records {
		if err := w.Stage([]state.Record{r}); err != nil {
			return err
		}
	}
	done := make(chan error, 1)
	w.Commit(nil, func(err error) { done <- err })
	return <-done
}

// A copy gets snapshots, deltas that it spills to files, and a drop. It must be at its old or its new
// commit after a power loss at any write, and at the old one if the last records are missing or wrong.
func TestResynchronizationIsAtomic(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ledger, disk := transfertest.NewLedger("shop"), newFaultyDisk(vfs.NewCrashableMem())
		owner, replica := openStore(t, vfs.NewMem(), 0), openStore(t, disk.FS, smallMemory)
		defer owner.Close()
		defer replica.Close()
		transfer := func(n int) {
			w := openLedger(t, ledger, owner) // merges the earlier transfers
			defer w.Close()
			for range n {
				require.NoError(t, <-w.Transfer(filePadding))
			}
		}
		const oldCommit, newCommit = 1, 7
		transfer(oldCommit)
		obsolete := state.Delta{
			ID: keyed.ID{Ref: ident.Ref{Domain: "shop", Name: "obsolete"}}, At: state.Stamp{Revision: 1},
			Bytes: keyed.EmptyDelta(),
		}
		require.NoError(t, install(replica, append(missingRecords(t, owner, replica), obsolete.Records()...)))
		transfer(3)
		// This reader keeps the deltas that follow the snapshots of the next.
		older, err := owner.ReadKeyed(ledgerScope.ContainsKeyed, replica.KeyedHeads(ledgerScope))
		require.NoError(t, err)
		defer older.Close()
		transfer(3)
		records := readAll(t, older)
		newer, err := owner.ReadKeyed(ledgerScope.ContainsKeyed, older.Heads())
		require.NoError(t, err)
		defer newer.Close()
		records = append(records, readAll(t, newer)...)

		synctest.Wait()
		heads, files := replica.KeyedHeads(ledgerScope), blobs(disk.mem)
		gap := state.Delta{ID: obsolete.ID, At: state.Stamp{Revision: 9}, Bytes: keyed.EmptyDelta()}
		gap.ID.Generation = "other"
		require.Equal(t, install(replica, slices.Concat(records, gap.Records())) != nil, true)
		abandoned := replica.WriteKeyed()
		require.NoError(t, abandoned.Stage(records))
		abandoned.Close()
		synctest.Wait()
		if !maps.Equal(replica.KeyedHeads(ledgerScope), heads) || blobs(disk.mem) != files {
			t.Fatalf("failed copies left the heads %v and the files %s", replica.KeyedHeads(ledgerScope), blobs(disk.mem))
		}

		var mu sync.Mutex
		var crashes []*vfs.MemFS
		disk.beforeWrite.Store(new(func() error {
			mu.Lock()
			defer mu.Unlock()
			crashes = append(crashes, disk.mem.Crash(50*(len(crashes)%3), uint64(len(crashes))))
			return nil
		}))
		require.NoError(t, install(replica, records))
		disk.beforeWrite.Store(nil)
		installed := disk.mem.Crash(0, 0)
		synctest.Wait()
		require.Equal(t, maps.Equal(replica.KeyedHeads(ledgerScope), owner.KeyedHeads(ledgerScope)), true)
		for _, left := range append(crashes, installed) {
			s := openStore(t, left, smallMemory)
			n, err := ledger.Audit(s)
			require.NoError(t, s.Close())
			if err != nil || n != newCommit && (n != oldCommit || left == installed) {
				t.Fatalf("after a power loss the copy has %d transfers: %v", n, err)
			}
		}
	})
}

// blobs returns the names of the segments and the files of deltas.
func blobs(fs vfs.FS) string {
	names, _ := fs.List("state/keyed.blob")
	names = slices.DeleteFunc(names, func(name string) bool { return !strings.HasSuffix(name, ".blob") })
	slices.Sort(names)
	return strings.Join(names, " ")
}

// Snapshots of the operators are taken one after another while transfers continue.
func TestReadersAndBackupsSeeOneCommit(t *testing.T) {
	ledger := transfertest.NewLedger("shop")
	owner, replica := openStore(t, vfs.NewMem(), smallMemory), openStore(t, vfs.NewMem(), 0)
	defer owner.Close()
	defer replica.Close()
	w := openLedger(t, ledger, owner)
	defer w.Close()
	var stop atomic.Bool
	var writer sync.WaitGroup
	defer writer.Wait()
	defer stop.Store(true)
	progress := make(chan struct{})
	writer.Go(func() {
		defer close(progress)
		for !stop.Load() && <-w.Transfer(20<<10) == nil {
			select {
			case progress <- struct{}{}:
			default:
			}
		}
	})
	for range soak.Count(3, 200) {
		for range 10 {
			<-progress
		}
		acknowledged := ledger.Acknowledged()
		require.NoError(t, install(replica, missingRecords(t, owner, replica)))
		for _, s := range []*state.Store{owner, replica} {
			n, err := ledger.Audit(s)
			if err != nil || n < acknowledged || n == 0 {
				t.Fatalf("%d of %d transfers: %v", n, acknowledged, err)
			}
		}
	}
}
