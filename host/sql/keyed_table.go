// SPDX-License-Identifier: Apache-2.0

package sql

import (
	"fmt"
	"slices"
	"strconv"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/sql/sqlapi"
	"github.com/nervix-go/nervix/plugins/descriptor/bundled"
)

// reservedFields cannot be columns of a table with a key.
var reservedFields = []ident.Name{
	ast.OpField, ast.WeightField, ast.ReadersField,
	bundled.ChangeOp, bundled.ChangeTable, bundled.ChangeNumber, bundled.ChangeOmitted, bundled.ChangeRecordKey,
}

// A keyedTable is a bound CREATE TABLE with a PRIMARY KEY.
type keyedTable struct {
	// table describes a change. All its fields are optional, because a delete has only the key.
	*table
	// stored has the same fields as they are declared, and key has indexes into both.
	stored []field
	key    []int
}

func typedField(name ident.Name, typ types.Type, optional bool) field {
	return field{name: name, value: &value{valueType: valueType{typ: typ, optional: optional}}}
}

// bindKeyedTable binds a table. prefix precedes the names of its decoded fields.
func (c *compiler) bindKeyedTable(t *ast.CreateTable, prefix ident.Name) *keyedTable {
	relaxed := *t
	relaxed.Columns = slices.Clone(t.Columns)
	for i := range relaxed.Columns {
		relaxed.Columns[i].NotNull = false
	}
	decoded := c.decodedFields(&relaxed)
	for i, f := range decoded {
		if prefix != "" {
			decoded[i].name, decoded[i].externalName = prefix+f.name, f.sqlName()
		}
		decoded[i].value = f.value.with(func(v *value) { v.optional = true })
	}
	bound := &keyedTable{table: c.bindColumns(&relaxed, decoded)}
	var columns []binding
	for _, f := range bound.fields {
		columns = append(columns, binding{name: f.sqlName(), value: f.value})
	}
	bound.key = c.viewKey(&ast.CreateView{Key: t.Key}, &scope{bindings: columns})
	for i, f := range bound.fields {
		col, isKey := t.Columns[i], slices.Contains(bound.key, i)
		switch {
		case slices.Contains(reservedFields, f.name):
			c.failAt(col.Span, fault.SQLName, "the name `"+string(f.name)+"` is reserved in a table with a key",
				"leave the column out")
		case isKey && f.value.volatile:
			c.failAt(col.Span, fault.SQLVolatile, "the key could have another value when its row is changed",
				"take it from the source")
		case isKey && col.Computed != nil && (t.Captured() || t.Decode.Format == ast.InlineDebezium):
			c.failAt(col.Span, fault.SQLUnsupported,
				"a computed column cannot be in the key of a table that follows a database",
				"use the key of the source table")
		}
		f.value = f.value.with(func(v *value) { v.optional = !col.NotNull && !isKey })
		bound.stored = append(bound.stored, f)
	}
	return bound
}

// checkKeyedTable rejects the clauses that a table with a key cannot have.
func (c *compiler) checkKeyedTable(t *ast.CreateTable) {
	switch {
	case t.Watermark != nil:
		c.failAt(t.Watermark.Span, fault.SQLUnsupported, "WATERMARK is not supported on a table with a key",
			"remove it; only append-only rows have an event time")
	case t.Source.Mode != "" && !ast.Windowed(t.Source.Mode):
		c.failAt(t.Source.Span, fault.SQLUnsupported,
			"NO_ACK is not supported on a table with a key, which must not lose a change",
			"remove MODE")
	case t.Captured() && t.Source.Options.Find(bundled.TableOption) == nil:
		c.failAt(t.Source.Span, fault.SQLName, "the table does not name its source table",
			"add SNAPSHOT TABLE 'schema.table' after the publication")
	}
}

// keyedTable generates the definitions of a table with a key.
func (c *compiler) keyedTable(t *ast.CreateTable) {
	c.checkKeyedTable(t)
	bound := c.bindKeyedTable(t, "")
	relay := func(name ident.Name, fields []field) (route string) {
		c.schema(name, fields, false)
		c.relay(name, name, "")
		var set []string
		for _, f := range fields {
			set = append(set, assignment(f.name, inputField(f.name)))
		}
		return fmt.Sprintf("TO `%s` %s", name, setClause(set, ""))
	}
	relay(c.name+ast.ChangesSuffix, slices.Concat(bound.fields, changeFields(),
		[]field{typedField(bundled.ChangeRecordKey, stringType, true)}))
	public := relay(c.name, slices.Concat([]field{typedField(ast.OpField, stringType, false)}, bound.stored))
	weighted := relay(c.name+ast.WeightedSuffix, slices.Concat(bound.stored,
		[]field{typedField(ast.ReadersField, integerType, false), typedField(ast.WeightField, integerType, false)}))
	var key []string
	for _, i := range bound.key {
		key = append(key, "`"+string(bound.stored[i].name)+"`")
	}
	c.emit("CREATE RESULT TABLE `%s` FROM `%s`%s APPLY CHANGES %s %s",
		c.name+ast.RowsSuffix, c.name+ast.ChangesSuffix, listClause("KEY", key), public, weighted)
	if !t.Captured() {
		c.ingestChanges(t, bound)
	}
}

