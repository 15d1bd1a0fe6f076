// SPDX-License-Identifier: Apache-2.0

package print

import (
	"fmt"
	"strconv"

	"github.com/nervix-go/nervix/host/nspl/ast"
)

func (p *printer) createWire(s *ast.CreateWire) {
	items := make([]string, len(s.Fields))
	for i, f := range s.Fields {
		items[i] = wireField(f)
	}
	p.line(0, "CREATE "+s.Kind.String()+" "+name(s.Name))
	p.brackets(2, "MODE "+s.Mode.String()+csvOptions(s.CSV), items)
}

func csvOptions(o ast.CSVOptions) (s string) {
	if o.Header {
		s = " HEADER"
	}
	s += textAfter("DELIMITER", o.Delimiter)
	if o.SkipRows != nil {
		s += " SKIP ROWS " + strconv.FormatUint(o.SkipRows.Value, 10)
	}
	s += textAfter("DECIMAL", o.Decimal) + textAfter("ENCODING", o.Encoding)
	if o.EscapeFormulas {
		s += " ESCAPE FORMULAS"
	}
	separator := " NULL "
	for _, marker := range o.Nulls {
		s += separator + text(marker.Value)
		separator = ", "
	}
	if o.Trim {
		s += " TRIM"
	}
	if o.IgnoreEmptyRows {
		s += " IGNORE EMPTY ROWS"
	}
	if o.TrailingDelimiters {
		s += " TRAILING DELIMITERS"
	}
	return s
}

// textAfter returns a space, the keywords and the string, or "" if the string is nil.
func textAfter(keywords string, t *ast.Text) string {
	if t == nil {
		return ""
	}
	return " " + keywords + " " + text(t.Value)
}

func wireField(f ast.WireField) string {
	s := spelling(f.Name) + " " + string(f.Type) + textAfter("PATH", f.Path) + textAfter("COLUMN", f.Column)
	if f.Optional {
		s += " OPTIONAL"
	}
	return s
}

func (p *printer) createCodec(s *ast.CreateCodec) {
	p.line(0, "CREATE CODEC "+name(s.Name))
	switch body := s.Body.(type) {
	case *ast.WireCodec:
		p.line(2, "FROM "+body.WireKind.String()+" "+name(body.Wire)+" TO SCHEMA "+name(body.Schema))
		if body.Each != nil {
			p.line(2, "EACH "+text(body.Each.Value))
		}
		p.fieldEncodings(body.Encode)
	case *ast.TextCodec:
		p.line(2, "FROM TEXT TO SCHEMA "+name(body.Schema))
	case *ast.ParquetCodec:
		p.line(2, "FROM PARQUET TO SCHEMA "+name(body.Schema))
		p.fieldPaths(body.Paths)
		p.fieldEncodings(body.Encode)
	case *ast.JaqCodec:
		p.line(2, "FROM "+body.Format()+" TO SCHEMA "+name(body.Schema))
		p.jaq(&body.Jaq)
	case *ast.ProtobufCodec:
		p.protobufCodec(body)
	default:
		panic(fmt.Sprintf("print: no form for %T", s.Body))
	}
}

func (p *printer) protobufCodec(c *ast.ProtobufCodec) {
	p.line(2, "FROM PROTOBUF USING RESOURCE "+name(c.Resource)+" "+version(c.Version))
	p.configMap(2, "CONFIG", c.Config)
	p.line(2, "MESSAGE "+text(c.Message.Value)+textAfter("BATCH MESSAGE", c.BatchMessage)+" TO SCHEMA "+name(c.Schema))
	if c.Jaq != nil {
		p.jaq(c.Jaq)
	}
	p.fieldPaths(c.Paths)
	p.fieldEncodings(c.Encode)
}

func (p *printer) fieldPaths(list []ast.FieldPath) {
	if len(list) == 0 {
		return
	}
	items := make([]string, len(list))
	for i, path := range list {
		items[i] = field(path.Field.Name) + " = " + text(path.Path.Value)
	}
	p.list(2, "PATHS", items)
}

func (p *printer) jaq(j *ast.Jaq) {
	p.line(2, "WITH JAQ TRANSFORMATIONS")
	for i, program := range []*ast.Text{j.Ingestion, j.Emitting, j.Batch} {
		if program != nil {
			p.line(4, [...]string{"ON INGESTION ", "ON EMITTING ", "ON EMITTING BATCH "}[i]+text(program.Value))
		}
	}
}

func (p *printer) fieldEncodings(list []ast.FieldEncoding) {
	if len(list) == 0 {
		return
	}
	items := make([]string, len(list))
	for i, e := range list {
		form := " RFC3339"
		if e.Epoch != "" {
			form = " EPOCH " + string(e.Epoch)
		} else if e.Format != nil {
			form = textAfter("FORMAT", e.Format) + textAfter("TIME ZONE", e.Zone)
		}
		items[i] = field(e.Field.Name) + " AS" + form
	}
	p.list(2, "ENCODE", items)
}
