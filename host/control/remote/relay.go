// SPDX-License-Identifier: Apache-2.0

package remote

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/nervix-go/nervix/host/control"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/osclock"
)

const (
	// leaderPatience is how long a change waits for a leader that answers.
	leaderPatience = 15 * time.Second
	// readPatience is how long a read waits for a quorum before it is answered from what this node has.
	readPatience = time.Second
)

var execute = question[control.Request, executed]{"execute", (*Node).execute}

// executed is what the node that was taken for the leader says. Without an Outcome it does not lead, or no longer.
type executed struct {
	Outcome  *control.Outcome
	Begun    bool           // it may have proposed something
	Revision ident.Revision // has every effect of the Outcome
}

// Execute implements control.Cluster.
func (n *Node) Execute(ctx context.Context, req control.Request) (control.Outcome, error) {
	doubt := n.doubts.has(req.Reference)
	heard := osclock.Mono()
	patient := func() bool { return osclock.Mono().Sub(heard) < leaderPatience }
	for ; patient() && ctx.Err() == nil && n.ctx.Err() == nil; _ = osclock.Wait(ctx, glance) {
		leader, term, _ := n.cfg.Log.Leadership()
		if leader == 0 {
			continue
		}
		sent := osclock.Mono()
		got, err := execute.ask(ctx, n, leader, req, func() bool {
			if now := osclock.Mono(); now.Sub(sent) > leaderPatience/3 && n.cfg.Liveness.Health(leader).Up {
				heard = now // a long command, not a long search
			}
			_, now, _ := n.cfg.Log.Leadership()
			return now == term && patient()
		})
		if got.Outcome != nil {
			own, cancel := osclock.WithTimeout(ctx, leaderPatience)
			_ = n.control.Applied(own, got.Revision) // the outcome is true even if this node is cut off now
			cancel()
			return *got.Outcome, nil
		}
		doubt = doubt || got.Begun || err != nil && !unseen(err)
	}
	err := n.leaderless(patient())
	if doubt {
		n.doubts.add(req.Reference)
		err = fault.New(fault.ControlUncertain, "remote.Execute", ident.Ref{}, "", err)
	}
	return control.Outcome{}, err
}

func (n *Node) leaderless(early bool) error {
	if early {
		return fault.New(fault.ControlClosed, "remote.Execute", ident.Ref{}, "the node is stopping", nil)
	}
	text := fmt.Sprintf("node %s has reached no leader for %v", n.self, leaderPatience)
	var silent []string
	for _, id := range n.cfg.Log.State().NodeIDs() {
		if !n.cfg.Liveness.Health(id).Up {
			silent = append(silent, id.String())
		}
	}
	if len(silent) > 0 {
		text += "; unavailable: " + strings.Join(silent, ", ")
	}
	return fault.New(fault.ControlUnavailable, "remote.Execute", ident.Ref{}, text, nil)
}

// execute runs a change on the leader.
func (n *Node) execute(ctx context.Context, req control.Request) (executed, error) {
	t := n.term.Load()
	if t == nil || !t.lasts() {
		return executed{}, nil
	}
	out := t.control.Execute(ctx, req)
	// What is not committed was judged by the state of this node, which is worth nothing if another has led meanwhile.
	if _, kept := n.cfg.Log.State().Execution(req.Reference); !kept || out.Disposition != control.Completed {
		if _, err := n.cfg.Log.Read(t.ctx); err != nil || !t.lasts() || ctx.Err() != nil {
			return executed{Begun: true}, nil
		}
	}
	return executed{Outcome: &out, Revision: n.cfg.Log.State().Revision}, nil
}

// CatchUp implements control.Cluster.
func (n *Node) CatchUp(ctx context.Context) {
	ctx, cancel := osclock.WithTimeout(ctx, readPatience)
	defer cancel()
	_, _ = n.cfg.Log.Read(ctx)
}

// doubts are the latest references that some leader may have taken without an answer. Clients repeat them, and must not be told then that nothing
// was stored.
type doubts struct {
	mu         sync.Mutex
	young, old map[ident.Reference]bool
}

const doubtsKept = 1 << 14

func (d *doubts) add(r ident.Reference) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.young == nil || len(d.young) == doubtsKept {
		d.old, d.young = d.young, map[ident.Reference]bool{}
	}
	d.young[r] = true
}

func (d *doubts) has(r ident.Reference) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.young[r] || d.old[r]
}
