// SPDX-License-Identifier: Apache-2.0

package desired

import (
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/model/astutil"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// repairedEmitters returns the running emitters whose sinks are failing and which the change drops,
// replaces or gives another client or codec. A live change would wait for them until it timed out.
func (p *planning) repairedEmitters(c *model.Candidate) (names []ident.Name) {
	if p.have.SinkFails == nil || !p.have.Running {
		return nil
	}
	drains := map[key]bool{}
	for _, ref := range c.Drops {
		drains[key{ref.Kind, ref.Name}] = true
	}
	for _, put := range c.Puts {
		// An emitter that only follows its view needs no repair. With RefuseLoss, the switch waits for it.
		waits := p.have.RefuseLoss && c.Staging != nil && p.keepsSink(put.Definition)
		drains[keyOf(put.Definition)] = put.Level > model.LevelDynamic && !waits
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

// keepsSink reports whether def is an emitter that the file leaves as it is.
func (p *planning) keepsSink(def ast.Definition) bool {
	old := p.stored[keyOf(def)]
	return def.DefKind() == ident.KindEmitter && old != nil && astutil.Equivalent(old, def)
}
