// SPDX-License-Identifier: Apache-2.0

package dragon

import (
	"encoding/binary"
	"io"
	"sync"
	"time"

	"github.com/lni/dragonboat/v4/raftpb"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/cluster/peer"
	"github.com/nervix-go/nervix/host/kernel/ident"
)

const (
	reachedTopic       = "raft.reached"
	reachedEvery       = 250 * time.Millisecond
	workerReachedEvery = time.Second
)

// reached remembers how far the log of each other node has been, to know a folder that was rolled back. In Raft only the leader has that, and
// only for its term.
type reached struct {
	mu sync.Mutex
	by map[ident.Node]ident.Revision
}

func (r *reached) hear(from peer.Caller, payload []byte) {
	if len(payload) < 8 {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.by == nil {
		r.by = map[ident.Node]ident.Revision{}
	}
	r.by[from.Node] = max(r.by[from.Node], ident.Revision(binary.LittleEndian.Uint64(payload)))
}

func (r *reached) of(n ident.Node) ident.Revision {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.by[n]
}

// tellReached tells what is both committed and stored here, which no leader can take back.
func (l *Log) tellReached(n peer.Network) {
	interval := reachedEvery
	if l.worker {
		interval = workerReachedEvery
	}
	osclock.Every(l.ctx, interval, func() {
		s := l.State()
		payload := binary.LittleEndian.AppendUint64(nil, uint64(min(s.Revision, l.Stored())))
		for id, node := range s.Nodes {
			if id != l.self && !node.Worker { // a worker never leads, so it fills no gaps
				n.Send(id, reachedTopic, payload)
			}
		}
	})
}

// remind begins a stream with what its receiver has told, before any entry can fill a gap. Raft ignores the message.
func (t *transport) remind(to ident.Node, stream io.Writer) error {
	m := raftpb.Message{Type: raftpb.NoOP, To: uint64(to), Commit: uint64(t.reached.of(to))}
	if m.Commit == 0 {
		return nil
	}
	_, err := stream.Write(frameOf(t.batchOf(m)))
	return err
}
