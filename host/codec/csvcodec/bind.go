// SPDX-License-Identifier: Apache-2.0

// Package csvcodec decodes CSV rows into Arrow columns and encodes columns as rows.
//
// A payload is one row in the syntax of RFC 4180. Package framing cuts a byte stream into rows and
// supplies its header and delimiter as a layout. Without a layout, as for a Kafka record, the
// fields are in the order of the wire schema.
//
// Input that could be read in two ways is rejected, and the message names the option that decides.
package csvcodec

import (
	"cmp"
	"strconv"
	"strings"

	"github.com/nervix-go/nervix/host/codec"
	"github.com/nervix-go/nervix/host/codec/binding"
	"github.com/nervix-go/nervix/host/codec/charset"
	"github.com/nervix-go/nervix/host/codec/framing"
	"github.com/nervix-go/nervix/host/codec/timeformat"
	"github.com/nervix-go/nervix/host/kernel/types"
)

// Options are the options of a CSV wire schema.
type Options struct {
	// Strict rejects columns that the wire schema does not name.
	Strict bool
	Header bool
	// Delimiter satisfies framing.ValidDelimiter, or is 0 if none was written.
	Delimiter    byte
	SkipRows     int
	DecimalComma bool
	// Charset is nil for UTF-8. A plan whose Charset is Wide can only decode.
	Charset *charset.Charset
	// EscapeFormulas prefixes an apostrophe to strings that a spreadsheet would evaluate.
	EscapeFormulas bool
	// Nulls are the texts that mean null unless they are quoted. They satisfy ValidNull. The encoder
	// writes the first.
	Nulls []string
	// Trim ignores spaces and tabs around a field, but not inside its quotes.
	Trim bool
	// IgnoreEmptyRows skips a row of only delimiters even if it could be a row of nulls.
	IgnoreEmptyRows bool
	// TrailingDelimiters ignores delimiters at the end of the header, and after the last column of a row.
	TrailingDelimiters bool
	// Columns has the header name of each wire field. A missing or empty entry means the field's name.
	Columns []string
	// Dates writes a DATE without a time of day.
	Dates bool
}

// operation is the conversion between a field's text and its column.
type operation uint8

const (
	opIgnore  operation = iota // a column that no field reads
	opUnnamed                  // under STRICT, a column without a name; it must be empty
	opString
	opInteger
	opFloat
	opDecimal
	opBool
	opTime
	opTemporal
	opBytes
)

// field is a wire field bound to a column of the schema.
type field struct {
	op       operation
	scalar   types.Scalar
	scale    int // of a DECIMAL
	optional bool
	column   int    // index in the schema
	name     string // in the wire schema
	heading  string // in a header
	time     *timeformat.Format
	tick     int64 // for an INTEGER that holds a Unix time, its unit in nanoseconds; otherwise 0
	// epoch and formatted report ENCODE AS EPOCH and AS FORMAT.
	epoch, formatted bool
}

// Plan binds a CSV wire schema to an internal schema. It is immutable and shared by its decoders
// and encoders.
type Plan struct {
	Options
	schema  *types.Schema
	fields  []field // in wire order
	dialect framing.CSV
	inline  bool
	point   byte // the decimal separator
	// written is the delimiter of the encoder, and header is its header line.
	written byte
	header  []byte
}

// Bind returns either the plan for a wire schema or all mismatches.
func Bind(o Options, wire []binding.Field, schema *types.Schema, times []binding.Time) (*Plan, []binding.Mismatch) {
	pairs, bad := binding.Match(wire, schema, times, typeMismatch)
	if len(bad) > 0 {
		return nil, bad
	}
	p := &Plan{Options: o, schema: schema, point: '.', written: cmp.Or(o.Delimiter, ',')}
	if o.DecimalComma {
		p.point, p.written = ',', cmp.Or(o.Delimiter, ';')
	}
	p.dialect = framing.CSV{
		Delimiter: o.Delimiter, Header: o.Header, SkipRows: o.SkipRows,
		DecimalComma: o.DecimalComma, KeepEmpty: !o.IgnoreEmptyRows, Trim: o.Trim,
	}
	p.dialect.SetCharset(o.Charset)
	headings := make(map[string]string, len(pairs))
	for _, pair := range pairs {
		f, problem := newField(pair, o.Columns)
		if other, twice := headings[f.heading]; twice {
			problem = "has the same column name as " + other
		}
		if headings[f.heading] = f.name; o.Header {
			p.dialect.Names = append(p.dialect.Names, f.heading)
			problem = cmp.Or(problem, p.addHeading(f.heading))
		}
		if problem != "" {
			bad = append(bad, binding.Mismatch{Field: f.name, Text: problem})
		}
		// A row of only delimiters is data if it can be, because the encoder writes it for nulls.
		p.fields, p.dialect.KeepEmpty = append(p.fields, f), p.dialect.KeepEmpty && f.optional
	}
	if len(bad) > 0 {
		return nil, bad
	}
	return p, nil
}

