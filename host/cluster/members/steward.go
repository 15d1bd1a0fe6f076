// SPDX-License-Identifier: Apache-2.0

// Package members decides who belongs to a cluster: invites, admission, promotion and DROP NODE.
//
// The committed state says who is a member. The Controller of the leader makes Raft's own membership follow it, one change at a time and always
// from what is committed, so a change that was cut off anywhere is finished by the next leader.
package members

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/osclock"
	"github.com/nervix-go/nervix/host/peer"
	"github.com/nervix-go/nervix/host/registry"
	"github.com/nervix-go/nervix/host/registry/stored"
)

// Log is the replicated log with its membership; dragon.Log explains the methods.
type Log interface {
	State() *registry.State
	Watch(func(*registry.State)) (stop func())
	Read(context.Context) (*registry.State, error)
	Propose(ctx context.Context, entry []byte) (registry.Result, error)
	Leadership() (leader ident.Node, term uint64, changed <-chan struct{})
	Members(context.Context) (roles map[ident.Node]registry.Role, version uint64, err error)
	AddLearner(ctx context.Context, n ident.Node, version uint64) error
	Promote(ctx context.Context, n ident.Node, version uint64) error
	Remove(ctx context.Context, n ident.Node, version uint64) error
}

// retryEvery is how often a leader tries again what failed or had to wait.
const retryEvery = time.Second

var (
	// caughtUp is answered by a node that has applied everything that was committed when it was asked.
	caughtUp = peer.Request[struct{}, struct{}]{Operation: peer.Operation{Name: "members.caught_up", Class: peer.Control}, Timeout: 2 * time.Second}
	// runs is answered by any process of a node, with or without a quorum.
	runs = peer.Request[struct{}, struct{}]{Operation: peer.Operation{Name: "members.runs", Class: peer.Control}, Timeout: time.Second}
)

// Controller keeps the membership of one node's log while that node leads, and answers the stewards of the others.
type Controller struct {
	self    ident.Node
	log     Log
	network peer.Network
	logger  *slog.Logger
	cancel  context.CancelFunc
	done    sync.WaitGroup
}

// Start runs a steward until Close.
func Start(self ident.Node, log Log, network peer.Network, logger *slog.Logger) *Controller {
	caughtUp.Serve(network, func(ctx context.Context, _ peer.Caller, none struct{}) (struct{}, error) {
		_, err := log.Read(ctx)
		return none, err
	})
	runs.Serve(network, func(_ context.Context, _ peer.Caller, none struct{}) (struct{}, error) { return none, nil })
	ctx, cancel := context.WithCancel(context.Background())
	s := &Controller{self: self, log: log, network: network, logger: logger, cancel: cancel}
	s.done.Go(func() { s.run(ctx) })
	return s
}

// Close stops the steward and waits for it.
func (s *Controller) Close() {
	s.cancel()
	s.done.Wait()
}

func (s *Controller) run(ctx context.Context) {
	nodes, stop := Changes(s.log)
	defer stop()
	for ctx.Err() == nil {
		leader, _, elected := s.log.Leadership()
		if leader == s.self {
			changed, err := s.step(ctx)
			if err != nil {
				s.logger.Debug("the membership is looked at again", "error", err)
			} else if changed {
				continue
			}
		}
		rest, cancel := osclock.WithTimeout(ctx, retryEvery)
		select {
		case <-rest.Done():
		case <-elected:
		case <-nodes:
		}
		cancel()
	}
}

// step makes at most one change.
func (s *Controller) step(ctx context.Context) (changed bool, err error) {
	ctx, cancel := osclock.WithTimeout(ctx, peer.DefaultTimeout)
	defer cancel()
	raft, version, err := s.log.Members(ctx)
	if err != nil {
		return false, err
	}
	state := s.log.State()
	for id := range raft {
		if state.Dropped(id) {
			s.logger.Info("a node was dropped", "node", id.String())
			return true, s.log.Remove(ctx, id, version)
		}
	}
	for _, id := range state.NodeIDs() {
		switch role, member := raft[id]; {
		case !member:
			s.logger.Info("a node joins as a learner", "node", id.String(), "link", state.Nodes[id].Link)
			return true, s.log.AddLearner(ctx, id, version)
		case role == registry.Voter && state.Nodes[id].Role == registry.Learner:
			s.logger.Info("a node has become a voter", "node", id.String())
			_, err := s.log.Propose(ctx, entry(&registry.PromoteNode{Node: id}))
			return true, err
		}
	}
	if learners, needed := Candidates(state); learners != nil {
		if ready := s.ready(ctx, learners); len(ready) >= needed {
			return true, s.log.Promote(ctx, ready[0], version)
		}
	}
	return false, nil
}

// ready keeps the learners that have caught up.
func (s *Controller) ready(ctx context.Context, learners []ident.Node) []ident.Node {
	var asked sync.WaitGroup
	for i, id := range learners {
		asked.Go(func() {
			if _, err := caughtUp.Call(ctx, s.network, id, struct{}{}); err != nil {
				learners[i] = 0
			}
		})
	}
	asked.Wait()
	return slices.DeleteFunc(learners, func(id ident.Node) bool { return id == 0 })
}

// PlanDrop gives the entry that drops a node, or `cluster.node_alive`. Of a node that has just ended it waits until the probes agree.
func (s *Controller) PlanDrop(ctx context.Context, id ident.Node, probes peer.Liveness) (*registry.DropNode, error) {
	drop := &registry.DropNode{Node: id, Incarnation: s.log.State().Nodes[id].Incarnation}
	for patience := osclock.After(3 * runs.Timeout); id != s.self && patience.Left() > 0; {
		if _, err := runs.Call(ctx, s.network, id, struct{}{}); err == nil {
			break
		}
		if err := osclock.Wait(ctx, runs.Timeout/10); err != nil {
			return nil, err
		}
		if probes == nil || !probes.Health(id).Up {
			return drop, nil
		}
	}
	return nil, fault.New(fault.ClusterNodeAlive, "DROP NODE", ident.Ref{}, "node "+id.String()+" runs", nil)
}

func entry(b registry.Body) []byte {
	return stored.EncodeCommand(&registry.Command{UTC: osclock.UTC(), Body: b})
}
