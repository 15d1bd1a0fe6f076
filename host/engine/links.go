// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/cluster/peer"
	"github.com/nervix-go/nervix/host/flow/relay/remote"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/observe/describe"
	"github.com/nervix-go/nervix/host/operator/runtime"
	"github.com/nervix-go/nervix/host/registry"
)

const (
	// openWait is how long a request to open a link waits for the receiver to reach the same wiring.
	openWait = 2 * time.Second
	// maxRedial is the longest wait between two attempts to open a link.
	maxRedial = 250 * time.Millisecond
	// restartMemory is how long a domain must run for its next restart to have the least backoff.
	restartMemory = 30 * time.Second
)

var errMoved = errors.New("the route has changed")

// channelOperation carries the batches of one link. A shuffle between 64 subtasks needs thousands.
var channelOperation = peer.Operation{Name: "relay.channel", Class: peer.Relay, Slots: 8192}

// linkRequest opens a link. The receiver applies Revision first.
type linkRequest struct {
	Domain   ident.Domain
	Revision ident.Revision
	Wiring   wiring
	Link     link
}

// lingering has the ends of links that no topology has any more. They still carry acknowledgements.
type lingering struct {
	mu      sync.Mutex
	outlets []remote.Outlet
	inlets  []*remote.Inlet
}

// wireLinks creates the ends of the links of next, and keeps those of previous that still apply. The
// consumers of the shard must be subscribed.
func (x *execution) wireLinks(previous, next *topology, links map[link]bool) {
	next.outlets, next.inlets = make(map[link]remote.Outlet), make(map[link]*remote.Inlet)
	for l := range links {
		if l.From == next.shard {
			if next.outlets[l] = previous.outlets[l]; next.outlets[l] == nil {
				next.outlets[l] = x.newOutlet(next, l)
			}
		} else if next.inlets[l] = previous.inlets[l]; next.inlets[l] == nil {
			next.inlets[l] = remote.NewInlet(remote.InletConfig{
				Relay: next.relays.At(l.target()).Owner, Format: formatOf(next.graph.Relay(l.Relay)),
				Partitions: runtime.Partitions(x.exec), Streams: x.hub.Streams, Alloc: x.alloc,
				Log: x.engine.config.Log, Guard: x.guarded,
			})
		}
	}
}

// retireLinks ends the links of previous that next lacks.
func (x *execution) retireLinks(previous, next *topology) {
	var outlets []remote.Outlet
	var inlets []*remote.Inlet
	for l, out := range previous.outlets {
		if next.outlets[l] == nil {
			out.Retire(errMoved)
			outlets = append(outlets, out)
		}
	}
	for l, in := range previous.inlets {
		if next.inlets[l] == nil {
			in.Retire()
			inlets = append(inlets, in)
		}
	}
	x.lingering.mu.Lock()
	defer x.lingering.mu.Unlock()
	x.lingering.outlets, x.lingering.inlets = append(x.lingering.outlets, outlets...), append(x.lingering.inlets, inlets...)
}

// checkRetired returns an error if a link that is not among links has rows to send. Failing them would
// let later rows overtake them on the new route, unless next lacks their relay.
func (t *topology) checkRetired(next *model.Graph, links map[link]bool) error {
	for l, out := range t.outlets {
		if !links[l] && l.Side != detachedInbox && next.Relay(l.Relay) != nil && out.Status().Moving() {
			return fmt.Errorf("the route of RELAY %s changes while rows are on it", l.Relay)
		}
	}
	return nil
}

func (x *execution) newOutlet(t *topology, l link) (out remote.Outlet) {
	e, from, attached := x.engine, t.relays.At(l.source()), l.Side != detachedInbox
	node := t.domain.Shard(l.To).Owner()
	wanted := func() bool { return x.current().outlets[l] == out }
	if node == e.config.Node {
		return remote.NewBridge(from.Owner, attached, func(ctx context.Context) (in *remote.Inlet, err error) {
			err = e.await(ctx, func() bool {
				_, in = e.inletLocked(x.shard.Domain, x.current().wiring, l)
				return in != nil || !wanted()
			})
			if in == nil {
				err = cmp.Or(err, errMoved)
			}
			return in, err
		})
	}
	return remote.NewSender(remote.SenderConfig{
		Relay: from.Owner, Encoder: from.encoder, Attached: attached, Streams: x.hub.Streams, Guard: x.guarded,
		Dial:    func(ctx context.Context) (peer.Stream, error) { return x.dial(ctx, node, l, wanted) },
		Dropped: func(ctx context.Context) bool { return x.relayDropped(ctx, l.Relay) },
		Broken: func(err error) {
			if attached || wanted() {
				x.restart(fmt.Sprintf("the channel of RELAY %s to node %s broke: %v", l.Relay, node, err))
			}
		},
	})
}

