// SPDX-License-Identifier: Apache-2.0

package state

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/storage/keyed"
	"github.com/nervix-go/nervix/test/kit/require"
)

// large returns a value whose delta is written to a file. wantGroups shows ten of its bytes.
func large(s string) string { return strings.Repeat(s, largeRoundBytes) }

func deltaFiles(fs vfs.FS) (paths []string) {
	names, _ := fs.List("state/" + keyedDir)
	for _, name := range names {
		if strings.HasPrefix(name, deltaFilePrefix) {
			paths = append(paths, "state/"+keyedDir+"/"+name)
		}
	}
	slices.Sort(paths)
	return paths
}

func wantDeltaFiles(t *testing.T, fs vfs.FS, n int) {
	t.Helper()
	if paths := deltaFiles(fs); len(paths) != n {
		t.Fatalf("the files of deltas are %q, want %d", paths, n)
	}
}

func overwrite(t *testing.T, fs vfs.FS, path string, data []byte) {
	f, err := fs.Create(path, vfs.WriteCategoryUnspecified)
	require.NoError(t, err)
	_, err = f.Write(slices.Clone(data))
	require.NoError(t, err)
	require.NoError(t, f.Close())
}

func TestLargeDeltasSurvivePowerLoss(t *testing.T) {
	fs, other := vfs.NewCrashableMem(), keyed.ID{Ref: counter.Ref, Generation: "2"}
	s := openKeyedStore(t, fs, 0)
	defer mustClose(t, s)
	tables := mustTables(t, s, counter)
	putGroups(t, tables, large("a"), 0)
	putGroups(t, tables, "b", 1)
	putGroups(t, tables, large("c"), 2)
	wantDeltaFiles(t, fs, 1)

	// The next run must neither overwrite the file that it has found nor keep one that nothing points to.
	left := fs.CrashClone(vfs.CrashCloneCfg{})
	overwrite(t, left, "state/"+keyedDir+"/"+deltaFileName(7), []byte("unreferenced"))
	next := openKeyedStore(t, left, 0)
	defer mustClose(t, next)
	wantDeltaFiles(t, left, 1)
	putGroups(t, mustTables(t, next, other), large("d"), 3)
	wantDeltaFiles(t, left, 2)
	wantGroups(t, next, counter, "0=aaaaaaaaaa 1=b 2=cccccccccc")
	wantGroups(t, next, other, "3=dddddddddd")
	wantDeltaFiles(t, left, 0)
}

// The power is lost before each write of a commit that starts a file, and after the commit. The second
// commit follows the removal of the first file.
func TestPointerIsNeverDurableBeforeItsDelta(t *testing.T) {
	fs := vfs.NewCrashableMem()
	var recording atomic.Bool
	var mu sync.Mutex
	var crashes []*vfs.MemFS
	s := openKeyedStore(t, errorfs.Wrap(fs, errorfs.InjectorFunc(func(op errorfs.Op) error {
		mu.Lock()
		defer mu.Unlock()
		if recording.Load() && op.Kind.ReadOrWrite() == errorfs.OpIsWrite {
			crashes = append(crashes, fs.CrashClone(vfs.CrashCloneCfg{}))
		}
		return nil
	})), 0)
	defer mustClose(t, s)
	putGroups(t, mustTables(t, s, counter), "a", 0)
	for _, value := range []string{large("b"), large("c")} {
		tables := mustTables(t, s, counter)
		wantDeltaFiles(t, fs, 0)
		recording.Store(true)
		putGroups(t, tables, value, 0)
		recording.Store(false)
		next := openKeyedStore(t, fs.CrashClone(vfs.CrashCloneCfg{}), 0)
		wantGroups(t, next, counter, "0="+value[:10])
		mustClose(t, next)
	}
	mu.Lock()
	defer mu.Unlock()
	for _, left := range crashes {
		mustClose(t, openKeyedStore(t, left, 0))
	}
}

// The first stream points to the newest file, and shares the older one with the second stream.
func TestRestartKeepsTheFilesOfAllStreams(t *testing.T) {
	fs := vfs.NewMem()
	id := func(generation string) keyed.ID { return keyed.ID{Ref: counter.Ref, Generation: generation} }
	s := openKeyedStore(t, fs, 0)
	first := mustTables(t, s, id("1"))
	putGroups(t, first, large("a"), 0)
	putGroups(t, mustTables(t, s, id("2")), large("b"), 0)
	s.keyed.mu.Lock()
	s.keyed.mu.currentFile.size = deltaFileBytes
	s.keyed.mu.Unlock()
	putGroups(t, first, large("c"), 1)
	mustClose(t, s)

	s = openKeyedStore(t, fs, 0)
	defer mustClose(t, s)
	putGroups(t, mustTables(t, s, id("3")), large("d"), 0)
	wantDeltaFiles(t, fs, 3)
	wantGroups(t, s, id("1"), "0=aaaaaaaaaa 1=cccccccccc")
	wantDeltaFiles(t, fs, 2)
	wantGroups(t, s, id("2"), "0=bbbbbbbbbb")
}

