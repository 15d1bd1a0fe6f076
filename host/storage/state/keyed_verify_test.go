// SPDX-License-Identifier: Apache-2.0

package state

import (
	"testing"
	"testing/synctest"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/storage/keyed"
	"github.com/nervix-go/nervix/test/kit/require"
)

func TestVerifyKeyedFindsADamagedDelta(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { // the clock stands still, so nothing is merged in the background
		fs, scope := vfs.NewMem(), Scope{ShardID: ident.ShardID{Domain: counter.Ref.Domain}}
		s := openKeyedStore(t, fs, 0)
		defer s.Close()
		tables := mustTables(t, s, counter)
		putGroups(t, tables, large("a"), 0)
		require.NoError(t, s.VerifyKeyed(t.Context(), scope))
		synctest.Wait() // for the merge that closing its reader requests, which could include the next delta

		putGroups(t, tables, large("b"), 1)
		paths := deltaFiles(fs)
		data, err := fs.UnsafeGetFileDataBuffer(paths[len(paths)-1])
		require.NoError(t, err)
		data[len(data)-100] ^= 1
		require.NoError(t, s.VerifyKeyed(t.Context(), Scope{ShardID: ident.ShardID{Domain: "other"}}))
		if s.VerifyKeyed(t.Context(), scope) == nil {
			t.Error("the damaged state passed")
		}
	})
}

func TestDiskIsFullWhenOnlyKeyedStateIsRejected(t *testing.T) {
	fs := &nearlyFull{FS: vfs.NewMem()}
	s := openKeyedStore(t, fs, 0)
	defer mustClose(t, s)
	tables := mustTables(t, s, counter)
	putGroups(t, tables, "a", 0)
	fs.full.Store(true)
	tables.Put(keyed.Shared(1), 0, nil, []byte("lost"))
	wantCode(t, commitTables(tables), fault.StateDiskFull)
	if !s.DiskFull() {
		t.Error("the disk rejects keyed state, but is not reported as full")
	}
	fs.full.Store(false)
	if s.DiskFull() {
		t.Error("the disk has space again, but is reported as full")
	}
}
