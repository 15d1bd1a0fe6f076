// SPDX-License-Identifier: Apache-2.0

package model

import (
	"slices"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/model/catalog"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// ResultTable is the plan of a RESULT TABLE.
type ResultTable struct {
	Relational
	Rows RowSchema
	// Key has indexes into Rows.Values. It lists all fields if Multiset is set.
	Key []int
	// Layouts is nil unless the table is writable, and may have rows with other columns than Rows.
	Layouts *RowLayouts
	// Multiset means that equal rows are counted: under NUMBER COPIES, or for append-only input without KEY.
	Multiset bool
	// SignedZeros means that a multiset counts the rows with the float -0 apart from those with 0.
	SignedZeros bool
	// Distinct means that the input is append-only and all its fields form the KEY, so that the only change
	// is the insert of a new row.
	Distinct bool
	// KeyMayConflict means that the table belongs to a view, and may hide rows that share a key. It is not
	// part of the fingerprint; see SamePlan.
	KeyMayConflict bool
	// Backfills has, for each emitter of the view, the value of ast.OpField with which it alone gets the rows
	// that were sent before it existed.
	Backfills []string
	// PreviousRows is empty unless an emitter needs the row that each update replaces.
	PreviousRows PreviousRows
	// AtomicPasses means that an emitter of the view has MODE EXACTLY ONCE, and so commits whole passes.
	AtomicPasses bool
	Handover     TableHandover
	// Changes is nil without APPLY CHANGES.
	Changes *TableChanges
	Indexes []StoredIndex
	// Retention is nil if the rows do not expire.
	Retention *Retention
}

// Updating reports whether the results start with ast.OpField.
func (t *ResultTable) Updating() bool { return t.Rows.Weighted() || t.Distinct }

func (n *node) resultTable() {
	def, plan := n.e.def.(*ast.CreateResultTable), new(ResultTable)
	if !n.relationalInputs(&plan.Relational) {
		return
	}
	if def.SignedZeros && (def.ApplyChanges || len(def.Key) > 0) {
		n.r.at(fault.StageCheck, fault.ModelRange, n.r.name(), "SIGNED ZEROS needs a table without a key",
			"remove it; in a key, -0 equals 0")
	}
	if def.ApplyChanges {
		n.keyedTable(def, plan)
		return
	}
	plan.Rows = n.rowSchema(n.input)
	values := plan.Rows.Values
	plan.Distinct = !plan.Rows.Weighted() && len(def.Key) > 0 && len(def.Key) == values.Len()
	updating := plan.Updating()
	plan.Multiset = def.NumberCopies || !updating
	plan.SignedZeros = plan.Multiset && def.SignedZeros
	switch {
	case def.NumberCopies && len(def.Key) > 0:
		n.r.at(fault.StageCheck, fault.ModelRange, n.r.name(), "KEY and NUMBER COPIES exclude each other",
			"with NUMBER COPIES, all fields form the key")
	case !updating && (def.NumberCopies || len(def.Key) > 0):
		n.r.at(fault.StageCheck, fault.ModelSchema, n.r.name(), "KEY and NUMBER COPIES need input with the field _weight",
			"remove the clause to store append-only rows, or list all fields in KEY to store the distinct ones")
	case plan.Multiset:
		for i := range values.Len() {
			plan.Key = append(plan.Key, i)
		}
	case len(def.Key) == 0:
		n.requireUnbranched("KEY")
	default:
		plan.Key = n.operands(values, def.Key, "KEY")
	}
	plan.KeyMayConflict = KeyMayConflict(n.b.c.now, def)
	var fields []types.Field
	if updating {
		fields = append(fields, types.Field{Name: ast.OpField, Type: types.Of(types.String)})
	}
	fields = append(fields, values.Fields()...)
	if def.NumberCopies {
		fields = append(fields, types.Field{Name: ast.CopyField, Type: types.Of(types.I64)})
	}
	if !n.resultRoutes(&plan.Relational, fields) {
		return
	}
	if updating && (len(plan.Routes) > 1 && !ast.IsGenerated(def) || !plan.copiesResult(def.Routes[0])) {
		n.r.at(fault.StageCheck, fault.ModelSchema, def.Routes[0].To.Span,
			"readers apply the changes of "+n.word()+" by key, so it needs one route that leaves them unchanged",
			"write SET f = input.f for _op and each other field, in their order and without WHERE")
	}
	n.relationalState(&plan.Relational, "", n.input)
	if !n.add(plan) {
		return
	}
	n.planFeed(&plan.Relational)
	n.planIndexes(plan)
	planRetention(n, plan)
	if updating {
		plan.adaptToEmitters(n.b.c.now, plan.Routes[0].Relay.Ref, values)
		n.planHandover(def, plan)
	}
}

// KeyMayConflict reports whether the key of a result table may be a view's PRIMARY KEY. A key that the compiler
// has derived hides nothing: it is unique, or it has all columns and implements DISTINCT.
func KeyMayConflict(c catalog.Catalog, def *ast.CreateResultTable) bool {
	view, ok := c.Find(ast.OwnerOf(def).In(c.Domain)).(*ast.CreateView)
	if !ok || len(def.Key) == 0 || len(def.Routes) == 0 {
		return false
	}
	relay := def.Routes[0].To.Name
	if relay == view.DefName() {
		return len(view.Key) > 0
	}

	// The table belongs to an earlier or a pending query, whose PRIMARY KEY is unknown.
	columns := len(c.RelayFields(relay)) - 1 // without ast.OpField
	return len(def.Key) < columns
}

// sameConflictTracking reports whether two plans agree on ResultTable.KeyMayConflict. A view can gain or lose
// its PRIMARY KEY without any other change of its plan.
func sameConflictTracking(a, b *Node) bool {
	mayConflict := func(n *Node) bool {
		table := PlanOf[ResultTable](n)
		return table != nil && table.KeyMayConflict
	}
	return mayConflict(a) == mayConflict(b)
}

// adaptToEmitters sets the fields that depend on the emitters of the table's relay.
func (t *ResultTable) adaptToEmitters(c catalog.Catalog, relay ident.Ref, values *types.Schema) {
	t.Backfills = backfillsOf(c, relay)
	t.PreviousRows = previousRowsFor(c, relay, values)
	for reader := range c.Downstream(relay) {
		t.AtomicPasses = t.AtomicPasses || ast.IsExactlyOnce(c.Find(reader))
	}
	t.Fingerprint = t.Fingerprint.with(t.Backfills).with(t.PreviousRows)
	if t.AtomicPasses {
		t.Fingerprint = t.Fingerprint.with("atomic passes")
	}
}

// copiesResult reports whether the first route passes on every field and row of the result.
func (t *ResultTable) copiesResult(route ast.Route) bool {
	copies := func(a ast.Assignment, f types.Field) bool {
		path, ok := a.Value.(*ast.Path)
		return ok && path.Scope == ast.ScopeInput && path.Field.Name == f.Name && a.Field.Name == f.Name
	}
	return route.Construct.Where == nil && slices.EqualFunc(route.Construct.Set, t.Result.Fields(), copies) &&
		startsWithOp(t.Routes[0].Relay.Schema)
}
