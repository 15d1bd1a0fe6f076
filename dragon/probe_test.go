// SPDX-License-Identifier: Apache-2.0

package dragon

import (
	"context"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lni/dragonboat/v4/raftpb"

	"github.com/nervix-go/nervix/host/cluster/peer"
	"github.com/nervix-go/nervix/host/cluster/peer/peertest"
	"github.com/nervix-go/nervix/test/kit/require"
)

func TestALargeProbeIsNotRepeatedForEachHeartbeat(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mesh := peertest.New(t)
		leader, follower := mesh.Start(1), mesh.Start(2)
		carrier := &transport{log: &Log{machine: newMachine(nil)}}
		carrier.network.Store(&leader)
		reading, received := make(chan struct{}), make(chan struct{}, 100)
		follower.Handle(entriesOperation, func(_ context.Context, _ peer.Caller, s peer.Stream) {
			_, _ = io.CopyN(io.Discard, s, 8)
			<-reading
			for readFrame(s, new(raftpb.MessageBatch)) == nil {
				received <- struct{}{}
			}
		})
		c, _ := carrier.GetConnection(t.Context(), address(2))
		defer c.Close()

		// probe sends a message on each of some ticks, and returns how many have arrived so far.
		probe := func(ticks int, term, previous uint64, bytes int) int {
			for range ticks {
				entries := []raftpb.Entry{{Cmd: make([]byte, bytes)}}
				m := raftpb.Message{Type: raftpb.Replicate, Term: term, LogIndex: previous, Entries: entries}
				require.NoError(t, c.SendMessageBatch(raftpb.MessageBatch{Requests: []raftpb.Message{m}}))
				time.Sleep(tick)
			}
			return len(received)
		}
		const timeoutTicks = int(minRequestTimeout / tick)

		// Nothing is added while the first copy is still queued.
		probe(3*timeoutTicks, 1, 7, pieceBytes)
		close(reading)
		synctest.Wait()
		require.Equal(t, len(received), 1)

		// A follower that has lost it gets another after each timeout.
		require.Equal(t, probe(2*timeoutTicks, 1, 7, pieceBytes), 3)
		// Later entries, those of another term and small ones do not wait.
		require.Equal(t, probe(2, 1, 8, pieceBytes), 4)
		require.Equal(t, probe(2, 2, 8, pieceBytes), 5)
		require.Equal(t, probe(2, 2, 8, 100), 7)
	})
}
