// SPDX-License-Identifier: Apache-2.0

package scaffold

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/codec/jsoncodec"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/lex"
	"github.com/nervix-go/nervix/host/nspl/print"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

// listWidth is the length up to which a list of fields stays on one line.
const listWidth = 160

// program is what Generate prints.
type program struct {
	Options
	domain      string
	fields      []field
	decode      string   // the inline format of the input
	csv         *csvPlan // nil unless the input needs a CSV codec
	codecs      []string // the statements that decode an input which states its schema
	strict      bool     // reject unknown keys
	longRecords bool     // some record needs a higher max_line_bytes
	forSQL      bool     // the fields become the columns of a table, which always has a named codec
}

// String returns the NSPL text. It uses inline formats wherever that keeps the data intact.
func (p *program) String() string {
	var b strings.Builder
	statement := func(format string, args ...any) { fmt.Fprintf(&b, format+";\n", args...) }
	statement("CREATE DOMAIN %s", p.domain)
	statement("USE %s", p.domain)
	statement("CREATE SCHEMA record %s", p.list(schemaField))

	decode, encode := p.decode, "JSON"
	if slices.ContainsFunc(p.fields, field.isDate) {
		encode = "JSON WITH DATES"
	}
	for _, codec := range p.codecs {
		statement("%s", codec)
	}
	inline := p.codecs != nil || !slices.ContainsFunc(p.fields, needsCodec)
	if !inline || p.strict || p.Each != nil {
		mode := "LOOSE"
		if p.strict {
			mode = "STRICT"
		}
		statement("CREATE WIRE JSON SCHEMA record_json MODE %s %s", mode, p.list(wireField))
	}
	const codec = "CREATE CODEC %s FROM WIRE JSON SCHEMA record_json TO SCHEMA record%s"
	if !inline || p.strict && p.Each == nil {
		statement(codec, "record_codec", p.times(false))
		if encode = "USING record_codec"; decode == "JSON" {
			decode = encode
		}
	}
	if p.csv != nil {
		statement("CREATE WIRE CSV SCHEMA record_csv %s %s", p.csv.options(), p.list(p.csv.wireField))
		statement("CREATE CODEC csv_codec FROM WIRE CSV SCHEMA record_csv TO SCHEMA record%s", p.times(true))
		decode = "USING csv_codec"
	}
	if p.Each != nil {
		statement(codec, "document_codec", " EACH "+quote(p.Each.String())+p.times(false))
		decode = "USING document_codec"
	}

	source, sink := "FILE "+quote(p.Input), "FILE "+quote(p.Output)
	if p.Input == "" {
		source, sink = "STDIN", "STDOUT"
	} else if p.longRecords || p.Root != "" {
		// With an absolute root, a run without --file-root is rejected instead of using other files.
		config := "'root' = " + quote(cmp.Or(p.Root, "."))
		if p.longRecords {
			config += fmt.Sprintf(", 'max_line_bytes' = %d", descriptor.MaxLineBytes.Max)
		}
		statement("CREATE CLIENT files TYPE FILE CONFIG { %s }", config)
		source, sink = "FILE files PATH "+quote(p.Input), "FILE files PATH "+quote(p.Output)
	}
	statement("CREATE RELAY records SCHEMA record UNBRANCHED")
	statement("CREATE INGESTOR reader FROM %s DECODE %s TO records", source, decode)
	statement("CREATE EMITTER writer FROM records TO %s ENCODE %s", sink, encode)
	statement("START")
	return b.String()
}

func needsCodec(f field) bool {
	wire, _ := f.shape.fieldTypes()
	return wire == jsoncodec.JSON || f.key() != f.name
}

func schemaField(f field) string {
	if f.isDate() {
		return fieldName(f.name) + " " + sqlDate
	}
	if f.column != nil {
		return fieldName(f.name) + " " + f.column.Type
	}
	_, scalar := f.shape.fieldTypes()
	return fieldName(f.name) + " " + scalar.String()
}

func wireField(f field) string {
	wire, _ := f.shape.fieldTypes()
	return jsonField(f, wire)
}

func jsonField(f field, wire jsoncodec.WireType) string {
	if key := f.key(); lex.IsWord(key) && strings.ToLower(key) == f.name {
		return fieldName(key) + " " + wire.String()
	}
	return fieldName(f.name) + " " + wire.String() + " PATH " + quote(f.path.String())
}

func (p *program) list(declare func(field) string) string {
	items := make([]string, len(p.fields))
	for i, f := range p.fields {
		if items[i] = declare(f); f.optional {
			items[i] += " OPTIONAL"
		}
	}
	if line := strings.Join(items, ", "); len(line) <= listWidth {
		return "(" + line + ")"
	}
	return "(\n  " + strings.Join(items, ",\n  ") + "\n)"
}

// times returns the ENCODE clause of a JSON or CSV codec, or "".
func (p *program) times(csv bool) string {
	var items []string
	for _, f := range p.fields {
		if _, scalar := f.shape.fieldTypes(); csv && f.format != "" {
			items = append(items, fieldName(f.name)+" AS FORMAT "+quote(f.format))
		} else if f.isDate() {
			items = append(items, fieldName(f.name)+" AS FORMAT "+quote(isoDay))
		} else if scalar == types.Datetime {
			items = append(items, fieldName(f.name)+" AS RFC3339")
		}
	}
	if items == nil {
		return ""
	}
	return " ENCODE " + strings.Join(items, ", ")
}

// fieldName puts a reserved word in backquotes, as an expression would need it.
func fieldName(name string) string {
	return print.Expr(&ast.Path{Field: ast.Ident{Name: ident.Name(name)}})
}

func quote(text string) string { return print.Expr(&ast.Literal{Kind: ast.LiteralString, Text: text}) }
