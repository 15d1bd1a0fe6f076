// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"cmp"
	"context"
	"slices"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/cluster/peer"
	"github.com/nervix-go/nervix/host/engine/epochpin"
	"github.com/nervix-go/nervix/host/engine/lifecycle"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/operator"
	"github.com/nervix-go/nervix/host/operator/upstream"
	"github.com/nervix-go/nervix/host/registry"
	"github.com/nervix-go/nervix/host/storage/state"
)

// domainState is what the shards of one domain share on this node. Engine.mu guards it.
type domainState struct {
	reconcilers []*reconciler
	committed   *registry.Domain // nil once it is dropped
	wiring      wiring           // of committed

	// installing holds a token while installDomain works. It guards installed and installedAt.
	installing  chan struct{}
	installed   *registry.Domain
	installedAt ident.Revision

	// streams belongs to the generation streamsOf.
	streams   *upstream.Streams
	streamsOf run
	// traffic has the totals that the domain's shards had stored when its layout last changed.
	traffic map[state.Edge]state.Traffic

	relocation *relocation // the last that this node took part in

	// restarting is the last run that this node has asked to restart, after waiting for backoff.
	restarting     run
	backoff        osclock.Backoff
	restartedUntil osclock.Deadline // a restart before this doubles the backoff
}

// run identifies one attempt of one generation of a domain. It is part of the peer protocol.
type run struct {
	Domain     ident.Domain
	Created    ident.Revision
	Generation ident.Generation
	Attempt    uint64
}

func runOf(d *registry.Domain) run { return run{d.Name, d.Created, d.Generation, d.Attempt} }

// continuesIn reports whether a revision of the domain, which may be nil, is still in this run.
func (r run) continuesIn(d *registry.Domain) bool {
	return d != nil && d.Status == registry.Running && runOf(d) == r
}

func (e *Engine) revision() ident.Revision {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.mu.revision
}

// committed returns the newest revision of a domain that was passed to Install, or nil.
func (e *Engine) committed(domain ident.Domain) *registry.Domain {
	e.mu.Lock()
	defer e.mu.Unlock()
	if ds := e.mu.domains[domain]; ds != nil {
		return ds.committed
	}
	return nil
}

// reconcilersLocked returns the reconcilers of all shards of a domain, whichever nodes own them.
func (e *Engine) reconcilersLocked(domain ident.Domain) []*reconciler {
	if ds := e.mu.domains[domain]; ds != nil {
		return ds.reconcilers
	}
	return nil
}

// executionsOf returns the executions of a domain on this node. There is at most one for each shard.
func (e *Engine) executionsOf(domain ident.Domain) (all []*execution) {
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, r := range e.reconcilersLocked(domain) {
		if r.execution != nil {
			all = append(all, r.execution)
		}
	}
	return all
}

// executionsIn returns the executions of a run on this node that have not ended.
func (e *Engine) executionsIn(r run) []*execution {
	return slices.DeleteFunc(e.executionsOf(r.Domain), func(x *execution) bool { return runOf(x.built) != r || x.ended() })
}

// execution returns an execution of a domain, or nil if no shard of it runs here.
func (e *Engine) execution(domain ident.Domain) *execution {
	if all := e.executionsOf(domain); len(all) > 0 {
		return all[0]
	}
	return nil
}

// components returns the subtasks of an operator that run on this node.
func (e *Engine) components(ref ident.Ref) (all []*component) {
	for _, x := range e.executionsOf(ref.Domain) {
		all = append(all, x.current().byRef.At(ref)...)
	}
	return all
}

// streamsOf returns what this node knows about the streams of a domain's generation.
func (e *Engine) streamsOf(d *registry.Domain) *upstream.Streams {
	e.mu.Lock()
	defer e.mu.Unlock()
	ds := cmp.Or(e.mu.domains[d.Name], &domainState{})
	generation := run{Domain: d.Name, Created: d.Created, Generation: d.Generation}
	if ds.streamsOf != generation {
		ds.streams, ds.streamsOf = new(upstream.Streams), generation
	}
	return ds.streams
}

