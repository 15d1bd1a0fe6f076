// SPDX-License-Identifier: Apache-2.0

package state

import (
	"bytes"
	"context"
	"encoding/binary"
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
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/storage/keyed"
	"github.com/nervix-go/nervix/internal/soak"
	"github.com/nervix-go/nervix/test/kit/require"
)

var (
	counter      = keyed.ID{Ref: ident.Ref{Domain: "shop", Kind: ident.KindJunction, Name: "count"}, Generation: "1"}
	shopScope    = Scope{ShardID: ident.ShardID{Domain: "shop"}}
	keyedLayouts = []keyed.Layout{keyed.Ordered, keyed.Expiring}
)

func openKeyedStore(t testing.TB, fs vfs.FS, memory int64) *Store {
	t.Helper()
	s, err := Open("state", Options{FS: fs, KeyedMemory: memory})
	require.NoError(t, err)
	return s
}

func openTables(s *Store, id keyed.ID, lanes int) (all []*keyed.Tables, _ error) {
	logs, err := s.OpenKeyed(context.Background(), id, lanes)
	for lane := 0; lane < lanes && err == nil; lane++ {
		var tables *keyed.Tables
		tables, err = keyed.Load(keyed.Config{Layouts: keyedLayouts, Lane: lane, Lanes: lanes, Log: logs[lane]})
		all = append(all, tables)
	}
	return all, err
}

func mustTables(t *testing.T, s *Store, id keyed.ID) *keyed.Tables {
	t.Helper()
	all, err := openTables(s, id, 1)
	require.NoError(t, err)
	return all[0]
}

func commitTables(tables *keyed.Tables) error {
	done := make(chan error, 1)
	if !tables.Commit(func(err error) { done <- err }) {
		return nil
	}
	return <-done
}

// putGroups sets one entry in each of some groups, and commits.
func putGroups(t *testing.T, tables *keyed.Tables, value string, groups ...uint8) {
	t.Helper()
	for _, g := range groups {
		tables.Put(keyed.Shared(g), 0, nil, []byte(value))
	}
	require.NoError(t, commitTables(tables))
}

func wantGroups(t *testing.T, s *Store, id keyed.ID, want string) {
	t.Helper()
	tables, got := mustTables(t, s, id), []string{}
	for g := range keyed.Groups {
		if v, ok := tables.Get(keyed.Shared(uint8(g)), 0, nil); ok {
			got = append(got, fmt.Sprintf("%d=%.10s", g, v))
		}
	}
	if strings.Join(got, " ") != want {
		t.Fatalf("stored %q, want %q", got, want)
	}
}

// groupStep applies the changes of one numbered step of a group. They depend only on the number.
func groupStep(group uint8, step uint64, put func(key, value []byte), remove func(key []byte)) {
	r := rand.New(rand.NewPCG(uint64(group), step))
	for range 20 {
		key := fmt.Append(nil, "k", r.IntN(300))
		if r.IntN(4) == 0 {
			remove(key)
		} else {
			put(key, fmt.Appendf(nil, "%0*d", r.IntN(400), step))
		}
	}
	if r.IntN(4) == 0 { // the delta goes to a file
		put([]byte("large"), fmt.Appendf(nil, "%0*d", largeRoundBytes, step))
	}
	put([]byte("step"), binary.LittleEndian.AppendUint64(nil, step))
}

const testGroups = 6

// checkGroup requires a group to have exactly the first steps, and at least promised of them.
func checkGroup(t *testing.T, tables *keyed.Tables, group uint8, promised uint64) (steps uint64) {
	got, want := map[string]string{}, map[string]string{}
	tables.Scan(keyed.Shared(group), 0, nil, nil, false, func(k, v []byte) bool { got[string(k)] = string(v); return true })
	if v, ok := got["step"]; ok {
		steps = binary.LittleEndian.Uint64([]byte(v))
	}
	for step := range steps {
		groupStep(group, step+1, func(k, v []byte) { want[string(k)] = string(v) }, func(k []byte) { delete(want, string(k)) })
	}
	if tables.Err() == nil && (steps < promised || !maps.Equal(got, want)) {
		t.Errorf("group %d has %d entries after step %d; want %d, and at least step %d", group, len(got), steps, len(want), promised)
	}
	return steps
}