// relayDropped reports whether a relay no longer exists. The receiver of a link may install that change
// first, and break the channel with the rows of an abandoned emitter. So if the execution is paused for
// such a change, relayDropped waits for its outcome.
func (x *execution) relayDropped(ctx context.Context, relay ident.Name) bool {
	poll(ctx, func() bool {
		change := x.quiesced.Load()
		return change == nil || change.to.Relay(relay) != nil
	})
	return x.current().graph.Relay(relay) == nil
}

// dial opens the stream of a link. Until then the rows wait in their relay, so a receiver that is
// missing or behind causes only backpressure.
func (x *execution) dial(ctx context.Context, node ident.Node, l link, wanted func() bool) (peer.Stream, error) {
	e, warnAt := x.engine, osclock.After(maxBackoff)
	retry := osclock.Backoff{Min: time.Millisecond, Max: maxRedial}
	for wanted() {
		t := x.current()
		request, _ := json.Marshal(linkRequest{x.shard.Domain, e.revision(), t.wiring, l}) // it has only plain values
		stream, err := remote.Open(ctx, e.config.Network, node, channelOperation, request)
		if err == nil {
			return stream, nil
		}
		if osclock.Wait(ctx, retry.Next()) != nil {
			return nil, err
		}
		if warnAt.Left() <= 0 {
			warnAt = osclock.After(time.Minute)
			e.config.Log.Warn("rows wait because a channel to another node cannot be opened; retrying",
				"domain", x.shard.Domain, "relay", l.Relay, "node", node.String(), "error", err)
		}
	}
	return nil, errMoved
}

// inletLocked returns the receiving end of a link, if its execution has started and has the given wiring.
func (e *Engine) inletLocked(domain ident.Domain, w wiring, l link) (*execution, *remote.Inlet) {
	r := e.mu.shards[ident.ShardID{Domain: domain, Shard: l.To}]
	if r == nil || r.execution == nil || r.execution.ended() || !r.execution.accepting {
		return nil, nil
	}
	if t := r.execution.current(); t.wiring == w && t.inlets[l] != nil && !t.inlets[l].Ended() {
		return r.execution, t.inlets[l]
	}
	return nil, nil
}

// serveChannel receives the batches of a link from another node.
func (e *Engine) serveChannel(ctx context.Context, from peer.Caller, stream peer.Stream) {
	var q linkRequest
	request, err := remote.ReadRequest(stream)
	if err != nil || json.Unmarshal(request, &q) != nil {
		return
	}
	var x *execution
	var in *remote.Inlet
	waiting, cancel := osclock.WithTimeout(ctx, openWait)
	defer cancel()
	_ = e.await(waiting, func() bool { // in is nil after an error
		x, in = e.inletLocked(q.Domain, q.Wiring, q.Link)
		ds := e.mu.domains[q.Domain]
		outdated := e.mu.revision >= q.Revision && (ds == nil || ds.wiring != q.Wiring)
		return in != nil || outdated
	})
	switch {
	case in == nil:
		remote.Reject(stream, errors.New("its shard does not run there with the same definitions and owners"))
	case !x.current().ownedBy(q.Link.From, from.Node):
		remote.Reject(stream, errors.New("the sender does not own its shard"))
	default:
		<-x.tasks.spawn(func(running context.Context) {
			running, cancel := context.WithCancel(running)
			defer cancel()
			defer context.AfterFunc(ctx, cancel)()
			in.Serve(running, stream)
		})
	}
}

func (t *topology) ownedBy(shard ident.Shard, node ident.Node) bool {
	o := t.domain.Shard(shard)
	return o != nil && o.Owner() == node
}

