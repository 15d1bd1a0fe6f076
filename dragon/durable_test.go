// SPDX-License-Identifier: Apache-2.0

package dragon

import (
	"bytes"
	"context"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/lni/dragonboat/v4/raftpb"

	"github.com/nervix-go/nervix/host/cluster/peer"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/registry"
)

// tapped shows each message as it leaves a node.
type tapped struct {
	peer.Network
	peer.Stream
	see func(raftpb.Message)
}

func (t tapped) Open(ctx context.Context, to ident.Node, op peer.Operation) (_ peer.Stream, err error) {
	t.Stream, err = t.Network.Open(ctx, to, op)
	return t, err
}

func (t tapped) Write(b []byte) (int, error) {
	var batch raftpb.MessageBatch
	if readFrame(bytes.NewReader(b), &batch) == nil {
		for _, m := range batch.Requests {
			t.see(m)
		}
	}
	return t.Stream.Write(b)
}

func TestASoleVoterTellsNoCommitBeforeItHasStoredTheEntry(t *testing.T) {
	c := newCluster(t, 1)
	voter := c.logs[1]
	var seen, early atomic.Int32
	voter.transport.network.Store(new(peer.Network(tapped{Network: *voter.transport.network.Load(), see: func(m raftpb.Message) {
		seen.Add(1)
		if m.Commit > uint64(voter.Stored()) {
			early.Add(1)
		}
	}})))
	c.join(1)
	for range 25 {
		c.commit(2, &registry.ObserveClock{})
	}
	if early.Load() > 0 || seen.Load() == 0 {
		t.Errorf("%d of %d messages committed what a crash would have taken back", early.Load(), seen.Load())
	}
}

func TestAnOldCopyIsKnownUnderAnotherLeader(t *testing.T) {
	c := newCluster(t, 3)
	c.stop(3)
	log, copied := filepath.Join(c.dir, "n3"), filepath.Join(c.dir, "copy")
	c.check(os.CopyFS(copied, os.DirFS(log)))
	c.start(3) // unannounced, as if the copy were of the running node
	at := c.commit(3, domain("d", 1)).Revision
	c.await("both have heard it", func() bool { return min(c.logs[1].transport.reached.of(3), c.logs[2].transport.reached.of(3)) >= at })
	c.stop(3)
	c.read(1)
	c.check(c.logs[1].Resign(c.ctx, 2))
	c.read(2)
	c.check(c.logs[2].Resign(c.ctx, 1))
	c.check(os.RemoveAll(log))
	c.check(os.Rename(copied, log))
	c.start(3)
	c.await("the end", func() bool { return len(c.fatal) > 0 })
	if err := <-c.fatal; !fault.Has(err, fault.ClusterRetired) || !strings.Contains(err.Error(), "had confirmed") {
		t.Error(err)
	}
}
