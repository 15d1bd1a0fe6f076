// SPDX-License-Identifier: Apache-2.0

package state

import (
	"io/fs"
	"log/slog"
	"slices"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/nervix-go/nervix/test/kit/require"
)

func TestStoreWaitsForFileDescriptors(t *testing.T) {
	opens := []errorfs.OpKind{errorfs.OpCreate, errorfs.OpOpen, errorfs.OpOpenDir, errorfs.OpList}
	var attempts atomic.Int64
	s := mustOpen(t, errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
		if !slices.Contains(opens, op.Kind) {
			return nil
		}
		switch attempts.Add(1) % 3 {
		case 1: // the limit of the process
			return &fs.PathError{Op: "open", Path: op.Path, Err: syscall.EMFILE}
		case 2: // the limit of the machine
			return &fs.PathError{Op: "open", Path: op.Path, Err: syscall.ENFILE}
		}
		return nil
	})))
	defer s.Close()
	require.NoError(t, put(s, branchKey(0), saved(1, 2*inlineBytes)))
	wait(t, s.PutPosition(key(0, 1, 0), position(1)))
}

// renameOnlyFS fails ReuseForWrite as the operating system does: after the rename, at the open.
type renameOnlyFS struct{ vfs.FS }

func (r renameOnlyFS) ReuseForWrite(from, to string, _ vfs.DiskWriteCategory) (vfs.File, error) {
	if err := r.Rename(from, to); err != nil {
		return nil, err
	}
	return nil, &fs.PathError{Op: "open", Path: to, Err: syscall.EMFILE}
}

func TestRecycledLogIsOpenedAgain(t *testing.T) {
	files := retryingFS{renameOnlyFS{vfs.NewMem()}, slog.New(slog.DiscardHandler)}
	f, err := files.Create("1.log", vfs.WriteCategoryUnspecified)
	require.NoError(t, err)
	require.NoError(t, f.Close())

	f, err = files.ReuseForWrite("1.log", "2.log", vfs.WriteCategoryUnspecified)
	require.NoError(t, err)
	require.NoError(t, f.Close())
	names, err := files.List("")
	require.NoError(t, err)
	if !slices.Equal(names, []string{"2.log"}) {
		t.Errorf("the files are %q", names)
	}
}
