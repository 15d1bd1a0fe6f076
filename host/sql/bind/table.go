// SPDX-License-Identifier: Apache-2.0

package bind

import (
	"slices"
	"strings"
	"time"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/sql/plan"
	"github.com/nervix-go/nervix/host/sql/scalar"
	"github.com/nervix-go/nervix/host/sql/sqlapi"
)

// A tableBinder binds the columns of a table to the fields that its codec produces.
type tableBinder struct {
	// clause has the columns so far in its FROM, and the decoded fields as its selected columns.
	*clause
	table *plan.Table
	// retained has the stored types that the columns must keep, by their names.
	retained map[string]types.Type
}

// StoredTable binds a table that has been compiled, with the types of its stored relay.
func (b *Binder) StoredTable(t *ast.CreateTable) *plan.Table {
	defer func(outer bool) { b.Dialect.ExactProducts = outer }(b.Dialect.ExactProducts)
	b.Dialect.ExactProducts = t.Compiled.HasExactProducts()
	return b.Table(t, b.storedSchema(t))
}

// Table binds a table. Its columns keep the types that they have in retained, unless that is nil.
func (b *Binder) Table(def *ast.CreateTable, retained *ast.CreateSchema) *plan.Table {
	storedTypes := map[string]types.Type{}
	if retained != nil {
		for _, f := range plan.FieldsOf(retained.Fields) {
			storedTypes[f.SQLName()] = f.Type.Type
		}
	}
	if b.Dialect.Postgres {
		def = b.withPostgresTypes(def, storedTypes)
	}
	for _, column := range def.Columns {
		b.checkPrecision(column.TypeNames, column.Span)
	}
	t := &tableBinder{
		table:    &plan.Table{Definition: def, Metadata: map[*plan.Column]ast.Expr{}, TimeField: -1},
		retained: storedTypes,
	}
	records := &plan.Values{}
	t.clause = b.scalarClause("a table", &scope{node: records})
	t.intercept = t.readSource
	if def.Writable {
		b.checkWritableColumns(def)
	}
	if len(def.Key) > 0 {
		b.checkKeyedClauses(def)
	}
	for _, f := range t.decodedFields() {
		column := b.NewColumn(f.SQLName(), f.Type)
		column.Type.Logical = plan.Plain // the cast to JSON then tells the ingestor from that of a VARCHAR
		column.Type.Optional = f.Type.Optional || len(def.Key) > 0
		f.Value = plan.Read(column)
		records.Columns = append(records.Columns, column)
		t.table.Decoded = append(t.table.Decoded, f)
		t.selected = append(t.selected, binding{name: f.SQLName(), value: f.Value})
	}
	columns := t.bindColumns()
	if def.Watermark != nil {
		t.bindWatermark(def.Watermark, columns)
	}
	if len(def.Key) > 0 {
		b.bindTableKey(t.table, columns)
		for _, i := range b.primaryKey(def.Key, columns) {
			b.RequireGroupable(columns[i].value)
		}
	}
	t.checkConstraints(columns)
	t.checkUniques(columns)
	t.checkGenerated(columns)
	b.checkTableEnums(def)
	return t.table
}

// decodedFields returns the fields of a named codec, or else those that an inline format must read.
func (t *tableBinder) decodedFields() []plan.Field {
	def := t.table.Definition
	if name := def.Decode.Codec; name.Name != "" {
		codec := t.find(ident.KindCodec, string(name.Name))
		if codec == nil {
			t.FailAt(name.Span, fault.ObjectUnknown, "there is no CODEC "+string(name.Name), "create it before the table")
		}
		// A named codec can deliver a DATE as a DATETIME. The cast to the column's type takes either.
		fields := plan.FieldsOf(t.schemaFields(codec))
		for i, f := range fields {
			fields[i].Type.Type = f.Type.WithDatetimes()
		}
		return fields
	}
	var plain []plan.Output
	for _, column := range def.Columns {
		if column.Computed != nil {
			continue
		}
		decoded := plan.Type{Type: t.storedType(column, column.Type), Sensitive: column.Sensitive}
		if def.Source.Form == ast.ClientRows || def.Decode.Format == ast.InlineProtobuf {
			decoded.Type = decoded.Replace(types.Date, types.Datetime)
		}
		if isSourceNumeric(column) {
			decoded.Type = types.Of(types.String)
		}
		// Other formats have a JSON column as text.
		if column.JSON && def.Decode.Format == ast.InlineJSON && !def.Captured() {
			decoded.Logical = plan.JSON
		}
		decoded.Optional = !t.isRequired(column) && def.Decode.Format != ast.InlineText
		plain = append(plain, t.output(column, decoded))
	}
	if len(plain) == 0 {
		t.Fail(fault.SQLName, "the table has only computed columns", "declare the columns that its source has")
	}
	return t.PublicFields(plain)
}

