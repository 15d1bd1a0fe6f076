// SPDX-License-Identifier: Apache-2.0

package desired

import (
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