// BindSchema returns the plan of DECODE CSV and ENCODE CSV: a header, other columns ignored, and
// times in RFC 3339.
func BindSchema(schema *types.Schema) (*Plan, []binding.Mismatch) {
	var wire []binding.Field
	var times []binding.Time
	var columns []string
	for _, f := range schema.Fields() {
		columns = append(columns, f.ExternalName)
		wire = append(wire, binding.Field{Name: string(f.Name), Type: wireType(f.Type.Scalar), Optional: f.Optional})
		if f.Type.Scalar == types.Datetime {
			times = append(times, binding.Time{Field: f.Name})
		}
	}
	p, bad := Bind(Options{Header: true, Columns: columns}, wire, schema, times)
	if p != nil {
		p.inline = true
	}
	return p, bad
}

// Format describes the plan's payloads to connectors.
func (p *Plan) Format() codec.Format {
	return codec.Format{Name: "csv", Framing: p.dialect.Kind(), Layout: p.header}
}

func (p *Plan) addHeading(name string) (problem string) {
	if len(p.header) > 0 {
		p.header = append(p.header, p.written)
	}
	text, ok := []byte(name), true
	if p.Charset != nil && !p.Charset.Wide() {
		text, ok = p.Charset.Encode(nil, text)
	}
	if !ok {
		return "has a column name that " + p.Charset.Name + " cannot express"
	}
	if special := specialBytes(p.written); special.in(text) {
		p.header = appendQuoted(p.header, text)
	} else {
		p.header = append(p.header, text...)
	}
	return ""
}

func newField(pair binding.Pair, columns []string) (f field, problem string) {
	f = field{scalar: pair.Field.Type.Scalar, optional: pair.Field.Optional, column: pair.Column, name: pair.Wire.Name}
	if pair.Position < len(columns) {
		f.heading = columns[pair.Position]
	}
	switch f.heading = cmp.Or(f.heading, f.name); {
	case f.scalar == types.String:
		f.op = opString
	case f.scalar == types.Bytes:
		f.op = opBytes
	case f.scalar.Temporal():
		f.op = opTemporal
	case f.scalar == types.Bool:
		f.op = opBool
	case f.scalar.Integer():
		f.op = opInteger
	case f.scalar == types.Decimal:
		f.op, f.scale = opDecimal, int(pair.Field.Type.Scale)
	case f.scalar.Float():
		f.op = opFloat
	default:
		var err error
		if f.time, err = timeformat.Compile(*pair.Time); err != nil {
			return f, "has an invalid ENCODE AS FORMAT: " + err.Error()
		}
		f.op, f.epoch, f.formatted = opTime, pair.Time.Epoch != 0, pair.Time.Format != ""
		if pair.Wire.Type == "INTEGER" {
			f.tick = int64(pair.Time.Epoch)
		}
	}
	if strings.TrimSpace(f.heading) == "" {
		return f, "has the blank column name " + strconv.Quote(f.heading)
	}
	return f, ""
}

// wireType returns the wire type that carries a scalar, or "" if CSV has none.
func wireType(s types.Scalar) string {
	switch {
	case s.Integer():
		return "INTEGER"
	case s.Float(), s == types.Decimal:
		return "NUMBER"
	case s == types.Bool:
		return "BOOLEAN"
	case s == types.Bytes:
		return "BYTES"
	case s == types.String, s == types.Datetime, s.Temporal():
		return "STRING"
	}
	return ""
}

func typeMismatch(p binding.Pair) string {
	want, name := wireType(p.Field.Type.Scalar), string(p.Field.Name)
	datetime, numeric := p.Field.Type.Scalar == types.Datetime, p.Wire.Type == "INTEGER" || p.Wire.Type == "NUMBER"
	switch epoch := p.Time != nil && p.Time.Epoch != 0; {
	case want == "" && !p.Field.Type.LeafType().IsScalar():
		return "has the type " + p.Field.Type.String() + ", which CSV cannot carry; give each member its own field, or use JSON"
	case want == "":
		return "has the type " + p.Field.Type.String() + ", which CSV cannot carry; convert it in SET with join or split"
	case p.Time != nil && !datetime:
		return "is named in ENCODE, which needs a DATETIME and not " + p.Field.Type.String()
	case epoch && numeric:
		return ""
	case datetime && numeric:
		return p.Sides() + ": write ENCODE " + name + " AS EPOCH SECONDS, or MILLISECONDS, MICROSECONDS, NANOSECONDS"
	case p.Wire.Type != want:
		return p.Sides() + "; " + p.Field.Type.String() + " needs " + want
	case datetime && p.Time == nil:
		return p.Sides() + ": add ENCODE " + name + " AS RFC3339, or AS FORMAT '%d.%m.%Y'"
	}
	return ""
}