func (t *tableBinder) output(column ast.TableColumn, typ plan.Type) plan.Output {
	return plan.Output{Name: column.Name.Text, Column: t.NewColumn(column.Name.Text, typ), Span: column.Name.Span}
}

func (t *tableBinder) isRequired(column ast.TableColumn) bool {
	return column.NotNull || isEventTime(t.table.Definition, column)
}

func isEventTime(table *ast.CreateTable, column ast.TableColumn) bool {
	return table.Watermark != nil && strings.EqualFold(table.Watermark.Column.Text, column.Name.Text)
}

// storedType returns the type in which a column's values of type own are stored. A type that comes from a
// named codec follows the changes of that codec.
func (t *tableBinder) storedType(column ast.TableColumn, own types.Type) types.Type {
	stored, ok := t.retained[column.Name.Text]
	if ok && (t.table.Definition.Decode.Codec.Name == "" || isStoredAs(own, stored)) {
		return stored
	}
	return own
}

// bindColumns sets the fields of the table, and returns its columns.
func (t *tableBinder) bindColumns() []binding {
	// A computed column can read the plain ones, the computed ones before it, and the codec's other fields.
	declared := t.table.Definition.Columns
	columns := make([]binding, len(declared))
	for _, isComputed := range []bool{false, true} {
		for i, column := range declared {
			if (column.Computed != nil) == isComputed {
				columns[i] = binding{name: column.Name.Text, value: t.columnValue(column)}
				t.from.bindings = append(t.from.bindings, columns[i])
			}
		}
	}

	values := boundValues(columns)
	outputs := make([]plan.Output, len(declared))
	for i, column := range declared {
		stored := values[i].Type
		stored.Type = t.storedType(column, stored.Type)
		stored.Optional = !t.isRequired(column)
		if !stored.Equal(values[i].Type.Type) {
			values[i] = t.Cast(values[i], stored)
		}
		outputs[i] = t.output(column, stored)
	}
	t.table.Fields = t.PublicFields(outputs)
	for i, value := range values {
		t.table.Fields[i].Value = value
	}
	return columns
}

// columnValue returns the value of a column with its declared type.
func (t *tableBinder) columnValue(column ast.TableColumn) (value *plan.Expr) {
	defer t.At(column.Span)()
	switch e := column.Computed; {
	case e == nil:
		at := t.lookUpIndexed(&t.indexes.selectedByName, t.selected, "", column.Name)
		if at < 0 {
			at = t.mustLookUp(t.selected, "", column.Name)
		}
		value = t.selected[at].value
		isTime := column.Type.Scalar == types.Datetime || column.Type.Scalar.Temporal()
		if isTime && value.Is(types.String) && value.Type.Optional {
			value = t.SafeCall("nullif", value, plan.String(""))
		}
	case t.isMetadata(e):
		if !column.Type.IsScalar() {
			t.Fail(fault.SQLType, "a column of metadata needs a type", "write line BIGINT AS metadata.line, for example")
		}
		value = t.metadata(e, column.Type.Replace(types.Date, types.Datetime))
	default:
		value = t.rowExpression(e)
	}
	if t.Dialect.Postgres && column.TypeNames != nil {
		value = t.postgresColumn(column, value)
	} else {
		value = t.duckDBColumn(column, value)
	}
	if value.Is(types.WideDatetime) && isEventTime(t.table.Definition, column) {
		value = t.Coerce(value, types.Of(types.Datetime))
	}
	// A table with a key checks for nulls when it applies a change.
	if t.isRequired(column) && len(t.table.Definition.Key) == 0 {
		value = plan.NotNull(value)
	}
	return typed(value).With(func(e *plan.Expr) { e.Type.Sensitive = e.Type.Sensitive || column.Sensitive })
}

// duckDBColumn converts a value to the declared type of its column, if there is one.
func (t *tableBinder) duckDBColumn(column ast.TableColumn, value *plan.Expr) *plan.Expr {
	if column.JSON {
		value = t.Cast(value, plan.Type{Type: column.Type, Logical: plan.JSON})
	}
	if column.Type.Scalar != types.Invalid && !column.Type.Equal(value.Type.Type) {
		value = t.Cast(value, plan.Type{Type: column.Type})
	}
	if column.Zoned {
		value = t.Cast(value, plan.Type{Type: column.Type, Logical: plan.Instant})
	}
	// Writes store a UUID in its canonical form, so comparisons must convert the other side too.
	if t.table.Definition.Writable && column.Type.IsScalar() && slices.Contains(column.TypeNames, "UUID") {
		value = value.With(func(e *plan.Expr) { e.Type.Logical = plan.UUID })
	}
	return value
}

