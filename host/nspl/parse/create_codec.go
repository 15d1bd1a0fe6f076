// SPDX-License-Identifier: Apache-2.0

package parse

import (
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// codecForms are the codec bodies by their first words.
var codecForms = []choice[func(*parser, int) ast.CodecBody]{
	{"WIRE JSON SCHEMA", wireCodec(ident.KindWireJSON)},
	{"WIRE CSV SCHEMA", wireCodec(ident.KindWireCSV)},
	{"WIRE AVRO SCHEMA", wireCodec(ident.KindWireAvro)},
	{"TEXT", textCodec},
	{"PROTOBUF", protobufCodec},
	{"PARQUET", parquetCodec},
}

var timeEncodings = []choice[ast.EpochUnit]{
	{"RFC3339", ""}, {"EPOCH SECONDS", ast.EpochSeconds}, {"EPOCH MILLISECONDS", ast.EpochMilliseconds},
	{"EPOCH MICROSECONDS", ast.EpochMicroseconds}, {"EPOCH NANOSECONDS", ast.EpochNanoseconds},
}

func parseCreateCodec(p *parser, _ ast.Ident) created {
	start := p.tok.Span.Offset
	p.expect("FROM")
	return &ast.CreateCodec{Body: choose(p, codecForms)(p, start)}
}

func wireCodec(kind ident.Kind) func(*parser, int) ast.CodecBody {
	return func(p *parser, start int) ast.CodecBody {
		c := &ast.WireCodec{WireKind: kind, Wire: p.named(kind)}
		p.expect("TO SCHEMA")
		c.Schema = p.named(ident.KindSchema)
		p.note("EACH", "write EACH once, before ENCODE")
		c.Each = p.textAfter("EACH")
		c.Encode = p.fieldEncodings()
		c.Node = p.from(start)
		return c
	}
}

func textCodec(p *parser, start int) ast.CodecBody {
	p.expect("TO SCHEMA")
	schema := p.named(ident.KindSchema)
	return &ast.TextCodec{Node: p.from(start), Schema: schema}
}

func parquetCodec(p *parser, start int) ast.CodecBody {
	p.expect("TO SCHEMA")
	schema := p.named(ident.KindSchema)
	return &ast.ParquetCodec{Node: p.from(start), Schema: schema}
}

func protobufCodec(p *parser, start int) ast.CodecBody {
	p.advising("the .proto files come from a resource: USING RESOURCE name VERSION n", func() { p.expect("USING RESOURCE") })
	c := &ast.ProtobufCodec{Resource: p.named(ident.KindResource), Version: p.version()}
	if p.accept("CONFIG") {
		c.Config = p.configMap()
	}
	p.expect("MESSAGE")
	c.Message = p.text()
	p.noteAll(notes{
		"WITH":  "JAQ is not supported; fields bind by name, and PATHS name = 'buyer.name' reads nested ones",
		"BATCH": "BATCH MESSAGE is not supported; each payload is one MESSAGE",
	})
	p.expect("TO SCHEMA")
	c.Schema = p.named(ident.KindSchema)
	if p.accept("PATHS") {
		p.list(func() {
			field := p.field()
			p.expectSign("=")
			c.Paths = append(c.Paths, ast.FieldPath{Field: field, Path: p.text()})
		})
	}
	c.Encode = p.fieldEncodings()
	c.Node = p.from(start)
	return c
}

// fieldEncodings parses [ENCODE field AS .., ..].
func (p *parser) fieldEncodings() (list []ast.FieldEncoding) {
	if p.accept("ENCODE") {
		p.list(func() { list = append(list, p.fieldEncoding()) })
	}
	return list
}

func (p *parser) fieldEncoding() ast.FieldEncoding {
	start := p.tok.Span.Offset
	e := ast.FieldEncoding{Field: p.field()}
	p.expect("AS")
	if e.Format = p.textAfter("FORMAT"); e.Format != nil {
		e.Zone = p.textAfter("TIME ZONE")
	} else {
		e.Epoch = choose(p, timeEncodings)
	}
	e.Node = p.from(start)
	return e
}
