// SPDX-License-Identifier: Apache-2.0

package bind

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/sql/plan"
	"github.com/nervix-go/nervix/host/sql/scalar"
	"github.com/nervix-go/nervix/host/sql/sqlapi"
)

// A Binder binds the queries of one statement. Its methods report errors through plan.Context.Fail.
type Binder struct {
	*scalar.Builder
	env sqlapi.Environment
	storedObjects

	// final is set inside a query with EMIT FINAL.
	final bool
	// signals has the positions of the calls that allowSignals has found.
	signals []fault.Span
	// catalogRows has the sqlapi.RowNumberField of each scan of a system relation.
	catalogRows []*plan.Column

	// routines has those whose bodies are being bound.
	routines []*ast.CreateRoutine
	// castsToEnum is set once the plan has a plan.OpEnum.
	castsToEnum bool

	joins, steps, volatileColumns int
}

// New returns a binder for the objects of env.Catalog, which may be nil.
func New(ctx *plan.Context, env sqlapi.Environment) *Binder {
	ctx.SignedZeros = env.Dialect.Postgres
	b := &Binder{Builder: scalar.New(ctx, env), env: env}
	ctx.TextOfEquals = b.DistinguishingText
	return b
}

// Query binds a query, including the order of its result.
func (b *Binder) Query(q *ast.Query) *plan.Query {
	result := b.result(b.query(q, enclosing{}), true)
	result.Final = q.Final
	return result
}

// result defines a column for each value of s. If sorted is set, the order of s becomes that of the result.
func (b *Binder) result(s *scope, sorted bool) *plan.Query {
	q := &plan.Query{Key: s.keyIndexes()}
	var computed []plan.Definition
	addOutput := func(output plan.Output, value *plan.Expr) {
		output.Column = value.Column
		if !isPlainRead(value) {
			definition := b.define(output.Name, value)
			computed = append(computed, definition)
			output.Column = definition.Column
		}
		q.Outputs = append(q.Outputs, output)
	}
	for _, selected := range s.bindings {
		addOutput(plan.Output{Name: selected.name, Span: selected.span}, selected.value)
	}
	if sorted {
		var byValue listIndex[binding]
		for i, key := range s.order {
			at := findValue(&byValue, s.bindings, key.Value)
			if at < 0 {
				at = len(q.Outputs)
				name := ast.SortFieldPrefix + strconv.Itoa(i+1)
				addOutput(plan.Output{Name: name, Hidden: true, Span: b.Span()}, key.Value)
			}
			key.Value = plan.Read(q.Outputs[at].Column).WrittenAs(key.Value)
			q.Order = append(q.Order, key)
		}
	}
	q.Root = plan.Extend(s.node, computed...)
	return q
}

// isPlainRead reports whether a value is a column, with the type that the column has.
func isPlainRead(value *plan.Expr) bool {
	return value.Op == plan.OpColumn && value.Type.Identical(value.Column.Type) &&
		value.Type.Sensitive == value.Column.Type.Sensitive
}

// find returns a definition of the domain, or nil.
func (b *Binder) find(kind ident.Kind, name string) ast.Definition {
	if b.env.Catalog == nil {
		return nil
	}
	return b.env.Catalog.Find(ident.Ref{Kind: kind, Name: ident.Name(strings.ToLower(name))})
}

// schemaFields returns the fields of the schema that a relay or codec names.
func (b *Binder) schemaFields(def ast.Definition) []ast.FieldDecl {
	for _, ref := range def.References() {
		if schema, ok := b.find(ref.Kind, string(ref.Name)).(*ast.CreateSchema); ok {
			return schema.Fields
		}
	}
	b.Fail(fault.SQLName, "the schema of `"+string(def.DefName())+"` does not exist", "create it before the query")
	return nil
}

// step counts a new node toward plan.MaxSteps, and returns its place.
func (b *Binder) step() plan.Place {
	b.steps++
	if b.steps > plan.MaxSteps {
		b.Fail(fault.SQLLimit, fmt.Sprintf("the plan of the query has more than %d steps", plan.MaxSteps), plan.SplitHint)
	}
	return plan.Place{Span: b.Span()}
}

// spend counts terms toward plan.MaxTerms.
func (b *Binder) spend(terms int) {
	for range terms {
		b.Spend()
	}
}

// countJoin counts a join, or a subquery that becomes one, toward plan.MaxJoins.
func (b *Binder) countJoin() {
	b.joins++
	if b.joins > plan.MaxJoins {
		b.Fail(fault.SQLLimit, fmt.Sprintf("a query has at most %d joins and subqueries", plan.MaxJoins), plan.SplitHint)
	}
}

// define returns the definition of a new column that holds a value.
func (b *Binder) define(name string, value *plan.Expr) plan.Definition {
	definition := b.Define(name, typed(value))
	b.sourceTracer().trace(definition)
	return definition
}

// typed returns a string literal as a VARCHAR, and other values unchanged.
func typed(value *plan.Expr) *plan.Expr {
	if value.Type.Logical != plan.Untyped || !value.Is(types.String) {
		return value
	}
	return value.With(func(e *plan.Expr) { e.Type.Logical = plan.Plain })
}

// derivedType returns t, which is also optional or sensitive if one of some values is.
func derivedType(t plan.Type, values ...*plan.Expr) plan.Type {
	return plan.Operation(plan.OpCall, t, values...).Type
}

func anySensitive(values []*plan.Expr) bool { return derivedType(plan.Type{}, values...).Sensitive }