// postgresColumn is duckDBColumn for PostgreSQL's dialect.
func (t *tableBinder) postgresColumn(column ast.TableColumn, value *plan.Expr) *plan.Expr {
	// Writes have converted the value, and a source's text is valid for the type that it reports.
	if t.table.Definition.Writable || column.SourceTyped && column.Type.Leaf() == types.String {
		return value.TypedAs(t.postgresColumnType(column))
	}
	if isSourceNumeric(column) {
		return t.PostgresCast(value, t.postgresColumnType(column), 0, false)
	}
	if sqlapi.IsBareNumericKey(t.table.Definition, column) {
		to := t.postgresColumnType(column)
		return t.AssignBareNumeric(t.PostgresCast(value, to, 0, false), to, scalar.RoundNothing)
	}
	return t.declaredValue(column, value)
}

// declaredValue converts a decoded or computed value to the type that its column has in
// PostgreSQL's dialect.
func (b *Binder) declaredValue(column ast.TableColumn, value *plan.Expr) *plan.Expr {
	to := b.postgresColumnType(column)
	isText := to.Leaf() == types.String && !to.Has(types.Map)
	if column.Computed == nil && !isText { // the format decides how values are spelled
		return b.Cast(value, to)
	}
	value = b.PostgresCast(value, to, 0, false)
	return b.PostgresCast(value, to, column.Spelling.Length, true)
}

func (b *Binder) postgresColumnType(column ast.TableColumn) plan.Type {
	defer b.At(column.Span)()
	return b.PostgresType(castTarget(column.Cast("cast", nil)), column.TypeNames, column.Spelling)
}

// withPostgresTypes returns a copy of a table whose columns have the types of PostgreSQL's dialect.
// retained is as in tableBinder.
func (b *Binder) withPostgresTypes(def *ast.CreateTable, retained map[string]types.Type) *ast.CreateTable {
	table := *def
	table.Columns = slices.Clone(def.Columns)
	for i, column := range table.Columns {
		if column.TypeNames == nil {
			continue
		}
		t := b.postgresColumnType(column)
		// A source can send more digits than a column declares, unless the type is the source's own.
		isUnchecked := !def.Writable && !column.SourceTyped
		if t.Logical == plan.PaddedNumeric && isUnchecked && column.Computed == nil { // a codec would round
			b.RejectInPostgres("numeric without digits in a table with a source", "declare them, as in numeric(18,6)")
		}
		if t.Has(types.Datetime, types.Time) && column.Spelling.HasLength && column.Spelling.Length < 6 && isUnchecked {
			b.RejectInPostgres("this precision in a table with a source", "remove it; times have microseconds")
		}
		table.Columns[i].Type = t.Type

		// Other sources can have nanoseconds, and an event time must be in the range of the clock.
		name := column.Name.Text
		staysNarrow := retained[name].Has(types.Datetime) || slices.Contains(b.env.NarrowColumns, name)
		if !isUnchecked && !staysNarrow && !isEventTime(def, column) && t.Leaf() == types.Datetime {
			table.Columns[i].Type = t.Widened()
		}
	}
	return &table
}

// defaultClause is clause.name for the default of a column.
const defaultClause = "DEFAULT"

// checkConstraints binds the defaults and CHECK constraints, only to report their errors. Each write
// compiles them again.
func (t *tableBinder) checkConstraints(columns []binding) {
	for _, column := range t.table.Definition.Columns {
		if column.Default != nil {
			t.scalarClause(defaultClause, &scope{}).expression(column.Cast(sqlapi.AssignmentCast, column.Default))
		}
	}
	for _, check := range t.table.Definition.Checks {
		if t.scalarClause("CHECK", &scope{node: t.from.node, bindings: columns}).condition(check.Condition).HasSensitivePart() {
			t.FailAt(check.Condition.Span, fault.ConstructSensitive,
				"CHECK cannot read a sensitive column, because an update could reveal its values", "remove the constraint")
		}
	}
}

