// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"context"
	"encoding/json"
	"slices"
	"sync/atomic"
	"time"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/cluster/peer"
	"github.com/nervix-go/nervix/host/engine/epochstore"
	"github.com/nervix-go/nervix/host/engine/grouping"
	"github.com/nervix-go/nervix/host/flow/epoch"
	"github.com/nervix-go/nervix/host/flow/epoch/driver"
	"github.com/nervix-go/nervix/host/flow/relay/remote"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/operator/runtime"
)

// closeEpochWait is how long a change waits for the open epochs. They can also be closed after it.
const closeEpochWait = 2 * time.Second

// epochsOperation carries the session of one shard with the coordinators in shard 0.
var epochsOperation = peer.Operation{Name: "engine.epochs", Class: peer.Relay, Slots: 8192}

// epochsRequest opens such a session.
type epochsRequest struct {
	Run   run
	Shard ident.Shard
}

// epochs is an execution's part in the epochs of its domain.
type epochs struct {
	*driver.Shard
	// service is set in shard 0 once the domain has had a group.
	service atomic.Pointer[driver.Service]
	// model is the revision of the definitions whose groups are configured, or 0 before the first.
	model atomic.Uint64
	// outputs is nil until then.
	outputs atomic.Pointer[groupOutputs]

	// following runs the session with the owner that shard 0 got at the revision followed. Both are
	// guarded by execution.changing.
	following *taskGroup
	followed  ident.Revision
	// grouping is that of the current topology, and is guarded likewise.
	grouping *grouping.Grouping
	// ungrouped has the components that are in none of its groups.
	ungrouped map[*instance]*component
}

func (e *epochs) enabled() bool { return e.model.Load() != 0 }

// DeferEpochs promises that Flush is called when the finite sources have ended. Views without readers
// that start from now on compute no results before that.
func (e *Engine) DeferEpochs() { e.epochsDeferred.Store(true) }

// configureEpochs assigns the components of a topology to their groups. It visits only those that the change
// can affect. The caller holds x.changing, and the lanes must not run meanwhile.
func (x *execution) configureEpochs(t *topology, change topologyChange) error {
	g, revised := grouping.Compute(grouping.Input{
		Outline: t.whole, Domain: t.domain, DefersInputs: defersInputs,
		FinalOnly: x.engine.epochsDeferred.Load(), Transient: x.engine.config.Transient,
	}, x.epochs.grouping)
	x.epochs.grouping = g
	groups := g.Groups

	var ports []*driver.Port
	assigned := make(map[*instance]bool)
	for _, c := range slices.Concat(t.running(revised), change.changed) {
		if !assigned[c.instance] {
			assigned[c.instance] = true
			ports = append(ports, c.epochs)
			x.epochs.assign(c)
		}
	}
	for _, old := range change.replaced {
		if !assigned[old.instance] { // it has stopped
			delete(x.epochs.ungrouped, old.instance)
			ports = append(ports, old.epochs)
			old.epochs.MarkOutside()
		}
	}
	if err := x.coordinate(t, groups); err != nil {
		return err
	}
	observed := slices.DeleteFunc(slices.Clone(groups), func(group *epoch.Group) bool {
		return !slices.Contains(group.Observers, t.shard)
	})
	x.epochs.Configure(groups, ports, observed...)
	x.epochs.outputs.Store(findGroupOutputs(g, x.epochs.ungrouped))
	x.epochs.model.Store(uint64(max(t.domain.Model, 1)))

	previous, home := x.epochs.following, t.domain.Shard(0)
	if x.epochs.HasGroups() && (previous == nil || x.epochs.followed != home.OwnerEpoch) {
		x.epochs.following, x.epochs.followed = x.newTaskGroup(x.tasks.ctx), home.OwnerEpoch
		if previous != nil {
			previous.stop()
		}
		x.epochs.following.spawn(func(ctx context.Context) { x.followEpochs(ctx, home.Owner()) })
	}
	return nil
}

// assign applies the current grouping to a component. Its port must be passed to the next Configure.
func (e *epochs) assign(c *component) {
	g, plan := e.grouping, c.plan
	inGroup := g.Has(plan)
	if inGroup {
		delete(e.ungrouped, c.instance)
	} else {
		e.ungrouped[c.instance] = c
	}
	c.delaysCommits.Store(g.SharesWriteLog(plan))
	if grouping.IsLookup(plan) {
		c.lookupInputs.Store(new(g.LookupInputs(plan)))
	}
	if !g.IsMember(plan) {
		c.epochs.MarkOutside()
	} else if g.Unchanged(plan) {
		c.epochs.MarkUnchanged()
	}

	for i, in := range c.inputs {
		outside := !inGroup && g.Awaited(plan.Inputs[i].Relay.Ref.Name)
		if !outside && !in.outside {
			continue
		}
		in.outside = outside
		for _, s := range *in.subscriptions.Load() {
			s.SetOutside(outside)
		}
	}
}

