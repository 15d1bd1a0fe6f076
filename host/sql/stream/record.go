// SPDX-License-Identifier: Apache-2.0

package stream

import (
	"fmt"
	"strconv"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/sql/plan"
)

// A record lists the fields that a stream sends to an operator. Equal values share a field.
type record struct {
	g      *generator
	from   *stream
	fields []plan.Field
	// resolved has the value of each field over the relay of from.
	resolved []*plan.Expr
	// columns has the field of each column that is sent. byHash finds fields by their resolved values.
	columns map[*plan.Column]int
	byHash  map[uint64][]int
}

// newRecord returns a record with some columns of a stream.
func (g *generator) newRecord(from *stream, carried plan.ColumnSet) *record {
	r := &record{g: g, from: from, columns: map[*plan.Column]int{}, byHash: map[uint64][]int{}}
	for _, column := range g.List(carried) {
		r.field(plan.Read(column))
	}
	return r
}

// privateField returns a name that no other private field of the view has.
func (g *generator) privateField(column string) ident.Name {
	prefix := fmt.Sprintf("%.40s", plan.FieldName(column))
	g.fieldCounts[prefix]++
	return ident.Name(prefix + "_" + strconv.Itoa(g.fieldCounts[prefix]))
}

// field returns the field that holds a value, which it adds if there is none.
func (r *record) field(value *plan.Expr) ident.Name {
	resolved := r.g.resolve(r.from, value)
	at := r.find(value, resolved)
	if at < 0 {
		at = len(r.fields)
		r.add(plan.Field{Name: r.g.privateField(value.ColumnName()), Type: resolved.Type, Value: value})
	}
	if value.Op == plan.OpColumn {
		r.columns[value.Column] = at
	}
	return r.fields[at].Name
}

// find returns the index of the field with a value, or -1. Two columns that each call random() differ.
func (r *record) find(value, resolved *plan.Expr) int {
	for _, i := range r.byHash[resolved.Hash()] {
		if r.resolved[i].Equal(resolved) && (!resolved.IsVolatile() || r.fields[i].Value.Equal(value)) {
			return i
		}
	}
	return -1
}

// add appends a field, even if another has the same value.
func (r *record) add(f plan.Field) {
	resolved := r.g.resolve(r.from, f.Value)
	hash := resolved.Hash()
	r.byHash[hash] = append(r.byHash[hash], len(r.fields))
	r.resolved = append(r.resolved, resolved)
	r.fields = append(r.fields, f)
}

// distinguishEqualValues adds the sign of each float, or in PostgreSQL's dialect the text of each value with floats
// or intervals. A ranker identifies a row by comparing its fields. It would otherwise merge a row that has 0 with
// one that has -0, and miss an update from 1 month to 30 days.
func (r *record) distinguishEqualValues() {
	g := r.g
	for i, f := range r.fields {
		switch {
		case r.resolved[i].IsVolatile():
		case g.env.Dialect.Postgres:
			if text := g.scalar.DistinguishingText(f.Value); text != nil {
				r.field(text)
			}
		case f.Type.Scalar.Float() && !g.mayBeSlow(r.resolved[i]): // the sign computes the value again
			r.field(g.scalar.SafeCall("sql_signbit", g.scalar.Cast(f.Value, plan.TypeOf(types.F64))))
		}
	}
}

// operand returns the field that holds a value, as the clauses of an operator name it.
func (r *record) operand(value *plan.Expr) ast.Expr { return path(ast.ScopeBare, r.field(value)) }

// operands is operand for several values. It omits repetitions.
func (r *record) operands(values []*plan.Expr) (list []ast.Expr) {
	seen := map[ident.Name]bool{}
	for _, value := range values {
		name := r.field(value)
		if !seen[name] {
			seen[name] = true
			list = append(list, path(ast.ScopeBare, name))
		}
	}
	return list
}

// values returns the value of each field.
func (r *record) values() (values []*plan.Expr) {
	for _, f := range r.fields {
		values = append(values, f.Value)
	}
	return values
}

// results returns the expressions by which the route of an operator reads the columns that are in r so far.
func (r *record) results(scope ast.Scope) map[*plan.Column]ast.Expr {
	results := make(map[*plan.Column]ast.Expr, len(r.columns))
	for column, i := range r.columns {
		results[column] = path(scope, r.fields[i].Name)
	}
	return results
}
