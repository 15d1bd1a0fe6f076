// SPDX-License-Identifier: Apache-2.0

package session

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/query"
	"github.com/nervix-go/nervix/host/query/ddl"
	"github.com/nervix-go/nervix/host/query/write"
)

// Some statements cannot run on a draft, such as a query of a table whose source is not open yet. They commit
// the queued definitions early, as programs in DuckDB's dialect expect. After BEGIN, PostgreSQL's dialect
// rejects them instead. See undo.go for the rollback.

// A queueClass tells when DuckDB's dialect uses a draft for some definitions.
type queueClass uint8

const (
	// ordinaryQueue needs one after BEGIN, under READ COMMITTED. A request without BEGIN is not worth the
	// staging, and a later early commit would end the snapshot of REPEATABLE READ.
	ordinaryQueue queueClass = iota
	// replacesRows always needs one, because it drops or renames a writable table.
	replacesRows
	// severalSteps cannot commit together with writes. It starts or stops the domain, or changes a relation
	// whose stream may have to be replayed first.
	severalSteps
)

func classifyQueue(graph *model.Graph, statements []ast.Statement) queueClass {
	if !isOneStep(statements) {
		return severalSteps
	}
	isStream := func(def ast.Definition) bool { return ast.AsWritableTable(def) == nil }
	class, changes := ordinaryQueue, changesOf(graph, statements)
	for name := range changes.touched {
		creates := func(stmt ast.Statement) bool {
			def, ok := stmt.(ast.Definition)
			return ok && ast.NameIn(graph.Domain, def.DefName()) == name
		}
		remains := !changes.dropped[name] || slices.ContainsFunc(statements, creates)
		if remains && slices.ContainsFunc(write.Sources(graph, []ident.Name{name}), isStream) {
			return severalSteps
		}
		if changes.replaced[name] != "" && ast.AsWritableTable(graph.Catalog().Relation(name)) != nil {
			class = replacesRows
		}
	}
	return class
}

// needsCommit reports, for a result of translate, whether the statement cannot run on the draft.
func (p *planned) needsCommit(at revision, err error) bool {
	if err != nil || !p.bindings.ExpandsView() {
		return errors.Is(err, ddl.ErrUncommitted)
	}
	p.system = p.session.systemAccess()
	_, err = p.compile(at) // a view can have clauses that a query cannot
	return err != nil && codeOf(err) == fault.SQLUnsupported
}

// maxStagedTables limits the tables that a transaction of DuckDB's dialect stages, unless it drops or renames
// one. Staging costs several times as much as an early commit, which would slow the restore of a dump.
const maxStagedTables = 10

// prefersEarlyCommit reports whether staging a table could fail a transaction of DuckDB's dialect that
// succeeds with an early commit.
func (s *session) prefersEarlyCommit(draft *ddl.Draft, table *ast.CreateTable) bool {
	if s.settings.readOnly || s.txn.staged >= maxStagedTables && !replacesExisting(draft, s.txn.queued) {
		return true
	}
	// A table that has gained a column would be copied, which conflicts with every other writer.
	stored := draft.Stored(table)
	if stored != nil && !isNewTable(stored.DefName()) {
		return true
	}
	// Several clients may start with CREATE TABLE IF NOT EXISTS, and only one staged table can get the name.
	createsConditionally := func(stmt ast.Statement) bool {
		create, ok := stmt.(*ast.CreateTable)
		return ok && create.IfNotExists && ast.NameIn(s.domain, create.DefName()) == table.DefName()
	}
	return slices.ContainsFunc(parseQueued(s.txn.queued), createsConditionally) && !replacesExisting(draft, s.txn.queued)
}

// tryEarlyCommit commits the queued definitions in DuckDB's dialect, unless a rollback could then lose a
// table and its copy.
func (s *session) tryEarlyCommit(ctx context.Context) (committed bool, _ error) {
	if s.isPostgres() {
		return false, nil
	}
	err := s.commitDefinitionsEarly(ctx)
	if err != nil && codeOf(err) == fault.TransactionActive {
		return false, nil
	}
	return err == nil, err
}

