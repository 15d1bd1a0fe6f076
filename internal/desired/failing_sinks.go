// SPDX-License-Identifier: Apache-2.0

package desired

import (
	"slices"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// repairedEmitters returns the running emitters whose sinks are failing and which the change drops,
// replaces or gives another client or codec. The rows that they hold are redelivered.
func (p *planning) repairedEmitters(c *model.Candidate) (names []ident.Name) {
	if p.have.SinkFails == nil || !p.have.Running {
		return nil
	}
	drains := map[key]bool{}
	for _, ref := range c.Drops {
		drains[key{ref.Kind, ref.Name}] = true
	}
	for _, put := range c.Puts {
		drains[keyOf(put.Definition)] = put.Level > model.LevelDynamic
	}
	for _, r := range c.Renames {
		drains[key{r.From.Kind, r.From.Name}] = true
	}
	for _, def := range p.all {
		e, ok := def.(*ast.CreateEmitter)
		if !ok || ast.IsGenerated(e) {
			continue
		}
		affected := drains[keyOf(e)] || drains[key{ident.KindCodec, e.Sink.Encode.Codec.Name}]
		for _, r := range e.References() { // an Iceberg sink has two clients
			affected = affected || r.Kind == ident.KindClient && drains[key{r.Kind, r.Name}]
		}
		if affected && p.have.SinkFails(e.DefName()) {
			names = append(names, e.DefName())
		}
	}
	return names
}

// repairNeedsRestart reports whether a change repairs a failing sink in such a way that a queue could not carry
// its rows over: they get other columns, or are meant for an emitter of another name. A restart redelivers them.
func (p *planning) repairNeedsRestart(c *model.Candidate) bool {
	dropsEmitter := slices.ContainsFunc(c.Drops, func(ref ident.Ref) bool { return ref.Kind == ident.KindEmitter })
	strandsRows := slices.ContainsFunc(c.Puts, func(put model.Put) bool {
		exists := p.stored[keyOf(put.Definition)] != nil
		changesSchema := put.Ref.Kind == ident.KindSchema && exists
		return changesSchema || put.Ref.Kind == ident.KindEmitter && !exists && dropsEmitter
	})
	return strandsRows && len(p.repairedEmitters(c)) > 0
}
