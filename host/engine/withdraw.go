// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"context"
	"time"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/model/generations"
	"github.com/nervix-go/nervix/host/nspl/ast"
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
	for _, c := range p.running(p.whole.plans) {
		if c.x.built.Flushing && c.ref.Kind == ident.KindResultTable {
			c.table().AllowPasses(versioned.Current)
		}
	}
}

// withdrawRows deletes from their sinks the rows of the views that get another key. Only the old emitters can
// write those deletes. It precedes the drain, so sources and other views keep running meanwhile.
func (p *pause) withdrawRows(ctx context.Context) error {
	p.allowFlushedPasses()
	change := p.changes[0]
	var tables []*model.Node
	for _, plan := range p.whole.plans {
		except, withdraws := generations.Withdraws(change.from.graph.Catalog(), change.to.Catalog(), plan.Definition)
		if !withdraws {
			continue
		}
		if err := p.awaitExports(ctx, plan); err != nil {
			return err
		}
		tables = append(tables, plan)
		for _, c := range p.running([]*model.Node{plan}) {
			resume := c.table().Withdraw(except)
			if !c.x.built.Flushing { // a flush resumes before its change is committed
				p.undoLater(c.x, resume)
			}
		}
	}
	if len(tables) == 0 {
		return nil
	}
	readers := p.running(p.whole.downstream(tables))
	flush := func() {
		for _, c := range readers {
			c.op.Flush()
		}
	}
	for _, c := range p.running(tables) {
		withdrawn := poll(ctx, func() bool {
			flush()
			return c.table().Withdrawn()
		})
		if !withdrawn {
			return p.timeout(c)
		}
	}
	_, err := p.barrier.pass(ctx, flush)
	return err
}

// awaitExports waits until a result table knows the rows that its sinks have from earlier generations. Those
// rows pass from one retired table to the next, so the oldest comes first.
func (p *pause) awaitExports(ctx context.Context, table *model.Node) error {
	for _, plan := range p.whole.upstreamFirst {
		sameView := plan.Ref.Kind == ident.KindResultTable && ast.OwnerOf(plan.Definition) == ast.OwnerOf(table.Definition)
		if !sameView || !model.PlanOf[model.ResultTable](plan).Handover.Retired() {
			continue
		}
		for _, c := range p.running([]*model.Node{plan}) {
			if !poll(ctx, c.table().Exported) {
				return p.timeout(c)
			}
		}
		if _, err := p.barrier.pass(ctx, p.flush); err != nil {
			return err
		}
	}
	return nil
}