// Lanes commit, spill and merge until the power is lost or a write fails at a random operation. The next
// run has another number of lanes, and must find a whole number of steps and all that was acknowledged.
func TestKeyedStateOverPowerLossAndWriteErrors(t *testing.T) {
	for seed := range soak.Seeds(4, 150) {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			r, fs := rand.New(rand.NewPCG(seed, 9)), vfs.NewCrashableMem()
			var promised [testGroups]uint64
			for range 3 {
				fs = keyedCrash(t, r, fs, &promised)
			}
			s := openKeyedStore(t, fs, 0)
			defer mustClose(t, s)
			tables := mustTables(t, s, counter)
			for g := range uint8(testGroups) {
				checkGroup(t, tables, g, promised[g])
			}
		})
	}
}

// lockedLinks lets a test keep Link and CrashClone apart. Pebble's MemFS.Link takes its read lock twice,
// which deadlocks if CrashClone asks for the write lock in between.
type lockedLinks struct {
	vfs.FS
	mu sync.Mutex
}

func (fs *lockedLinks) Link(from, to string) error {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	return fs.FS.Link(from, to)
}

func keyedCrash(t *testing.T, r *rand.Rand, fs *vfs.MemFS, promised *[testGroups]uint64) (left *vfs.MemFS) {
	failure := []error{nil, nil, syscall.EIO, syscall.ENOSPC}[r.IntN(4)]
	config := vfs.CrashCloneCfg{UnsyncedDataPercent: []int{0, 0, 50, 100}[r.IntN(4)], RNG: rand.New(rand.NewPCG(r.Uint64(), 0))}
	var acknowledged [testGroups]atomic.Uint64
	var fuse atomic.Int64
	links := &lockedLinks{FS: fs}
	losePower := sync.OnceFunc(func() {
		links.mu.Lock()
		defer links.mu.Unlock()
		for g := range promised {
			promised[g] = acknowledged[g].Load()
		}
		left = fs.CrashClone(config)
	})
	before := *promised
	for g := range before {
		acknowledged[g].Store(before[g])
	}
	s := openKeyedStore(t, errorfs.Wrap(links, errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind.ReadOrWrite() != errorfs.OpIsWrite || op.Kind == errorfs.OpFileClose || op.Kind == errorfs.OpFilePreallocate || fuse.Add(-1) != 0 {
			return nil
		}
		if failure == nil {
			losePower()
		}
		return failure
	})), []int64{256 << 10, 8 << 20}[r.IntN(2)])
	lanes := 1 + r.IntN(3)
	all, err := openTables(s, counter, lanes)
	require.NoError(t, err)
	fuse.Store(1 + r.Int64N(400))
	var work sync.WaitGroup
	for lane, tables := range all {
		work.Go(func() {
			var steps [testGroups]uint64
			for g := lane; g < testGroups; g += lanes {
				steps[g] = checkGroup(t, tables, uint8(g), before[g])
			}
			for fuse.Load() > -10 {
				for g := lane; g < testGroups; g += lanes {
					b := keyed.Shared(uint8(g))
					steps[g]++
					groupStep(uint8(g), steps[g], func(k, v []byte) { tables.Put(b, 0, k, v) }, func(k []byte) { tables.Delete(b, 0, k) })
					if err := commitTables(tables); err != nil {
						if failure == nil {
							t.Error(err)
						}
						return
					}
					acknowledged[g].Store(steps[g])
					if steps[g]%16 == 0 {
						s.PutMark(shopScope.ShardID, Mark{Seen: 1}) // records the number of commits
						checkGroup(t, tables, uint8(g), steps[g])
					}
				}
			}
		})
	}
	work.Wait()
	losePower()
	_ = s.Close()
	return left
}