// coordinate runs the coordinators of the groups, if this is shard 0.
func (x *execution) coordinate(t *topology, groups []*epoch.Group) error {
	inRegion := t.groupsInRegion(groups)
	if service := x.epochs.service.Load(); service != nil {
		service.Configure(groups, inRegion...)
		return nil
	}
	if x.shard.Shard != 0 || len(groups) == 0 {
		return nil
	}
	records, writer, err := epochstore.Load(x.engine.config.Store, x.built)
	if err != nil {
		return err
	}
	service := driver.NewService(records, func(records map[string]epoch.Record, durable func()) {
		x.storeEpochs(writer, records, durable)
	})
	if x.region != nil {
		service.SyncRegion = x.region.Sync
	}
	service.Configure(groups, inRegion...)
	x.tasks.spawn(service.Run)
	x.epochs.service.Store(service)
	return nil
}

// storeEpochs implements driver.Store. A failure ends the execution instead of calling durable.
func (x *execution) storeEpochs(w *epochstore.Writer, records map[string]epoch.Record, durable func()) {
	if x.failed() != nil {
		return
	}
	touched, write := w.Prepare(records)
	x.save(touched, write, func(err error) {
		if err == nil {
			durable()
		} else if !x.ended() {
			x.stateFailed(err)
		}
	})
}

// followEpochs keeps the shard connected to the coordinators on a node until ctx ends.
func (x *execution) followEpochs(ctx context.Context, node ident.Node) {
	e, q := x.engine, epochsRequest{Run: runOf(x.built), Shard: x.shard.Shard}
	request, _ := json.Marshal(q) // it has only plain values
	refresh := func() { x.refreshProgress(ctx) }
	if service := x.epochs.service.Load(); service != nil {
		x.epochs.Follow(ctx, service.Connect(0), refresh)
		return
	}
	retry := osclock.Backoff{Min: time.Millisecond, Max: maxRedial}
	for osclock.Wait(ctx, retry.Next()) == nil {
		if node == e.config.Node {
			if session := e.connectEpochs(q, node); session != nil {
				x.epochs.Follow(ctx, session, refresh)
			}
		} else if stream, err := remote.Open(ctx, e.config.Network, node, epochsOperation, request); err == nil {
			x.epochs.FollowStream(ctx, stream, refresh)
		}
	}
}

// coordinating returns the execution of shard 0 in a run, or nil if this node has none.
func (e *Engine) coordinating(r run) *execution {
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, shard := range e.reconcilersLocked(r.Domain) {
		if x := shard.execution; x != nil && x.shard.Shard == 0 && runOf(x.built) == r && !x.ended() {
			return x
		}
	}
	return nil
}

// connectEpochs begins a session for the owner of a shard. It returns nil if that is not possible yet.
func (e *Engine) connectEpochs(q epochsRequest, from ident.Node) *driver.Session {
	x := e.coordinating(q.Run)
	if x == nil || x.epochs.service.Load() == nil || !x.current().ownedBy(q.Shard, from) {
		return nil
	}
	return x.epochs.service.Load().Connect(q.Shard)
}

func (e *Engine) serveEpochs(ctx context.Context, from peer.Caller, stream peer.Stream) {
	var q epochsRequest
	request, err := remote.ReadRequest(stream)
	if err != nil || json.Unmarshal(request, &q) != nil {
		return
	}
	session := e.connectEpochs(q, from.Node)
	if session == nil {
		remote.Reject(stream, errNotRunning(q.Run.Domain))
		return
	}
	defer context.AfterFunc(ctx, func() { _ = stream.Close() })()
	_ = remote.Accept(stream) // a broken stream ends the session
	session.Serve(stream)
}

// activity is that of the topology, and of the epochs that must still publish its changes. An update that
// arrives between the probes may have given work to an operator that was probed before.
func (x *execution) activity(t *topology) runtime.Activity {
	before := x.epochs.Activity()
	a := t.activity()
	after := x.epochs.Activity()
	moving := before.Moving || after.Moving || before.Updates != after.Updates
	return a | runtime.Moving.If(moving) | runtime.Busy.If(moving || before.Busy || after.Busy)
}

// closeEpochs publishes what the groups in scope have read, if they can, so that readers and sinks have it
// before the change.
func (p *pause) closeEpochs(ctx context.Context) {
	var names []ident.Name
	for ref := range p.scope.drained {
		names = append(names, ref.Name)
	}
	if len(names) == 0 {
		return
	}
	ctx, cancel := beforeDrain(ctx, closeEpochWait)
	defer cancel()
	for _, change := range p.changes {
		poll(ctx, change.x.epochs.Flush(names...))
	}
}

// beforeDrain returns the context of a step that a pause can do without.
func beforeDrain(ctx context.Context, wait time.Duration) (context.Context, context.CancelFunc) {
	return osclock.WithTimeout(ctx, partOf(ctx, wait))
}

// partOf shortens a wait so that most of the time of a pause is left for the drain.
func partOf(ctx context.Context, wait time.Duration) time.Duration {
	if deadline, ok := ctx.Deadline(); ok {
		return min(wait, time.Duration(deadline.UnixNano()-osclock.UTC().NS())/4)
	}
	return wait
}
