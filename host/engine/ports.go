// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"cmp"
	"fmt"
	"hash/fnv"
	"io"
	"maps"
	"slices"
	"sync/atomic"

	"github.com/nervix-go/nervix/host/engine/outline"
	"github.com/nervix-go/nervix/host/flow/relay/owner"
	"github.com/nervix-go/nervix/host/flow/relay/remote"
	"github.com/nervix-go/nervix/host/kernel/batch"
	"github.com/nervix-go/nervix/host/kernel/hashtrie"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/vtime"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/operator/runtime"
	"github.com/nervix-go/nervix/host/registry"
)

// Operators only ever use relay buffers of their own execution. A subtask of a relay has its real
// buffer in the shard that owns it. Any other shard that uses it has a stand-in with room for one
// batch, which a link connects to the real one:
//
//	producers -> outbox ==link==> home ==link==> inbox -> consumers

// side distinguishes the buffers of a subtask of a relay. The numbers are part of the peer protocol.
type side uint8

const (
	home          side = 0
	outbox        side = 1
	inbox         side = 2
	detachedInbox side = 3 // for the consumers that acknowledgements do not wait for
)

// port names a relay buffer of an execution.
type port struct {
	relay   ident.Name
	subtask ident.Subtask
	side    side
}

// buffer is the relay buffer at a port.
type buffer struct {
	*owner.Owner
	encoder *remote.Encoder // shared by the links to other nodes
	// tracks is set if the buffer records live branches.
	tracks *atomic.Bool
}

// link identifies a connection between the home of a relay's subtask and a stand-in. Both ends derive
// it from the committed state. It lasts until a field changes, and is part of the peer protocol.
type link struct {
	Relay   ident.Name
	Subtask ident.Subtask
	Side    side // of the stand-in
	// Contract is a hash of the relay's schema and branch.
	Contract           uint64
	From, To           ident.Shard
	FromEpoch, ToEpoch ident.Revision
}

// source returns the port that the link takes batches from.
func (l link) source() port {
	if l.Side == outbox {
		return port{l.Relay, l.Subtask, outbox}
	}
	return port{l.Relay, l.Subtask, home}
}

// target returns the port that the link publishes to.
func (l link) target() port {
	if l.Side == outbox {
		return port{l.Relay, l.Subtask, home}
	}
	return port{l.Relay, l.Subtask, l.Side}
}

// wiring is a hash of all that the links of a domain depend on. Two executions open a link only while
// they agree on it.
type wiring uint64

func wiringOf(d *registry.Domain) wiring {
	h := fnv.New64a()
	fmt.Fprint(h, d.Created, d.Generation, d.Attempt, d.Model, d.LayoutChanged)
	for n, o := range d.Shards() {
		fmt.Fprint(h, " ", n, o.OwnerEpoch)
	}
	return wiring(h.Sum64())
}

// inboxOf returns the kind of stand-in that an operator reads from.
func inboxOf(plan *model.Node) side {
	if plan.Attached {
		return inbox
	}
	return detachedInbox
}

// portOf returns the port at which the shard reaches a subtask of a relay.
func (t *topology) portOf(relay *model.Relay, subtask ident.Subtask, standIn side) port {
	if t.holds(ident.Task{Ref: relay.Ref, Subtask: subtask}) {
		standIn = home
	}
	return port{relay.Ref.Name, subtask, standIn}
}

// written returns the subtasks of a relay that a subtask of an operator publishes to.
func written(plan *model.Node, subtask ident.Subtask, relay *model.Relay) []ident.Subtask {
	buildsKeys := relay.Branch != nil && plan.BuildsKeys(relay.Ref.Name) // which visits all routes
	return model.Writes(subtask, relay, buildsKeys)
}