// checkUniques reports the errors of the UNIQUE constraints.
func (t *tableBinder) checkUniques(columns []binding) {
	declared := columns[:len(t.table.Definition.DeclaredColumns())]
	for _, unique := range t.table.Definition.Uniques {
		var seen []int
		for _, name := range unique.Columns {
			i := t.mustLookUp(declared, "", name)
			switch value := declared[i].value; {
			case slices.Contains(seen, i):
				t.FailNameAt(name.Span, fault.DuplicateColumn, "UNIQUE names `"+name.Text+"` twice", "remove one")
			case !value.Type.IsScalar():
				t.FailAt(name.Span, fault.SQLUnsupported, "UNIQUE is not supported on a list, map or struct", "remove it")
			case value.HasSensitivePart():
				t.FailAt(name.Span, fault.ConstructSensitive,
					"a sensitive column cannot be UNIQUE, because an insert could reveal its values", "remove the constraint")
			}
			t.RequireGroupable(declared[i].value)
			seen = append(seen, i)
		}
	}
}

// rowExpression binds an expression that may depend only on the record.
func (t *tableBinder) rowExpression(e *ast.SQLExpr) *plan.Expr {
	ast.InspectSQL(e, func(node any) bool {
		if q, ok := node.(*ast.Query); ok {
			t.FailAt(q.Span, fault.SQLUnsupported, "a subquery is not supported in a table", "compute the column in a view")
		}
		return true
	})
	value := t.expression(e)
	if value.Exceeds(plan.MaxTerms) {
		t.Fail(fault.SQLLimit, "the expression is too large", "compute parts of it in a view")
	}
	return value
}

func (t *tableBinder) bindWatermark(w *ast.Watermark, columns []binding) {
	t.table.TimeField = t.mustLookUp(columns, "", w.Column)
	if value := columns[t.table.TimeField].value; !value.Is(types.Datetime) && !value.Is(types.Date) {
		t.FailAt(w.Column.Span, fault.SQLType, "WATERMARK needs a TIMESTAMP, not "+scalar.TypeName(value.Type),
			"add a computed column, such as at TIMESTAMP AS epoch_ms("+w.Column.Text+")")
	}
	if w.Delay != nil {
		t.table.Lateness = t.Duration(t.rowExpression(w.Delay), 0)
	}
	if w.IdleTimeout != nil {
		t.table.Timing.IdleTimeout = time.Duration(t.Duration(t.rowExpression(w.IdleTimeout), 1))
	}
	t.table.Timing.Lead = scalar.Lead(columns[t.table.TimeField].value)
}

// readSource binds metadata.NAME and the functions that read headers. It returns nil for other expressions.
func (t *tableBinder) readSource(e *ast.SQLExpr) *plan.Expr {
	switch {
	case t.isMetadata(e):
		return t.metadata(e, types.Of(types.String))
	case e.Kind == ast.SQLCall && slices.Contains([]string{"read_header", "read_headers"}, e.Text):
		return t.header(e)
	}
	return nil
}

// isMetadata reports whether e is metadata.NAME in a table that has no column called metadata.
func (t *tableBinder) isMetadata(e *ast.SQLExpr) bool {
	return e.Kind == ast.SQLColumn && len(e.Names) == 2 && e.Names[0].Text == "metadata" &&
		t.lookUp(t.selected, "", e.Names[0]) < 0
}

// metadata reads a metadata field as a type. The field's own type is known only when the ingestor is checked.
func (t *tableBinder) metadata(e *ast.SQLExpr, as types.Type) *plan.Expr {
	field := &ast.Path{Scope: ast.ScopeMetadata, Field: ast.Ident{Name: plan.FieldName(e.Names[1].Text)}}
	return t.sourceColumn(ast.NewCast(field, as), plan.Type{Type: as, Optional: true})
}

// header binds a call of read_header or read_headers.
func (t *tableBinder) header(e *ast.SQLExpr) *plan.Expr {
	name := t.Null()
	if len(e.Args) == 1 {
		name = t.expression(e.Args[0])
	}
	if name.Op != plan.OpLiteral || !name.Is(types.String) {
		t.Fail(fault.SQLType, e.Text+" takes the name of a header as a string literal",
			"declare a column such as event VARCHAR AS read_header('x-event')")
	}
	result := plan.TypeOf(types.String).OrNull()
	if e.Text == "read_headers" {
		result = t.SafeCall("vec", name).Type
	}
	return t.sourceColumn(&ast.Call{Name: ast.Ident{Name: ident.Name(e.Text)}, Args: []ast.Expr{t.NSPL(name, nil)}}, result)
}

// sourceColumn returns the value of an NSPL expression that only the table's ingestor can evaluate.
func (t *tableBinder) sourceColumn(x ast.Expr, typ plan.Type) *plan.Expr {
	column := t.NewColumn("metadata", typ)
	t.table.Metadata[column] = x
	return plan.Read(column)
}
