// SPDX-License-Identifier: Apache-2.0

package session

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/control/planner"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/model/astutil"
	"github.com/nervix-go/nervix/host/model/generations"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/lex"
	"github.com/nervix-go/nervix/host/nspl/parse"
	"github.com/nervix-go/nervix/host/nspl/print"
	"github.com/nervix-go/nervix/host/query"
	"github.com/nervix-go/nervix/host/query/ddl"
	"github.com/nervix-go/nervix/host/registry"
)

// The compiler and staged tables can use only committed types and routines. So a transaction commits a new one at
// once, with model.ProvisionalLabel, and queues the removal of that label. A definition that still has the label
// when its transaction or session has ended is dropped, like a staged table. The catalog of other sessions
// omits it, and their statements cannot name it.

// createProvisional creates a type or routine in that way, unless its name is in use.
func (s *session) createProvisional(ctx context.Context, def ast.Definition) (handled bool, _ error) {
	draft, err := s.currentDraft(ctx, ident.RightWrite)
	if err != nil {
		return true, err
	}
	ref := draft.Catalog.Ref(def)
	if draft.Catalog.Find(ref) != nil || draft.Committed().Catalog().Find(ref) != nil {
		return false, nil
	}
	if err := s.checkWritable(); err != nil {
		return true, err
	}
	s.newStagedName("", "") // the session gets its tag, and the transaction will clean up
	def = astutil.Clone(def)
	if routine, ok := def.(*ast.CreateRoutine); ok {
		routine.OrReplace = false
	}
	def.Head().Labels = def.Head().Labels.With(ast.Labels{model.ProvisionalLabel: s.ownerTag})
	if _, err := s.newInternalSession(s.role(), s.domain).send(ctx, print.Statement(def)); err != nil {
		return true, unlocated(err)
	}
	s.txn.releaseOutdatedSnapshot()
	if _, err := s.queue(ctx, makePermanent(ref)); err != nil {
		return true, unlocated(err)
	}
	return true, nil
}

// uncommittedUses finds the provisional definitions of other sessions that a statement names. The compiler
// would accept those.
type uncommittedUses struct {
	names ddl.Names
	// err is the error for the last one, or nil.
	err error
}

func (u *uncommittedUses) check(kind ident.Kind, schema, name string) {
	ref := ident.Ref{Kind: kind, Name: ast.InNamespace(schema, name)}
	if !model.IsUncommittedElsewhere(u.names.Catalog.Find(ref), u.names.Temporary) {
		return
	}
	message := kind.String() + " " + string(ref.Name) + " does not exist yet, because its transaction has not committed"
	diagnostics := query.Diagnose(query.NewError(fault.SQLName, message, "run the statement again after that has ended"))
	diagnostics[0].Cause = fault.UnknownFunction
	if kind == ident.KindType {
		diagnostics[0].Cause = fault.UnknownType
	}
	u.err = &query.Error{Diagnostics: diagnostics}
}

// checking wraps parse.Session.Find. The compiler looks for a name that is left unqualified in the schema public.
func (u *uncommittedUses) checking(find func(ident.Kind, string) string) func(ident.Kind, string) string {
	return func(kind ident.Kind, name string) string {
		schema := find(kind, name)
		if schema == "" {
			u.check(kind, ast.PublicSchema, name)
		}
		return schema
	}
}

// checkQualified checks each `schema.name` in a text.
func (u *uncommittedUses) checkQualified(text string) {
	var previous lex.Token
	for t := lex.SQL(text, 0); t.Kind != lex.EOF; previous, t = t, lex.After(text, t) {
		if !t.IsSign(".") {
			continue
		}
		name, kind := lex.After(text, t), ident.KindType
		if lex.After(text, name).IsSign("(") {
			kind = ident.KindRoutine
		}
		u.check(kind, strings.ToLower(previous.Text), strings.ToLower(name.Text))
	}
}

func makePermanent(ref ident.Ref) string {
	return "ALTER " + ref.Kind.String() + " " + ddl.QualifiedName(ref.Name) + " SET" +
		print.LabelsClause(ast.Labels{model.ProvisionalLabel: ""})
}

// awaitRedefined commits the queued definitions, or fails, if a statement may name a type or routine that they
// replace. text is empty if it is not known.
func (s *session) awaitRedefined(ctx context.Context, text string) error {
	if len(s.txn.queued) == 0 || !s.isPostgres() {
		return nil
	}
	draft, err := s.currentDraft(ctx, ident.RightLogin)
	if err != nil || draft.Redefined() == nil || text != "" && !mentionsInlined(s.namesIn(draft.Catalog), text) {
		return err
	}
	s.txn.reads = s.txn.reads.AssumeCopied()
	return s.commitDefinitionsEarly(ctx)
}

// provisionalObjects returns those of a domain, which may be nil, by the tags of their sessions.
func provisionalObjects(d *registry.Domain) (byOwner map[string][]ident.Ref) {
	if d == nil {
		return nil
	}
	byOwner = map[string][]ident.Ref{}
	for key, stored := range d.Definitions.All() {
		if !ast.IsInlined(key.Kind) || !strings.Contains(stored.Text, model.ProvisionalLabel) {
			continue
		}
		stmt, _ := parse.Statement(stored.Text) // it was parsed before it was stored
		if def, ok := stmt.(ast.Definition); ok && def.Head().Labels[model.ProvisionalLabel] != "" {
			tag := def.Head().Labels[model.ProvisionalLabel]
			byOwner[tag] = append(byOwner[tag], key.In(d.Name))
		}
	}
	return byOwner
}

// dropProvisional drops the definitions of some sessions whose transactions have ended. It keeps those of a session
// if an object of another has begun to use one. s must be an internal session.
func (s *session) dropProvisional(ctx context.Context, byOwner map[string][]ident.Ref) error {
	for _, tag := range slices.Sorted(maps.Keys(byOwner)) {
		err := s.endProvisional(ctx, tag, func(ref ident.Ref) string {
			return "DROP " + ref.Kind.String() + " " + ddl.QualifiedName(ref.Name)
		})
		if err != nil && slices.Contains([]fault.Code{fault.ObjectReferenced, fault.TransactionIncomplete}, codeOf(err)) {
			err = s.endProvisional(ctx, tag, makePermanent)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// endProvisional commits a statement for each provisional definition of a session, unless its transaction may still
// take effect. The commit fails if one of them has lost its label meanwhile.
func (s *session) endProvisional(ctx context.Context, tag string, statement func(ident.Ref) string) error {
	at, err := s.currentRevision(ctx, ident.RightWrite)
	if err != nil {
		return err
	}
	isStaged := func(key registry.Key) bool { return ddl.IsStaged(key.Name) && ast.SessionOf(key.Name) == tag }
	if slices.ContainsFunc(sessionObjects(at.domain), isStaged) {
		return nil
	}
	for view := range at.graph.Catalog().OfKind(ident.KindView) {
		if generations.PendingOf(view) != nil { // the last statements of its transaction wait for it
			return nil
		}
	}
	defer s.revertDefinitions()
	s.txn.preconditions = nil
	for _, ref := range provisionalObjects(at.domain)[tag] {
		s.txn.expect([]planner.Precondition{at.planned().Expect(ref.Kind, ref.Name, planner.SameDefinition)})
		if _, err := s.queue(ctx, statement(ref)); err != nil {
			return err
		}
	}
	return s.commitDefinitions(ctx)
}
