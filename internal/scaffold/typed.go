// SPDX-License-Identifier: Apache-2.0

package scaffold

import (
	"bufio"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/codec/avrocodec/avroschema"
	"github.com/nervix-go/nervix/host/codec/framing"
	"github.com/nervix-go/nervix/host/codec/jsonpath"
	"github.com/nervix-go/nervix/host/kernel/decimal"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/plugins/textstream"
)

// Column is a column of a file that states its own schema.
type Column struct {
	// Name is that of the column; the steps to a nested one are joined by dots.
	Name string
	// Type is the NSPL type, or empty if the column cannot be read.
	Type     string
	Optional bool
	// Composite is the type of a whole nested column, if it has one. InComposite marks its members.
	Composite   string
	InComposite bool
	// TimeType is DATE or TIMESTAMP, if that is the SQL type and Type does not say so.
	TimeType string
	// SQLType, if set, is decoded instead of Type, which has DATETIME for dates and BYTES for intervals.
	SQLType string

	wire string        // the Avro wire type
	path jsonpath.Path // of an Avro field
	// nullPartition marks the column of a directory that stands for null. Other files decide its type.
	nullPartition bool
}

func (c *Column) decodedType() string { return cmp.Or(c.SQLType, c.Type) }

// planParquet plans a program for a Parquet file and the key=value directories of its path.
func (s *sample) planParquet(p *program) error {
	if p.Input == "" || p.ParquetColumns == nil {
		return errors.New("the input is Parquet, which cannot be read from a pipe; name a file")
	}
	columns, err := p.ParquetColumns()
	if err != nil {
		return fmt.Errorf("cannot read the Parquet schema: %w", err)
	}
	columns = chooseNesting(columns, p.forSQL)
	columns = append(columns, partitionColumns(p.Input, columns)...)
	if err := s.declare(p, columns); err != nil {
		return err
	}
	p.codecs = []string{"CREATE CODEC parquet_codec FROM PARQUET TO SCHEMA record" + p.parquetClauses()}
	p.decode = "USING parquet_codec"
	return nil
}

// timeType matches the text of a type that has DATETIME outside the quoted names of members.
var timeType = lazyRegexp(`^([^"]|"[^"]*")*DATETIME`)

// parquetClauses returns what follows the schema in a Parquet codec.
func (p *program) parquetClauses() (codec string) {
	var paths, times []string
	for _, f := range p.fields {
		if !strings.EqualFold(f.name, f.column.Name) || f.name != f.column.Name && p.hasOtherCase(f.column.Name) {
			paths = append(paths, fieldName(f.name)+" = "+quote(f.column.Name))
		}
		// The unit is for an emitter that uses the codec. An NSPL program declares days as DATE, which has none.
		if timeType().MatchString(f.column.decodedType()) && (p.forSQL || !f.isDate()) {
			times = append(times, fieldName(f.name)+" AS EPOCH MICROSECONDS")
		}
	}
	if paths != nil {
		codec += "\n  PATHS " + strings.Join(paths, ", ")
	}
	if times != nil {
		codec += "\n  ENCODE " + strings.Join(times, ", ")
	}
	return codec
}

// hasOtherCase reports whether the name of a column differs from name only in case.
func (p *program) hasOtherCase(name string) bool {
	return slices.ContainsFunc(p.fields, func(f field) bool {
		return f.column.Name != name && strings.EqualFold(f.column.Name, name)
	})
}

// planAvro plans a program for an Avro container file.
func (s *sample) planAvro(r io.Reader, p *program) error {
	// The first record is the writer's schema.
	records := bufio.NewReader(textstream.NewReaderFor(r, framing.Avro))
	size, err := binary.ReadUvarint(records)
	if err != nil {
		return fmt.Errorf("cannot read the Avro header: %w", err)
	}
	text, _ := io.ReadAll(io.LimitReader(records, int64(size))) // it is in memory
	schema, err := avroschema.Parse(text)
	if err != nil {
		return fmt.Errorf("cannot read the Avro schema: %w", err)
	}
	columns := chooseNesting(avroColumns(nil, Column{}, schema, nil), p.forSQL)
	for _, c := range partitionColumns(p.Input, columns) {
		if s.namesField(c.Name) {
			c.path = child(c.path, strings.ToLower(c.Name))
			c.wire = strings.Replace(c.Type, "I64", "LONG", 1)
			columns = append(columns, c)
		}
	}
	if err := s.declare(p, columns); err != nil {
		return err
	}
	p.decode, p.codecs = "USING avro_codec", []string{
		"CREATE WIRE AVRO SCHEMA record_avro MODE LOOSE " + p.list(avroField),
		"CREATE CODEC avro_codec FROM WIRE AVRO SCHEMA record_avro TO SCHEMA record",
	}
	return nil
}

