// SPDX-License-Identifier: Apache-2.0

package state

import (
	"context"
	"encoding/binary"
	"fmt"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/test/kit/leaks"
	"github.com/nervix-go/nervix/test/kit/require"
)

func TestMain(m *testing.M) {
	leaks.Exit(m.Run())
}

const storeDir = "data/state"

func options(fs vfs.FS) Options {
	return Options{Node: 7, Folder: ident.Reference{1, 2, 3}, FS: fs}
}

func mustOpen(t testing.TB, fs vfs.FS) *Store {
	t.Helper()
	s, err := Open(storeDir, options(fs))
	require.NoError(t, err)
	return s
}

func mustClose(t testing.TB, s *Store) {
	t.Helper()
	require.NoError(t, s.Close())
}

func key(ingestor int, epoch Epoch, instance Instance) PositionKey {
	return PositionKey{Domain: "shop", Ingestor: ident.Name(fmt.Sprintf("in%d", ingestor)), Epoch: epoch, Instance: instance}
}

// position carries its sequence in every part, so that a mixed up value is noticed.
func position(sequence uint64) Position {
	return Position{Sequence: sequence, Identity: []byte(fmt.Sprint("file ", sequence)), Bytes: binary.BigEndian.AppendUint64(nil, sequence),
		Settled: sequence * 3, Rejected: sequence * 5, Skipped: sequence * 7}
}

func wait(t testing.TB, k Ticket) {
	t.Helper()
	require.NoError(t, k.Wait(context.Background()))
}
