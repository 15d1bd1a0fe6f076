// SPDX-License-Identifier: Apache-2.0

package sql

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// CompileTable returns the schema, relay and ingestor of a table, which all have its name.
// A table with a key has further definitions, and no ingestor if it is captured; see CompileCapture.
func CompileTable(t *ast.CreateTable, env Environment) (definitions []ast.Definition, errs fault.Diagnostics) {
	defer recoverFailure(&errs)
	c := newCompiler(t.Name, env)
	if len(t.Key) > 0 {
		c.keyedTable(t)
	} else {
		c.ingest(c.name, t, c.bindTable(t))
	}
	return c.plan.Definitions, nil
}

// A table is a bound CREATE TABLE.
type table struct {
	// decoded has the fields that the codec produces, and source their columns.
	decoded []field
	source  *stream
	fields  []field
	// timeField is the index of the WATERMARK column, or -1. lateness is its delay in nanoseconds.
	timeField int
	lateness  int64
}

func (c *compiler) bindTable(t *ast.CreateTable) *table { return c.bindColumns(t, c.decodedFields(t)) }

// bindColumns binds the columns of a table to the fields that its codec produces.
func (c *compiler) bindColumns(t *ast.CreateTable, fields []field) *table {
	bound := &table{decoded: fields, source: newStream(""), timeField: -1}
	decoded := c.readRelay(bound.source, bound.decoded)
	columns := make([]binding, len(t.Columns))
	// A computed column can read the plain ones, the computed ones before it, and the codec's other fields.
	b := &binder{compiler: c, from: &scope{relation: decoded.relation}, selected: decoded.bindings, clause: "a table"}
	b.source = bound.source
	for _, isComputed := range []bool{false, true} {
		for i, col := range t.Columns {
			if (col.Computed != nil) != isComputed {
				continue
			}
			restore := c.at(col.Span)
			col.NotNull = col.NotNull || isWatermark(t, col)
			columns[i] = binding{name: col.Name.Text, value: b.tableColumn(col), span: col.Name.Span}
			b.from.bindings = append(b.from.bindings, columns[i])
			restore()
		}
	}
	bound.fields = c.publicFields(columns)
	if w := t.Watermark; w != nil {
		bound.timeField = c.mustLookUp(columns, "", w.Column)
		if v := columns[bound.timeField].value; !v.is(types.Datetime) {
			c.failAt(w.Column.Span, fault.SQLType, "WATERMARK needs a TIMESTAMP, not "+typeName(v.typ),
				"add a computed column, such as at TIMESTAMP AS epoch_ms("+w.Column.Text+")")
		}
		if w.Delay != nil {
			bound.lateness = c.duration(b.bind(w.Delay), 0)
		}
	}
	return bound
}

func isWatermark(t *ast.CreateTable, col ast.TableColumn) bool {
	return t.Watermark != nil && strings.EqualFold(t.Watermark.Column.Text, col.Name.Text)
}

// decodedFields returns the fields of a named codec, or else those that an inline format must read.
func (c *compiler) decodedFields(t *ast.CreateTable) []field {
	if name := t.Decode.Codec; name.Name != "" {
		codec := c.find(ident.KindCodec, string(name.Name))
		if codec == nil {
			c.failAt(name.Span, fault.ObjectUnknown, "there is no CODEC "+string(name.Name), "create it before the table")
		}
		return c.fieldsOf(codec)
	}
	var plain []binding
	for _, col := range t.Columns {
		if col.Computed != nil {
			continue
		}
		decoded := valueType{typ: col.Type, optional: !col.NotNull && !isWatermark(t, col), sensitive: col.Sensitive}
		decoded.optional = decoded.optional && t.Decode.Format != ast.InlineText
		plain = append(plain, binding{name: col.Name.Text, value: &value{valueType: decoded}, span: col.Name.Span})
	}
	if len(plain) == 0 {
		c.fail(fault.SQLName, "the table has only computed columns", "declare the columns that its source has")
	}
	return c.publicFields(plain)
}

