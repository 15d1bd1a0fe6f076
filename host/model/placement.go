// SPDX-License-Identifier: Apache-2.0

package model

import (
	"cmp"
	"slices"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model/astutil"
	"github.com/nervix-go/nervix/host/model/catalog"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// Placement is a placement rule with its members resolved.
type Placement struct {
	Ref ident.Ref
	// From and To are operators and relays, ordered by kind and name, without duplicates.
	From, To []ident.Ref
	Policy   ast.Placement
	// Rank is 0 for an unranked rule. Lower ranks take precedence.
	Rank uint64
}

// Placement finds a placement rule.
func (g *Graph) Placement(name ident.Name) *Placement {
	return find(g.Placements, name, func(p *Placement) ident.Name { return p.Ref.Name })
}

// rulesNaming returns the placement rules with a member that has the name of one of the objects.
func (c *candidate) rulesNaming(objects []ident.Ref) (rules []ident.Ref) {
	var names map[ident.Name]bool
	for def := range c.now.OfKind(ident.KindPlacement) {
		if names == nil {
			names = make(map[ident.Name]bool)
			for _, ref := range objects {
				names[ref.Name] = names[ref.Name] || ref.Kind.Runtime()
			}
		}
		rule, named := def.(*ast.CreatePlacement), func(m ast.Ident) bool { return names[m.Name] }
		if slices.ContainsFunc(rule.From, named) || slices.ContainsFunc(rule.To, named) {
			rules = append(rules, c.now.Ref(def))
		}
	}
	return rules
}

// members returns the objects that a definition can mean by the members of its placement rule.
func (c *candidate) members(def ast.Definition) (refs []ident.Ref) {
	if rule, ok := def.(*ast.CreatePlacement); ok {
		for _, m := range slices.Concat(rule.From, rule.To) {
			for _, kind := range ast.RuntimeKinds() {
				refs = append(refs, c.ref(kind, m.Name))
			}
		}
	}
	return refs
}

func (b *builder) placement(r *report, e *entry) {
	def := e.def.(*ast.CreatePlacement)
	plan := &Placement{Ref: e.ref, From: r.members(def.From), To: r.members(def.To), Policy: def.Policy}
	if def.Rank != nil {
		plan.Rank = def.Rank.Value
	}
	if !r.failed {
		b.g.Placements = append(b.g.Placements, plan)
	}
}

// members resolves one side of a placement rule.
func (r *report) members(names []ast.Ident) (refs []ident.Ref) {
	for _, m := range names {
		var found, listeners []ident.Ref
		for _, kind := range ast.RuntimeKinds() {
			ref := r.c.ref(kind, m.Name)
			def := r.c.now.Find(ref)
			if ast.IsGenerated(def) && kind == ident.KindIngestor && !ast.IsPrivate(def) {
				continue // the relay stands for the table
			}
			if astutil.Listens(def) {
				listeners = append(listeners, ref)
			} else if def != nil {
				found = append(found, ref)
			}
		}
		switch {
		case len(found) == 1 && ast.IsPrivate(r.c.now.Find(found[0])):
			r.add(ownedError(r.c.now.Find(found[0]), m.Span, "placed"))
		case len(found) == 1:
			refs = append(refs, found[0])
		case len(found) > 1:
			r.at(fault.StageResolve, fault.ModelMember, m.Span,
				string(m.Name)+" is ambiguous: it names "+object(found[0])+" and "+object(found[1]),
				"rename one of them, or name their neighbours in the rule", found...)
		case len(listeners) > 0:
			r.at(fault.StageCheck, fault.ModelMember, m.Span,
				object(listeners[0])+" reads an endpoint, which listens on every node, so it cannot be placed",
				"name the relay that it writes to", listeners...)
		default:
			r.missingMember(m)
		}
	}
	slices.SortFunc(refs, catalog.CompareRefs)
	return slices.Compact(refs)
}

func (r *report) missingMember(m ast.Ident) {
	c := r.c
	var names []string
	for _, kind := range ast.RuntimeKinds() {
		ref := c.ref(kind, m.Name)
		if at, dropped := c.drops[ref]; dropped && r.e.origin == stored {
			d := fault.At(fault.StageResolve, fault.ObjectReferenced, at.span,
				object(ref)+" is referenced by "+object(r.e.ref), fault.Lookup(fault.ObjectReferenced).Hint)
			d.Related, r.failed = []ident.Ref{r.e.ref}, true
			c.found = append(c.found, finding{at.change, ref, d})
			return
		}
		if c.hints > 0 {
			for def := range c.now.OfKind(kind) {
				names = append(names, string(def.DefName()))
			}
		}
	}
	c.hints = max(c.hints-1, 0)
	hint := suggestion(string(m.Name), names)
	if other, ok := c.now.Named(m.Name); ok {
		hint = cmp.Or(hint, string(m.Name)+" is "+withArticle(other.Kind.String())+", which does not run on a node")
	}
	r.at(fault.StageResolve, fault.ResolveUnknown, m.Span,
		"there is no operator or relay "+string(m.Name)+" in domain "+string(c.domain), hint)
}

func (a *alteration) placement(rule *ast.CreatePlacement) {
	switch a.op.Verb {
	case ast.SetPolicy:
		rule.Policy = a.op.Value.(ast.Placement)
	case ast.SetRank, ast.DropRank:
		setOrDrop(a, &rule.Rank, "RANK")
	case ast.SetCorridor:
		rule.Corridor = a.op.Value.(ast.Corridor)
	}
}