// links returns the links that begin or end in the shard. changed is the result of changedRelays. The
// other relays keep their links.
func (t *topology) links(previous *topology, changed map[ident.Name]*model.Relay) map[link]bool {
	all, d := make(map[link]bool), t.domain
	if !d.Split() {
		return all
	}
	for _, l := range previous.linked() {
		if _, ok := changed[l.Relay]; !ok {
			all[l] = true
		}
	}
	for _, relay := range changed {
		if relay == nil {
			continue
		}
		var contract uint64
		add := func(subtask ident.Subtask, s side, user ident.Task) {
			from, to := d.ShardOfTask(ident.Task{Ref: relay.Ref, Subtask: subtask}), d.ShardOfTask(user)
			if from == to || from != t.shard && to != t.shard {
				return
			}
			if s == outbox {
				from, to = to, from
			}
			if contract == 0 {
				h := fnv.New64a()
				_, _ = io.WriteString(h, relay.Contract()) // a hash never fails
				contract = h.Sum64()
			}
			all[link{relay.Ref.Name, subtask, s, contract, from, to, d.Shard(from).OwnerEpoch, d.Shard(to).OwnerEpoch}] = true
		}
		for _, plan := range t.whole.Writers(relay.Ref.Name) {
			for _, task := range outline.TasksOf(plan) {
				for _, subtask := range written(plan, task.Subtask, relay) {
					add(subtask, outbox, task)
				}
			}
		}
		for _, plan := range t.whole.Readers(relay.Ref.Name) {
			for _, task := range outline.TasksOf(plan) {
				for _, subtask := range model.Reads(task.Subtask, relay) {
					add(subtask, inboxOf(plan), task)
				}
			}
		}
	}
	return all
}

// linked returns the links whose ends the topology has.
func (t *topology) linked() []link {
	return slices.AppendSeq(slices.Collect(maps.Keys(t.outlets)), maps.Keys(t.inlets))
}

// wireRelays creates the buffers of next: the subtasks that the shard owns, and the stand-ins of its
// links. A buffer keeps its batches and counters as long as its port exists. If the schema or branching
// of its relay changes, so do all readers and writers, and it is empty.
//
// It returns the ports of either topology that may have changed, each once.
func (x *execution) wireRelays(
	previous, next *topology, changed map[ident.Name]*model.Relay, links map[link]bool,
) []port {
	rewired := make(map[port]bool)
	next.relays = previous.relays
	for name := range changed {
		for _, p := range previous.portsOf(name) {
			next.relays.Delete(p)
			rewired[p] = true
		}
	}

	// The homes come first, so that a link adds only its stand-in.
	for _, relay := range changed {
		if relay == nil {
			continue
		}
		for _, subtask := range ident.Subtasks(relay.Parallelism) {
			if p := next.portOf(relay, subtask, outbox); p.side == home {
				next.relays.Set(p, x.wireBuffer(previous, relay, p))
				next.relays.At(p).SetDiscarding(relay.OfView && len(next.whole.Readers(p.relay)) == 0)
				rewired[p] = true
			}
		}
	}
	for l := range links {
		p := l.source()
		if l.To == next.shard {
			p = l.target()
		}
		if next.relays.At(p) == nil {
			next.relays.Set(p, x.wireBuffer(previous, next.graph.Relay(l.Relay), p))
			next.relays.At(p).SetDiscarding(false) // it may have been the home
			rewired[p] = true
		}
	}
	return slices.Collect(maps.Keys(rewired))
}

// homesOf returns the buffers of those subtasks of a relay that the shard owns.
func (t *topology) homesOf(relay ident.Name) (homes []*owner.Owner) {
	for _, p := range t.portsOf(relay) {
		if p.side == home {
			homes = append(homes, t.relays.At(p).Owner)
		}
	}
	return homes
}

// portsOf returns the ports at which the topology has buffers of a relay.
func (t *topology) portsOf(name ident.Name) (ports []port) {
	relay := t.graph.Relay(name)
	if relay == nil {
		return nil
	}
	for _, subtask := range ident.Subtasks(relay.Parallelism) {
		for s := home; s <= detachedInbox; s++ {
			if p := (port{name, subtask, s}); t.relays.At(p) != nil {
				ports = append(ports, p)
			}
		}
	}
	return ports
}

