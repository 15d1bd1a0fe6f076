// SPDX-License-Identifier: Apache-2.0

package model

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model/astutil"
	"github.com/nervix-go/nervix/host/model/catalog"
	"github.com/nervix-go/nervix/host/model/retired"
	"github.com/nervix-go/nervix/host/model/sqlparts"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// ownedError rejects the use of a generated definition. verb is a participle, such as "dropped".
func ownedError(part ast.Definition, span fault.Span, verb string) fault.Diagnostic {
	owner := ast.OwnerOf(part)
	hint := "change or drop " + owner.String() + " instead"
	switch verb {
	case "read":
		hint = "read " + string(owner.Name) + " instead"
	case "placed":
		hint = "name " + string(owner.Name) + " instead"
	case "written":
		hint = "write to a relay of your own; a view can combine both with UNION ALL"
	}
	return fault.At(fault.StageResolve, fault.SQLOwned, span,
		fmt.Sprintf("%s %s belongs to %s and cannot be %s", part.DefKind(), part.DefName(), owner, verb), hint)
}

// rejectsOwned reports an error and returns true if change i acts on a generated definition, or on a member
// of a mirror.
func (c *candidate) rejectsOwned(i int, ref ident.Ref, verb string) bool {
	def := c.now.Find(ref)
	if def != nil && def.Head().MemberOf != "" {
		c.atChange(i, memberError(def, nameSpan(c.changes[i]), verb))
		return true
	}
	if ast.IsGenerated(def) {
		c.atChange(i, ownedError(def, nameSpan(c.changes[i]), verb))
	}
	return ast.IsGenerated(def)
}

// checkAccess rejects a user's definition that writes to a table or view, or names a private object.
func (r *report) checkAccess(reference ast.Reference, target ast.Definition) {
	switch {
	case r.failed || !ast.IsGenerated(target) || ast.IsGenerated(r.e.def) || retired.Is(r.e.def):
	case reference.Flow == ast.Writes || reference.Flow == ast.WritesErrors:
		r.add(ownedError(target, reference.Span, "written"))
	case ast.IsPrivate(target):
		r.add(ownedError(target, reference.Span, "read"))
	case target.DefKind() == ident.KindRelay:
		r.all(checkMaintained(r.c.now, target.DefName(), reference.Span))
	}
}

// checkMaintained fails if a name is that of a view which is computed when it is read, and so has no changes.
func checkMaintained(definitions catalog.Catalog, name ident.Name, span fault.Span) fault.Diagnostics {
	view, _ := definitions.Relation(name).(*ast.CreateView)
	if view == nil || !ast.IsComputed(view) {
		return nil
	}
	reason, hint := "it is NOT MATERIALIZED", "remove that clause, or follow a maintained view over it"
	if !view.NotMaterialized {
		reason, hint = "its query cannot be maintained", "CREATE MATERIALIZED VIEW with the same query shows the obstacle"
	}
	d := fault.At(fault.StageCheck, fault.QueryNotStored, span,
		"VIEW "+string(name)+" has no changes to follow: "+reason+", so it is computed when it is read", hint)
	d.Related = []ident.Ref{definitions.Ref(view)}
	return fault.Diagnostics{d}
}

// CheckMaintained fails if a subscription cannot follow a view, because that is computed when it is read.
func (g *Graph) CheckMaintained(name ident.Name, span fault.Span) fault.Diagnostics {
	return checkMaintained(g.catalog, name, span)
}

// isPartOfFailed reports whether a missing object is the relay or schema of an invalid table or view.
func (c *candidate) isPartOfFailed(ref ident.Ref) bool {
	owner := c.ref(c.now.InputKind(ref.Name), ref.Name)
	return c.sql.failed[owner] && astutil.IsRelayOrSchema(ref)
}

