// SPDX-License-Identifier: Apache-2.0

package state

import (
	"math"
	"path"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/nervix-go/nervix/test/kit/require"
)

func openScrubbed(t *testing.T, fs vfs.FS, memory int64) *Store {
	t.Helper()
	s, err := Open("state", Options{FS: fs, KeyedMemory: memory, Scrub: true})
	require.NoError(t, err)
	t.Cleanup(func() { _ = s.Close() })
	return s
}

// storeWithEveryFile returns an idle store that has a file of each kind.
func storeWithEveryFile(t *testing.T, fs vfs.FS) *Store {
	t.Helper()
	s := openScrubbed(t, fs, 16<<20)
	putGroups(t, mustTables(t, s, counter), strings.Repeat("x", 1<<20), 1, 2)
	putGroups(t, mustTables(t, s, counter), large("d"), 3)
	require.NoError(t, putTogether(s, 1, 0, 1, 2))
	require.NoError(t, put(s, branchKey(9), saved(1, 2*inlineBytes)))
	require.NoError(t, dbIn(&s.keyed.db).Flush())
	require.NoError(t, dbIn(&s.checkpoints.db).Flush())
	synctest.Wait()
	return s
}

// damageFile flips a bit of a file that matches a pattern, or removes it, and returns its name.
func damageFile(t *testing.T, fs *vfs.MemFS, pattern string, remove bool) string {
	t.Helper()
	dir := path.Join("state", path.Dir(pattern))
	names, err := fs.List(dir)
	require.NoError(t, err)
	for _, name := range names {
		if matches, _ := path.Match(path.Base(pattern), name); !matches {
			continue
		}
		if remove {
			require.NoError(t, fs.Remove(dir+"/"+name))
			return name
		}
		data, err := fs.UnsafeGetFileDataBuffer(dir + "/" + name)
		require.NoError(t, err)
		// Writing to the buffer itself would race with the scrub.
		f, err := fs.OpenReadWrite(dir+"/"+name, vfs.WriteCategoryUnspecified)
		require.NoError(t, err)
		at := len(data) / 3
		_, err = f.WriteAt([]byte{data[at] ^ 1}, int64(at))
		require.NoError(t, err)
		require.NoError(t, f.Close())
		return name
	}
	t.Fatalf("no file of %v matches %s", names, pattern)
	return ""
}

func wantDamage(t *testing.T, s *Store, file string) {
	t.Helper()
	if err := s.Err(); !IsDamage(err) || !strings.Contains(err.Error(), file) {
		t.Errorf("the store has the error %v, want damage of %s", err, file)
	}
}

func TestScrubFindsDamageInEveryKindOfFile(t *testing.T) {
	for _, pattern := range []string{
		"*.sst", "keyed.blob/*.sst", "keyed.blob/segment-*", "keyed.blob/deltas-*",
		"guests.blob/*.sst", "guests.blob/state-*", "guests.blob/pack-*",
	} {
		for _, remove := range []bool{false, true} {
			synctest.Test(t, func(t *testing.T) {
				fs := vfs.NewMem()
				s := storeWithEveryFile(t, fs)
				time.Sleep(minScrubRest)
				if _, passes := s.Verified(); passes != 1 || s.Err() != nil {
					t.Fatalf("%d passes over an intact store: %v", passes, s.Err())
				}
				name := damageFile(t, fs, pattern, remove)
				time.Sleep(minScrubRest)
				wantDamage(t, s, name)
			})
		}
	}
}

func TestReadsReportDamage(t *testing.T) {
	for _, pattern := range []string{"keyed.blob/segment-*", "keyed.blob/deltas-*", "guests.blob/state-*"} {
		synctest.Test(t, func(t *testing.T) {
			fs := vfs.NewMem()
			s := storeWithEveryFile(t, fs)
			name := damageFile(t, fs, pattern, false)
			_, _ = openTables(s, counter, 1)
			_, _ = get(s, branchKey(9))
			wantDamage(t, s, name)
		})
	}
}