// changedRelays returns the relays that may have another plan, shard, reader or writer in next. The
// value is the new plan, or nil for a dropped relay.
func changedRelays(previous, next *topology) map[ident.Name]*model.Relay {
	changed := make(map[ident.Name]*model.Relay)
	removed, added := previous.graph.Relays, next.graph.Relays
	if next.unmoved {
		removed, added = model.Difference(removed, added)
	}
	for _, relay := range slices.Concat(removed, added) {
		changed[relay.Ref.Name] = next.graph.Relay(relay.Ref.Name)
	}
	oldPlans, newPlans := model.Difference(previous.whole.Plans, next.whole.Plans)
	log := writeLogKey.In(next.graph.Domain)
	keepsLog := previous.whole.ByRef(log) != nil && next.whole.ByRef(log) != nil
	for _, plan := range append(oldPlans, newPlans...) {
		if keepsLog && ast.IsWriteLog(plan.Definition) { // it gains and loses a route only with the relay
			continue
		}
		for _, name := range slices.Concat(outline.InputsOf(plan), previous.whole.Outputs(plan), next.whole.Outputs(plan)) {
			changed[name] = next.graph.Relay(name)
		}
	}
	return changed
}

func (x *execution) wireBuffer(previous *topology, relay *model.Relay, p port) *buffer {
	c := owner.Config{Ref: relay.Ref, Capacity: 1, Tight: x.alloc.Tight}
	if p.side == home {
		c.Capacity = relay.Capacity
	}
	if relay.Branch != nil {
		c.TTL, c.MaxInstances = relay.Branch.TTL, relay.Branch.InstancesOf(p.subtask)
	}
	// Producers cannot change their buffer while a batch waits for admission. So the buffer changes its
	// side instead, when the relay moves away from them.
	b := previous.relays.At(p)
	if b == nil && p.side <= outbox {
		b = cmp.Or(previous.relays.At(port{p.relay, p.subtask, home}), previous.relays.At(port{p.relay, p.subtask, outbox}))
	}
	if b == nil {
		tracks := new(atomic.Bool)
		c.Keys = x.alloc.RelayKeys(relay.Ref)
		c.Now = func() (vtime.Logical, bool) {
			if !tracks.Load() {
				return vtime.Logical{}, false
			}
			return x.clock.Now()
		}
		b = &buffer{owner.New(c), remote.NewEncoder(formatOf(relay)), tracks}
	} else if old, moved := previous.graph.Relay(p.relay), previous.relays.At(p) == nil; moved || !old.Same(relay) {
		b.SetBranching(c.TTL, c.MaxInstances, !moved && old.Branch.SameKeys(relay.Branch))
		if moved || old.Contract() != relay.Contract() {
			b = &buffer{b.Owner, remote.NewEncoder(formatOf(relay)), b.tracks}
		}
	}
	// Rows in REQUIRED WAIT fail when their branch is evicted, which an inbox must therefore notice.
	// Nothing evicts or describes the branches of a view, so a list of them would only grow.
	inView := relay.Branch != nil && relay.Branch.Generated
	b.tracks.Store(!inView && (p.side == home || p.side != outbox && c.MaxInstances > 0))
	b.SetCapacity(c.Capacity)
	return b
}

