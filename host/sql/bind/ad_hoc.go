// SPDX-License-Identifier: Apache-2.0

package bind

import (
	"cmp"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/sql/plan"
	"github.com/nervix-go/nervix/host/sql/sqlapi"
)

// AdHoc is a bound query that runs once.
type AdHoc struct {
	Query *plan.Query
	// Sensitive reports for each selected column whether it must be masked.
	Sensitive []bool
	// NumericText reports for each selected column whether it is the text of a numeric.
	NumericText []bool
	// Signals and Origins have those fields of sqlapi.ResultColumn for each selected column.
	Signals []sqlapi.Signal
	Origins []sqlapi.Origin
	// Enums is ast.Layout.Enums of the result.
	Enums map[ident.Name]ident.Name
	// Limit, Offset and InOrder are as in sqlapi.AdHocPlan.
	Limit, Offset *plan.Expr
	InOrder       bool
	// Warning is sqlapi.AdHocPlan.Warning.
	Warning fault.Warning
}

// AdHoc binds a query that runs once.
func (b *Binder) AdHoc(q *ast.Query) (bound AdHoc) {
	defer b.enter(q)()
	b.allowSignals(q)
	around := b.declare(q, enclosing{})
	s := b.selects(q, around)

	if q.Percent || q.WithTies || findPart(q.Limit, isSubquery) != nil || findPart(q.Offset, isSubquery) != nil {
		b.limit(s, q, around)
	} else {
		bound.Limit, bound.Offset = b.constantCount(q.Limit, noLimit), b.constantCount(q.Offset, 0)
	}
	writtenKeys := len(s.order)
	bound.InOrder = len(s.order) == 0 && (isSeries(s.node) || isValues(s.node))
	if !bound.InOrder {
		s.order = append(s.rowOrder(), b.catalogOrder(s)...)
	}

	if !b.postgres() {
		s.numberRepeatedNames()
	}
	for i, selected := range s.bindings {
		if b.Dialect.Postgres && selected.value.Op == plan.OpNull && selected.value.Type.Logical == plan.Untyped {
			s.bindings[i].value = plan.Null(plan.TypeOf(types.String))
		}
	}
	b.traceOrigins(s.node)
	b.catalogResults(s)
	for _, selected := range s.bindings {
		bound.Sensitive = append(bound.Sensitive, selected.value.HasSensitivePart())
		bound.Signals = append(bound.Signals, b.signalOf(selected))
		bound.Origins = append(bound.Origins, b.originOf(selected))
	}
	bound.NumericText = b.numericsAsText(s)
	bound.Query = b.result(s, true)
	bound.Enums = b.resultEnums(bound.Query, len(s.bindings))
	b.compareLikeSources(bound.Query, writtenKeys)
	bound.Warning = b.retypedWarning(bound.Query)
	return bound
}

// traceOrigins adds the columns of a plan to b.origins. In PostgreSQL's dialect a column keeps its origin
// through subqueries, outer joins and grouping.
func (b *Binder) traceOrigins(root plan.Node) {
	if !b.Dialect.Postgres || len(b.origins) == 0 {
		return
	}
	for _, node := range plan.Nodes(root) {
		var definitions []plan.Definition
		switch node := node.(type) {
		case *plan.Project:
			definitions = node.Columns
		case *plan.Share:
			definitions = node.Columns
		case *plan.Aggregate:
			definitions = node.Keys
		}
		for _, d := range definitions {
			if origin, ok := b.origins[d.Value.Column]; ok && isPlainRead(d.Value) {
				b.origins[d.Column] = origin
			}
		}
	}
}

func isValues(n plan.Node) bool {
	_, ok := n.(*plan.Values)
	return ok
}

// constantCount is rowCount outside any query. It returns nil if e is nil.
func (b *Binder) constantCount(e *ast.SQLExpr, null int64) *plan.Expr {
	if e == nil {
		return nil
	}
	return b.newClause("LIMIT", &scope{}, enclosing{}).rowCount(e, null)
}

// postgres reports whether the query came through the PostgreSQL port, and is not that of a view.
func (b *Binder) postgres() bool {
	return b.env.AdHoc != nil && b.env.AdHoc.Postgres && b.inlinedViews == 0
}

