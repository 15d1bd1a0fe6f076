// SPDX-License-Identifier: Apache-2.0

package sdk

import (
	"context"
	"encoding/json"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nervix-go/nervix/plugins/descriptor"
	"github.com/nervix-go/nervix/test/kit/require"
)

// droppableSource has the empty table t. Its Reader writes a checkpoint only after a snapshot.
type droppableSource struct {
	// failsIfDropped makes Describe answer a request for the dropped table with an error.
	failsIfDropped bool
	catalogHash    string

	dropped            atomic.Bool
	lookups, snapshots atomic.Int32
}

func (s *droppableSource) describe(_ context.Context, r DescribeRequest) (catalog descriptor.Catalog, _ error) {
	s.lookups.Add(1)
	if !s.dropped.Load() {
		catalog.Tables = []descriptor.SourceTable{{Name: "t", Source: "t"}}
	} else if s.failsIfDropped && r.Options[descriptor.TableOption] != "" {
		return catalog, errors.New("no such table")
	}
	return catalog, nil
}

func (s *droppableSource) read(_ []byte, out *Output) error {
	out.SetCatalogHash(s.catalogHash)
	t := out.Table("t")
	if !t.NeedsSnapshot() {
		return nil
	}
	s.snapshots.Add(1)
	t.BeginSnapshot()
	t.EndSnapshot()
	return out.Checkpoint([]byte("end"))
}

// follow opens the source with r, and reads it for two rounds of lookups.
func (s *droppableSource) follow(t *testing.T, r SourceRequest) *readerHost {
	tables, err := json.Marshal([]descriptor.CapturedTable{keyedTable("1", "t")})
	require.NoError(t, err)
	r.Options, r.Ordered = map[string]string{descriptor.TablesOption: string(tables)}, true
	h := openConnector(t, Connector{Describe: s.describe}.WithCapture(func() Reader { return readFunc(s.read) }), r)
	readTwoRounds(t, h)
	return h
}

func readTwoRounds(t *testing.T, h *readerHost) {
	for end := time.Now().Add(2 * lookupInterval); time.Now().Before(end); {
		require.NoError(t, h.read(10))
		h.acknowledge()
	}
}

func TestTableThatReturnsDuringARestartGetsASnapshot(t *testing.T) {
	for _, fails := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			s := &droppableSource{failsIfDropped: fails}
			h := s.follow(t, SourceRequest{})
			unchanged := new(droppableSource)
			unchanged.follow(t, SourceRequest{Partitions: h.storedAfter(len(h.sent))})
			require.Equal(t, unchanged.snapshots.Load(), 0)

			s.dropped.Store(true)
			readTwoRounds(t, h)
			require.Equal(t, s.snapshots.Load(), 1)

			restarted := new(droppableSource)
			restarted.follow(t, SourceRequest{Partitions: h.storedAfter(len(h.sent))})
			require.Equal(t, restarted.snapshots.Load(), 1)
		})
	}
}

func TestUnchangedCatalogHashNeedsOneLookup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &droppableSource{catalogHash: "1"}
		s.follow(t, SourceRequest{})
		require.Equal(t, s.lookups.Load(), 1)
	})
}