// routesOf returns a route into each buffer that a component writes to, reusing those of its
// predecessor in the previous topology, which may be nil.
func (t *topology) routesOf(c, old *component) (routes hashtrie.Map[route, *owner.Producer]) {
	relays := t.whole.Outputs(c.plan)
	if continuesWriteLog(old, c) {
		var outdated []ident.Name
		outdated, relays = outline.ChangedRoutes(old.plan, c.plan)
		routes = old.outputs
		for _, name := range outdated {
			routes.Delete(route{relay: name}) // the log cannot write to a parallel relay
		}
	}
	for _, name := range relays {
		relay := t.graph.Relay(name)
		for _, subtask := range written(c.plan, c.task.Subtask, relay) {
			r := route{name, subtask}
			if old != nil && old.outputs.At(r) != nil {
				routes.Set(r, old.outputs.At(r))
			} else {
				routes.Set(r, t.relays.At(t.portOf(relay, subtask, outbox)).NewProducer())
			}
		}
	}
	return routes
}

// continuesWriteLog reports whether c is the same running write log as old, which may be nil.
func continuesWriteLog(old, c *component) bool {
	return old != nil && old.instance == c.instance && ast.IsWriteLog(c.plan.Definition)
}

// route names a subtask of a relay that a component writes to.
type route struct {
	relay   ident.Name
	subtask ident.Subtask
}

// input is the attachment of an operator to a relay.
type input struct {
	// consumer is the operator's runtime.Input, or a binder in front of it.
	consumer interface {
		owner.Consumer
		Connect(runtime.Upstream)
	}
	// buffers is replaced whenever the relay moves. subscriptions corresponds to it.
	buffers       atomic.Pointer[[]*owner.Owner]
	subscriptions atomic.Pointer[[]*owner.Subscription]
	// outside is the last argument of their SetOutside. It is guarded by execution.changing.
	outside bool
}

// subscribe attaches the inputs of a component to their buffers, unless they are attached already. The
// lanes must not run meanwhile, because the operator cannot process a batch before its input is
// connected. An input that changes its buffers must have been drained.
func (t *topology) subscribe(c *component) {
	for i, from := range c.plan.Inputs {
		var buffers []*owner.Owner
		for _, subtask := range model.Reads(c.task.Subtask, from.Relay) {
			buffers = append(buffers, t.relays.At(t.portOf(from.Relay, subtask, inboxOf(c.plan))).Owner)
		}
		if i == len(c.inputs) {
			c.inputs = append(c.inputs, c.newInput(i))
		}
		c.inputs[i].attach(buffers, c.plan.Attached)
	}
}

func (in *input) attach(buffers []*owner.Owner, attached bool) {
	if old := in.buffers.Swap(&buffers); old != nil && slices.Equal(*old, buffers) {
		return
	}
	var subscriptions []*owner.Subscription
	if len(buffers) == 1 {
		subscriptions = append(subscriptions, buffers[0].Attach(in.consumer, attached))
		in.consumer.Connect(subscriptions[0])
	} else {
		all := runtime.NewFanIn(in.consumer, len(buffers))
		for i, b := range buffers {
			subscriptions = append(subscriptions, b.Attach(all.Consumer(i), attached))
			all.Connect(i, subscriptions[i])
		}
		in.consumer.Connect(all)
	}
	if old := in.subscriptions.Swap(&subscriptions); old != nil {
		for _, s := range *old {
			s.Leave(errMoved)
		}
	}
}

// caughtUp reports whether the operator has taken every batch that its buffers have admitted.
func (in *input) caughtUp() bool {
	return !slices.ContainsFunc(*in.subscriptions.Load(), func(s *owner.Subscription) bool { return !s.CaughtUp() })
}

// evicted reports whether a branch is live in none of the input's buffers.
func (in *input) evicted(key *batch.Key) bool {
	buffers := in.buffers.Load()
	return buffers != nil && !slices.ContainsFunc(*buffers, func(b *owner.Owner) bool { return b.Exists(key.Text) })
}

func formatOf(relay *model.Relay) remote.Format {
	f := remote.Format{Schema: relay.Schema}
	if b := relay.Branch; b != nil {
		f.Keys, f.KeyForm = b.Schema, batch.NewKeyForm(b.StorageName(), b.Schema)
	}
	return f
}
