// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"time"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/operator"
	"github.com/nervix-go/nervix/host/operator/versioned"
	"github.com/nervix-go/nervix/host/registry"
)

// needsExecution reports whether a change relies on what its pause passes to emitters. It then cannot be committed
// while a running domain has no execution, as when its owner has lost its lease. d may be nil.
func (e *Engine) needsExecution(d *registry.Domain, c operator.Change) bool {
	if d == nil || d.Status != registry.Running || c.Freeze {
		return false
	}
	if d.Flushing {
		return true
	}
	before, err := e.Graph(d)
	if err != nil || !before.Catalog().HasSQL() && !e.emitsExactlyOnce(d) {
		return false
	}
	after, err := e.graphs.Plan(d, c)
	return err == nil && model.ReliesOnPause(before.Catalog(), after.Catalog())
}

const (
	// announceTimeout bounds one call of Config.AnnounceRestart, during which its shard installs nothing.
	announceTimeout = 5 * time.Second
	announceRetry   = 20 * time.Millisecond
)

// mayRestart reports whether a domain that has run before may start again with the definitions of d.
// If not, the caller installs any newer revision and asks again.
//
// The previous execution may have been paused for a change that is still being committed. One with the
// old definitions would then store further changes in the outbox of a result table, whose route to the
// emitters that commit removes. Or an exactly-once emitter would accept or commit rows of which its
// successor cannot learn.
func (e *Engine) mayRestart(d *registry.Domain) bool {
	if e.config.AnnounceRestart == nil || !emitsUpdatingView(d) && !e.emitsExactlyOnce(d) {
		return true
	}
	ctx, cancel := osclock.WithTimeout(e.ctx, announceTimeout)
	defer cancel()
	s, err := e.config.AnnounceRestart(ctx, d.Name)
	if err != nil {
		e.config.Log.Debug("the domain restarts once the leader has answered", "domain", d.Name, "error", err)
		return false
	}
	return s.Domains[d.Name] != nil && s.Domains[d.Name].Model == d.Model
}

func (e *Engine) emitsExactlyOnce(d *registry.Domain) bool {
	graph, err := e.Graph(d)
	if err != nil { // the domain cannot start
		return false
	}
	for range graph.Catalog().ExactlyOnceEmitters() {
		return true
	}
	return false
}

func emitsUpdatingView(d *registry.Domain) bool {
	for key := range d.OfKind(ident.KindEmitter) {
		if input, ok := d.UpdatingInput(key); ok && input.Kind == ident.KindView {
			return true
		}
	}
	return false
}

// allowFlushedPasses lets the result tables of a flush send their passes. They start without, because an execution
// that restarts after its pause would fill the outboxes that it has just drained.
func (p *pause) allowFlushedPasses() {
	for _, change := range p.changes {
		if !change.x.built.Flushing {
			continue
		}
		for _, c := range change.from.ofKind(ident.KindResultTable) {
			tableOf(c).AllowPasses(versioned.Current)
		}
	}
}