func TestOnlyKeyedStateRaisesTheFormat(t *testing.T) {
	fs := vfs.NewMem()
	s := openKeyedStore(t, fs, 0)
	defer mustClose(t, s)
	tables := mustTables(t, s, counter)
	require.NoError(t, commitTables(tables))
	if _, err := fs.Stat("state/" + keyedDir); err == nil || s.Format() != 1 || len(s.KeyedIDs()) != 0 {
		t.Fatalf("without a delta: format %d, directory error %v", s.Format(), err)
	}
	putGroups(t, tables, "a", 0)
	if s.Format() != formatKeyed || !slices.Equal(s.KeyedIDs(), []keyed.ID{counter}) {
		t.Fatalf("format %d, IDs %v", s.Format(), s.KeyedIDs())
	}
}

func TestDamagedOrNewerKeyedStateIsRefused(t *testing.T) {
	change := func(f func(*pebble.DB) error) func(*Store) error {
		return func(s *Store) error { return f(dbIn(&s.keyed.db)) }
	}
	for name, c := range map[string]struct {
		code   fault.Code
		before func(*Store) error
		after  func(vfs.FS) error
	}{
		"missing directory": {code: fault.DaemonDamaged, after: func(fs vfs.FS) error { return fs.RemoveAll("state/" + keyedDir) }},
		"empty directory": {code: fault.DaemonDamaged, after: func(fs vfs.FS) error {
			_ = fs.RemoveAll("state/" + keyedDir)
			return fs.MkdirAll("state/"+keyedDir, 0o700)
		}},
		"missing delta": {code: fault.DaemonDamaged, before: change(func(db *pebble.DB) error { return db.Delete(deltaKey(1, 1), nil) })},
		"no deltas": {code: fault.DaemonDamaged, before: change(func(db *pebble.DB) error {
			return db.DeleteRange(deltaKey(1, 0), deltaKey(2, 0), nil)
		})},
		"truncated delta": {code: fault.DaemonDamaged, before: change(func(db *pebble.DB) error {
			return db.Set(deltaKey(1, 2), append(make([]byte, 8), 1, 0, 9), nil)
		})},
		"missing catalog": {code: fault.DaemonDamaged, before: change(func(db *pebble.DB) error { return db.Delete(slotKey(keyedCatalog, 1), nil) })},
		"newer catalog": {code: fault.DaemonNewer, before: change(func(db *pebble.DB) error {
			return db.Set(slotKey(keyedCatalog, 1), []byte{catalogVersion + 1}, nil)
		})},
	} {
		t.Run(name, func(t *testing.T) {
			fs := vfs.NewMem()
			s := openKeyedStore(t, fs, 0)
			tables := mustTables(t, s, counter)
			putGroups(t, tables, "a", 0)
			putGroups(t, tables, "b", 1)
			if c.before != nil {
				require.NoError(t, c.before(s))
			}
			mustClose(t, s)
			if c.after != nil {
				require.NoError(t, c.after(fs))
			}
			_, err := Open("state", Options{FS: fs})
			wantCode(t, err, c.code)
		})
	}
}

// After a kill, the newest deltas are only in the log.
func TestKeyedStateThatIsBehindThePositionsIsRefused(t *testing.T) {
	const dir = "state/" + keyedDir
	fs := vfs.NewCrashableMem()
	s := openKeyedStore(t, fs, 0)
	defer mustClose(t, s)
	putGroups(t, mustTables(t, s, counter), "a", 0)
	require.NoError(t, s.PutMark(shopScope.ShardID, Mark{Seen: 1}).Wait(t.Context()))
	for name, damage := range map[string]func(fs vfs.FS, log string) error{
		"intact":  nil,
		"removed": vfs.FS.Remove,
		"empty": func(fs vfs.FS, log string) error {
			f, err := fs.Create(log, vfs.WriteCategoryUnspecified)
			require.NoError(t, err)
			return f.Close()
		},
	} {
		t.Run(name, func(t *testing.T) {
			left := fs.CrashClone(vfs.CrashCloneCfg{})
			if damage == nil {
				s := openKeyedStore(t, left, 0)
				defer mustClose(t, s)
				wantGroups(t, s, counter, "0=a")
				return
			}
			names, _ := left.List(dir)
			for _, name := range names {
				if strings.HasSuffix(name, ".log") {
					require.NoError(t, damage(left, dir+"/"+name))
				}
			}
			for range 2 { // the first attempt must not hide the loss
				_, err := Open("state", Options{FS: left})
				wantCode(t, err, fault.DaemonDamaged)
			}
		})
	}
}