// installDomain does the part of an installation that concerns the whole domain: it installs the clock
// and deletes unreachable state. Every reconciler calls it once it has stopped what the revision stops.
// It first waits until the other shards on this node have done so too. Their draining rows still need
// the old clock, and an operator must not start in one shard while it runs in another.
func (r *reconciler) installDomain(a lifecycle.Action) {
	e, ds, name, revision := r.engine, r.domain, r.shard.Domain, a.State.Revision
	e.mu.Lock()
	r.cleared, r.clearedAt = a.Domain, revision
	e.broadcastLocked()
	e.mu.Unlock()
	blocks := func(other *reconciler) bool {
		active := other.execution != nil || other.machine.Phase() == lifecycle.Building
		return active && other.clearedAt < revision && other.cleared != a.Domain
	}
	if e.await(e.ctx, func() bool { return !slices.ContainsFunc(ds.reconcilers, blocks) }) != nil {
		return
	}

	ds.installing <- struct{}{}
	defer func() { <-ds.installing }()
	previous := ds.installed
	if revision <= ds.installedAt || previous == a.Domain && previous != nil {
		return
	}
	ds.installed, ds.installedAt = a.Domain, revision
	if previous != nil {
		running := func(ref ident.Ref) operator.Stateful {
			if all := e.components(ref); len(all) == 1 && !all[0].task.Subtask.Parallel() {
				return all[0].stateful()
			}
			return nil
		}
		for b := range e.backends {
			b.Collect(previous, a.State, running)
		}
		e.positions.DeleteDropped(previous, a.Domain)
	}
	if a.Domain != nil {
		e.config.Clocks.InstallDomain(name, new(a.Domain.Clock()), revision)
		return
	}
	e.config.Clocks.InstallDomain(name, nil, revision)
	e.mu.Lock()
	defer e.mu.Unlock()
	e.graphs.Forget(name)
	delete(e.mu.failures, name)
}

// callOwner calls the handler of a request on a node, which may be this one.
func callOwner[Q, A any](
	ctx context.Context, e *Engine, node ident.Node, r peer.Request[Q, A],
	handle func(*Engine, context.Context, Q) (A, error), q Q,
) (A, error) {
	if node == e.config.Node {
		return handle(e, ctx, q)
	}
	return r.Call(ctx, e.config.Network, node, q)
}

// serve handles a request of other nodes.
func serve[Q, A any](e *Engine, r peer.Request[Q, A], handle func(*Engine, context.Context, Q) (A, error)) {
	r.Serve(e.config.Network, func(ctx context.Context, _ peer.Caller, q Q) (A, error) { return handle(e, ctx, q) })
}

// servePeers handles the requests that the engines of a cluster send each other.
func (e *Engine) servePeers() {
	e.config.Network.Handle(channelOperation, e.serveChannel)
	e.config.Network.Handle(tapOperation, e.serveTap)
	e.config.Network.Handle(epochsOperation, e.serveEpochs)
	serve(e, epochpin.Request, (*Engine).answerPin)
	serve(e, activityRequest, (*Engine).answerActivity)
	serve(e, passRequest, (*Engine).answerPass)
	serve(e, orphansRequest, (*Engine).answerOrphans)
	serve(e, deliveredRequest, (*Engine).answerDelivered)
	serve(e, progressRequest, (*Engine).answerProgress)
	e.config.Network.Handle(commitOperation, e.serveCommit)
	e.config.Network.Handle(largeCommitOperation, e.serveCommit)
	serve(e, outOfSpaceRequest, (*Engine).answerOutOfSpace)
	serve(e, publishedRequest, (*Engine).answerPublished)
	serve(e, knownLettersRequest, (*Engine).answerKnownLetters)
	serve(e, changeLettersRequest, (*Engine).answerChangeLetters)
	serve(e, entriesRequest, (*Engine).answerEntries)
	serve(e, positionsRequest, (*Engine).answerPositions)
}