func changeFields() []field {
	return []field{
		typedField(bundled.ChangeOp, integerType, false), typedField(bundled.ChangeNumber, integerType, true),
		typedField(bundled.ChangeOmitted, stringType, true),
	}
}

// changeAssignments returns the assignments of the columns, and those that copy some decoded fields. hasRow,
// unless empty, is the condition under which computed columns have their operands.
func (c *compiler) changeAssignments(
	t *ast.CreateTable, bound *keyedTable, hasRow string, copied ...ident.Name,
) (set []string) {
	for i, f := range bound.fields {
		text := c.evaluate(bound.source, f.value)
		if t.Columns[i].Computed != nil && hasRow != "" {
			text = fmt.Sprintf("CASE WHEN %s THEN %s ELSE %s END", hasRow, text, c.nullText(f.value.typ))
		}
		set = append(set, assignment(f.name, text))
	}
	for _, name := range copied {
		set = append(set, assignment(name, inputField(name)))
	}
	return set
}

// writesRow is the condition that a decoded change has a whole row.
var writesRow = fmt.Sprintf("%s <= %d", inputField(bundled.ChangeOp), bundled.OpRead)

// ingestChanges generates the ingestor of a table with a key that has DECODE.
func (c *compiler) ingestChanges(t *ast.CreateTable, bound *keyedTable) {
	decode, source := t.Decode, t.Source
	decode.Debezium = ast.DebeziumOptions{} // the ingestor takes them from its table
	if decode.Format != "" && decode.Schema.Name == "" {
		decode.Schema = ast.Ident{Name: c.name + "__source", Span: c.span}
		c.schema(decode.Schema.Name, c.decodedFields(t), false)
	}
	set, op := c.changeAssignments(t, bound, ""), strconv.Itoa(bundled.OpUpsert)
	if sqlapi.DecodesChanges(t) {
		set, op = c.changeAssignments(t, bound, writesRow, bundled.ChangeOmitted), inputField(bundled.ChangeOp)
	}
	upserts := source.Form.HasSourceOption(bundled.UpsertsOption)
	if upserts && decode.Format != ast.InlineDebezium {
		// Without compaction, the record key may only choose the partition, and many rows may share it.
		op = fmt.Sprintf("CASE WHEN %s AND contains(metadata.%s, 'compact') THEN %d ELSE %s END",
			writesRow, bundled.CleanupPolicy, bundled.OpReplace, op)
	}
	set = append(set, assignment(bundled.ChangeOp, op))
	if upserts {
		set = append(set, assignment(bundled.ChangeRecordKey, "metadata.key"))
		source = withOption(source, bundled.UpsertsOption, "true")
	}
	def := c.emit("CREATE INGESTOR `%s` FROM STDIN DECODE JSON TIMESTAMP NOW TO `%s` %s",
		c.name, c.name+ast.ChangesSuffix, setClause(set, ""))
	ingestor := def.(*ast.CreateIngestor)
	ingestor.Parallelism, ingestor.Source, ingestor.Decode = t.Parallelism, source, decode
}

// withOption returns a source with a further option. It has the form PLUGIN, which can print any.
func withOption(source ast.Source, key, text string) ast.Source {
	entry := ast.MapEntry{Key: ast.Text{Value: key}, Value: &ast.Literal{Kind: ast.LiteralString, Text: text}}
	source.Form = ""
	source.Options = ast.Map{Entries: append(slices.Clone(source.Options.Entries), entry)}
	return source
}

// readKeyedTable reads the stored rows of a table, and then its changes.
func (c *compiler) readKeyedTable(t *ast.CreateTable) *scope {
	bound := c.bindKeyedTable(t, "")
	source := c.newScan(t.DefName() + ast.WeightedSuffix)
	source.weighted, source.unbounded = true, false
	s := c.readRelay(source, append(bound.stored, typedField(ast.ReadersField, integerType, false)))
	readers := s.bindings[len(bound.stored)].value
	s.bindings = s.bindings[:len(bound.stored)]
	for _, i := range bound.key {
		s.key = append(s.key, s.bindings[i].value)
	}
	serial := int64(c.env.Serial)
	source.conditions = []*value{c.apply("(@1 >= @2 OR @1 = @3)", readers, c.integer(serial), c.integer(-serial))}
	return s
}