// storedRows reads the rows that a table or view has stored. It returns nil if there is none of that name.
func (b *Binder) storedRows(written ast.SQLName) *scope {
	name := objectName(written)
	relation := b.env.AdHoc.Relation(name)
	if relation == nil {
		if b.find(ident.KindRelay, written.Text) != nil {
			b.rejectAppendOnly(name)
		}
		return nil
	}

	var def ast.Definition
	if !relation.Supplied || relation.FromSource {
		def = cmp.Or(b.find(ident.KindTable, written.Text), b.find(ident.KindView, written.Text))
	}
	if view, ok := def.(*ast.CreateView); ok && relation.FromSource {
		return b.recomputeView(view, relation.Schema)
	}
	relay := b.addStoredRelay(name, relation, def)
	// Other clients get unsorted rows in the order of their values.
	if view, ok := def.(*ast.CreateView); ok && b.postgres() && !b.env.AdHoc.Subscription {
		relay.order = b.publicOrder(view, relay.columns)
	}
	return b.scanRelay(relay)
}

// addStoredRelay is addRelay for a relation of an ad-hoc query. def is its table or view, or nil.
func (b *Binder) addStoredRelay(name ident.Name, relation *sqlapi.Relation, def ast.Definition) *storedRelay {
	layout := cmp.Or(relation.Layout, &ast.Layout{})
	if def != nil && def.Head().Compiled != nil {
		layout = cmp.Or(def.Head().Compiled.Layout, layout)
	}
	relay := b.addRelay(name, schemaColumns(relation.Schema), layout)
	relay.Table, _ = def.(*ast.CreateTable)
	if relation.Unique {
		relay.Key = append([]int{}, relation.Key...)
	}
	return relay
}

// recomputeView binds the query of a view that stores no rows. The view's schema has the names of
// its columns, which do not depend on the client.
func (b *Binder) recomputeView(view *ast.CreateView, schema *types.Schema) *scope {
	s := b.inlineView(view)
	for i, f := range schemaColumns(schema) {
		if i < len(s.bindings) {
			s.bindings[i].name = f.SQLName()
		}
	}
	return s
}

func schemaColumns(schema *types.Schema) (fields []plan.Field) {
	for _, f := range schema.Fields() {
		t := plan.Type{Type: f.Type, Optional: f.Optional, Sensitive: f.Sensitive}
		fields = append(fields, plan.Field{Name: f.Name, External: f.ExternalName, Type: t})
	}
	return fields
}

// publicOrder returns the ORDER BY of a view, up to the first column that is sensitive or not stored.
func (b *Binder) publicOrder(view *ast.CreateView, columns []plan.Field) []storedSortKey {
	env := b.env
	env.AdHoc = nil
	order, _ := New(b.Context, env).storedOrder(view)
	for i, key := range order {
		if key.column >= len(columns) || columns[key.column].Type.Sensitive {
			return order[:i]
		}
	}
	return order
}

func (b *Binder) rejectAppendOnly(name ident.Name) {
	code, follow := fault.ModelNotMaterialized, "CREATE SUBSCRIPTION"
	if b.postgres() {
		code, follow = fault.QueryNotStored, "SUBSCRIBE"
	}
	b.Fail(code, "`"+string(name)+"` is append-only and stores no rows",
		"select from a MATERIALIZED VIEW, or watch new rows with "+follow)
}

// rejectUnknownRelation fails if the client of an ad-hoc query expects another error than a view gets.
func (b *Binder) rejectUnknownRelation(name ast.SQLName) {
	switch adHoc := b.env.AdHoc; {
	case adHoc == nil:
	case adHoc.Domain == "" && adHoc.Postgres:
		b.FailAt(name.Span, fault.QueryRelation, "there is no table or view `"+name.Text+"`",
			"connect to the database that has it")
	case adHoc.Domain == "":
		b.FailAt(name.Span, fault.DomainUnselected, "no domain is selected", "")
	case !adHoc.Postgres:
		b.FailAt(name.Span, fault.ResolveUnknown,
			"there is no view `"+string(objectName(name))+"` in domain "+string(adHoc.Domain),
			"LIST TABLES and LIST VIEWS show what it has")
	}
}
