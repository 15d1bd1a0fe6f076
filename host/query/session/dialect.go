// SPDX-License-Identifier: Apache-2.0

package session

import (
	"cmp"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/control/planner"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/query"
	"github.com/nervix-go/nervix/host/sql/sqlapi"
)

// isPostgres reports whether the selected domain has PostgreSQL's dialect.
func (s *session) isPostgres() bool {
	d := s.config.Control.State().Domains[s.domain]
	if d == nil {
		return s.config.DefaultDialect == ast.Postgres
	}
	if d.Text != s.dialectText {
		s.dialect, s.dialectText = planner.DialectOf(d), d.Text
	}
	return s.dialect == ast.Postgres
}

// Dialect implements query.Session.
func (s *session) Dialect() sqlapi.Dialect {
	dialect := s.settings.formats
	dialect.Postgres = s.isPostgres()
	if dialect.Postgres {
		dialect.Zone = s.settings.zone
	}
	return dialect
}

func (s *session) zoneName() string { return cmp.Or(s.settings.zone, "UTC") }

// currentDialect is the session's dialect, but keeps the zone of the statement's literals.
func (p *planned) currentDialect() sqlapi.Dialect {
	return p.session.dialectWithLiterals(p.literalZone)
}

func (s *session) dialectWithLiterals(zone string) sqlapi.Dialect {
	dialect := s.Dialect()
	if dialect.Postgres && zone != s.zoneName() {
		dialect.LiteralZone = zone
	}
	return dialect
}

// searchesPublic reports whether search_path has the only schema of DuckDB's dialect.
func (s *settings) searchesPublic() bool {
	for schema := range strings.SplitSeq(s.value("search_path"), ",") {
		if strings.Trim(schema, ` "`) == ast.PublicSchema {
			return true
		}
	}
	return false
}

// withSessionZone returns the text of a statement, with USING TIME ZONE added if it creates a view
// outside UTC. Stored rows cannot depend on the zone of their reader.
func (s *session) withSessionZone(stmt ast.Statement, text string) string {
	view, ok := stmt.(*ast.CreateView)
	if !ok || view.Query.Zone != "" || s.Dialect().Zone == "" {
		return text
	}
	end := view.Query.Text.Span.End()
	return text[:end] + " USING TIME ZONE '" + s.settings.value("timezone") + "'" + text[end:] // no zone has a quote
}

// noteDialect sends a notice with the dialect that a plain CREATE DATABASE has chosen.
func (s *session) noteDialect(stmt ast.Statement) {
	create, ok := stmt.(*ast.CreateDomain)
	if !ok || !create.Database || create.Dialect != "" {
		return
	}
	if d := s.config.Control.State().Domains[create.Name.Name]; d != nil && planner.DialectOf(d) == ast.DuckDB {
		s.notice("", "the database has DuckDB's dialect; for PostgreSQL's results, create it with DIALECT postgres")
	}
}

// returnsJoinedColumns reports whether PostgreSQL would also return the columns of FROM or USING.
func returnsJoinedColumns(stmt ast.Statement) bool {
	isStar := func(item ast.SelectItem) bool { return item.Expr.Kind == ast.SQLStar && item.Expr.Star.Of == nil }
	switch stmt := stmt.(type) {
	case *ast.Update:
		return stmt.From != nil && slices.ContainsFunc(stmt.Returning, isStar)
	case *ast.Delete:
		return stmt.Using != nil && slices.ContainsFunc(stmt.Returning, isStar)
	}
	return false
}

// checkCompleteInputs fails a write of PostgreSQL's dialect that reads an incomplete view, because no
// warning would accompany the copy.
func (p *planned) checkCompleteInputs() error {
	if !p.dialect.Postgres {
		return nil
	}
	at := p.session.withNewestMarks(p.revision)
	for _, w := range p.session.appendWarnings(nil, at, p.write.Relations()) {
		if ref, _ := at.tableOrView(ident.Name(w.Relation)); w.Code == fault.SQLIncomplete && ref.Kind == ident.KindView {
			return query.NewError(w.Code, w.Message, "repair the view or ACKNOWLEDGE its loss; see DESCRIBE VIEW")
		}
	}
	return checkCompletePoints(p.points)
}

// checkRepeatable fails in PostgreSQL's dialect if a statement would read a relation at a newer epoch
// than the first query of its REPEATABLE READ transaction has seen.
func (s *session) checkRepeatable(relations []ident.Name) error {
	earlier := s.txn.outdatedReads
	if earlier == nil || !s.isPostgres() {
		return nil
	}
	for _, name := range relations {
		if ast.SessionOf(name) == "" && earlier.Catalog().Relation(name) != nil {
			return query.NewError(fault.TransactionActive,
				"this transaction has used a new table since its first query, "+
					"so it cannot read `"+string(name)+"` as it was then",
				"under REPEATABLE READ, create and fill new tables before the first query")
		}
	}
	return nil
}
