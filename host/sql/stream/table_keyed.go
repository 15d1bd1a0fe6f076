// SPDX-License-Identifier: Apache-2.0

package stream

import (
	"slices"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/sql/plan"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

// changeFields describe a change of a table with a key, beside its columns.
var changeFields = []plan.Field{
	{Name: descriptor.ChangeOp, Type: plan.TypeOf(types.I64)},
	{Name: descriptor.ChangeNumber, Type: plan.TypeOf(types.I64).OrNull()},
	{Name: descriptor.ChangeOmitted, Type: plan.TypeOf(types.String).OrNull()},
}

// keyedTable generates a relay of changes, and a result table that applies them. That writes one relay for
// emitters and one, with weights, for views.
func (g *generator) keyedTable(t *plan.Table) {
	changes := newStream(g.name + ast.ChangesSuffix)
	fields := slices.Clone(t.Fields)
	for i := range fields {
		fields[i].Type.Optional = true
	}
	recordKey := plan.Field{Name: descriptor.ChangeRecordKey, Type: plan.TypeOf(types.String).OrNull()}
	g.schema(changes.relay, slices.Concat(fields, changeFields, []plan.Field{recordKey}), false)
	g.relay(changes.relay, changes.relay, "")

	def := &ast.CreateResultTable{ApplyChanges: true}
	def.Inputs = inputs(changes)
	for _, i := range t.Key {
		def.Key = append(def.Key, path(ast.ScopeBare, t.Fields[i].Name))
	}
	integer := plan.TypeOf(types.I64)
	weights := []plan.Field{{Name: ast.ReadersField, Type: integer}, {Name: ast.WeightField, Type: integer}}
	weighted := slices.Concat(t.Fields, weights)
	for _, i := range t.Definition.FormerlyNullable() {
		weighted[i].Type.Optional = true
	}
	def.Routes = []ast.Route{
		g.copyRoute(g.name, "", slices.Concat([]plan.Field{opField}, t.Fields)),
		g.copyRoute(g.name+ast.WeightedSuffix, "", weighted),
	}
	g.processor(g.name+ast.RowsSuffix, ident.KindResultTable, def)
	if !t.Definition.Captured() && !t.Definition.Writable {
		g.ingestChanges(t)
	}
}

// ingestChanges generates the ingestor of a table with a key that has DECODE.
func (g *generator) ingestChanges(t *plan.Table) {
	var set []ast.Assignment
	op := g.constant(plan.Integer(descriptor.OpUpsert))
	source := t.Definition.Source
	upserts := source.Form.Traits().KeyedRecords || g.pluginHasKeyedRecords(t)
	debezium := t.Definition.Decode.Format == ast.InlineDebezium
	if upserts || debezium {
		set = append(g.changeAssignments(t, g.writesRow()), copyInput(descriptor.ChangeOmitted))
		op = path(ast.ScopeInput, descriptor.ChangeOp)
	} else {
		set = g.changeAssignments(t, nil)
	}
	if upserts && !debezium {
		// Without compaction, the record key may only choose the partition, and many rows may share it.
		compacted := call("contains", path(ast.ScopeMetadata, descriptor.CleanupPolicy), g.constant(plan.String("compact")))
		op = choose(and(g.writesRow(), compacted), g.constant(plan.Integer(descriptor.OpReplace)), op)
	}
	set = append(set, assign(descriptor.ChangeOp, op))
	if upserts {
		set = append(set, assign(descriptor.ChangeRecordKey, path(ast.ScopeMetadata, "key")))
		source = withOption(source, descriptor.UpsertsOption, "true")
	}
	def := g.tableIngestor(g.name, t, route(g.name+ast.ChangesSuffix, set))
	def.Source = source
	if source.Form.HasSourceOption(descriptor.Follow) { // a later file wins, so only one is read at a time
		def.Parallelism = ast.Parallelism{}
	}
	def.Decode.Debezium = ast.DebeziumOptions{} // the ingestor takes them from its table
	def.Timestamp = &ast.Timestamp{}
}

// pluginHasKeyedRecords reports whether a table has a key, and reads an outside connector with
// descriptor.Traits.KeyedRecords. A table with retained types has no ast.Layout to record that in, and stays as it was.
func (g *generator) pluginHasKeyedRecords(t *plan.Table) bool {
	def := t.Definition
	if len(t.Key) == 0 || def.Source.Form != "" || def.Captured() || def.Writable || g.env.Retained != nil {
		return false
	}
	client, _ := g.env.Catalog.Find(ident.Ref{Kind: ident.KindClient, Name: def.Source.Client.Name}).(*ast.CreateClient)
	return client.DeclaredTraits().KeyedRecords
}

// changeAssignments returns the assignments of the columns. hasRow, unless nil, is the condition under which
// computed columns have their operands.
func (g *generator) changeAssignments(t *plan.Table, hasRow ast.Expr) (set []ast.Assignment) {
	columns := decodedColumns(t)
	for i, f := range t.Fields {
		value := g.translateOver(f.Value, columns)
		if t.Definition.Columns[i].Computed != nil && hasRow != nil {
			value = choose(hasRow, value, g.constant(plan.Null(f.Type)))
		}
		set = append(set, assign(f.Name, value))
	}
	return set
}

// writesRow returns the condition that a decoded change has a whole row.
func (g *generator) writesRow() ast.Expr {
	return g.compareInput(descriptor.ChangeOp, ast.OpLe, descriptor.OpRead)
}

func (g *generator) compareInput(field ident.Name, op ast.Op, n int) ast.Expr {
	return &ast.Binary{Op: op, X: path(ast.ScopeInput, field), Y: g.constant(plan.Integer(int64(n)))}
}

func choose(condition, then, otherwise ast.Expr) ast.Expr {
	return &ast.Case{Whens: []ast.When{{Match: condition, Then: then}}, Else: otherwise}
}

// withOption returns a source with a further option. It has the form PLUGIN, which can print any.
func withOption(source ast.Source, key, text string) ast.Source {
	entry := ast.MapEntry{Key: ast.Text{Value: key}, Value: &ast.Literal{Kind: ast.LiteralString, Text: text}}
	source.Form = ""
	source.Options = ast.Map{Entries: append(slices.Clone(source.Options.Entries), entry)}
	return source
}
