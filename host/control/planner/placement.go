// SPDX-License-Identifier: Apache-2.0

package planner

import (
	"slices"

	"github.com/nervix-go/nervix/host/cluster/placement"
	"github.com/nervix-go/nervix/host/cluster/schedule"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/model/sqlparts"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/registry"
)

// InvolvesParallelism reports whether a planned step defines something that is parallel or refers to
// something parallel.
func (s Step) InvolvesParallelism() bool {
	c := s.After.Catalog
	return slices.ContainsFunc(s.Change.Puts, func(p model.Put) bool {
		for _, ref := range p.Dependencies {
			if placement.Parallelism(c, c.Find(ref)) > 1 {
				return true
			}
		}
		return placement.Parallelism(c, p.Definition) > 1 ||
			placement.Parallelism(s.Before.Catalog, s.Former(p.Ref)) > 1
	})
}

// spreadViewParts assigns the new parallel parts of views and retired emitters to the existing shards of a
// running domain. Moving them there later would drain and restart everything else in those shards.
func (s Step) spreadViewParts(d *registry.Domain, created []registry.Assignment) {
	if !d.Split() || !s.Live() || len(created) == 0 {
		return
	}
	definitions, usual := s.Change.Catalog, schedule.UsualShards(d)
	if len(s.Retirement.Definitions) > 0 {
		definitions = s.Retirement.Catalog
	}
	for i, a := range created {
		def, shards := definitions.Find(a.Key.In(d.Name)), usual
		if owner := ast.OwnerOf(def).Kind; owner != ident.KindView && owner != ident.KindEmitter {
			continue
		}
		if replay, ok := def.(*ast.CreateIngestor); ok { // only these nodes are known to have its source
			shards = d.ShardsOf(registry.Key{Kind: ident.KindIngestor, Name: sqlparts.TableOf(definitions, replay)})
		}
		if n := placement.Parallelism(definitions, def); n > 1 && n <= len(shards) {
			created[i].SubtaskShards = shards[:n]
		}
	}
}

// checkPlacement rejects a step after which the placement rules cannot hold. It looks at the whole domain,
// but only if that has rules, or if its default could join different parallelisms.
func (s Step) checkPlacement() Findings {
	fallback := placement.Default(s.After.Stored)
	if !placement.HasRules(s.After.Catalog) && (fallback != ast.PlacementRequireColocation || !s.InvolvesParallelism()) {
		return nil
	}
	_, bad := placement.New(s.After.Catalog, fallback)
	blamed := s.Last()
	for operation, def := range s.Definitions {
		if _, rule := def.(*ast.CreatePlacement); rule {
			blamed = operation
		}
	}
	for i := range bad {
		bad[i].Located, bad[i].Span = true, s.Statements[blamed-s.First].Where()
	}
	return At(blamed, bad)
}
