// SPDX-License-Identifier: Apache-2.0

package parse

import (
	"strings"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/lex"
)

var wireModes = []choice[ast.WireMode]{{"STRICT", ast.WireStrict}, {"LOOSE", ast.WireLoose}}

// wireCreation returns the row of the CREATE table for a kind of wire schema.
func wireCreation(kind ident.Kind) choice[creation] {
	body := func(p *parser, _ ast.Ident) created { return p.wire(kind) }
	return choice[creation]{kind.String(), creation{kind, body}}
}

func (p *parser) wire(kind ident.Kind) *ast.CreateWire {
	s := &ast.CreateWire{Kind: kind}
	p.noteWireTypes(kind)
	p.expect("MODE")
	s.Mode = choose(p, wireModes)
	if kind == ident.KindWireCSV {
		s.CSV = p.csvOptions()
	}
	p.expectSign("(")
	p.listHint = "is a comma missing before this field?"
	p.list(func() { s.Fields = append(s.Fields, p.wireField(kind)) })
	p.expectSign(")")
	p.listHint = ""
	return s
}

// noteWireTypes prepares hints for the words of CREATE SCHEMA that a wire schema does not take.
func (p *parser) noteWireTypes(kind ident.Kind) {
	p.note("SENSITIVE", "sensitivity belongs to the SCHEMA, not to the wire schema")
	p.note("BOOL", "the wire type is BOOLEAN")
	p.note("NOT", "fields are required unless they are marked OPTIONAL")
	integer, float := "INTEGER", "NUMBER"
	switch kind {
	case ident.KindWireJSON:
		p.noteAll(notes{"STRUCT MAP": "the wire type of a STRUCT or MAP is JSON"})
		p.note("DATETIME", "JSON has no timestamp type: use STRING, and add ENCODE field AS RFC3339 to the codec")
	case ident.KindWireCBOR:
		p.note("DATETIME", "use STRING or NUMBER, and add ENCODE field AS RFC3339 or AS EPOCH SECONDS to the codec")
	case ident.KindWireCSV:
		p.note("DATETIME",
			"CSV has no timestamp type: use STRING, and add ENCODE field AS RFC3339 or AS FORMAT '..' to the codec")
		p.note("PATH", "CSV is flat; COLUMN 'name' gives the name in the header")
	case ident.KindWireAvro:
		integer, float = "INT or LONG", "FLOAT or DOUBLE"
		p.noteAll(notes{
			"DATETIME TIMESTAMP DATE": "the wire type of an Avro timestamp is LONG, and that of a date is INT",
			"ENUM UUID":               "Avro enums and UUIDs are read as STRING",
			"DECIMAL":                 "the wire type of an Avro decimal is BYTES",
			"STRUCT":                  "the wire type of a STRUCT is RECORD",
		})
	}
	for _, s := range types.Scalars {
		if s.Integer() {
			p.note(s.String(), "the wire type is "+integer)
		} else if s.Float() {
			p.note(s.String(), "the wire type is "+float)
		}
	}
}

// csvOptions parses the options of a CSV wire schema, each at most once and in any order.
func (p *parser) csvOptions() (o ast.CSVOptions) {
	for {
		switch {
		case !o.Header && p.accept("HEADER"):
			o.Header = true
		case o.Delimiter == nil && p.accept("DELIMITER"):
			o.Delimiter = new(p.text())
		case o.SkipRows == nil && p.accept("SKIP ROWS"):
			o.SkipRows = new(p.count("SKIP ROWS"))
		case o.Decimal == nil && p.accept("DECIMAL"):
			o.Decimal = new(p.text())
		case o.Encoding == nil && p.accept("ENCODING"):
			o.Encoding = new(p.text())
		case !o.EscapeFormulas && p.accept("ESCAPE FORMULAS"):
			o.EscapeFormulas = true
		case o.Nulls == nil && p.accept("NULL"):
			p.list(func() { o.Nulls = append(o.Nulls, p.text()) })
		case !o.Trim && p.accept("TRIM"):
			o.Trim = true
		case !o.IgnoreEmptyRows && p.accept("IGNORE EMPTY ROWS"):
			o.IgnoreEmptyRows = true
		case !o.TrailingDelimiters && p.accept("TRAILING DELIMITERS"):
			o.TrailingDelimiters = true
		default:
			return o
		}
	}
}

func (p *parser) wireType(kind ident.Kind) ast.WireType {
	var table []choice[ast.WireType]
	for _, t := range ast.WireTypes[kind] {
		table = append(table, choice[ast.WireType]{string(t), t})
	}
	return choose(p, table)
}

func (p *parser) wireField(kind ident.Kind) ast.WireField {
	start := p.tok.Span.Offset
	f := ast.WireField{}
	keyword, place := "PATH", &f.Path
	hint := `give the field a plain name and its key as a path: at STRING PATH '["@timestamp"]'`
	if kind == ident.KindWireCSV {
		keyword, place = "COLUMN", &f.Column
		hint = "give the field a plain name and its header name after COLUMN: name STRING COLUMN 'Full name'"
	}
	if rest := p.src[start:]; p.tok.Kind == lex.String || p.tok.Kind == lex.Invalid && strings.IndexAny(rest, "@$`") == 0 {
		p.refuse(fault.SyntaxName, p.tok.Span, "invalid field name", hint)
	}
	f.Name, f.NameSpan = p.spelling("field")
	f.TypeSpan = p.tok.Span
	f.Type = p.wireType(kind)
	*place = p.textAfter(keyword)
	if f.Optional = p.accept("OPTIONAL"); f.Optional && *place == nil {
		*place = p.textAfter(keyword)
	}
	f.Node = p.from(start)
	return f
}

// textAfter reads a keyword and its string; nil if the keyword is not there.
func (p *parser) textAfter(keyword string) *ast.Text {
	if !p.accept(keyword) {
		return nil
	}
	return new(p.text())
}
