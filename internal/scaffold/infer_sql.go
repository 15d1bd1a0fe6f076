// SPDX-License-Identifier: Apache-2.0

package scaffold

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/codec/jsoncodec"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/plain"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/nspl/print"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

// TableName returns a name for the table of a path: that of the file, without its extensions.
func TableName(path string) string {
	name, _ := SplitName(path)
	return identifier(name, "files")
}

// MayLackMembers reports whether objects beyond the sample can have keys that their struct lacks.
func (t *Table) MayLackMembers() bool { return t.Partial && t.format == JSON }

// IgnoresNewKeys reports whether the table cannot reject a key that was not in the sample. That is so
// for rows inside a larger document, whose other keys must be accepted.
func (t *Table) IgnoresNewKeys() bool {
	return t.Partial && t.program.Each != nil && len(t.program.Each.Steps) > 0
}

// Statements returns NSPL that creates the table. Its client, schemas and codec are all named helper.
//
// If needed is not nil, the table has only the columns for which it is true. Otherwise it has all, and
// a JSON record with a key that was not in the sample is rejected instead of losing that key.
func (t *Table) Statements(name, helper string, needed func(column string) bool) string {
	p := t.program
	p.strict = needed == nil && t.Partial && !t.IgnoresNewKeys()
	if needed != nil && (p.csv == nil || !p.csv.byPosition) {
		p.fields = slices.DeleteFunc(slices.Clone(p.fields), func(f field) bool { return !needed(f.columnName()) })
		if len(p.fields) == 0 {
			p.fields = t.program.fields[:1]
		}
		p.fields = t.coverHeaders(p.fields)
	}
	config := "'root' = " + quote(p.Root)
	if p.longRecords {
		config += fmt.Sprintf(", 'max_line_bytes' = %d", descriptor.MaxLineBytes.Max)
	}
	statements := []string{fmt.Sprintf("CREATE CLIENT %s TYPE FILE CONFIG {%s}", helper, config)}
	var fields, columns []string
	for _, f := range p.fields {
		_, decoded := f.sqlTypes()
		declaration := fieldName(f.name) + " " + decoded + " OPTIONAL"
		if f.columnName() != f.name {
			declaration += " NAMED " + quote(f.columnName())
		}
		fields = append(fields, declaration)
		columns = append(columns, p.columnDefinition(f))
	}
	decode := "TEXT"
	if t.format != Text {
		decode = "USING " + helper
		statements = append(statements, fmt.Sprintf("CREATE SCHEMA %s (%s)", helper, strings.Join(fields, ", ")))
		statements = append(statements, p.sqlCodec(t.format, helper)...)
	}
	statements = append(statements, fmt.Sprintf("CREATE TABLE %s (%s) FROM FILE %s PATH %s DECODE %s",
		print.SQLName(name), strings.Join(columns, ", "), helper, quote(p.Input), decode))
	return strings.Join(statements, ";\n") + ";\n"
}

// coverHeaders returns fields with a column added for each CSV header that names none of them, because
// the codec would reject that file. The added columns are text, so that no value can fail a row.
func (t *Table) coverHeaders(fields []field) []field {
	for _, header := range t.headers {
		inHeader := func(f field) bool { return slices.Contains(header, f.key()) }
		first := slices.IndexFunc(t.program.fields, inHeader)
		if first < 0 || slices.ContainsFunc(fields, inHeader) {
			continue
		}
		f := t.program.fields[first]
		f.shape, f.format, f.castTo = &shape{strings: 1, notTime: true}, "", ""
		fields = append(slices.Clip(fields), f)
	}
	return fields
}

// sqlCodec returns the statements that create a codec with the name of its schema.
func (p *program) sqlCodec(format Format, name string) []string {
	var wire, clauses string
	switch format {
	case Parquet:
		return []string{fmt.Sprintf("CREATE CODEC %s FROM PARQUET TO SCHEMA %[1]s%s", name, p.parquetClauses())}
	case Avro:
		wire = "MODE LOOSE " + p.list(avroField)
	case CSV:
		wire, clauses = p.csv.options()+" "+p.list(p.csv.wireField), p.times(true)
	default:
		wire, clauses = "MODE LOOSE ", p.times(true)
		if p.strict {
			wire = "MODE STRICT "
		}
		wire += p.list(func(f field) string {
			wireType, _ := f.sqlTypes()
			return jsonField(f, wireType)
		})
		if p.Each != nil {
			clauses = " EACH " + quote(p.Each.String()) + clauses
		}
	}
	kind := "WIRE " + strings.ToUpper(string(format)) + " SCHEMA " + name
	return []string{
		"CREATE " + kind + " " + wire,
		fmt.Sprintf("CREATE CODEC %s FROM %s TO SCHEMA %[1]s%[3]s", name, kind, clauses),
	}
}

// columnName returns the name of a field in SQL: its key in the file, if a query can spell that.
func (f field) columnName() string {
	if len(f.path.Steps) == 0 {
		return "value"
	}
	if key := f.key(); isColumnName(key) {
		return key
	}
	return f.name
}

func isColumnName(key string) bool {
	return key != "" && len(key) <= ident.MaxNameBytes && plain.Line(key) == key
}

// sqlTypes returns the JSON wire type of a field, and its type after decoding.
func (f field) sqlTypes() (wire jsoncodec.WireType, decoded string) {
	if f.column != nil {
		return wire, f.column.decodedType()
	}
	t, ok := f.shape.sqlType(maxNesting)
	wire, _ = f.shape.fieldTypes()
	switch {
	case !ok, t.MemberCount() > types.MaxMembers:
		return jsoncodec.JSON, "STRING"
	case f.shape.arrays > 0:
		wire = jsoncodec.Array
	case t.Scalar == types.F64:
		wire = jsoncodec.Number
	}
	return wire, t.String()
}

// sqlType returns the type of the values, if they have one that is nested at most depth levels deep.
func (s *shape) sqlType(depth int) (t types.Type, ok bool) {
	wire, scalar := s.fieldTypes()
	switch n := s.values(); {
	case wire != jsoncodec.JSON:
		return types.Of(scalar), true
	case n == s.numbers:
		return types.Of(types.F64), s.fractions // an integer of more than 64 bits must keep its digits
	case depth == 0:
	case n == s.objects:
		return s.objectType(depth)
	case s.untracked:
	case n == s.arrays:
		element := cmp.Or(s.element, &shape{})
		t, ok = element.partType(depth - 1)
		return types.ListOf(t), ok
	}
	return t, false
}

// holdsLocalTimes reports whether all values are times, of which some lack an offset or a time of day.
func (s *shape) holdsLocalTimes() bool { return s.notTime && s.times > 0 && s.times == s.values() }