func avroField(f field) string {
	if f.key() == f.name {
		return fieldName(f.name) + " " + f.column.wire
	}
	return fieldName(f.name) + " " + f.column.wire + " PATH " + quote(f.path.String())
}

// avroColumns appends c, or the fields of t if it is a record. enclosing holds the records around it.
func avroColumns(columns []Column, c Column, t *avroschema.Type, enclosing []*avroschema.Type) []Column {
	t, nullable := withoutNull(t)
	if t.Logical == "date" {
		c.TimeType = sqlDate
	}
	c.Optional = c.Optional || nullable
	if len(enclosing) > 0 && len(columns) < maxFields {
		budget := types.MaxMembers
		if whole, ok := avroComposite(t, types.MaxDepth, &budget); ok && whole.IsNested() {
			c.Composite = whole.String()
		}
	}
	if t.Kind != avroschema.Record || slices.Contains(enclosing, t) || len(columns) >= maxFields || len(enclosing) == maxNesting {
		c.wire, c.Type = avroTypes(t)
		if c.Composite != "" {
			c.wire = strings.ToUpper(t.Kind.String())
		}
		return append(columns, c)
	}
	if c.Composite != "" {
		c.wire = "RECORD"
		columns = append(columns, c)
	}
	for _, f := range t.Fields {
		member := Column{Name: strings.TrimPrefix(c.Name+"."+f.Name, "."), Optional: c.Optional, path: child(c.path, f.Name)}
		member.InComposite = c.InComposite || c.Composite != ""
		columns = avroColumns(columns, member, f.Type, append(enclosing, t))
	}
	return columns
}

// withoutNull returns the only branch of a union that is not null, or else t.
func withoutNull(t *avroschema.Type) (_ *avroschema.Type, nullable bool) {
	rest := slices.DeleteFunc(slices.Clone(t.Branches), func(b *avroschema.Type) bool { return b.Kind == avroschema.Null })
	if len(rest) == 1 {
		return rest[0], len(t.Branches) > 1
	}
	return t, t.Kind == avroschema.Null
}

// avroTypes returns the wire type and the NSPL type that keep the values of t, or empty strings.
func avroTypes(t *avroschema.Type) (wire, nspl string) {
	switch {
	case t.Logical == "decimal" && t.Precision <= decimal.MaxPrecision:
		return "BYTES", types.DecimalOf(t.Precision, t.Scale).String()
	case t.Logical == "decimal" || t.Logical == "uuid":
		return "STRING", "STRING"
	case t.Logical == "date" || strings.Contains(t.Logical, "timestamp"):
		return "LONG", "DATETIME"
	}
	switch t.Kind {
	case avroschema.Boolean:
		return "BOOLEAN", "BOOL"
	case avroschema.Int:
		return "INT", "I32"
	case avroschema.Long:
		return "LONG", "I64"
	case avroschema.Float:
		return "FLOAT", "F32"
	case avroschema.Double:
		return "DOUBLE", "F64"
	case avroschema.String, avroschema.Enum, avroschema.Null:
		return "STRING", "STRING"
	case avroschema.Bytes, avroschema.Fixed:
		return "BYTES", "BYTES"
	case avroschema.Array:
		items, _ := withoutNull(t.Items)
		if _, item := avroTypes(items); item != "" {
			return "ARRAY", "VEC<" + item + ">"
		}
	}
	return "", ""
}

// declare makes a field of each column that can be read, and notes the others.
func (s *sample) declare(p *program, columns []Column) error {
	var omitted []string
	for _, c := range columns {
		if c.Type == "" {
			omitted = append(omitted, c.Name)
			continue
		}
		f := field{column: &c, path: c.path, optional: c.Optional, castTo: c.TimeType}
		if c.wire == "" {
			f.path = child(f.path, c.Name)
		}
		p.fields = append(p.fields, f)
	}
	if omitted != nil {
		s.note("recursive types, unions and maps without string keys cannot be read, and are not copied: %s", some(omitted))
	}
	if p.fields == nil {
		return errors.New("the file has no column that can be read")
	}
	assignNames(p.fields)
	return nil
}