// reportCompiled reports what the compiler has found in a table or view.
func (b *builder) reportCompiled(r *report, e *entry) {
	out := b.c.sql.outcomes[e.ref]
	if out == nil {
		return
	}
	for _, d := range out.Errors {
		d.Span = sqlparts.SpanWithin(e.def, d.Span)
		r.add(d)
	}
	if b.c.early {
		return
	}
	for _, d := range out.Warnings {
		change := e.origin
		d.Span = sqlparts.SpanWithin(e.def, d.Span)
		if change == stored { // another change rebuilds the view
			change = b.c.touched[e.ref]
			d.Span = nameSpan(b.c.changes[change])
		}
		d.Message = InUserTerms(b.c.now, d.Message)
		b.c.warnings = append(b.c.warnings, finding{change, e.ref, d})
	}
}

// warnOfDiscardedRows warns about the first emitter of an append-only view that has already run.
func (b *builder) warnOfDiscardedRows(r *report, e *entry) {
	for _, input := range e.def.(*ast.CreateEmitter).Inputs.From {
		ref := b.c.ref(ident.KindView, input.Relay.Name)
		view := b.c.base.Find(ref)
		hasRun := b.c.running || slices.ContainsFunc(astutil.CompiledOf(view).Uses, func(used ast.Object) bool {
			return b.c.sqlDomain().HasBeenRead(used.In(b.c.domain))
		})
		if input.Snapshot {
			continue
		}
		if !hasRun || view == nil || astutil.CompiledOf(view).Updating || b.c.base.HasReader(ref.Name) || b.c.startsAgain(ref) {
			continue
		}
		hint := "for all rows, drop both, and then create them in one transaction or with nervix apply"
		if view.(*ast.CreateView).Materialized {
			hint = "to start from its stored rows, write FROM " + string(ref.Name) + " WITH SNAPSHOT"
		}
		r.warn(fault.At(fault.StagePlan, fault.SQLHistory, input.Relay.Span,
			object(e.ref)+" gets only later rows of "+object(ref)+" if that has run without a reader", hint))
	}
}

// warnOfInexactCounting warns about a view that counts the rows of an installed connector which does not
// number them. The manual states that for each bundled one. A table with a key ignores repeated rows.
func (b *builder) warnOfInexactCounting(r *report, e *entry) {
	if e.origin == stored || b.c.installed == nil {
		return
	}
	var above []ident.Ref
	for part := range b.c.now.Parts(e.ref) {
		if CountsRows(part.Kind) {
			above = append(above, IngestorsAbove(b.c.now, part)...)
		}
	}
	slices.SortFunc(above, catalog.CompareRefs)
	for _, ref := range slices.Compact(above) {
		ingestor := b.c.now.Find(ref)
		client := b.c.now.Client(ingestor)
		if client == nil || client.IsBundled() || keyedOwner(b.c.now, ingestor) != nil {
			continue
		}
		d, _ := b.c.currentDescriptor(client)
		if d == nil || d.Builtin || d.Source == nil || d.Source.Sequence != "" {
			continue
		}
		r.warn(fault.At(fault.StagePlan, fault.SQLAtLeastOnce, e.def.Head().Name.Span,
			object(e.ref)+" can count a row twice after a failure, because connector "+d.Kind+" does not number its rows",
			"read a table with a PRIMARY KEY, or a connector whose replay is deterministic"))
		return
	}
}

// forOwner restates a diagnostic of a generated definition for its table or view. It returns a nil report
// for any other definition.
func (r *report) forOwner(d fault.Diagnostic) (*report, fault.Diagnostic) {
	owner := r.c.entry(ast.OwnerOf(r.e.def).In(r.c.domain))
	if owner == nil {
		return nil, d
	}
	d.Span = sqlparts.SpanWithin(owner.def, d.Span)
	d.Message, d.Hint = InUserTerms(r.c.now, d.Message), InUserTerms(r.c.now, d.Hint)
	d.Related = slices.Clone(d.Related)
	for i, ref := range d.Related {
		d.Related[i] = r.c.now.Declared(ref)
	}
	return &report{c: r.c, e: owner}, d
}

