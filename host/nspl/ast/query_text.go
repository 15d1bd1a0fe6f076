// SPDX-License-Identifier: Apache-2.0

package ast

import (
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
)

// SQLReservedWords must be quoted to name a column or table in a query.
const SQLReservedWords = `ALL AND AS ASC CASE CREATE CROSS DESC DISTINCT ELSE END EXCEPT FALSE FETCH FOR FROM GROUP
	HAVING IN INNER INTERSECT INTO IS JOIN LATERAL LIMIT NOT NULL OFFSET ON OR ORDER QUALIFY SELECT TABLE THEN TRUE
	UNION USING WHEN WHERE WINDOW WITH`

// SQLText is SQL as the user wrote it. It is printed in place of the tree that was parsed from it, and
// is ignored when definitions are compared. To change the tree, edit the text and parse it again.
type SQLText struct {
	Value string
	Span  fault.Span
}

// At returns the text of an element of the tree, or "" if the span is outside t.
func (t SQLText) At(span fault.Span) string {
	start := span.Offset - t.Span.Offset
	if start < 0 || span.Length < 0 || start+span.Length > len(t.Value) {
		return ""
	}
	return t.Value[start : start+span.Length]
}

// Tables returns the operands of FROM that are a path or the name of an object, at any depth and clause
// by clause. References to named queries are left out, and so are the results of PointReads.
func (q *Query) Tables() []*FromItem { return TablesIn(q, q.With) }

// TablesIn is Query.Tables for any statement, given its WITH clause.
func TablesIn(root any, clause []NamedQuery) (items []*FromItem) {
	VisitTables(root, clause, func(item *FromItem, hidden bool) {
		if !hidden {
			items = append(items, item)
		}
	})
	return items
}

// VisitTables calls visit for each result of TablesIn. It also passes, with hidden set, each name that is that
// of a named query only if case is ignored. PostgreSQL takes such a name for a table.
func VisitTables(root any, clause []NamedQuery, visit func(item *FromItem, hidden bool)) {
	visitTables(root, clause, nil, visit)
}

func visitTables(root any, clause []NamedQuery, named []string, visit func(item *FromItem, hidden bool)) {
	for _, with := range clause {
		if with.Recursive {
			named = append(named, with.Name.Text)
		}
		visitTables(with.Query, with.Query.With, named, visit)
		named = append(named, with.Name.Text)
	}
	InspectSQL(root, func(node any) bool {
		switch node := node.(type) {
		case *SQLExpr:
			return node.Kind > SQLString && node.Kind != SQLParameter // an INSERT can have very many
		case *NamedQuery:
			return false
		case *Query:
			if node != root {
				visitTables(node, node.With, named, visit)
				return false
			}
		case *FromItem:
			hides := func(name string) bool { return strings.EqualFold(name, node.Name.Text) }
			if node.Path != nil || node.Name.Text != "" && node.Point == nil && !slices.Contains(named, node.Name.Text) {
				visit(node, node.Path == nil && slices.ContainsFunc(named, hides))
			}
		}
		return true
	})
}

// ReadsNamed reports whether q reads the query with an index in a WITH RECURSIVE clause. Case matters only
// between the names of that clause.
func (q *Query) ReadsNamed(clause []NamedQuery, index int) bool {
	return slices.ContainsFunc(q.Tables(), func(item *FromItem) bool {
		isExact := func(named NamedQuery) bool { return named.Name.Text == item.Name.Text }
		if exact := slices.IndexFunc(clause, isExact); exact >= 0 {
			return exact == index
		}
		return strings.EqualFold(item.Name.Text, clause[index].Name.Text)
	})
}

// IsRecursive reports whether q begins with a WITH RECURSIVE clause in which a query reads itself.
func (q *Query) IsRecursive() bool {
	return slices.ContainsFunc(q.With, func(named NamedQuery) bool { return named.Recursive })
}

// RecursiveTerms splits the query with an index in a WITH RECURSIVE clause. ok is false unless it has the form
// `seed UNION [ALL] step`, where seed does not read it.
func RecursiveTerms(clause []NamedQuery, index int) (seed, step Query, ok bool) {
	seed, step = *clause[index].Query, *clause[index].Query
	last := len(seed.Selects) - 1
	operator := seed.Selects[last].Operator
	seed.Selects, step.Selects = seed.Selects[:last], step.Selects[last:]
	isUnion := operator.Keyword == "UNION" && !operator.ByName
	return seed, step, isUnion && seed.OrderBy == nil && !seed.Limited() && !seed.ReadsNamed(clause, index)
}

// PublicSchema is the namespace that every database has.
const PublicSchema = "public"

// CutSchema splits `[database.]public.name`. Any other text is returned as the name.
func CutSchema(text string) (database, name string) {
	if name, ok := strings.CutPrefix(text, PublicSchema+"."); ok && name != "" {
		return "", name
	}
	if database, name, _ := strings.Cut(text, "."+PublicSchema+"."); name != "" {
		return database, name
	}
	return "", text
}

// NameIn returns a name without the qualifiers that denote a domain's schema.
func NameIn(domain ident.Domain, name ident.Name) ident.Name {
	if database, bare := CutSchema(string(name)); database == "" || database == string(domain) {
		return ident.Name(bare)
	}
	return name
}

// Unqualified returns the name of a table without its database and schema, as in shop.public.t or DuckDB's
// memory.main.t. The names of objects can contain dots, so it applies only if no object has the full name.
// It accepts any database, because a stored view can be restored into another domain.
func (n SQLName) Unqualified() SQLName {
	_, n.Text = CutSchema(strings.TrimPrefix(strings.TrimPrefix(n.Text, "memory."), "main."))
	return n
}

// UnqualifiedColumn is SQLName.Unqualified for the parts of a name such as main.t.a.
func UnqualifiedColumn(names []SQLName) []SQLName {
	if len(names) > 2 && names[1].Text == PublicSchema {
		return names[2:]
	}
	for _, qualifier := range []string{"memory", "main", PublicSchema} {
		if len(names) > 1 && names[0].Text == qualifier {
			names = names[1:]
		}
	}
	return names
}
