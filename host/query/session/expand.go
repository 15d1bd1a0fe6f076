// SPDX-License-Identifier: Apache-2.0

package session

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/lex"
	"github.com/nervix-go/nervix/host/nspl/parse"
	"github.com/nervix-go/nervix/host/nspl/print"
	"github.com/nervix-go/nervix/host/query"
	"github.com/nervix-go/nervix/host/query/ddl"
	"github.com/nervix-go/nervix/host/query/pgcatalog"
	"github.com/nervix-go/nervix/host/sql"
)

// notEnforced is the value of the setting foreign_keys that implies NOT ENFORCED.
const notEnforced = "not_enforced"

// prepareText prepares a statement that is not a command of the session.
func (s *session) prepareText(ctx context.Context, text string, declared []query.Column) (*statement, error) {
	expanded, foreignKeys, err := s.expand(text)
	if err != nil {
		return nil, err
	}
	st, err := s.prepareExpanded(ctx, expanded, declared)
	if expanded == text {
		return st, err
	}
	if err != nil {
		return nil, unlocated(err)
	}
	run := st.run
	st.run = func(ctx context.Context, call query.Call) (query.Result, error) {
		result, err := run(ctx, call)
		if err != nil {
			return result, unlocated(err)
		}
		if foreignKeys > 0 {
			s.notice(fault.SQLUnsupported, "the foreign key is NOT ENFORCED, because of the setting foreign_keys: "+
				"rows are not checked, and ON DELETE and ON UPDATE have no effect")
		}
		return result, nil
	}
	return st, nil
}

// expand applies parse.Expand to a statement of PostgreSQL's dialect.
func (s *session) expand(text string) (_ string, foreignKeys int, _ error) {
	d := s.config.Control.State().Domains[s.domain]
	if d == nil || !s.translatesNames() {
		return text, 0, nil
	}
	graph, err := s.graphOf(d)
	if err != nil { // a statement that needs the graph reports the error
		return text, 0, nil
	}
	defines := lex.SQL(text, 0).IsWord("CREATE", "ALTER", "DROP", "COMMENT")
	names := s.namesIn(graph.Catalog())
	if len(s.txn.queued) > 0 {
		names = s.namesIn(s.draftAt(revision{d, graph}).Catalog)
	}
	if !defines && !mentionsInlined(names, text) {
		return text, 0, nil
	}

	withPublic := names
	withPublic.SearchPath += "," + ast.PublicSchema
	plain, _ := cutPersistence(text)
	uses := uncommittedUses{names: names}
	uses.checkQualified(plain)
	edits, foreignKeys := parse.Expand(plain, parse.Session{
		Find: uses.checking(finderOf(names)), FindInBody: uses.checking(finderOf(withPublic)),
		Schema: cmp.Or(names.Path()...), AcceptsForeignKeys: s.settings.value("foreign_keys") == notEnforced,
	})
	return parse.ApplyEdits(text, edits), foreignKeys, uses.err
}

// withAnyTypes expands a text as if every unknown type were an enum, and every foreign key allowed.
func withAnyTypes(text string) string {
	find := func(kind ident.Kind, _ string) string {
		if kind == ident.KindType {
			return ast.PublicSchema
		}
		return ""
	}
	plain, _ := cutPersistence(text)
	edits, _ := parse.Expand(plain, parse.Session{Find: find, FindInBody: find, AcceptsForeignKeys: true})
	return parse.ApplyEdits(text, edits)
}

// finderOf returns parse.Session.Find. As in PostgreSQL, built-in functions come first.
func finderOf(names ddl.Names) func(ident.Kind, string) string {
	return func(kind ident.Kind, name string) string {
		if kind == ident.KindRoutine && isBuiltinFunction(name) {
			return ""
		}
		return names.SchemaOf(kind, name)
	}
}

func isBuiltinFunction(name string) bool {
	return sql.IsPostgresFunction(name) || pgcatalog.FindFunction(name) != nil
}

// mentionsInlined reports whether a text has a word that is the name of a type or routine. It spares most
// queries and writes a second parse.
func mentionsInlined(names ddl.Names, text string) bool {
	inlined := map[string]bool{}
	for _, kind := range []ident.Kind{ident.KindType, ident.KindRoutine} {
		for def := range names.Catalog.OfKind(kind) {
			inlined[ast.LastPart(string(def.DefName()))] = true
		}
	}
	if len(inlined) == 0 {
		return false
	}
	for t := lex.SQL(text, 0); t.Kind != lex.EOF; t = lex.After(text, t) {
		if (t.Kind == lex.Word || t.Kind == lex.Backquoted) && inlined[strings.ToLower(t.Text)] {
			return true
		}
	}
	return false
}

// checkRoutine rejects the name of a built-in function, because a call could not choose between the two by their
// types. Unless check_function_bodies is off, as in a dump, it also compiles the body.
func (s *session) checkRoutine(ctx context.Context, routine *ast.CreateRoutine) error {
	name := ast.LastPart(routine.SpelledName())
	if isBuiltinFunction(strings.ToLower(name)) {
		return query.NewError(fault.SQLUnsupported, "overloading the built-in function "+name+" is not supported",
			"choose another name")
	}
	draft, err := s.currentDraft(ctx, ident.RightWrite)
	if err != nil || !draft.Complete() || draft.Redefined() != nil || s.settings.value("check_function_bodies") == "off" {
		return err // the compiler does not see queued types and routines; a call will report the error
	}
	items := []string{"1"}
	for i, parameter := range routine.Parameters {
		alias := cmp.Or(parameter.Name.Text, fmt.Sprint("$", i+1))
		items = append(items, fmt.Sprintf("CAST($%d AS %s) AS %s", i+1, parameter.TypeText, print.SQLName(alias)))
	}
	_, err = s.prepareOrdinary(ctx, fmt.Sprintf("SELECT 1 FROM (SELECT %s) AS %s WHERE CAST((%s) AS %s) IS NULL",
		strings.Join(items, ", "), print.SQLName(name), routine.BodyText, routine.Result.TypeText), nil)
	if err != nil {
		return unlocated(err)
	}
	return nil
}