func TestAFlippedBitInMergedEntriesIsNotEmptyState(t *testing.T) {
	fs, marker := vfs.NewMem(), strings.Repeat("marker", 2000)
	s := openKeyedStore(t, fs, 0)
	putGroups(t, mustTables(t, s, counter), marker, 1, 2, 3)
	mustTables(t, s, counter)
	mustClose(t, s)
	names, _ := fs.List("state/" + keyedDir)
	for _, name := range names {
		path := "state/" + keyedDir + "/" + name
		if data, _ := fs.UnsafeGetFileDataBuffer(path); strings.HasSuffix(name, ".sst") && bytes.Contains(data, []byte(marker)) {
			data[bytes.LastIndex(data, []byte(marker))+9] ^= 1
		}
	}
	s, err := Open("state", Options{FS: fs})
	if err == nil {
		_, err = openTables(s, counter, 1)
		_ = s.Close()
	}
	if err == nil {
		t.Fatal("the state was loaded")
	}
}

func TestReopeningFencesEarlierLogs(t *testing.T) {
	s := openKeyedStore(t, vfs.NewMem(), 0)
	defer mustClose(t, s)
	old := mustTables(t, s, counter)
	putGroups(t, old, "a", 0)
	mustTables(t, s, counter)
	old.Put(keyed.Shared(0), 0, nil, []byte("late"))
	wantCode(t, commitTables(old), fault.StateStale)
	wantGroups(t, s, counter, "0=a")
}

func TestALogSucceedsOnlyTheLastOfItsState(t *testing.T) {
	s := openKeyedStore(t, vfs.NewMem(), 0)
	defer mustClose(t, s)
	open := func(id keyed.ID) *keyedLog {
		logs, err := s.OpenKeyed(t.Context(), id, 1)
		require.NoError(t, err)
		return logs[0].(*keyedLog)
	}
	cleared := counter
	cleared.Generation += "x"
	first, other, second, third := open(counter), open(cleared), open(counter), open(counter)
	require.Equal(t, second.Succeeds(first), true)
	require.Equal(t, third.Succeeds(first), false)
	require.Equal(t, second.Succeeds(other), false)
}

// nearlyFull reports a disk that is at its reserve while full is set.
type nearlyFull struct {
	vfs.FS
	full atomic.Bool
}

func (fs *nearlyFull) GetDiskUsage(string) (vfs.DiskUsage, error) {
	if fs.full.Load() {
		return vfs.DiskUsage{TotalBytes: 100 << 30, AvailBytes: reserveBytes}, nil
	}
	return vfs.DiskUsage{TotalBytes: 100 << 30, AvailBytes: 2 << 30}, nil
}

func TestNoDeltaFollowsOneThatAFullDiskRejected(t *testing.T) {
	fs := &nearlyFull{FS: vfs.NewMem()}
	s := openKeyedStore(t, fs, 0)
	defer mustClose(t, s)
	tables := mustTables(t, s, counter)
	putGroups(t, tables, "a", 0)
	for g, full := range []bool{true, false} {
		fs.full.Store(full)
		tables.Put(keyed.Shared(uint8(g+1)), 0, nil, []byte("lost"))
		wantCode(t, commitTables(tables), fault.StateDiskFull)
	}
	putGroups(t, mustTables(t, s, counter), "b", 3)
	wantGroups(t, s, counter, "0=a 3=b")
}

// Deleted state must leave the disk although nothing else is written.
func TestKeyedSpaceReturns(t *testing.T) {
	for _, how := range []string{"expiry", "sweep"} {
		synctest.Test(t, func(t *testing.T) {
			fs, other := vfs.NewMem(), keyed.ID{Ref: counter.Ref, Generation: "2"}
			s := openKeyedStore(t, fs, 0)
			defer mustClose(t, s)
			putGroups(t, mustTables(t, s, other), "kept", 0)
			tables := mustTables(t, s, counter)
			for i := range 4000 {
				tables.Update(keyed.Shared(0), 1, fmt.Append(nil, i), 600)
			}
			require.NoError(t, commitTables(tables))
			time.Sleep(2 * mergeInterval)
			if size := keyedTableBytes(fs); size < 2<<20 {
				t.Fatalf("the tables have %d bytes", size)
			}
			if how == "sweep" {
				require.NoError(t, await(func(done func(error)) { s.SweepKeyed(func(id keyed.ID) bool { return id == counter }, done) }))
			} else {
				tables.Expire(1, 1, 1e6)
				require.NoError(t, commitTables(tables))
			}
			time.Sleep(2 * mergeInterval)
			if size := keyedTableBytes(fs); size > 100<<10 {
				t.Errorf("after %s the tables have %d bytes", how, size)
			}
			wantGroups(t, s, other, "0=kept")
		})
	}
}

