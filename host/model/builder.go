// SPDX-License-Identifier: Apache-2.0

package model

import (
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model/astutil"
	"github.com/nervix-go/nervix/host/model/catalog"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// builder makes plans kind by kind, so that a plan finds what it depends on. A plan that could not be made is missing from the graph; what
// depends on it is left out without a further diagnostic.
type builder struct {
	c      *candidate
	g      *Graph
	prints fingerprints
	// broken holds definitions that name something that does not exist.
	broken map[ident.Ref]bool
	// copies caches descriptor.CopiesOption by client.
	copies map[ident.Name]string
}

// build checks some objects of the candidate and makes the graph of their scope. Errors are in
// c.found; then the graph is incomplete.
func build(c *candidate, objects []ident.Ref) *Graph {
	exactPaths := c.exactlyOncePaths(objects)
	c.focus(slices.Concat(objects, slices.Concat(exactPaths...)))
	b := &builder{
		c: c, g: &Graph{Domain: c.domain, catalog: c.now},
		prints: fingerprints{c: c, made: c.reuse.fingerprints}, broken: make(map[ident.Ref]bool),
		copies: map[ident.Name]string{},
	}
	b.resolve()
	for _, e := range c.scope {
		if !knownKind(e.ref.Kind) {
			(&report{c: c, e: e}).check(fault.ModelUnsupported, e.def.Head().Name.Span, e.ref.Kind.String()+" is not supported by this version")
		}
	}
	b.each(ident.KindType, b.inlined)
	b.each(ident.KindRoutine, b.inlined)
	b.each(ident.KindTable, b.reportCompiled)
	b.each(ident.KindView, b.reportCompiled)
	b.each(ident.KindSchema, b.schema)
	c.reuse.share(b.g, ident.KindSchema)
	b.wires()
	b.each(ident.KindCodec, b.codec)
	b.each(ident.KindBranch, b.branch)
	c.reuse.share(b.g, ident.KindBranch)
	b.each(ident.KindRelay, b.relay)
	c.reuse.share(b.g, ident.KindRelay)
	b.each(ident.KindResource, b.resource)
	b.each(ident.KindFunction, b.tableFunction)
	b.each(ident.KindClient, b.client)
	b.each(ident.KindMirror, b.mirror)
	b.each(ident.KindVhost, b.vhost)
	b.each(ident.KindEndpoint, b.endpoint)
	b.hashMaps()
	b.udfs()
	for _, k := range ast.Kinds {
		b.each(k.Kind, b.node)
	}
	planned := b.g.Nodes
	c.reuse.shareNodes(b.g)
	b.each(ident.KindEmitter, b.warnOfDiscardedRows)
	b.each(ident.KindView, b.warnOfInexactCounting)
	b.each(ident.KindIndex, b.index)
	for _, kind := range []ident.Kind{ident.KindTable, ident.KindView} {
		b.each(kind, func(r *report, e *entry) { checkRetention(c, b.g, r, e) })
	}
	b.each(ident.KindPlacement, b.placement)
	b.applyErrorPolicies(planned)
	b.checkCycles()
	b.checkDetached()
	b.checkWriters()
	b.checkAddresses()
	b.checkExactlyOnce(exactPaths)
	b.g.fingerprints = b.prints.made
	for _, e := range c.scope {
		if c.whole && !b.g.canShare(e.ref) {
			b.g.unshared = append(b.g.unshared, e.ref)
		}
	}
	return b.g
}

func knownKind(kind ident.Kind) bool {
	switch kind {
	case ident.KindSchema, ident.KindCodec, ident.KindBranch, ident.KindRelay, ident.KindResource, ident.KindClient,
		ident.KindVhost, ident.KindEndpoint, ident.KindHashMap, ident.KindUDF, ident.KindPlacement, ident.KindMirror,
		ident.KindFunction, ident.KindIndex, ident.KindType, ident.KindRoutine:
		return true
	default:
		return ast.KindOf(kind) != nil || ast.IsSQL(kind) || slices.Contains(ast.WireKinds, kind)
	}
}

// each runs one check over the definitions of a kind by name.
func (b *builder) each(kind ident.Kind, check func(*report, *entry)) {
	for _, e := range b.c.scope {
		if e.ref.Kind == kind && !b.broken[e.ref] {
			check(&report{c: b.c, e: e}, e)
		}
	}
}

// resolve finds references that name nothing. A stored definition that lost something to a DROP is
// reported at the DROP, all referrers together; everything else where the name appears.
func (b *builder) resolve() {
	referrers := make(map[ident.Ref][]ident.Ref)
	for _, e := range b.c.scope {
		if b.c.reuse.unchanged(e) {
			continue
		}
		r := &report{c: b.c, e: e}
		for _, reference := range e.def.References() {
			target := b.c.ref(reference.Kind, reference.Name)
			if found := b.c.entry(target); found != nil {
				r.checkAccess(reference, found.def)
				b.broken[e.ref] = b.broken[e.ref] || r.failed
				continue
			}
			b.broken[e.ref] = true
			if _, dropped := b.c.drops[target]; !dropped && astutil.IsRelayOrSchema(target) && b.c.isUnresolved(target.Name) {
				r.warn(uncheckedWarning(e.ref, target.Name, reference.Span))
				continue
			}
			if !ast.IsSQL(e.ref.Kind) && b.c.isPartOfFailed(target) {
				continue
			}
			if _, dropped := b.c.drops[target]; dropped && e.origin == stored {
				referrers[target] = append(referrers[target], b.c.now.Declared(e.ref))
				continue
			}
			b.unknown(r, reference)
		}
	}
	for target, by := range referrers {
		at := b.c.drops[target]
		slices.SortFunc(by, catalog.CompareRefs)
		by = slices.Compact(by)
		var names []string
		for _, ref := range by {
			names = append(names, object(ref))
		}
		if len(by) > maxNamed {
			by, names = by[:maxNamed], append(names[:maxNamed], "and more")
		}
		d := fault.At(fault.StageResolve, fault.ObjectReferenced, at.span,
			object(b.c.base.Declared(target))+" is referenced by "+strings.Join(names, ", "),
			fault.Lookup(fault.ObjectReferenced).Hint)
		d.Related = by
		b.c.found = append(b.c.found, finding{at.change, target, d})
	}
}

// unknown reports a reference to nothing: to a dropped object, to a name that another kind has, or to no name at all.
func (b *builder) unknown(r *report, reference ast.Reference) {
	target := b.c.ref(reference.Kind, reference.Name)
	if _, dropped := b.c.drops[target]; dropped {
		r.at(fault.StageResolve, fault.ResolveUnknown, reference.Span, object(target)+" is dropped by the same request", "", target)
		return
	}
	near := b.c.nearest(target)
	if other, ok := b.c.now.Named(reference.Name); ok {
		r.at(fault.StageResolve, fault.ResolveKind, reference.Span,
			"there is no "+object(target)+": "+withArticle(reference.Kind.String())+" is needed here, and "+
				string(reference.Name)+" is "+withArticle(other.Kind.String()), near, other)
		return
	}
	r.at(fault.StageResolve, fault.ResolveUnknown, reference.Span, "there is no "+object(target)+" in domain "+string(b.c.domain), near)
}

// withArticle puts "a" or "an" before an upper-case keyword.
func withArticle(keyword string) string {
	if strings.IndexAny(keyword, "AEIO") == 0 || keyword == "HTTP" {
		return "an " + keyword
	}
	return "a " + keyword
}
