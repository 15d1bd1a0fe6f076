// SPDX-License-Identifier: Apache-2.0

package activity

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/nervix-go/nervix/host/cluster/peer"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/query"
)

var (
	listRequest = peer.Request[struct{}, []Status]{
		Operation: peer.Operation{Name: "activity.list", Class: peer.Control, Slots: 8}, MaxBytes: 64 << 20,
	}
	signalRequest = peer.Request[Signal, signalResult]{
		Operation: peer.Operation{Name: "activity.signal", Class: peer.Control, Slots: 8},
	}
)

// A Signal cancels the statement of a session, or terminates the session.
type Signal struct {
	ProcessID uint32
	Terminate bool
	// Sender must be the user of the session, unless Administrator is set.
	Sender        ident.Name
	Administrator bool
}

type signalResult struct{ Delivered, Denied bool }

func (r *Registry) servePeers() {
	listRequest.Serve(r.config.Network, func(context.Context, peer.Caller, struct{}) ([]Status, error) {
		return r.listLocal(), nil
	})
	countRequest.Serve(r.config.Network, func(_ context.Context, _ peer.Caller, c Connection) (Counts, error) {
		return r.connections.add(c, 0), nil
	})
	fenceRequest.Serve(r.config.Network, func(_ context.Context, _ peer.Caller, holder ident.Reference) (bool, error) {
		return r.fences.has(holder), nil
	})
	signalRequest.Serve(r.config.Network, func(_ context.Context, _ peer.Caller, s Signal) (signalResult, error) {
		return r.signalLocal(s), nil
	})
}

func (r *Registry) peers() []ident.Node {
	if r.config.Network == nil {
		return nil
	}
	return r.config.Peers()
}

// List returns the sessions of all users on all nodes that are up, by process ID. It fails if one of
// those nodes does not respond.
func (r *Registry) List(ctx context.Context) ([]Status, error) {
	peers := r.peers()
	lists, errs := make([][]Status, len(peers)), make([]error, len(peers))
	var calls sync.WaitGroup
	for i, node := range peers {
		calls.Go(func() { lists[i], errs[i] = listRequest.Call(ctx, r.config.Network, node, struct{}{}) })
	}
	calls.Wait()
	all := r.listLocal()
	for i, node := range peers {
		if errs[i] != nil {
			return nil, peerError(ctx, node, errs[i])
		}
		all = append(all, lists[i]...)
	}
	slices.SortFunc(all, func(a, b Status) int { return cmp.Compare(a.ProcessID, b.ProcessID) })
	return all, nil
}

// Local returns the status of a session of this node, or the zero value.
func (r *Registry) Local(processID uint32) Status {
	r.mu.Lock()
	s := r.sessions[processID]
	r.mu.Unlock()
	if s == nil {
		return Status{}
	}
	return s.currentStatus()
}

func (r *Registry) listLocal() (list []Status) {
	r.mu.Lock()
	sessions := slices.Collect(maps.Values(r.sessions))
	r.mu.Unlock()
	for _, s := range sessions {
		list = append(list, s.currentStatus())
	}
	return list
}

// Send delivers a signal on any node, without waiting for its effect. It returns false if the session
// does not exist or cannot be interrupted, and fails with fault.UserDenied if the sender may not do that.
func (r *Registry) Send(ctx context.Context, s Signal) (delivered bool, err error) {
	result := r.signalLocal(s)
	for _, node := range r.peers() {
		if result != (signalResult{}) || !IssuedBy(s.ProcessID, node) {
			continue
		}
		result, err = signalRequest.Call(ctx, r.config.Network, node, s)
		if err != nil {
			return false, peerError(ctx, node, err)
		}
	}
	if result.Denied {
		return false, query.NewError(fault.UserDenied, fmt.Sprintf("session %d belongs to another user", s.ProcessID),
			"only administrators can cancel or terminate the sessions of other users")
	}
	return result.Delivered, nil
}

// Terminate ends a session of this node, if that exists and can be ended.
func (r *Registry) Terminate(processID uint32, cause error) {
	r.mu.Lock()
	target := r.sessions[processID]
	r.mu.Unlock()
	if target != nil && target.client.Terminate != nil {
		target.client.Terminate(cause)
	}
}

func (r *Registry) signalLocal(s Signal) signalResult {
	r.mu.Lock()
	target := r.sessions[s.ProcessID]
	r.mu.Unlock()
	switch {
	case target == nil:
		return signalResult{}
	case !s.Administrator && target.client.User != s.Sender:
		return signalResult{Denied: true}
	case s.Terminate && target.client.Terminate != nil:
		target.client.Terminate(query.NewError(fault.SessionOver,
			"the session was terminated by user "+string(s.Sender), "connect again"))
	case target.client.Cancel != nil:
		target.client.Cancel(query.NewError(fault.QueryCancelled,
			"the statement was cancelled by user "+string(s.Sender), "ask that user before you run it again"))
	default:
		return signalResult{}
	}
	return signalResult{Delivered: true}
}

// peerError names the node that has not responded, also if the statement was cancelled or timed out meanwhile.
func peerError(ctx context.Context, node ident.Node, err error) error {
	const hint = "try again; a node is left out once SHOW CLUSTER STATUS shows it as down"
	cause := context.Cause(ctx)
	if cause == nil {
		message := "cannot reach the sessions of node " + node.String() + ": " + err.Error()
		return query.NewError(fault.ClusterOwnerAway, message, hint)
	}
	if ended, ok := cause.(*query.Error); ok && ended.Diagnostics[0].Code == fault.QueryCancelled {
		message := ended.Diagnostics[0].Message + " while it waited for node " + node.String()
		return query.NewError(fault.QueryCancelled, message, hint)
	}
	return cause
}
