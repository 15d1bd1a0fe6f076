// SPDX-License-Identifier: Apache-2.0

package sql

import (
	"slices"
	"strconv"
	"strings"

	"github.com/nervix-go/nervix/host/expr"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// A binding is a name that a query can use for a value.
type binding struct {
	table, name string
	value       *value
	// qualifiedOnly marks a column that USING has merged with another. notInStar keeps it out of `*`.
	qualifiedOnly, notInStar bool
	// span is where a selected column is written.
	span fault.Span
}

// A scope is the result of binding a query or an operand of FROM: rows, and names for their values.
type scope struct {
	relation *relation
	bindings []binding
	// key is not nil if GROUP BY or DISTINCT has made the rows unique by these values. It may be empty.
	key []*value
	// order is the ORDER BY of a query, or else that of its input if the query only filters and computes columns.
	order []sortKey
}

type sortKey struct {
	value                  *value
	descending, nullsFirst bool
}

func (s *scope) values() []*value {
	values := make([]*value, len(s.bindings))
	for i, b := range s.bindings {
		values[i] = b.value
	}
	return values
}

// lookUp returns the index of a name among bindings, or -1. table may be empty. Case matters only
// between names that differ in nothing else.
func (c *compiler) lookUp(bindings []binding, table string, name ast.SQLName) int {
	var matches, exact []int
	for i, b := range bindings {
		visible := table == "" && !b.qualifiedOnly || table != "" && strings.EqualFold(b.table, table)
		if visible && strings.EqualFold(b.name, name.Text) {
			matches = append(matches, i)
		}
		if visible && b.name == name.Text {
			exact = append(exact, i)
		}
	}
	switch {
	case len(matches) == 0:
		return -1
	case len(matches) == 1:
		return matches[0]
	}
	first, last := bindings[matches[0]], bindings[matches[len(matches)-1]]
	hint := "write " + first.table + "." + first.name + " or " + last.table + "." + last.name
	if first.table == last.table && len(exact) == 1 {
		return exact[0]
	} else if first.table == last.table || first.table == "" || last.table == "" {
		hint = "give the tables and their columns different names with AS"
	}
	c.failAt(name.Span, fault.SQLName, "the column `"+name.Text+"` is ambiguous", hint)
	return -1
}

// mustLookUp is lookUp for a name that must exist.
func (c *compiler) mustLookUp(bindings []binding, table string, name ast.SQLName) int {
	i := c.lookUp(bindings, table, name)
	if i >= 0 {
		return i
	}
	var names []string
	for _, b := range bindings {
		if table == "" || strings.EqualFold(b.table, table) {
			names = append(names, b.name)
		}
	}
	hint := alternatives("columns", name.Text, names)
	if name.Span.Length > len(name.Text) { // it is quoted
		hint = "write a string in single quotes; " + hint
	}
	c.failAt(name.Span, fault.SQLName, "there is no column `"+name.Text+"`", hint)
	return -1
}

// requireTable rejects a qualifier that names no operand of FROM.
func (c *compiler) requireTable(bindings []binding, table ast.SQLName) {
	var tables []string
	for _, b := range bindings {
		if strings.EqualFold(b.table, table.Text) {
			return
		}
		if b.table != "" {
			tables = append(tables, b.table)
		}
	}
	c.failAt(table.Span, fault.SQLName, "there is no table or column `"+table.Text+"` in FROM",
		alternatives("tables", table.Text, slices.Compact(tables)))
}

// suggestion returns a hint that names the candidate which a word resembles, or "".
func suggestion(word string, candidates []string) string {
	if near := expr.Suggest(word, candidates); near != "" {
		return "did you mean `" + near + "`?"
	}
	return ""
}

// alternatives returns the hint for an unknown name.
func alternatives(plural, name string, names []string) string {
	const shown = 12
	switch hint := suggestion(name, names); {
	case hint != "":
		return hint
	case len(names) == 0:
		return "there are no " + plural + " here"
	case len(names) > shown:
		return "the " + plural + " include " + strings.Join(names[:shown], ", ")
	}
	return "the " + plural + " are " + strings.Join(names, ", ")
}

func lastName(e *ast.SQLExpr) ast.SQLName { return e.Names[len(e.Names)-1] }

// fieldName returns the NSPL name that is closest to that of a column.
func fieldName(name string) ident.Name {
	word := strings.Map(func(r rune) rune {
		if 'a' <= r && r <= 'z' || '0' <= r && r <= '9' {
			return r
		}
		return '_'
	}, strings.ToLower(name))
	if word == "" || word[0] <= '9' {
		word = "_" + word
	}
	return ident.Name(word[:min(len(word), 200)])
}

// publicFields returns the fields of a table's or view's relay. It rejects a repeated name.
func (c *compiler) publicFields(bindings []binding) []field {
	names, taken := map[string]bool{}, map[ident.Name]bool{}
	for _, b := range bindings {
		if names[b.name] {
			c.failAt(b.span, fault.SQLName, "there are two columns named `"+b.name+"`",
				"rename one with AS, or leave it out")
		}
		names[b.name] = true
	}
	fields := make([]field, len(bindings))
	for i, b := range bindings {
		c.rejectInterval(b.value)
		name := fieldName(b.name)
		for n := i + 1; taken[name] || string(name) != b.name && names[string(name)]; n++ {
			name = fieldName(b.name) + ident.Name("_"+strconv.Itoa(n))
		}
		taken[name] = true
		fields[i] = field{name: name, value: b.value}
		if string(name) != b.name {
			fields[i].externalName = b.name
		}
	}
	return fields
}
