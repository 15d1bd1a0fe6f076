// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"context"
	"time"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/model/generations"
	"github.com/nervix-go/nervix/host/operator"
	"github.com/nervix-go/nervix/host/operator/versioned"
	"github.com/nervix-go/nervix/host/registry"
)

// needsExecution reports whether a change relies on what its pause writes to sinks. It then cannot be committed
// while a running domain has no execution, as when its owner has lost its lease. d may be nil.
func (e *Engine) needsExecution(d *registry.Domain, c operator.Change) bool {
	if d == nil || d.Status != registry.Running || c.Freeze {
		return false
	}
	if d.Flushing {
		return true
	}
	before, err := e.Graph(d)
	if err != nil || !before.Catalog().HasSQL() {
		return false
	}
	after, err := e.planGraph(d, c)
	return err == nil && generations.CorrectsSinks(before.Catalog(), after.Catalog())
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
// old definitions would then send the rows again that the pause has deleted from their sinks.
func (e *Engine) mayRestart(d *registry.Domain) bool {
	if e.config.AnnounceRestart == nil || !emitsUpdatingView(d) {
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

func emitsUpdatingView(d *registry.Domain) bool {
	for key := range d.OfKind(ident.KindEmitter) {
		if input, ok := d.UpdatingInput(key); ok && input.Kind == ident.KindView {
			return true
		}
	}
	return false
}

// allowFlushedPasses lets the result tables of a flush send their passes. They start without, because an execution
// that restarts after its pause would send the rows again that it has just deleted.
func (p *pause) allowFlushedPasses() {
	for _, c := range p.running(p.whole.Plans) {
		if c.x.built.Flushing && c.ref.Kind == ident.KindResultTable {
			c.table().AllowPasses(versioned.Current)
		}
	}
}

// withdrawRows makes the tables of views that get another key delete their rows from their sinks. It returns when
// all deletes are in their outboxes.
func (p *pause) withdrawRows(ctx context.Context, tables []*model.Node) error {
	for _, c := range p.running(tables) {
		resume := c.table().Withdraw(p.scope.withdrawing[p.whole.ByRef[c.ref]])
		if !c.x.built.Flushing { // a flush resumes before its change is committed
			p.undoLater(c.x, resume)
		}
	}
	readers := p.running(p.whole.Downstream(tables))
	for _, c := range p.running(tables) {
		withdrawn := poll(ctx, func() bool {
			flushAll(readers)
			return c.table().Withdrawn()
		})
		if !withdrawn {
			return p.timeout(c)
		}
	}
	return nil
}

// awaitExport waits until the successor of a retired table knows the rows that the sinks have from it.
func (p *pause) awaitExport(ctx context.Context, retired []*model.Node) error {
	for _, c := range p.running(retired) {
		if !poll(ctx, c.table().Exported) {
			return p.timeout(c)
		}
	}
	return nil
}