// checkEarlyCommit checks that the queued definitions may be committed before the writes. It returns what
// they change in the current graph.
func (s *session) checkEarlyCommit(graph *model.Graph) (relationChanges, error) {
	t, statements := &s.txn, parseQueued(s.txn.queued)
	t.original = cmp.Or(t.original, graph)
	changes := changesOf(graph, statements)
	if s.isPostgres() && t.explicit || len(changes.redefined) > 0 && t.hasWrites() { // they may not fit the new columns
		return changes, query.NewError(fault.TransactionActive,
			"this statement depends on queued definitions that take effect only at COMMIT", "COMMIT before this statement")
	}
	if err := t.checkEarlyDrops(graph, changes); err != nil {
		return changes, err
	}
	return changes, t.checkEarlySwaps(graph, changes)
}

// checkEarlyDrops fails if the changes drop, rename or reset a relation that the buffered writes have
// copied. After a rollback the copy would be gone, and the original gone too or under the name of a spare.
// A staging table that the transaction itself has created may be dropped. So may a table that only the client
// has read and that is created again, which is how pandas replaces its rows.
func (t *transaction) checkEarlyDrops(graph *model.Graph, changes relationChanges) error {
	if !t.hasWrites() {
		return nil
	}
	for _, r := range t.reads {
		name := r.NameIn(graph)
		action := changes.replaced[name]
		origin := changes.origins[name]
		stagedAsItself := isNewTable(origin) && ast.LastPart(string(origin)) == ast.LastPart(string(name))
		recreated := changes.dropped[name] && (origin == createdTable || stagedAsItself)
		copied := r.Copied() || r.MayBeCopied() && !recreated
		original := r.NameIn(t.original)
		if action != "" && copied && original != "" && !isNewTable(original) {
			return query.NewError(fault.TransactionActive,
				"this statement would commit "+action+" before the writes that have copied its rows",
				"COMMIT before this statement, or drop and rename at the end of the transaction")
		}
	}
	return nil
}

// noteCopyBack ends the exemption of checkEarlyDrops for a table that is created again, if the statement
// reads rows that the transaction has written. Those may be the only copy of the dropped rows.
func (p *planned) noteCopyBack() {
	t := &p.session.txn
	if len(t.queued) == 0 || !t.hasWrites() || p.session.isPostgres() {
		return
	}
	ast.InspectSQL(p.written, func(node any) bool {
		item, ok := node.(*ast.FromItem)
		if ok && t.writes.HasWritten(ident.Name(strings.ToLower(item.Name.Unqualified().Text))) {
			t.reads = t.reads.AssumeCopied()
		}
		return true
	})
}

// checkEarlySwaps fails if the changes give the name of a renamed table to one that the transaction has
// created. After a rollback that would be empty, and a second attempt would take it for the original.
func (t *transaction) checkEarlySwaps(graph *model.Graph, changes relationChanges) error {
	for _, name := range slices.Sorted(maps.Keys(changes.origins)) {
		former := ast.AsWritableTable(t.original.Catalog().Relation(name))
		if former == nil || isNewTable(name) {
			continue
		}
		// The former table was renamed if it still exists after the changes.
		current := write.SameTable(graph, former)
		if current == nil || isRetained(current.DefName()) || changes.dropped[current.DefName()] {
			continue
		}
		origin := changes.origins[name]
		successor := ast.AsWritableTable(graph.Catalog().Relation(origin))
		isNew := isNewTable(origin)
		if successor != nil {
			first := write.SameTable(t.original, successor)
			isNew = first == nil || isNewTable(first.DefName())
		}
		if isNew {
			return query.NewError(fault.TransactionActive,
				"this statement would commit an empty table under the name of the renamed TABLE "+string(name),
				"COMMIT before this statement, or fill the new table first and rename at the end of the transaction")
		}
	}
	return nil
}

// isIndependentOfQueued reports whether the statement has the same effect before and after the queued
// definitions. A migration can therefore record its version after a swap that must not be committed early.
func (p *planned) isIndependentOfQueued(ctx context.Context) bool {
	s := p.session
	statements := parseQueued(s.txn.queued)
	if len(statements) == 0 { // their commit has been attempted
		return false
	}
	for _, stmt := range statements {
		if !definesRelation(stmt) { // a function, for example, can affect any statement
			return false
		}
	}

	// A statement that needs a new name or column does not compile with the present definitions.
	at, err := s.currentRevision(ctx, p.right)
	if err != nil {
		return false
	}
	compiled, err := p.compile(at)
	var relations []ident.Name
	switch {
	case err != nil:
		return false
	case compiled.query != nil:
		relations = compiled.query.Relations()
	case compiled.write != nil:
		relations = compiled.write.Relations()
	default:
		return false
	}
	return !changesOf(at.graph, statements).affectAny(at.graph, relations)
}
