// SPDX-License-Identifier: Apache-2.0

package bind

import (
	"cmp"
	"slices"
	"strconv"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/sql/plan"
)

// A binding is a name that a query can use for a value.
type binding struct {
	table, name string
	value       *plan.Expr
	// bareTable is table without its schema. Only PostgreSQL's dialect sets it.
	bareTable string
	// ofStored means that table is the name of a stored table or view, and not an alias or a named query.
	ofStored bool
	// qualifiedOnly marks a column that USING has merged with another. notInStar keeps it out of `*`.
	qualifiedOnly, notInStar bool
	// merged marks the column that USING has made of two.
	merged bool
	// unnamed marks a selected column whose name is made of its position.
	unnamed bool
	// keyedScan is the scan of a table with a key that the column belongs to, or nil.
	keyedScan    *plan.Scan
	inPrimaryKey bool
	// wholeRow marks the only column of a function in FROM, for which the function's alias stands too.
	wholeRow bool
	// span is where a selected column is written. syntax is its expression, or nil if that has several columns.
	span   fault.Span
	syntax *ast.SQLExpr
}

// A scope is the result of binding a query or an operand of FROM: rows, and names for their values.
type scope struct {
	// lookups counts the names that clause.resolve has found here.
	lookups  int
	node     plan.Node
	bindings []binding
	// key is not nil if the rows are known to be unique by these values. It is empty for a single row.
	key []*plan.Expr
	// order is the ORDER BY of a query, or else that of its input if it only filters and computes columns.
	order []plan.SortKey
	// sequence is not nil if the query itself generates the rows, as VALUES does. It has their positions.
	sequence []plan.SortKey
	// elementOrder has the positions of rows that UNNEST has made of other rows, whose own order is unknown.
	// A list that is collected again keeps its order by them.
	elementOrder []plan.SortKey
	// beforeComma counts the first bindings that belong to the left side of an ast.Join with Comma. In
	// PostgreSQL, they are not part of the joins that follow.
	beforeComma int
}

// oneRow returns the input of a SELECT without FROM.
func (b *Binder) oneRow() *scope {
	return &scope{node: b.placeholder(), key: []*plan.Expr{}, sequence: []plan.SortKey{}}
}

func (s *scope) values() []*plan.Expr { return boundValues(s.bindings) }

func boundValues(bindings []binding) []*plan.Expr {
	values := make([]*plan.Expr, len(bindings))
	for i, b := range bindings {
		values[i] = b.value
	}
	return values
}

func sortValues(order []plan.SortKey) []*plan.Expr {
	values := make([]*plan.Expr, len(order))
	for i, key := range order {
		values[i] = key.Value
	}
	return values
}

// rowOrder returns the order in which DuckDB would produce the rows, as far as it is known. Rows reach an
// operator in no fixed order, so whatever depends on that order must sort by these keys.
func (s *scope) rowOrder() []plan.SortKey { return slices.Concat(s.order, s.sequence) }

// repeatRows records that each row of s is now repeated, and that position numbers its repetitions.
func (s *scope) repeatRows(position *plan.Column) {
	s.key = nil
	key := plan.SortKey{Value: plan.Read(position)}
	s.elementOrder = append(slices.Clip(s.elementOrder), key)
	if s.sequence != nil || len(s.order) > 0 {
		s.sequence = append(slices.Clip(s.sequence), key)
	}
}

// indexOf returns the first column of s that equals value, or -1.
func (s *scope) indexOf(value *plan.Expr) int {
	return slices.IndexFunc(s.bindings, func(b binding) bool { return b.value.Equal(value) })
}

// keyIndexes returns the columns that identify a row, or nil if rows can repeat.
func (s *scope) keyIndexes() []int {
	indexes := []int{}
	var byValue listIndex[binding]
	for _, part := range s.key {
		at := findValue(&byValue, s.bindings, part)
		for _, timestamp := range []types.Scalar{types.Datetime, types.WideDatetime} {
			if at < 0 && part.Is(types.Date) { // its midnight identifies a date too
				at = findValue(&byValue, s.bindings, plan.Operation(plan.OpCast, plan.TypeOf(timestamp), part))
			}
		}
		indexes = append(indexes, at)
	}
	if s.key == nil || slices.Contains(indexes, -1) {
		return nil
	}
	return indexes
}