func TestLargeDeltasOfOneRoundAreReadBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		resume := make(chan struct{})
		s := openKeyedStore(t, errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
			if strings.Contains(op.Path, deltaFilePrefix) {
				<-resume
			}
			return nil
		})), 0)
		defer mustClose(t, s)
		logs, err := s.OpenKeyed(t.Context(), counter, 1)
		require.NoError(t, err)
		// The second and third deltas queue up while the first is written.
		done := make(chan error, 3)
		for group, value := range []string{"a", "b", "c"} {
			delta := keyed.AppendEntry(nil, keyed.EntryKey(keyed.Shared(uint8(group)), 0, nil), []byte(large(value)))
			logs[0].Append(delta, func(err error) { done <- err })
			synctest.Wait()
		}
		close(resume)
		for range cap(done) {
			require.NoError(t, <-done)
		}
		wantGroups(t, s, counter, "0=aaaaaaaaaa 1=bbbbbbbbbb 2=cccccccccc")
	})
}

func TestReadErrorInFileOfDeltasIsNotDamage(t *testing.T) {
	fs := vfs.NewMem()
	s := openKeyedStore(t, fs, 0)
	putGroups(t, mustTables(t, s, counter), large("a"), 0)
	mustClose(t, s)
	_, err := Open("state", Options{FS: errorfs.Wrap(fs, errorfs.InjectorFunc(func(op errorfs.Op) error {
		if strings.Contains(op.Path, deltaFilePrefix) {
			return syscall.EIO
		}
		return nil
	}))})
	wantCode(t, err, fault.StateFailed)
}

func TestDamagedFileOfDeltasIsRejected(t *testing.T) {
	for name, damage := range map[string]func(data []byte) []byte{
		"missing":   nil,
		"truncated": func(data []byte) []byte { return data[:len(data)-1] },
		"flipped":   func(data []byte) []byte { data[len(data)/2] ^= 1; return data },
	} {
		t.Run(name, func(t *testing.T) {
			fs := vfs.NewMem()
			s := openKeyedStore(t, fs, 0)
			putGroups(t, mustTables(t, s, counter), large("a"), 0)
			mustClose(t, s)
			path := deltaFiles(fs)[0]
			intact, _ := fs.UnsafeGetFileDataBuffer(path)
			intact = slices.Clone(intact)
			if damage == nil {
				require.NoError(t, fs.Remove(path))
			} else {
				overwrite(t, fs, path, damage(slices.Clone(intact)))
			}
			_, err := Open("state", Options{FS: fs})
			wantCode(t, err, fault.DaemonDamaged)
			if !strings.Contains(err.Error(), deltaFileName(1)) {
				t.Errorf("the error does not name the file: %v", err)
			}
			if damage != nil {
				wantDeltaFiles(t, fs, 1)
			}
			overwrite(t, fs, path, intact)
			s = openKeyedStore(t, fs, 0)
			defer mustClose(t, s)
			wantGroups(t, s, counter, "0=aaaaaaaaaa")
		})
	}
}

func TestFileOfDeltasLastsAsLongAsItIsNeeded(t *testing.T) {
	fs, other := vfs.NewMem(), keyed.ID{Ref: counter.Ref, Generation: "2"}
	s := openKeyedStore(t, fs, 0)
	defer mustClose(t, s)
	putGroups(t, mustTables(t, s, counter), large("a"), 0)
	putGroups(t, mustTables(t, s, other), large("b"), 0)
	wantGroups(t, s, counter, "0=aaaaaaaaaa") // merges one of the two streams
	wantDeltaFiles(t, fs, 1)

	reader, err := readOne(s, other, Stamp{})
	wantGroups(t, s, other, "0=bbbbbbbbbb")
	if records := readAll(t, reader, err); len(records) != 1 || !strings.Contains(string(records[0].Value), large("b")) {
		t.Errorf("a reader got %d records after the merge", len(records))
	}
	mustTables(t, s, other)
	wantDeltaFiles(t, fs, 0)

	putGroups(t, mustTables(t, s, other), large("c"), 0)
	snapshot, err := s.Snapshot(counter.Ref.Domain)
	require.NoError(t, err)
	require.NoError(t, await(func(done func(error)) { s.SweepKeyed(func(keyed.ID) bool { return true }, done) }))
	var values []string
	require.NoError(t, snapshot.Entries(other, func(_, value []byte) error {
		values = append(values, string(value))
		return nil
	}))
	snapshot.Close()
	if !slices.Equal(values, []string{large("c")}) {
		t.Errorf("a snapshot has %.10q after the sweep", values)
	}
	wantDeltaFiles(t, fs, 0)
}

func TestSlowStreamDoesNotKeepOldFiles(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fs := vfs.NewMem()
		s := openKeyedStore(t, fs, 0)
		defer mustClose(t, s)
		putGroups(t, mustTables(t, s, counter), large("a"), 0)
		oldest := deltaFiles(fs)[0]
		for age := 1; age <= maxDeltaFileAge+1; age++ {
			s.keyed.mu.Lock()
			s.keyed.mu.currentFile.size = deltaFileBytes
			s.keyed.mu.Unlock()
			putGroups(t, mustTables(t, s, keyed.ID{Ref: counter.Ref, Generation: fmt.Sprint("busy", age)}), large("b"), 0)
			time.Sleep(time.Millisecond)
			if kept := deltaFiles(fs)[0] == oldest; kept != (age <= maxDeltaFileAge) {
				t.Fatalf("with %d newer files, the oldest is kept: %v", age, kept)
			}
		}
		wantGroups(t, s, counter, "0=aaaaaaaaaa")
	})
}

