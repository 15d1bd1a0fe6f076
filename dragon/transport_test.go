// SPDX-License-Identifier: Apache-2.0

package dragon

import (
	"bytes"
	"context"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lni/dragonboat/v4/raftpb"

	"github.com/nervix-go/nervix/host/cluster/peer"
	"github.com/nervix-go/nervix/host/cluster/peer/peertest"
)

func TestAFollowerThatTakesNoEntries(t *testing.T) {
	// req: G-016 half: the transport; Dragonboat answers a heartbeat only after its own sync
	// req: G-018 half: the queue; a batch may have 64 MiB
	// req: G-019 half: progress is counted in bytes taken, not in answers
	synctest.Test(t, func(t *testing.T) {
		mesh := peertest.New(t)
		leader, follower := mesh.Start(1), mesh.Start(2)
		carrier := &transport{log: &Log{machine: newMachine(nil)}}
		carrier.network.Store(&leader)
		began, beats, ends := time.Now(), make(chan time.Duration, 1), make(chan time.Duration, 8)
		urgent := []raftpb.Message{
			{Type: raftpb.Heartbeat}, {Type: raftpb.HeartbeatResp}, {Type: raftpb.RequestVote}, {Type: raftpb.RequestVoteResp},
			{Type: raftpb.RequestPreVote}, {Type: raftpb.RequestPreVoteResp},
		}
		follower.Handle(votesOperation, func(_ context.Context, _ peer.Caller, s peer.Stream) {
			_, _ = io.CopyN(io.Discard, s, 8)
			var batch raftpb.MessageBatch
			if readFrame(s, &batch) == nil {
				if len(batch.Requests) != len(urgent) {
					t.Errorf("only %d of %d heartbeats and votes passed the entries", len(batch.Requests), len(urgent))
				}
				beats <- time.Since(began)
			}
		})
		follower.Handle(entriesOperation, func(ctx context.Context, _ peer.Caller, s peer.Stream) {
			_, _ = io.CopyN(io.Discard, s, 8)
			for time.Since(began) < 40*time.Second {
				time.Sleep(4 * time.Second)
				_, _ = io.CopyN(io.Discard, s, pieceBytes)
			}
			<-ctx.Done()
			ends <- time.Since(began)
		})
		c, _ := carrier.GetConnection(t.Context(), address(2))
		defer c.Close()
		for index := range uint64(20) {
			m := raftpb.Message{Type: raftpb.Replicate, LogIndex: index, Entries: []raftpb.Entry{{Cmd: make([]byte, 1<<20)}}}
			_ = c.SendMessageBatch(raftpb.MessageBatch{Requests: []raftpb.Message{m}})
		}
		if held := c.(*connection).entries.bytes.Load(); held > 17<<20 {
			t.Errorf("%d bytes wait", held)
		}
		_ = c.SendMessageBatch(raftpb.MessageBatch{Requests: urgent})
		if beat, end := <-beats, <-ends; beat != 0 || end != 45*time.Second {
			t.Errorf("the heartbeat came after %s; the stream that was slow for 40 s and then frozen ended after %s", beat, end)
		}
	})
}

func FuzzReadFrame(f *testing.F) {
	f.Add(frameOf(&raftpb.MessageBatch{SourceAddress: "n2.node", Requests: []raftpb.Message{{To: 1, From: 2, Entries: []raftpb.Entry{{Index: 3, Cmd: []byte("x")}}}}}))
	f.Add(frameOf(&raftpb.Chunk{Data: []byte("x"), Filepath: "f"}))
	f.Fuzz(func(_ *testing.T, b []byte) {
		_ = readFrame(bytes.NewReader(b), &raftpb.MessageBatch{})
		_ = readFrame(bytes.NewReader(b), &raftpb.Chunk{})
	})
}
