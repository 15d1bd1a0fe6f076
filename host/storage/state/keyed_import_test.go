// SPDX-License-Identifier: Apache-2.0

package state

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/test/kit/require"
)

// groupKey is the key of the entry that putGroups sets.
func groupKey(group uint8) []byte { return []byte{group, 0, 0} }

func TestImportTakesEffectAtItsCommit(t *testing.T) {
	for _, end := range []string{"commit", "close", "power loss"} {
		for _, useSegment := range []bool{false, true} {
			synctest.Test(t, func(t *testing.T) {
				fs := vfs.NewCrashableMem()
				s := openKeyedStore(t, fs, 0)
				defer mustClose(t, s)
				putGroups(t, mustTables(t, s, counter), "old", 0, 3)
				before := s.KeyedHeads(shopScope)[counter]
				if useSegment {
					s.keyed.minSegmentBytes = 1 << 20
				}
				im, err := s.ImportKeyed(counter, 7)
				require.NoError(t, err)
				require.NoError(t, im.Add(groupKey(1), []byte(strings.Repeat("a", 2<<20))))
				require.NoError(t, im.Add(groupKey(2), []byte("b")))

				want, stamp := "0=old 3=old", before
				if end == "commit" {
					require.NoError(t, im.Commit())
					want, stamp = "1=aaaaaaaaaa 2=b", Stamp{OwnerEpoch: 7, Revision: before.Revision + 2}
				}
				left := fs.CrashClone(vfs.CrashCloneCfg{})
				im.Close()
				if end == "close" {
					left = fs
				} else {
					s = openKeyedStore(t, left, 0)
					defer mustClose(t, s)
				}
				if got := s.KeyedHeads(shopScope)[counter]; got != stamp {
					t.Errorf("%s: stamp %v, want %v", end, got, stamp)
				}
				wantGroups(t, s, counter, want)

				synctest.Wait()
				names, err := left.List(s.keyed.dir)
				require.NoError(t, err)
				unfinished := slices.ContainsFunc(names, func(name string) bool { return strings.HasPrefix(name, ingestPrefix) })
				if size := keyedTableBytes(left); unfinished || end != "commit" && size > 1<<20 {
					t.Errorf("%s: the tables have %d bytes, and the files are %v", end, size, names)
				}
			})
		}
	}
}

func TestImportRejectsBadKeysAndAFullDisk(t *testing.T) {
	fs := &nearlyFull{FS: vfs.NewMem()}
	s := openKeyedStore(t, fs, 0)
	defer mustClose(t, s)
	addSecond := func(key, value []byte, full bool) error {
		im, err := s.ImportKeyed(counter, 0)
		require.NoError(t, err)
		defer im.Close()
		require.NoError(t, im.Add(groupKey(1), nil))
		fs.full.Store(full)
		return im.Add(key, value)
	}
	for name, key := range map[string][]byte{"lower": groupKey(0), "repeated": groupKey(1), "malformed": {2}} {
		if err := addSecond(key, nil, false); !errors.Is(err, ErrImportedKey) {
			t.Errorf("%s key: %v", name, err)
		}
	}
	wantCode(t, addSecond(groupKey(2), make([]byte, keyedRecordBytes), true), fault.StateDiskFull)
	wantGroups(t, s, counter, "")
}