// Deltas that are committed during a merge must not count the merged ones toward the next.
func TestOneMergeForEachFullSetOfDeltas(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const full = 8 // deltas
		fs := vfs.NewMem()
		s := openKeyedStore(t, fs, 16*full*largeRoundBytes)
		defer mustClose(t, s)
		logs, err := s.OpenKeyed(t.Context(), counter, 1)
		require.NoError(t, err)
		unlock := s.keyed.lock()
		for i := range byte(full + 2) {
			delta := keyed.AppendEntry(nil, []byte{i, 0, 0}, []byte(large("a")))
			require.NoError(t, await(func(done func(error)) { logs[0].Append(delta, done) }))
			synctest.Wait()
		}
		unlock()
		synctest.Wait()
		if logs[0].Merged() != full {
			t.Errorf("%d deltas are merged, want %d", logs[0].Merged(), full)
		}
		wantDeltaFiles(t, fs, 1) // it also has the two deltas that are not merged
	})
}

func TestFirstDeltaRaisesFormat5(t *testing.T) {
	fs := vfs.NewMem()
	s := openKeyedStore(t, fs, 0)
	putGroups(t, mustTables(t, s, counter), "a", 0)
	header := slices.Clone(s.mu.header)
	header[8] = 5
	require.NoError(t, dbIn(&s.db).Set(headerKey, header, nil))
	mustClose(t, s)
	s = openKeyedStore(t, fs, 0)
	defer mustClose(t, s)
	tables, before := mustTables(t, s, counter), s.Format()
	putGroups(t, tables, "b", 1)
	if before != 5 || s.Format() != formatKeyed {
		t.Errorf("format %d, and %d after a delta", before, s.Format())
	}
	wantGroups(t, s, counter, "0=a 1=b")
}

func TestStreamWithAReaderAddsNothingToFiles(t *testing.T) {
	fs := vfs.NewMem()
	s := openKeyedStore(t, fs, 0)
	defer mustClose(t, s)
	tables := mustTables(t, s, counter)
	putGroups(t, tables, "a", 0)
	reader, err := readOne(s, counter, Stamp{})
	require.NoError(t, err)
	putGroups(t, tables, large("b"), 1)
	wantDeltaFiles(t, fs, 0)
	reader.Close()
	putGroups(t, tables, large("c"), 2)
	wantDeltaFiles(t, fs, 1)
	wantGroups(t, s, counter, "0=a 1=bbbbbbbbbb 2=cccccccccc")
}

func TestFullDiskReleasesFilesOfDeltas(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fs := &nearlyFull{FS: vfs.NewMem()}
		s := openKeyedStore(t, fs, 0)
		defer mustClose(t, s)
		tables := mustTables(t, s, counter)
		putGroups(t, tables, large("a"), 0)
		fs.full.Store(true)
		tables.Put(keyed.Shared(1), 0, nil, nil)
		wantCode(t, commitTables(tables), fault.StateDiskFull)
		synctest.Wait()
		wantDeltaFiles(t, fs, 0)
	})
}

func TestDamageThatAMergeFindsFailsTheStore(t *testing.T) {
	fs := vfs.NewMem()
	s := openKeyedStore(t, fs, 0)
	defer s.Close()
	putGroups(t, mustTables(t, s, counter), large("a"), 0)
	data, _ := fs.UnsafeGetFileDataBuffer(deltaFiles(fs)[0])
	data[len(data)/2] ^= 1
	if _, err := openTables(s, counter, 1); err == nil || s.Err() == nil {
		t.Errorf("opening the state: %v; the store: %v", err, s.Err())
	}
}

// A large merge writes its table in another format than the others.
func TestLargeMergeSurvivesPowerLossAndCompaction(t *testing.T) {
	const want = "0=a 2=bbbbbbbbbb 3=bbbbbbbbbb"
	fs := vfs.NewCrashableMem()
	s := openKeyedStore(t, fs, 0)
	defer mustClose(t, s)
	putGroups(t, mustTables(t, s, counter), "a", 0, 1, 2)
	tables := mustTables(t, s, counter)
	tables.Delete(keyed.Shared(1), 0, nil)
	putGroups(t, tables, strings.Repeat("b", minRowBlockBytes/2), 2, 3)
	wantGroups(t, s, counter, want)

	next := openKeyedStore(t, fs.CrashClone(vfs.CrashCloneCfg{}), 0)
	defer mustClose(t, next)
	wantGroups(t, next, counter, want)
	require.NoError(t, dbIn(&next.keyed.db).Compact(t.Context(), slotKey(keyedMerged, 0), slotKey(keyedMerged, 9), false))
	wantGroups(t, next, counter, want)
}
