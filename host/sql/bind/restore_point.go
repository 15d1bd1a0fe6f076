// SPDX-License-Identifier: Apache-2.0

package bind

import (
	"cmp"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/sql/plan"
	"github.com/nervix-go/nervix/host/sql/sqlapi"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

// atRestorePoint binds `name AT RESTORE POINT 'point'`. Its scan has the label of the operand, so
// that the rules never take it for the live relation or for that of another point.
func (b *Binder) atRestorePoint(item *ast.FromItem) *scope {
	defer b.Pin()()
	if b.env.AdHoc == nil {
		b.FailAt(item.Span, fault.SQLUnsupported,
			"a view cannot read AT RESTORE POINT, because it follows the changes of its inputs and outlives the point",
			"copy the rows with RESTORE TABLE name AS other FROM RESTORE POINT, and read the copy")
	}
	label := item.PointLabel()
	relation := b.env.AdHoc.Relation(label)
	if relation == nil {
		b.FailAt(item.Span, fault.SQLUnsupported, "AT RESTORE POINT is not supported in this statement",
			"use it in a query or write that is sent to a server")
	}
	if b.relays[label] == nil {
		b.addPointRelay(label, relation)
	}

	// Columns are qualified as those of the live relation are: by its schema and the written spelling.
	s := b.scanRelay(b.relays[label])
	qualifier, spelling := string(relation.Point.Name), ast.LastPart(item.Name.Text)
	if schema, ok := strings.CutSuffix(qualifier, strings.ToLower(spelling)); ok {
		qualifier = schema + spelling
	}
	b.rename(s, qualifier, nil)
	for i := range s.bindings {
		s.bindings[i].ofStored = true
	}
	return s
}

// addPointRelay describes a relation of a restore point by the definitions of that time.
func (b *Binder) addPointRelay(label ident.Name, relation *sqlapi.Relation) {
	env := relation.Point.Environment
	env.Dialect, env.AdHoc = b.env.Dialect, b.env.AdHoc
	past, name := New(plan.NewContext(b.Span()), env), relation.Point.Name
	def := cmp.Or(past.find(ident.KindTable, string(name)), past.find(ident.KindView, string(name)))
	relay := b.addStoredRelay(label, relation, def)
	if table := ast.AsWritableTable(def); table != nil {
		relay.enums = past.enumSources(table)
	}
	view, isView := def.(*ast.CreateView)
	if !isView {
		return
	}
	if b.postgres() {
		relay.order = past.publicOrder(view, relay.columns)
	}
	if b.sourcesByView == nil {
		b.sourcesByView = map[ident.Name][]*descriptor.SourceColumn{}
	}
	b.sourcesByView[label] = past.viewSources(name)
}

// SensitiveResults binds the query of a stored view as if further columns of its inputs were
// SENSITIVE, and reports for each result whether it is. It returns nil if the query does not bind.
func SensitiveResults(
	view *ast.CreateView, env sqlapi.Environment, marked func(relation, field ident.Name) bool,
) (sensitive []bool) {
	var ignored fault.Diagnostics
	defer plan.Recover(&ignored)
	b := New(plan.NewContext(view.Span), env)
	b.onlyOrder, b.markedSensitive = true, marked
	for _, value := range b.query(view.StoredQuery(), enclosing{}).values() {
		sensitive = append(sensitive, value.HasSensitivePart())
	}
	return sensitive
}