// keepPrimaryKey lets GROUP BY treat a subquery that only chooses columns of a table like that table.
func (s *scope) keepPrimaryKey() {
	scan, ok := s.node.(*plan.Scan)
	if !ok || scan.Source.Table == nil || len(scan.Source.Key) == 0 || s.keyIndexes() == nil {
		return
	}
	for i, column := range s.bindings {
		if at := slices.Index(scan.Columns, column.value.Column); at >= 0 {
			s.bindings[i].keyedScan = scan
			s.bindings[i].inPrimaryKey = slices.Contains(scan.Source.Key, at)
		}
	}
}

// replaceValues replaces the values of the columns and of the order.
func (s *scope) replaceValues(replace func(*plan.Expr) *plan.Expr) {
	s.bindings = slices.Clone(s.bindings)
	for i := range s.bindings {
		s.bindings[i].value = replace(s.bindings[i].value)
	}
	s.order = replaceSortValues(s.order, replace)
	s.elementOrder = replaceSortValues(s.elementOrder, replace)
	s.sequence = replaceSortValues(s.sequence, replace)
}

func replaceAll(values []*plan.Expr, replace func(*plan.Expr) *plan.Expr) []*plan.Expr {
	values = slices.Clone(values)
	for i, value := range values {
		values[i] = replace(value)
	}
	return values
}

func replaceSortValues(order []plan.SortKey, replace func(*plan.Expr) *plan.Expr) []plan.SortKey {
	order = slices.Clone(order)
	for i := range order {
		order[i].Value = replace(order[i].Value)
	}
	return order
}

// maxInlinedTerms is the size above which a named value is not repeated at each use.
const maxInlinedTerms = 64

// needsOwnStep reports whether a column of a subquery must be computed once instead of at each use.
func needsOwnStep(value *plan.Expr) bool { return value.Exceeds(maxInlinedTerms) || value.IsVolatile() }

// materialize replaces some values of s with new columns.
func (b *Binder) materialize(s *scope, which func(*plan.Expr) bool) {
	b.project(s, which, func(value *plan.Expr) plan.Type { return value.Type })
}

// makeOptional replaces some values of s with new columns that may be null.
func (b *Binder) makeOptional(s *scope, which func(*plan.Expr) bool) {
	b.project(s, which, func(value *plan.Expr) plan.Type { return value.Type.OrNull() })
}

func (b *Binder) project(s *scope, which func(*plan.Expr) bool, typeOf func(*plan.Expr) plan.Type) {
	var definitions []plan.Definition
	s.replaceValues(func(value *plan.Expr) *plan.Expr {
		if !which(value) {
			return value
		}
		if value.IsVolatile() {
			b.volatileColumns++
		}
		value = typed(value)
		column := b.NewColumn(value.ColumnName(), typeOf(value), value)
		definitions = append(definitions, plan.Definition{Column: column, Value: value})
		return plan.Read(column)
	})
	s.node = plan.Extend(s.node, definitions...)
}

// rename sets the table name of all columns, unless it is empty, and the names of the first ones.
func (b *Binder) rename(s *scope, table string, columns []ast.SQLName) {
	s.bindings = slices.Clone(s.bindings)
	if table != "" {
		s.bindings = slices.DeleteFunc(s.bindings, func(b binding) bool { return b.qualifiedOnly })
	}
	if len(columns) > len(s.bindings) {
		b.FailAt(columns[len(s.bindings)].Span, fault.SQLName, "there are more names than columns", "remove this one")
	}
	for i := range s.bindings {
		s.bindings[i].table = cmp.Or(table, s.bindings[i].table)
		s.bindings[i].ofStored = s.bindings[i].ofStored && table == ""
		if b.Dialect.Postgres {
			s.bindings[i].bareTable = ast.LastPart(s.bindings[i].table)
		}
	}
	for i, name := range columns {
		s.bindings[i].name = name.Text
	}
	if len(columns) > 0 {
		s.numberRepeatedNames()
	}
}

// numberRepeatedNames renames the columns a, a, a to a, a_1, a_2.
func (s *scope) numberRepeatedNames() {
	uses := map[string]int{}
	for i, column := range s.bindings {
		name := column.name
		for uses[name] > 0 {
			name = column.name + "_" + strconv.Itoa(uses[column.name])
			uses[column.name]++
		}
		uses[name] = 1
		s.bindings[i].name = name
	}
}
