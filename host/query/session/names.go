// SPDX-License-Identifier: Apache-2.0

package session

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/control"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model/catalog"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/parse"
	"github.com/nervix-go/nervix/host/nspl/print"
	"github.com/nervix-go/nervix/host/query/ddl"
	"github.com/nervix-go/nervix/host/registry/restorepoint"
)

// translatesNames reports whether the session has search_path and temporary tables. See package ddl.
func (s *session) translatesNames() bool {
	return s.options.Postgres && s.domain != "" && s.isPostgres()
}

// usesDraft reports whether statements see the queued definitions without committing them. Where DuckDB's
// dialect does not, see early_drop.go.
func (s *session) usesDraft() bool {
	t, translates := &s.txn, s.translatesNames()
	if translates || len(t.queued) == 0 {
		return translates
	}
	d := s.config.Control.State().Domains[s.domain]
	if d == nil {
		return false
	}
	if s.isPostgres() {
		return true
	}
	if t.classified != len(t.queued) {
		graph, err := s.graphOf(d)
		if err != nil { // a statement that needs the graph reports the error
			return false
		}
		t.queueClass, t.classified = classifyQueue(graph, parseQueued(t.queued)), len(t.queued)
	}
	return t.queueClass == replacesRows || t.queueClass == ordinaryQueue && t.explicit && !s.keepsSnapshot()
}

// draftAt returns the definitions of a revision after those that the transaction has queued.
func (s *session) draftAt(at revision) *ddl.Draft {
	t := &s.txn
	if t.draft == nil || t.draft.Committed() != at.graph {
		if t.draft != nil && t.draft.FollowStaged(at.domain, at.graph, parseQueued(t.queued[t.drafted:])) {
			t.drafted = len(t.queued)
		} else {
			t.draft, t.drafted = ddl.NewDraft(at.domain, at.graph), 0
		}
	}
	if t.drafted < len(t.queued) {
		t.draft.Apply(parseQueued(t.queued[t.drafted:]))
		t.drafted = len(t.queued)
	}
	return t.draft
}

// currentDraft checks a privilege, and returns the draft of the current revision.
func (s *session) currentDraft(ctx context.Context, right ident.Right) (*ddl.Draft, error) {
	at, err := s.currentRevision(ctx, right)
	if err != nil {
		return nil, err
	}
	return s.draftAt(at), nil
}

func (s *session) namesIn(definitions catalog.Catalog) ddl.Names {
	if !s.translatesNames() {
		return ddl.Names{Catalog: definitions, SearchPath: ast.PublicSchema}
	}
	return ddl.Names{
		Catalog: definitions, SearchPath: s.settings.value("search_path"), User: string(s.role()),
		Temporary: ast.TemporaryPrefix + s.ownerTag,
	}
}

// searchPath returns the schemas in search_path that exist.
func (s *session) searchPath() []string {
	if d := s.config.Control.State().Domains[s.domain]; d != nil && s.translatesNames() {
		if graph, err := s.graphOf(d); err == nil { // a statement that needs the graph reports the error
			return s.namesIn(s.draftAt(revision{d, graph}).Catalog).Path()
		}
	}
	return []string{ast.PublicSchema}
}

// bindNames checks a privilege, and finds the committed objects for the names in a statement. It stages
// the tables that have none yet.
func (s *session) bindNames(ctx context.Context, right ident.Right, mentions []ddl.Mention) (revision, ddl.Bindings, error) {
	var staged []ident.Name
	for {
		at, err := s.currentRevision(ctx, right)
		if err != nil {
			return revision{}, nil, err
		}
		draft := s.draftAt(at)
		resolver := ddl.Resolver{Names: s.namesIn(draft.Catalog), Draft: draft, Written: s.txn.writes.HasWritten}
		resolver.Postgres = s.isPostgres()
		resolver.Shielded = right == ident.RightConnect
		// Staging a table later would release the snapshot that this statement takes.
		resolver.Eager = !resolver.Postgres && s.keepsSnapshot() && s.txn.snapshot == nil
		bindings, err := resolver.Bind(mentions)
		switch unstaged, ok := errors.AsType[ddl.UnstagedError](err); {
		case ok && !slices.Contains(staged, unstaged.Table.DefName()):
			staged = append(staged, unstaged.Table.DefName())
			err = s.stageTable(ctx, draft, unstaged.Table)
		case errors.Is(err, ddl.ErrUncommitted) && len(s.txn.queued) > 0:
			if !s.isPostgres() {
				return revision{}, nil, err // see planned.authorize
			}
			s.txn.reads = s.txn.reads.AssumeCopied()
			err = s.commitDefinitionsEarly(ctx)
		default:
			s.txn.observed = len(s.txn.queued)
			return at, bindings, err
		}
		if err != nil {
			return revision{}, nil, err
		}
	}
}