// tableColumn returns the value of a column with its declared type.
func (b *binder) tableColumn(col ast.TableColumn) *value {
	var v *value
	switch e := col.Computed; {
	case e == nil:
		v = b.selected[b.mustLookUp(b.selected, "", col.Name)].value
		if v.is(types.String) && v.optional && col.Type.Scalar == types.Datetime {
			v = b.apply("nullif(@1, '')", v)
		}
	case b.isMetadata(e):
		if !col.Type.IsScalar() {
			b.fail(fault.SQLType, "a column of metadata needs a type", "write line BIGINT AS metadata.line, for example")
		}
		v = b.metadata(e, col.Type)
	default:
		v = b.bind(e)
	}
	if col.Date {
		v = b.date(v)
	} else if col.Type.Scalar != types.Invalid {
		v = b.cast(v, col.Type)
	}
	if col.NotNull {
		v = b.required(v)
	}
	return v.with(func(v *value) {
		v.sensitive = v.sensitive || col.Sensitive
		v.optional = !col.NotNull
	})
}

// isMetadata reports whether e is metadata.NAME in a table that has no column called metadata.
func (b *binder) isMetadata(e *ast.SQLExpr) bool {
	return b.source != nil && len(e.Names) == 2 && e.Names[0].Text == "metadata" &&
		b.lookUp(b.selected, "", e.Names[0]) < 0
}

// metadata reads a metadata field as type t. The field's own type is known only when the ingestor is checked.
func (b *binder) metadata(e *ast.SQLExpr, t types.Type) *value {
	text := fmt.Sprintf("CAST(metadata.%s AS %s)", fieldName(e.Names[1].Text), t)
	return b.readSource(text, valueType{typ: t, optional: true})
}

// header binds a call of read_header or read_headers.
func (b *binder) header(e *ast.SQLExpr) *value {
	if b.source == nil || len(e.Args) != 1 {
		b.fail(fault.SQLType, e.Text+" takes the name of a header, and can be called only in a column of a table",
			"declare a column such as event VARCHAR AS read_header('x-event')")
	}
	name := b.literalText(b.bind(e.Args[0]))
	result := valueType{typ: stringType, optional: true}
	if e.Text == "read_headers" {
		result = b.call("vec", b.string("")).valueType
	}
	return b.readSource(e.Text+"("+quote(name)+")", result)
}

// readSource returns the value of NSPL text that only the table's ingestor can evaluate.
func (b *binder) readSource(text string, t valueType) *value {
	col := b.newColumn("metadata", t)
	b.source.columns[col] = text
	return b.read(col)
}

// ingest generates the definitions of a table under a name.
func (c *compiler) ingest(name ident.Name, t *ast.CreateTable, bound *table) {
	c.schema(name, bound.fields, false)
	c.relay(name, name, "").Parallelism = t.Parallelism
	decode := t.Decode
	if decode.Format != "" && decode.Schema.Name == "" {
		decode.Schema = ast.Ident{Name: name + "__source", Span: c.span}
		c.schema(decode.Schema.Name, bound.decoded, false)
	}
	var set []string
	var timestamp string
	for i, f := range bound.fields {
		text := c.evaluate(bound.source, f.value)
		set = append(set, assignment(f.name, text))
		if i == bound.timeField && f.value.op == opNow {
			timestamp = "TIMESTAMP NOW"
		} else if i == bound.timeField {
			timestamp = "TIMESTAMP AT " + text
		}
	}
	def := c.emit("CREATE INGESTOR `%s` FROM STDIN DECODE JSON %s TO `%[1]s` %[3]s", name, timestamp, setClause(set, ""))
	ingestor := def.(*ast.CreateIngestor)
	ingestor.Parallelism = t.Parallelism
	ingestor.Source = t.Source
	ingestor.Decode = decode
}

func (c *compiler) needsReplay(table ident.Name) bool {
	return c.env.Replay != nil && c.env.Replay(table)
}

// readTable reads the relay of a table, or that of a private copy which starts at the beginning of the source.
func (c *compiler) readTable(t *ast.CreateTable) *scope {
	defer c.enterReference()()
	name := t.DefName()
	c.dependOn(ident.Ref{Kind: ident.KindTable, Name: name})
	if len(t.Key) > 0 {
		return c.readKeyedTable(t)
	}
	bound := c.bindTable(t)
	if c.replays[name] == "" && c.needsReplay(name) {
		c.replays[name] = c.privateName()
		c.ingest(c.replays[name], t, bound)
		if slices.ContainsFunc(bound.fields, func(f field) bool { return f.value.volatile }) {
			c.warnOfRecomputing(name)
		}
	}
	source := c.newScan(name)
	source.relay = cmp.Or(c.replays[name], name)
	source.lateness = bound.lateness
	source.table = t
	s := c.readRelay(source, bound.fields)
	if bound.timeField >= 0 {
		source.times[s.bindings[bound.timeField].value.column] = eventTime{exact: true}
	}
	return s
}