func TestSmallMergesWriteNoTable(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fs := vfs.NewMem()
		s := openKeyedStore(t, fs, 0)
		tables := mustTables(t, s, counter)
		putGroups(t, tables, "a", 0, 1)
		before := keyedTableBytes(fs)
		time.Sleep(2 * mergeInterval)
		tables.Delete(keyed.Shared(0), 0, nil)
		putGroups(t, tables, "b", 2)
		time.Sleep(2 * mergeInterval)
		require.Equal(t, keyedTableBytes(fs), before)
		mustClose(t, s)

		s = openKeyedStore(t, fs, 0)
		defer mustClose(t, s)
		wantGroups(t, s, counter, "1=a 2=b")
	})
}

// readOne returns a reader of one ID for a copy with the given head.
func readOne(s *Store, id keyed.ID, head Stamp) (*KeyedReader, error) {
	return s.ReadKeyed(func(other keyed.ID) bool { return other == id }, map[keyed.ID]Stamp{id: head})
}

func readAll(t *testing.T, r *KeyedReader, err error) (records []Record) {
	t.Helper()
	require.NoError(t, err)
	defer r.Close()
	for {
		next, ok, err := r.Next()
		require.NoError(t, err)
		if !ok {
			return records
		}
		records = append(records, next)
	}
}

// writeAll commits each record by itself, as for a sender that splits its frames anywhere.
func writeAll(s *Store, records []Record) error {
	w := s.WriteKeyed()
	defer w.Close()
	for _, r := range records {
		if err := await(func(done func(error)) { w.Commit([]Record{r}, done) }); err != nil {
			return err
		}
	}
	return nil
}

