// SPDX-License-Identifier: Apache-2.0

package model

import (
	"slices"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model/catalog"
	"github.com/nervix-go/nervix/host/model/mirrors"
	"github.com/nervix-go/nervix/host/model/retired"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// drop applies change i. It checks all names first, because CASCADE from one can reach another.
func (c *candidate) drop(i int, s *ast.Drop) {
	if c.hasOtherSignature(i, s) {
		return
	}
	var refs []ident.Ref
	for _, name := range s.Names() {
		ref := c.ref(s.Kind, name.Name)
		if c.canDrop(i, ref, name.Span, s.IfExists) {
			refs = append(refs, ref)
		}
	}
	members := c.droppedMembers(i, s)
	if s.Cascade {
		for _, ref := range c.withDependents(append(members, refs...)) {
			if !slices.Contains(refs, ref) && !ast.IsLetters(c.now.Find(ref)) && !c.rejectsOwned(i, ref, "dropped") {
				c.cascaded = append(c.cascaded, ref)
				c.dropObject(i, ref, s)
			}
		}
	}
	for _, ref := range refs {
		c.dropObject(i, ref, s)
	}
}

// canDrop reports whether change i can drop an object. If not, it records the error, unless the object is
// missing and may be.
func (c *candidate) canDrop(i int, ref ident.Ref, span fault.Span, mayBeMissing bool) bool {
	switch relation := c.now.Relation(ref.Name); {
	case !modelKind(ref.Kind):
		message := ref.Kind.String() + " is not part of a domain"
		c.atChange(i, fault.At(fault.StageCheck, fault.RequestUnsupported, span, message, ""))
	case c.entry(ref) == nil && ast.IsSQL(ref.Kind) && relation != nil:
		c.atChange(i, fault.At(fault.StageResolve, fault.ObjectUnknown, span,
			"there is no "+object(ref)+" in domain "+string(c.domain), "use DROP "+object(c.now.Ref(relation))))
	case c.entry(ref) == nil:
		if !mayBeMissing {
			c.unknownTarget(i, ref, span)
		}
	case ref.Kind == ident.KindResource:
		c.atChange(i, fault.At(fault.StageCheck, fault.RequestUnsupported, span,
			"versions of a resource are never deleted, so "+object(ref)+" is not dropped",
			"an unused resource costs nothing but its files; DROP DOMAIN removes all resources of a domain"))
	default:
		return !c.rejectsOwned(i, ref, "dropped")
	}
	return false
}

func (c *candidate) dropObject(i int, ref ident.Ref, s *ast.Drop) {
	if ref.Kind == ident.KindMirror {
		for _, member := range mirrors.Members(c.now, ref.Name) {
			c.removeWithParts(i, member)
		}
	}
	if !s.KeepIndexes {
		c.dropIndexes(i, ref)
	}
	c.removeWithParts(i, ref)
}

// withDependents returns some objects and all that name them, their parts or their dead letters, directly or
// not. It returns no parts.
func (c *candidate) withDependents(refs []ident.Ref) []ident.Ref {
	uncompiled := c.uncompiledReaders()
	return catalog.Closure(refs, func(ref ident.Ref, add func(ident.Ref)) {
		used := slices.AppendSeq([]ident.Ref{ref}, c.now.Parts(ref))
		if ast.IsSQL(ref.Kind) || ref.Kind == ident.KindRelay {
			used = append(used, c.ref(ident.KindRelay, ref.Name))
			for _, view := range uncompiled[ref.Name] {
				add(view)
			}
		}
		if letters := c.ref(ident.KindView, ast.ErrorPolicyOf(c.now.Find(ref)).To.Name); ast.IsLetters(c.now.Find(letters)) {
			add(letters)
		}
		for _, part := range used {
			for user := range c.now.Referrers(part) {
				// PostgreSQL would drop only a column or constraint, so the table stays and fails the change.
				if ast.IsInlined(ref.Kind) && user.Kind == ident.KindTable {
					continue
				}
				// A view names its inputs itself. Its parts can also be named by what does not depend on it,
				// such as the letter store of a table that it replays.
				if def := c.now.Find(user); !ast.IsGenerated(def) && !retired.Is(def) {
					add(user)
				}
			}
		}
	})
}

// uncompiledReaders returns the views that the changes so far have created, by the names that they read. The
// catalog learns those only when the views are compiled, after the last change.
func (c *candidate) uncompiledReaders() map[ident.Name][]ident.Ref {
	readers := map[ident.Name][]ident.Ref{}
	for _, ref := range c.recent {
		if ref.Kind != ident.KindView {
			continue
		}
		if view, ok := c.now.Find(ref).(*ast.CreateView); ok && view.Compiled == nil {
			for _, input := range c.now.InputNames(view) {
				readers[input] = append(readers[input], ref)
			}
		}
	}
	return readers
}