// mentionPattern matches a name with the kind and the domain that may precede it.
var mentionPattern = func() *regexp.Regexp {
	kinds := []string{"SCHEMA", "BRANCH", "RELAY", "VIEW"}
	for _, k := range ast.Kinds {
		kinds = append(kinds, k.String())
	}
	return regexp.MustCompile(`(?:\b((?i:` + strings.Join(kinds, "|") + `)) (\w+\.)?)?(\w(?:[\w~-]*\w)?)`)
}()

// InUserTerms replaces the generated objects that a message names with their tables and views.
func InUserTerms(definitions catalog.Catalog, message string) string {
	if !definitions.HasSQL() {
		return message
	}
	return mentionPattern.ReplaceAllStringFunc(message, func(mention string) string {
		match := mentionPattern.FindStringSubmatch(mention)
		kind, domain, name := match[1], match[2], ident.Name(match[3])
		ref, _ := definitions.Named(name)
		def := definitions.Find(ref)
		owner := ast.OwnerOf(def)
		isTable := owner.Kind == ident.KindTable && strings.EqualFold(kind, ident.KindIngestor.String())
		switch {
		case owner.Name == sqlparts.QueryView || owner.Name == sqlparts.SortedView || name == QueryOutput:
			return "the query"
		case !ast.IsPrivate(def) && !isTable:
			return mention
		case kind == "":
			return string(owner.Name)
		case kind == strings.ToLower(kind):
			return strings.ToLower(owner.Kind.String()) + " " + domain + string(owner.Name)
		}
		return owner.Kind.String() + " " + domain + string(owner.Name)
	})
}

// ReadsSQL reports whether the rows of a table or view can reach an operator.
func ReadsSQL(definitions catalog.Catalog, operator ident.Ref) bool {
	above := catalog.Closure([]ident.Ref{operator}, func(ref ident.Ref, add func(ident.Ref)) {
		for next := range definitions.Upstream(ref) {
			add(next)
		}
	})
	return slices.ContainsFunc(above, func(ref ident.Ref) bool { return ast.IsGenerated(definitions.Find(ref)) })
}

// LossTargets returns the objects that become incomplete if an operator or a relay loses rows. A table, a
// view or a part of one is its own target. Otherwise, the target on each path downstream is the first view,
// or an emitter that ReadsSQL. Their readers inherit the mark.
func LossTargets(definitions catalog.Catalog, from ident.Ref) (targets []ident.Ref) {
	if !definitions.HasSQL() {
		return nil
	}
	if ast.IsPending(definitions.Find(from)) { // its generation has a mark of its own
		return []ident.Ref{from}
	}
	catalog.Closure([]ident.Ref{definitions.Declared(from)}, func(ref ident.Ref, add func(ident.Ref)) {
		if ast.IsSQL(ref.Kind) || ref.Kind == ident.KindEmitter && ReadsSQL(definitions, ref) {
			targets = append(targets, ref)
			return
		}
		for next := range definitions.Downstream(ref) {
			add(definitions.Declared(next))
		}
	})
	return targets
}

// EmittersBelow returns the emitters that the rows of a view can reach, also through other views.
func EmittersBelow(definitions catalog.Catalog, view ident.Ref) []ident.Ref {
	return sortedEmitters(catalog.Closure(slices.Collect(definitions.Parts(view)), func(ref ident.Ref, add func(ident.Ref)) {
		for next := range definitions.Downstream(ref) {
			add(next)
		}
	}))
}

// memberError rejects a statement about a member of a mirror. verb is as in ownedError.
func memberError(member ast.Definition, span fault.Span, verb string) fault.Diagnostic {
	if ast.IsLetters(member) {
		return fault.At(fault.StageResolve, fault.SQLOwned, span,
			fmt.Sprintf("VIEW %s holds dead letters and cannot be %s", member.DefName(), verb),
			"change the ON MESSAGE ERROR of the table or view that sends them; DELETE FROM removes letters")
	}
	message := fmt.Sprintf("%s %s belongs to MIRROR %s and cannot be %s",
		member.DefKind(), member.DefName(), member.Head().MemberOf, verb)
	return fault.At(fault.StageResolve, fault.SQLOwned, span, message,
		"replace the mirror with one that lists the table after EXCEPT; you can then declare it yourself")
}