func TestKeyedCopies(t *testing.T) {
	owner, replica := openKeyedStore(t, vfs.NewMem(), 0), openKeyedStore(t, vfs.NewMem(), 0)
	defer mustClose(t, owner)
	defer mustClose(t, replica)
	missing := func() []Record {
		r, err := readOne(owner, counter, replica.KeyedHeads(shopScope)[counter])
		return readAll(t, r, err)
	}
	copyAll := func(first KeyedKind, want string) {
		t.Helper()
		records := missing()
		if kind, _, _, _ := records[0].Keyed(); kind != first {
			t.Fatalf("the copy starts with kind %d, want %d", kind, first)
		}
		require.NoError(t, writeAll(replica, records))
		if !maps.Equal(owner.KeyedHeads(shopScope), replica.KeyedHeads(shopScope)) {
			t.Fatalf("heads %v and %v", owner.KeyedHeads(shopScope), replica.KeyedHeads(shopScope))
		}
		require.Equal(t, owner.HasKeyedHead(shopScope, counter), first != KeyedDrop)
		wantGroups(t, replica, counter, want)
	}
	tables := mustTables(t, owner, counter)
	putGroups(t, tables, "a", 0, 255)
	copyAll(KeyedDelta, "0=a 255=a")
	putGroups(t, tables, strings.Repeat("b", 2*keyedRecordBytes+1), 7)
	copyAll(KeyedPart, "0=a 7=bbbbbbbbbb 255=a")

	tables.Delete(keyed.Shared(0), 0, nil)
	putGroups(t, tables, "c", 9)
	tables = mustTables(t, owner, counter) // merges, so the replica needs a snapshot
	snapshot := missing()
	flipped, newer := slices.Clone(snapshot), slices.Clone(snapshot)
	flipped[1].Stamp.Checksum++
	newer[0] = NewKeyedRecord(KeyedBegin, counter, newer[0].Stamp, []byte{snapshotVersion + 1, 0, 255})
	mixed := slices.Clone(snapshot) // each record is intact
	mixed[0] = NewKeyedRecord(KeyedBegin, counter, mixed[0].Stamp, append(snapshotHeader(), "other"...))
	partial := slices.Clone(snapshot)
	partial[0] = NewKeyedRecord(KeyedBegin, counter, partial[0].Stamp, []byte{snapshotVersion, 0, 9})
	for _, bad := range [][]Record{flipped, newer, mixed, partial[:1], snapshot[1:], slices.Delete(slices.Clone(snapshot), len(snapshot)-2, len(snapshot)-1)} {
		wantCode(t, writeAll(replica, bad), fault.StateUnreadable)
	}
	require.NoError(t, writeAll(replica, snapshot[:len(snapshot)-1]))
	wantGroups(t, replica, counter, "0=a 7=bbbbbbbbbb 255=a")
	copyAll(KeyedBegin, "7=bbbbbbbbbb 9=c 255=a")

	// A delta of the same number from another epoch is a different delta.
	at := replica.KeyedHeads(shopScope)[counter]
	diverged := Delta{counter, Stamp{OwnerEpoch: 3, Revision: at.Revision + 1}, keyed.AppendEntry(nil, []byte{1, 0, 0}, []byte("x"))}
	require.NoError(t, writeAll(replica, diverged.Records()))
	wantCode(t, writeAll(replica, diverged.Records()), fault.StateStale)
	putGroups(t, tables, "d", 7)
	copyAll(KeyedBegin, "7=d 9=c 255=a")

	require.NoError(t, await(func(done func(error)) { owner.SweepKeyed(func(keyed.ID) bool { return true }, done) }))
	copyAll(KeyedDrop, "")
}

func TestScanRangesEqualsScans(t *testing.T) {
	s, r := openKeyedStore(t, vfs.NewMem(), 0), rand.New(rand.NewPCG(1, 1))
	defer mustClose(t, s)
	putGroups(t, mustTables(t, s, keyed.ID{Ref: counter.Ref, Generation: "0"}), "neighbor", 0, 255)
	key := func(n int) []byte { return []byte{0, 0, 0, byte(n)} }
	for range 4 { // overlapping tables with deletions
		tables := mustTables(t, s, counter)
		for range 100 {
			tables.Put(keyed.Shared(0), 0, key(r.IntN(200))[3:], fmt.Append(nil, r.Int()))
			tables.Delete(keyed.Shared(0), 0, key(r.IntN(200))[3:])
		}
		require.NoError(t, commitTables(tables))
	}
	logs, err := s.OpenKeyed(t.Context(), counter, 1)
	require.NoError(t, err)
	for range 20 {
		var ranges []keyed.Range
		for from := r.IntN(3); from < 240; from += r.IntN(3) {
			to := from + 1 + r.IntN(8)
			ranges, from = append(ranges, keyed.Range{From: key(from), To: key(to)}), to
		}
		got, want := make([][]string, len(ranges)), make([][]string, len(ranges))
		collect := func(into [][]string, i int, k, v []byte) bool {
			into[i] = append(into[i], string(k)+string(v))
			return len(into[i]) <= i%4
		}
		for i, each := range ranges {
			require.NoError(t, logs[0].Scan(each.From, each.To, false, func(k, v []byte) bool { return collect(want, i, k, v) }))
		}
		require.NoError(t, logs[0].(keyed.RangeScanner).ScanRanges(ranges, func(i int, k, v []byte) bool { return collect(got, i, k, v) }))
		if !slices.EqualFunc(got, want, slices.Equal) || len(slices.Concat(want...)) == 0 {
			t.Fatalf("got %q, want %q", got, want)
		}
	}
}

func keyedTableBytes(fs vfs.FS) (size int64) {
	names, _ := fs.List("state/" + keyedDir)
	for _, name := range names {
		if info, err := fs.Stat("state/" + keyedDir + "/" + name); err == nil && !strings.HasSuffix(name, ".log") {
			size += info.Size()
		}
	}
	return size
}
