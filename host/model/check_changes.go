// SPDX-License-Identifier: Apache-2.0

package model

import (
	"cmp"
	"encoding/json"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/codec"
	"github.com/nervix-go/nervix/host/expr"
	"github.com/nervix-go/nervix/host/expr/construct"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/model/generations"
	"github.com/nervix-go/nervix/host/model/sinkid"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

// Changes is the part of an emitter's plan that concerns an updating view, whose first field is ast.OpField.
type Changes struct {
	// Key has the indexes of the input fields that identify a row.
	Key []int
	// Table is the storage name of the last result table of the view that has sent all its rows.
	Table ident.Name
	// Backfill is the emitter's element of ResultTable.Backfills.
	Backfill string
	// NewKeyEncoder, if set, returns an encoder of input rows. Its payloads are the last column of Sink.Values.
	NewKeyEncoder func() codec.Encoder
	// PreviousRows is set if the encoder takes ast.OpField as the view sent it; see PreviousRowMark.
	PreviousRows PreviousRows
}

// changes sets plan.Changes if the emitter reads an updating view. It rejects the clauses that could lose or
// reorder a change, and reports whether there are none.
func (n *node) changes(def *ast.CreateEmitter, plan *Emitter) (valid bool) {
	if len(plan.Inputs) != 1 {
		return true
	}
	if r := plan.Retired; r != nil && r.Table != "" { // its clauses were checked while it read the view
		plan.Changes = &Changes{Key: r.Key, Table: r.Table, Backfill: sinkid.BackfillOp(n.b.c.now, def)}
		return true
	}
	from := def.Inputs.From[0]
	table := n.b.c.now.UpdatingTable(from.Relay.Name)
	if table == nil {
		return true
	}
	plan.Changes = &Changes{Table: generations.SendingTable(table), Backfill: sinkid.BackfillOp(n.b.c.now, def)}
	for _, x := range table.Key {
		if at := n.plainField(x); at != NoField {
			plan.Changes.Key = append(plan.Changes.Key, at)
		}
	}
	for at := 1; table.NumberCopies && at < n.input.Len(); at++ {
		plan.Changes.Key = append(plan.Changes.Key, at)
	}

	const unordered = "the next change of a key must wait for the acknowledgement of the last; remove "
	skips := func(d ast.Dependency) bool { return d.OnAbsent.Absence == ast.AbsentSkip }
	omitted := func(column int) bool { return omits(def.Construct.Inherit, n.input.Field(column).Name) }
	switch where := cmp.Or(from.Where, def.Construct.Where); {
	case where != nil:
		n.rejectChanges(where.Where(), "cannot have WHERE", "filter in the view, so that a row that stops matching is deleted")
	case len(def.Construct.Set) > 0:
		n.rejectChanges(def.Construct.Set[0].Span, "cannot have SET", "compute the column in the view")
	case slices.ContainsFunc(plan.Changes.Key, omitted):
		n.rejectChanges(def.Construct.Inherit.Span, "cannot omit a column of its key",
			"inherit all of the key, or leave the column out of the view")
	case slices.ContainsFunc(def.Dependencies, skips):
		n.rejectChanges(n.r.name(), "cannot have REQUIRED SKIP", "use REQUIRED WAIT or DEFAULT")
	case def.Attachment == ast.Detached:
		n.rejectChanges(n.r.name(), "cannot be DETACHED", unordered+"DETACHED")
	case def.Sink.Mode == descriptor.NoAck:
		n.rejectChanges(def.Sink.Span, "cannot have NO_ACK", unordered+"MODE")
	case n.changeMode() == descriptor.ChangesRejected:
		client := n.b.c.now.Client(def)
		system := cmp.Or(client.Traits().SystemName, string(client.Type))
		n.rejectChanges(def.Sink.Span, "cannot write to "+system+", which it only appends to",
			"write an append-only view, such as one that groups by a window with a WATERMARK")
	case def.Batch != nil && n.changeMode() == descriptor.ChangesKeyed:
		n.rejectChanges(def.Batch.Span, "cannot have BATCH", "each change needs a record with its own key; remove the clause")
	default:
		return true
	}
	return false
}

// omits reports whether an INHERIT clause, which may be nil, leaves out a field.
func omits(inherit *ast.Inherit, field ident.Name) bool {
	switch {
	case inherit == nil:
		return false
	case inherit.All:
		return slices.ContainsFunc(inherit.Except, func(f ast.Ident) bool { return f.Name == field })
	}
	return !slices.ContainsFunc(inherit.Fields, func(f ast.InheritField) bool { return f.Field.Name == field })
}

func (n *node) rejectChanges(span fault.Span, consequence, hint string) {
	view := n.e.def.(*ast.CreateEmitter).Inputs.From[0].Relay.Name
	n.r.at(fault.StageCheck, fault.SQLUpdating, span,
		n.word()+" reads the updating view "+string(view)+", so it "+consequence, hint)
}

// changeMode returns how the sink of the emitter applies changes.
func (n *node) changeMode() descriptor.ChangeMode { return n.b.c.now.Client(n.e.def).Traits().Changes }

// plainField returns the index of the input field that x names, or NoField if it is another expression.
func (n *node) plainField(x ast.Expr) int {
	if path, ok := x.(*ast.Path); ok && path.Scope != ast.ScopeRelayState {
		if at, ok := n.input.Index(path.Field.Name); ok {
			return at
		}
	}
	return NoField
}

// tombstones reports whether the sink gets a delete as a key without a value.
func (n *node) tombstones(plan *Emitter) bool {
	return plan.Changes != nil && n.changeMode() == descriptor.ChangesKeyed &&
		plan.Definition.Sink.Encode.Format != ast.InlineDebezium
}

// codecWithoutOp returns the inline format of a sink with tombstones, bound to the fields after ast.OpField.
// It returns nil for other emitters, and if those fields do not fit the format.
func (n *node) codecWithoutOp(plan *Emitter) *Codec {
	coding := plan.Definition.Sink.Encode
	schema := n.b.g.Schema(coding.Schema.Name)
	if !n.tombstones(plan) || schema == nil || schema.Field(0).Name != ast.OpField {
		return nil
	}
	schema = types.NewSchema(schema.Name(), schema.Fields()[1:])
	made, _ := inlineFormats[coding.Format].inline(schema, coding.Dates)
	if made != nil {
		made.Schema, made.Format = schema, string(coding.Format)
	}
	return made
}

// sinkChanges adds the options and VALUES with which a sink applies changes by key.
func (n *node) sinkChanges(def *ast.CreateEmitter, plan *Emitter) {
	if plan.Changes == nil || n.r.failed {
		return
	}
	if def.Sink.Encode.Format == ast.InlineDebezium && !startsWithOp(plan.Codec.Schema) {
		n.rejectChanges(def.Sink.Encode.Span, "needs the first field _op STRING for DEBEZIUM", "omit SCHEMA")
	} else if def.Sink.Encode.Format == ast.InlineDebezium {
		n.encodePreviousRows(plan)
	}
	if n.changeMode() == descriptor.ChangesUpserted {
		n.upsertKey(def, plan)
		n.deletedValue(plan)
	}
	if n.tombstones(plan) {
		n.deletedValue(plan)
	}
	if n.changeMode() == descriptor.ChangesKeyed {
		n.recordKey(def, plan)
	}
}

func startsWithOp(schema *types.Schema) bool {
	if schema.Len() == 0 {
		return false
	}
	f := schema.Field(0)
	return f.Name == ast.OpField && f.Type.Scalar == types.String && !f.Optional
}

func (n *node) deletedValue(plan *Emitter) {
	isDelete := &ast.Binary{
		Op: ast.OpEq, X: &ast.Path{Scope: ast.ScopeInput, Field: ast.Ident{Name: ast.OpField}},
		Y: &ast.Literal{Kind: ast.LiteralString, Text: OpDelete},
	}
	n.addValue(plan, descriptor.DeletedValue, isDelete)
}

// addValue appends a column to the written VALUES.
func (n *node) addValue(plan *Emitter, name ident.Name, x ast.Expr) {
	c := Computed{Operation: opValues, Index: construct.NoIndex, Label: "the change"}
	field := n.computed(&c, x, "", plan)
	field.Name = name
	plan.Values, plan.Sink.Values = append(plan.Values, c), append(plan.Sink.Values, field)
}

// upsertKey makes ON CONFLICT update by the view's key. By default it names the column that is set to each
// key field, or else the one with that field's name.
func (n *node) upsertKey(def *ast.CreateEmitter, plan *Emitter) {
	options, values := plan.Sink.Options, def.Sink.Values
	if options["on_conflict"] == "nothing" {
		n.rejectChanges(def.Sink.Span, "cannot have DO NOTHING, which would lose updates", "remove ON CONFLICT")
		return
	}
	var columns []string
	if json.Unmarshal([]byte(options["conflict_columns"]), &columns) != nil {
		for _, field := range plan.Changes.Key {
			column := n.input.Field(field).External()
			if at := slices.IndexFunc(values.Entries, func(v ast.Value) bool { return n.plainField(v.Expr) == field }); at >= 0 {
				column = values.Entries[at].Key.Value
			}
			columns = append(columns, column)
		}
	}
	var key []ast.Expr
	for _, column := range columns {
		at := findValue(values, column)
		if at < 0 {
			n.rejectChanges(def.Sink.Span, "must write the key column '"+column+"'",
				"add it to VALUES, with leak_sensitive(...) if it is SENSITIVE")
			return
		}
		key = append(key, values.Entries[at].Expr)
	}
	n.requireViewKey(plan, "the columns of ON CONFLICT", key...)
	if len(columns) > 0 {
		text, _ := json.Marshal(columns) // strings cannot fail
		options["on_conflict"], options["conflict_columns"] = "update", string(text)
	}
}

// requireViewKey rejects a sink's key unless it is computed from the whole key of the view and nothing else.
// With another key, an update would leave its old row behind, or a delete would remove that of another key.
func (n *node) requireViewKey(plan *Emitter, what string, key ...ast.Expr) {
	var read []int
	for _, x := range key {
		checked, _ := expr.Check(x, construct.NewTransformScope(n.records(), n.input).Finished(), expr.Options{})
		if checked != nil && checked.Volatile {
			read = append(read, NoField)
		}
		ast.Walk(x, func(x ast.Expr) bool {
			if _, isField := x.(*ast.Path); isField {
				read = append(read, n.plainField(x))
			}
			return true
		})
	}
	slices.Sort(read)
	if slices.Equal(slices.Compact(read), slices.Sorted(slices.Values(plan.Changes.Key))) {
		return
	}
	var names []string
	for _, at := range plan.Changes.Key {
		names = append(names, n.input.Field(at).External())
	}
	n.rejectChanges(plan.Definition.Sink.Span,
		"must compute "+what+" from exactly the view's key ("+strings.Join(names, ", ")+")",
		"leave them out, or give the view another PRIMARY KEY")
}

// recordKey keys each record by the view's key as a JSON object, unless VALUES has a key.
func (n *node) recordKey(def *ast.CreateEmitter, plan *Emitter) {
	const column = "key"
	if written := def.Sink.Values.Find(column); written != nil {
		n.requireViewKey(plan, "the keys of its records", written)
		return
	}
	if len(plan.Changes.Key) == 0 { // a format needs at least one field
		n.addValue(plan, column, &ast.Literal{Kind: ast.LiteralString, Text: "{}"})
		return
	}
	var fields []types.Field
	key := plan.Changes.Key
	for _, at := range key {
		f := n.input.Field(at)
		if f.Sensitive && !leaksField(def.Construct.Inherit, f.Name) {
			n.r.at(fault.StageCheck, fault.ConstructSensitive, def.Sink.Span,
				"the key `"+string(f.Name)+"` is sensitive and would leave the system",
				"list the fields after INHERIT, with `"+string(f.Name)+" LEAK SENSITIVE`")
		}
		fields = append(fields, f)
	}
	schema := types.NewSchema(n.input.Name(), fields)
	made, mismatches := jsonFormat.inline(schema, def.Sink.Encode.Dates)
	for _, m := range mismatches {
		n.r.check(fault.ModelCodec, def.Sink.Span, "the key field "+m.Field+" "+m.Text)
	}
	plan.Changes.NewKeyEncoder = func() codec.Encoder { return projectingEncoder{made.NewEncoder(), schema.Arrow(), key} }
	plan.Sink.Values = append(plan.Sink.Values, types.Field{Name: column, Type: types.Of(types.String)})
}

// leaksField reports whether a clause, which may be nil, lists a field with LEAK SENSITIVE.
func leaksField(in *ast.Inherit, name ident.Name) bool {
	return in != nil && slices.ContainsFunc(in.Fields, func(f ast.InheritField) bool { return f.Leak && f.Field.Name == name })
}
