// SPDX-License-Identifier: Apache-2.0

package standby

import (
	"strings"
	"testing"
	"testing/synctest"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/operator"
	"github.com/nervix-go/nervix/host/registry"
	"github.com/nervix-go/nervix/host/storage/keyed"
	"github.com/nervix-go/nervix/host/storage/state"
	"github.com/nervix-go/nervix/test/kit/require"
)

type noGuests struct{}

func (noGuests) Operators(*registry.Domain) ([]operator.Recoverable, error) { return nil, nil }

func TestProveRejectsDamagedKeyedState(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { // no time passes, so nothing is merged in the background
		fs := vfs.NewMem()
		store, err := state.Open("state", state.Options{FS: fs})
		require.NoError(t, err)
		defer store.Close()
		id := keyed.ID{Ref: ident.Ref{Domain: "d", Kind: ident.KindWindow, Name: "w"}, Generation: "1"}
		logs, err := store.OpenKeyed(t.Context(), id, 1)
		require.NoError(t, err)
		tables, err := keyed.Load(keyed.Config{Layouts: []keyed.Layout{keyed.Ordered}, Lanes: 1, Log: logs[0]})
		require.NoError(t, err)
		commit := func() {
			tables.Put(keyed.Shared(0), 0, nil, make([]byte, 64<<10)) // large enough for a file
			done := make(chan error, 1)
			tables.Commit(func(err error) { done <- err })
			require.NoError(t, <-done)
		}
		s := &Standby{config: Config{Store: store, Catalog: noGuests{}}}
		d := &registry.Domain{Name: "d"}
		commit()
		require.NoError(t, s.Prove(t.Context(), d, 0))
		synctest.Wait() // the proof has requested a merge, which must not include the next delta

		commit()
		names, err := fs.List("state/keyed.blob")
		require.NoError(t, err)
		for _, name := range names {
			if strings.HasPrefix(name, "deltas-") {
				data, err := fs.UnsafeGetFileDataBuffer("state/keyed.blob/" + name)
				require.NoError(t, err)
				data[len(data)-100] ^= 1
			}
		}
		if s.Prove(t.Context(), d, 0) == nil {
			t.Error("a damaged copy is accepted as the target of a move")
		}
	})
}
