// SPDX-License-Identifier: Apache-2.0

package remote

import (
	"context"
	"errors"
	"sync"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/registry"
)

var restartRPC = rpc[restartRequest, nothing]{"restart", (*Node).admitRestart}

type restartRequest struct {
	Domain ident.Domain
	Term   uint64
}

var errLeaderChanged = errors.New("the leader has changed")

// A sinkCorrection is one attempt at a change with operator.Change.CorrectsSinks.
//
// A hold ends with the execution that it has paused, and the next execution would write to the sinks
// again. So an owner announces a restart, and the leader puts the two in order. If the restart is first,
// the pause is repeated. If the pause is first, the restart waits until the outcome is in the log.
type sinkCorrection struct {
	// order runs for whichever is first. The pause sets committing.
	order      sync.Once
	committing bool
	ended      chan struct{}
}

// holdAcrossRestarts is hold for a sinkCorrection. The caller has the lock of the domain.
func (t *term) holdAcrossRestarts(ctx context.Context, request holdRequest) (resume func(), _ error) {
	for {
		c := &sinkCorrection{ended: make(chan struct{})}
		t.corrections.Store(request.Domain, c)
		end := func() {
			t.corrections.Delete(request.Domain)
			close(c.ended)
		}
		held, err := t.hold(ctx, (*registry.Domain).Owners, request)
		if err != nil {
			end()
			return nil, err
		}
		resume = func() {
			end() // first, because Resume waits until the owner runs again
			held.Resume()
		}
		c.order.Do(func() { c.committing = true })
		if c.committing {
			return resume, nil
		}
		resume()
	}
}

// AnnounceRestart implements engine.Config.AnnounceRestart. It makes one attempt.
func (n *Node) AnnounceRestart(ctx context.Context, domain ident.Domain) (*registry.State, error) {
	leader, number, _ := n.cfg.Log.Leadership()
	if leader == 0 {
		return nil, errLeaderChanged
	}
	sameTerm := func() bool {
		_, now, _ := n.cfg.Log.Leadership()
		return now == number
	}
	if _, err := restartRPC.call(ctx, n, leader, restartRequest{domain, number}, sameTerm); err != nil {
		return nil, err
	}
	// A change of an earlier term is in this read, or will never be committed.
	s, err := n.cfg.Log.Read(ctx)
	if err == nil && !sameTerm() {
		return nil, errLeaderChanged
	}
	return s, err
}

// admitRestart runs on the leader. It returns once no change relies on an earlier pause of the domain.
func (n *Node) admitRestart(ctx context.Context, request restartRequest) (nothing, error) {
	if leader, number, _ := n.cfg.Log.Leadership(); leader != n.self || number != request.Term {
		return nothing{}, errLeaderChanged
	}
	t := n.term.Load()
	if t == nil || t.number != request.Term { // it has made no change yet
		return nothing{}, nil
	}
	found, ok := t.corrections.Load(request.Domain)
	if !ok {
		return nothing{}, nil
	}
	c := found.(*sinkCorrection)
	c.order.Do(func() {})
	if !c.committing {
		return nothing{}, nil
	}
	return nothing{}, await(ctx, c.ended)
}
