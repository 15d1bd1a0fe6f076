// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"cmp"
	"context"
	"slices"

	"github.com/nervix-go/nervix/host/clock"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/sorted"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/node/wasmproc"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/planner"
	"github.com/nervix-go/nervix/host/registry"
)

// graphAt is the graph of one committed model of a domain.
type graphAt struct {
	created, revision ident.Revision
	graph             *model.Graph
}

// Install hands a committed revision to the domains that it changes, and waits for none. It implements control.Installer. An execution whose tenure
// the revision ends is revoked here, whatever its seat is busy with.
func (e *Engine) Install(_ context.Context, prev, next *registry.State) error {
	if e.config.Standby != nil {
		e.config.Standby.Follow(next) // first, so that no execution knows more than its replication
	}
	if prev == nil {
		for _, d := range next.Domains {
			if e.config.Outdated != nil && e.runs(d) && e.config.Outdated(d) {
				e.outdated = append(e.outdated, d)
			}
		}
		e.tellOfEmptyGuests(next)
		e.tellOfAdmission(next)
		e.config.Checkpoints.Forget(func(p wasmproc.StateKey) bool { return superseded(next, p) }) // what a crash left behind
		e.config.Clocks.Install(Clocks(next), next.Revision)
	}
	e.config.Clocks.InstallFences(Clocks(next), next.Revision)
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, name := range known(prev, next) {
		before, now := domainOf(prev, name), domainOf(next, name)
		s := e.mu.seats[name]
		if s == nil {
			s = e.newSeatLocked(name, before)
		} else if before == now {
			continue
		}
		s.offerLocked(next, prev == nil)
	}
	e.mu.handed = next.Revision
	e.announceLocked()
	return nil
}

// Installed waits until a domain has reached a revision on this node. It implements control.Installer. An execution that needs neither lease nor
// preparation is built by then.
func (e *Engine) Installed(ctx context.Context, domain ident.Domain, revision ident.Revision) error {
	return e.await(ctx, func() bool {
		s := e.mu.seats[domain]
		return e.mu.handed >= revision && (s == nil || s.pending == nil || s.reached >= revision)
	})
}

// await waits until ok, which is called under e.mu.
func (e *Engine) await(ctx context.Context, ok func() bool) error {
	for {
		e.mu.Lock()
		done, changed := ok(), e.mu.changed
		e.mu.Unlock()
		if done {
			return nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-e.ctx.Done():
			return fault.New(fault.ControlClosed, "engine", ident.Ref{}, "", nil)
		}
	}
}

func (e *Engine) announceLocked() {
	close(e.mu.changed)
	e.mu.changed = make(chan struct{})
}

func known(prev, next *registry.State) []ident.Domain {
	names := next.DomainNames()
	if prev == nil {
		return names
	}
	for _, n := range prev.DomainNames() {
		if next.Domains[n] == nil {
			names = append(names, n)
		}
	}
	return names
}

// Clocks lists the clock of every domain of a state, by name.
func Clocks(s *registry.State) []clock.Lifecycle {
	all := make([]clock.Lifecycle, 0, len(s.Domains))
	for _, name := range s.DomainNames() {
		all = append(all, s.Domains[name].Clock())
	}
	return all
}

// runs says whether a domain is to be executed on this node.
func (e *Engine) runs(d *registry.Domain) bool {
	return e.owns(d) && d.Status == registry.Running && !slices.ContainsFunc(e.outdated, func(old *registry.Domain) bool { return sameGeneration(old, d) })
}

// forget removes durable state of what a revision dropped.
func (e *Engine) forget(before, now *registry.Domain) {
	if !e.owns(before) { // a copy is dropped by whoever keeps it
		return
	}
	if now == nil || now.Created != before.Created {
		e.config.Store.DeleteDomain(before.Name)
		return
	}
	for key := range sorted.Changed(before.Definitions, now.Definitions) {
		old := before.Definitions.At(key)
		if key.Kind != ident.KindIngestor || old == nil {
			continue
		}
		if d := now.Definitions.At(key); d == nil || d.Created != old.Created {
			e.config.Store.DeletePositions(before.Name, key.Name)
		}
	}
}

// Ready waits for the outcome of a start, through preparation and lapses of the lease. It implements control.Installer.
func (e *Engine) Ready(ctx context.Context, domain ident.Domain, generation ident.Generation) error {
	for {
		var x *execution
		var refused error
		err := e.await(ctx, func() bool {
			x, refused = e.begunLocked(domain, generation)
			return x != nil || refused != nil
		})
		if err := cmp.Or(err, refused); err != nil {
			return err
		}
		select {
		case <-x.ready:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
		if !x.interrupted.Load() {
			return cmp.Or(x.failed(), x.startErr)
		}
	}
}

// Opened is Ready for a node without a lease that does not want to wait for what a resumed domain misses: that is an error too.
func (e *Engine) Opened(ctx context.Context, domain ident.Domain, generation ident.Generation) error {
	if err := e.Ready(ctx, domain, generation); err != nil {
		return err
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	if x := e.mu.executions[domain]; x != nil && x.opened.Load() {
		return x.missing
	}
	return nil
}

// begunLocked gives the execution of a generation, or why there will be none; neither while that is open.
func (e *Engine) begunLocked(domain ident.Domain, generation ident.Generation) (*execution, error) {
	s, x := e.mu.seats[domain], e.mu.executions[domain]
	switch {
	case s == nil || !e.runs(s.committed) || s.committed.Generation != generation:
		return nil, fault.New(fault.DomainStopped, "engine.Ready", ident.Ref{Kind: ident.KindDomain, Name: domain}, "this generation does not run here", nil)
	case e.mu.retired && (x == nil || x.interrupted.Load()):
		return nil, fault.New(fault.ControlClosed, "engine.Ready", ident.Ref{Kind: ident.KindDomain, Name: domain}, "its node is stopping", nil)
	case s.pending != nil || x != nil && x.interrupted.Load():
		return nil, nil
	}
	return x, s.unbuilt
}

// Graph gives the checked graph of a committed domain; it is built once for each revision of its model.
func (e *Engine) Graph(d *registry.Domain) (*model.Graph, error) {
	e.mu.Lock()
	kept, ok := e.mu.graphs[d.Name]
	e.mu.Unlock()
	if ok && kept.revision == d.Model && kept.created == d.Created {
		return kept.graph, nil
	}
	definitions := make([]ast.Definition, 0, d.Definitions.Len())
	for _, key := range d.Keys() {
		stored := d.Definitions.At(key)
		def, err := planner.Parse(stored.Text, stored.Descriptor)
		if err != nil {
			return nil, fault.New(fault.DaemonDamaged, "engine.Graph", key.In(d.Name), "a stored definition cannot be read", err)
		}
		definitions = append(definitions, def)
	}
	graph, diagnostics := model.Build(d.Name, definitions)
	if len(diagnostics) > 0 {
		return nil, fault.New(fault.DaemonDamaged, "engine.Graph", ident.Ref{Kind: ident.KindDomain, Name: d.Name}, "the stored definitions do not fit together", diagnostics)
	}
	e.mu.Lock()
	e.mu.graphs[d.Name] = graphAt{created: d.Created, revision: d.Model, graph: graph}
	e.mu.Unlock()
	return graph, nil
}