// translate is authorize for a session that uses a draft. It sets p.stmt.
func (p *planned) translate(ctx context.Context) (revision, error) {
	if p.mentions == nil {
		p.mentions = ddl.Mentions(p.written)
	}
	// Unless the transaction has changed something, only the definitions and search_path decide.
	s := p.session
	isUnchanged := len(s.txn.queued) == 0 && !s.txn.hasWrites()
	if isUnchanged && p.boundSettings == s.settings {
		if at, err := s.currentRevision(ctx, p.right); err != nil || at.graph == p.boundGraph {
			return at, err
		}
	}
	if err := s.awaitRedefined(ctx, p.text); err != nil {
		return revision{}, err
	}
	at, bindings, err := s.bindNames(ctx, p.right, p.mentions)
	p.boundGraph, p.boundSettings = nil, nil
	if err == nil && isUnchanged {
		p.boundGraph, p.boundSettings = at.graph, s.settings
	}
	if err == nil && !slices.Equal(bindings, p.bindings) {
		p.stmt, p.bindings, p.options.CacheKey = bindings.Apply(p.written), bindings, bindings.CacheKey(p.text)
	}
	return at, err
}

// executeTranslated is executeControl for a statement as the client has written it.
func (s *session) executeTranslated(
	ctx context.Context, stmt ast.Statement, text string, temporary, last bool,
) (control.Outcome, error) {
	if err := ddl.CheckSchemaName(stmt, text); err != nil && s.translatesNames() {
		return control.Outcome{}, err
	}
	if u, ok := restorepoint.UndoOf(stmt); ok {
		return s.executeUndo(ctx, u, stmt, text, last)
	}
	if subject, _ := reportSubject(stmt); subject.Name != "" && s.translatesNames() {
		return s.executeQualifiedReport(ctx, stmt, text, last)
	}
	if routine, ok := stmt.(*ast.CreateRoutine); ok && s.translatesNames() {
		if err := s.checkRoutine(ctx, routine); err != nil {
			return control.Outcome{}, err
		}
	}
	if def, ok := stmt.(ast.Definition); ok && ast.IsInlined(def.DefKind()) && s.isPostgres() && s.continuesAfter(last) {
		if handled, err := s.createProvisional(ctx, def); handled {
			return control.Outcome{}, err
		}
	}
	if !s.translatesNames() || !definesRelation(stmt) {
		return s.executeControl(ctx, stmt, text, last)
	}
	draft, err := s.currentDraft(ctx, ident.RightWrite)
	if err != nil {
		return control.Outcome{}, err
	}
	names := s.namesIn(draft.Catalog)
	if drop, ok := stmt.(*ast.Drop); ok && drop.Kind == ident.KindIndex {
		if handled, err := s.dropUniqueIndex(ctx, names, drop, last); handled {
			return control.Outcome{}, err
		}
	}

	if table, ok := stmt.(*ast.CreateTable); ok {
		if err := ddl.CheckStarts(table.Columns...); err != nil {
			return control.Outcome{}, err
		}
		if plain, changes := ddl.WithoutNextval(table, text); changes != nil {
			return s.createWithSequences(ctx, names, table, plain, temporary, changes)
		}
	}
	if change := collidingChange(names, stmt, text); change != nil {
		return control.Outcome{}, s.changeTable(ctx, change, last)
	}

	// The control plane knows no session, so the text must not depend on its search path or time zone.
	qualified, err := names.Qualify(stmt, text, temporary)
	if err != nil {
		return control.Outcome{}, err
	}
	qualified = ddl.WithFixedInstants(qualified, s.settings.zone)
	if s.continuesAfter(last) {
		qualified = withoutIfNotExists(draft.Catalog, qualified)
	}
	s.ownsObjects = s.ownsObjects || strings.Contains(qualified, names.Temporary)
	if drop, ok := stmt.(*ast.Drop); ok && drop.Kind == ident.KindTable {
		if err := s.releaseSequencesOfDropped(ctx, draft, drop); err != nil {
			return control.Outcome{}, err
		}
	}
	out, err := s.executeControl(ctx, stmt, qualified, last)
	if err != nil && qualified != text {
		err = unlocated(err)
	}
	return out, err
}

// executeQualifiedReport is executeControl for a report whose subject may be in a schema of search_path.
func (s *session) executeQualifiedReport(
	ctx context.Context, stmt ast.Statement, text string, last bool,
) (control.Outcome, error) {
	qualified := text
	if d := s.config.Control.State().Domains[s.domain]; d != nil {
		if graph, err := s.graphOf(d); err == nil { // a report that needs the graph returns the error
			qualified = s.namesIn(graph.Catalog()).QualifyReport(stmt, text)
		}
	}
	out, err := s.executeControl(ctx, stmt, qualified, last)
	if err != nil && qualified != text {
		err = unlocated(err)
	}
	return out, err
}

// withoutIfNotExists makes the creation of a missing writable table unconditional. Otherwise its staged
// copy would replace a table of that name which another session creates before the commit.
func withoutIfNotExists(definitions catalog.Catalog, text string) string {
	stmt, _ := parse.Statement(text) // the control plane reports an error
	table, ok := stmt.(*ast.CreateTable)
	if !ok || !table.Writable || !table.IfNotExists ||
		definitions.Relation(ast.NameIn(definitions.Domain, table.DefName())) != nil {
		return text
	}
	return print.Statement(table)
}

// discardTemporary queues the DROP of all temporary tables and views.
func (s *session) discardTemporary(ctx context.Context) error {
	if !s.ownsObjects {
		return nil
	}
	draft, err := s.currentDraft(ctx, ident.RightRead)
	if err != nil {
		return err
	}
	temporary := draft.Catalog.RelationsWithPrefix(s.namesIn(draft.Catalog).Temporary + ".")
	for _, text := range dropCascading(temporary) {
		if _, err := s.queue(ctx, text); err != nil {
			return unlocated(err)
		}
	}
	return nil
}