// linkEnds returns the ends of all links of the execution, including those that linger.
func (x *execution) linkEnds() (outlets []remote.Outlet, inlets []*remote.Inlet) {
	t, l := x.current(), &x.lingering
	l.mu.Lock()
	defer l.mu.Unlock()
	l.outlets = slices.DeleteFunc(l.outlets, func(out remote.Outlet) bool {
		s := out.Status()
		return !s.Busy() || s.Broken && s.Unresolved == 0 // the latter had only detached rows
	})
	l.inlets = slices.DeleteFunc(l.inlets, func(in *remote.Inlet) bool { return !in.Status().Busy() })
	return slices.AppendSeq(slices.Clone(l.outlets), maps.Values(t.outlets)),
		slices.AppendSeq(slices.Clone(l.inlets), maps.Values(t.inlets))
}

// linkStatus combines the status of all links.
func (x *execution) linkStatus() (all remote.Status) {
	add := func(s remote.Status) {
		all.Queued, all.InFlight, all.Broken = all.Queued || s.Queued, all.InFlight || s.InFlight, all.Broken || s.Broken
		all.Unresolved += s.Unresolved
	}
	outlets, inlets := x.linkEnds()
	for _, in := range inlets {
		add(in.Status())
	}
	for _, out := range outlets {
		add(out.Status())
	}
	return all
}

// cutInlets stops rows from entering the execution. That must precede stopping its consumers.
func (x *execution) cutInlets() {
	defer x.contain()
	_, inlets := x.linkEnds()
	for _, in := range inlets {
		in.Cut()
	}
}

// restart asks for a new attempt, in which every execution of the domain starts from its durable state.
// It does not block, and does nothing if the domain has stopped or a newer attempt has begun.
func (x *execution) restart(reason string) {
	e, run := x.engine, runOf(x.built)
	e.mu.Lock()
	defer e.mu.Unlock()
	ds := e.mu.domains[run.Domain]
	if ds == nil || !run.continuesIn(ds.committed) || ds.restarting == run || e.config.Propose == nil || e.ctx.Err() != nil {
		return
	}
	ds.restarting = run
	if ds.backoff.Delay == 0 || ds.restartedUntil.Left() <= 0 {
		ds.backoff = osclock.Backoff{Min: minBackoff, Max: maxBackoff}
	}
	ds.restartedUntil = osclock.After(restartMemory)
	raise := &registry.RaiseAttempt{
		Domain: run.Domain, Generation: run.Generation, Attempt: run.Attempt, Reason: strings.ToValidUTF8(reason, "?"),
	}
	current := func() bool {
		e.mu.Lock()
		defer e.mu.Unlock()
		return run.continuesIn(ds.committed)
	}
	wait := ds.backoff.Next()
	e.reconciling.Go(func() {
		for tick := range osclock.Ticks(e.ctx, wait) {
			if !current() {
				return
			}
			tick.Interval = minBackoff
			if tick.Index == 0 {
				e.config.Log.Warn("the domain restarts on all its nodes; unacknowledged rows will be redelivered",
					"domain", run.Domain, "reason", reason)
			}
			ctx, cancel := osclock.WithTimeout(e.ctx, maxBackoff)
			_ = e.config.Propose(ctx, raise) // repeated until a revision shows the outcome
			cancel()
		}
	})
}

// relayLinks adds the counters of a relay's subtask and of its links to other nodes.
func (t *topology) relayLinks(p port, into *describe.RelayObservation) {
	into.Encoded = t.relays.At(p).encoder.Encoded()
	add := func(peers []describe.RemotePeer, shard ident.Shard, s remote.Status) []describe.RemotePeer {
		if node := t.domain.Shard(shard).Owner(); !t.ownedBy(t.shard, node) {
			return append(peers, describe.RemotePeer{
				Node: node.String(), InFlight: s.InFlight, Unresolved: uint64(s.Unresolved),
			})
		}
		return peers
	}
	for l, in := range t.inlets {
		if l.target() == p {
			into.RemoteProducers = add(into.RemoteProducers, l.From, in.Status())
		}
	}
	for l, out := range t.outlets {
		if l.source() == p {
			into.RemoteConsumers = add(into.RemoteConsumers, l.To, out.Status())
		}
	}
}
