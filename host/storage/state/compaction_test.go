// SPDX-License-Identifier: Apache-2.0

package state

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/nervix-go/nervix/test/kit/require"
)

// tableHookFS calls a function, once it is set, before each sstable is created.
type tableHookFS struct {
	vfs.FS
	hook atomic.Pointer[context.CancelFunc]
}

func (fs *tableHookFS) Create(name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	if hook := fs.hook.Load(); hook != nil && strings.HasSuffix(name, ".sst") {
		(*hook)()
	}
	return fs.FS.Create(name, category)
}

// Pebble panics if the context of a manual compaction ends at the wrong moment. So a compaction that has
// begun must finish, even if the store begins to close during the flush that precedes it.
func TestClosingDoesNotCancelCompaction(t *testing.T) {
	requireFinishes := func(t *testing.T, db *pebble.DB, key []byte, compact func()) {
		t.Helper()
		require.NoError(t, db.Set(key, nil, pebble.NoSync))
		before := db.Metrics().Compact.Count
		compact()
		if db.Metrics().Compact.Count == before {
			t.Error("the compaction was abandoned")
		}
	}

	t.Run("checkpoints", func(t *testing.T) {
		fs := &tableHookFS{FS: vfs.NewMem()}
		s := mustOpen(t, fs)
		defer mustClose(t, s)
		require.NoError(t, put(s, branchKey(1), saved(1, 10)))
		d, key := s.checkpoints, append(partPrefix(partEntry), "key"...)
		fs.hook.Store(&d.beginClosing)
		requireFinishes(t, dbIn(&d.db), valueKey(key), func() {
			if err := d.compact([]keyRange{{first: key, last: key}}); !errors.Is(err, context.Canceled) {
				t.Errorf("the next range was not skipped: %v", err)
			}
		})
	})

	t.Run("keyed state", func(t *testing.T) {
		const slot = 99
		fs := &tableHookFS{FS: vfs.NewMem()}
		s := openKeyedStore(t, fs, 0)
		defer mustClose(t, s)
		putGroups(t, mustTables(t, s, counter), "a", 0)
		d := s.keyed
		fs.hook.Store(&d.beginClosing)
		requireFinishes(t, dbIn(&d.db), append(slotKey(keyedDeltas, slot), 1), func() {
			d.mu.Lock()
			d.mu.shrink[slot] = true
			d.mu.Unlock()
			d.runCompactions()
		})
	})
}