func TestOpenNamesACorruptTable(t *testing.T) {
	fs := vfs.NewMem()
	require.NoError(t, openScrubbed(t, fs, 0).Close())
	name := damageFile(t, fs, "*.sst", false)
	_, err := Open("state", Options{FS: fs})
	if !IsDamage(err) || !strings.Contains(err.Error(), name+" is corrupt") || strings.Contains(err.Error(), "\n") {
		t.Errorf("got %q, want one line that names %s", err, name)
	}
}

func TestVerificationIsLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := storeWithEveryFile(t, vfs.NewMem())
		require.NoError(t, s.Verify(t.Context(), 1000))
		time.Sleep(firstScrubDelay + scrubStepPause*3/2)
		if bytes, passes := s.Verified(); passes != 0 || bytes < scrubStepBytes || bytes > 2*scrubStepBytes {
			t.Errorf("%d bytes and %d passes after one pause", bytes, passes)
		}
		require.NoError(t, s.Close())
	})
}

func TestObsoleteFilesAreNotDamage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := openScrubbed(t, vfs.NewMem(), spillingMemory)
		tables := mustTables(t, s, counter)
		revision := uint64(0)
		// Each read of a pass follows writes that replace files.
		for revision < 200 {
			require.NoError(t, s.verify(func(int) error {
				revision++
				putGroups(t, tables, large(string(rune('a'+revision%26))), uint8(revision%4))
				require.NoError(t, putTogether(s, revision, 0, 1, 2))
				require.NoError(t, dbIn(&s.checkpoints.db).Flush())
				synctest.Wait()
				return nil
			}))
		}
		require.NoError(t, s.Verify(t.Context(), math.MaxInt64))
	})
}

// flippingFS damages the first write to a segment or to a table for ingestion.
type flippingFS struct {
	vfs.FS
	flipped atomic.Bool
}

func (fs *flippingFS) wrap(name string, f vfs.File) vfs.File {
	if strings.Contains(name, segmentFilePrefix) || strings.Contains(name, ingestPrefix) {
		return flippingFile{f, fs}
	}
	return f
}

func (fs *flippingFS) Create(name string, c vfs.DiskWriteCategory) (vfs.File, error) {
	f, err := fs.FS.Create(name, c)
	return fs.wrap(name, f), err
}

func (fs *flippingFS) OpenReadWrite(name string, c vfs.DiskWriteCategory, o ...vfs.OpenOption) (vfs.File, error) {
	f, err := fs.FS.OpenReadWrite(name, c, o...)
	return fs.wrap(name, f), err
}

type flippingFile struct {
	vfs.File
	fs *flippingFS
}

func (f flippingFile) flip(p []byte) []byte {
	if !f.fs.flipped.Swap(true) {
		p[len(p)/2] ^= 1
	}
	return p
}

func (f flippingFile) Write(p []byte) (int, error) { return f.File.Write(f.flip(p)) }

func (f flippingFile) WriteAt(p []byte, at int64) (int, error) { return f.File.WriteAt(f.flip(p), at) }

func TestAReceivedCopyIsReadBack(t *testing.T) {
	for file, memory := range map[string]int64{segmentFilePrefix: spillingMemory, ingestPrefix: DefaultKeyedMemory} {
		owner := openScrubbed(t, vfs.NewMem(), 0)
		putGroups(t, mustTables(t, owner, counter), strings.Repeat("x", 10_000), 1, 2, 3, 4, 5)
		replica := openScrubbed(t, &flippingFS{FS: vfs.NewMem()}, memory)
		r, err := readOne(owner, counter, Stamp{Revision: 99}) // a diverged copy gets a snapshot
		if writeAll(replica, readAll(t, r, err)) == nil {
			t.Errorf("a damaged %s file was confirmed", file)
		}
		wantDamage(t, replica, file)
	}
}
