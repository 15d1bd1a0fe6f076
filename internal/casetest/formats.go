// SPDX-License-Identifier: Apache-2.0

package casetest

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/nervix-go/nervix/host/codec"
	"github.com/nervix-go/nervix/host/codec/framing"
	"github.com/nervix-go/nervix/host/codec/jsoncodec"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/operator/connector"
	"github.com/nervix-go/nervix/internal/casefile"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

var alloc = memory.DefaultAllocator

// adapt limits every ingestor to one source, and lets operators that exchange rows with applications or
// columns with a connector use JSON payloads like the others. Tables also accept plain rows.
func adapt(g *model.Graph) {
	for _, plan := range model.Plans[model.Ingestor](g) {
		if plan.Source.Instances = 0; plan.FromClient() || plan.Codec.Columnar {
			def := *plan.Definition
			def.Source.Form = ""
			plan.Definition, plan.Codec = &def, jsonCodec(plan.Codec.Schema)
		}
		if ast.IsGenerated(plan.Definition) {
			acceptPlainRows(g, plan)
		}
	}
	for _, plan := range model.Plans[model.Emitter](g) {
		columnar := plan.Codec != nil && plan.Codec.Columnar
		if columnar {
			plan.Values, plan.Sink.Values = nil, nil
		}
		if plan.ToClient() || columnar {
			def := *plan.Definition
			def.Sink.Form = ""
			plan.Definition, plan.Codec, plan.Batch = &def, jsonCodec(plan.Codec.Schema), model.Batch{}
		}
	}
}

func (p *Program) graph(of ident.Ref) *model.Graph {
	return p.graphs[slices.IndexFunc(p.graphs, func(g *model.Graph) bool { return g.Domain == of.Domain })]
}

// jsonCodec returns the codec of DECODE JSON and ENCODE JSON, which can express every schema.
func jsonCodec(schema *types.Schema) *model.Codec {
	plan, _ := jsoncodec.BindSchema(schema)
	return &model.Codec{
		Schema: schema, Format: "JSON", Payloads: codec.Format{Name: "json", Framing: framing.JSON},
		NewDecoder: plan.NewDecoder, NewEncoder: plan.NewEncoder,
	}
}

// isText reports whether a case file can show the payloads of a codec as they are.
func isText(c *model.Codec) bool {
	return slices.Contains([]string{"json", "csv", "text"}, c.Payloads.Name)
}

func binaryColumn(value []byte) *array.Binary {
	b := array.NewBinaryBuilder(alloc, arrow.BinaryTypes.Binary)
	b.Append(value)
	return b.NewBinaryArray()
}

// decode returns the row in a payload. Its memory is left to the garbage collector, like all in this package.
func decode(d codec.Decoder, schema *types.Schema, payload []byte) (arrow.RecordBatch, error) {
	out, err := d.Decode(alloc, binaryColumn(payload), nil)
	switch {
	case err != nil:
		return nil, err
	case len(out.Rejects) > 0:
		return nil, errors.New(out.Rejects[0].Text)
	case out.Len() != 1:
		return nil, errors.New("expected one JSON object")
	}
	return array.NewRecordBatch(schema.Arrow(), out.Columns, 1), nil
}

// toJSON returns the rows of a record as objects. A row that JSON cannot express, because of a NaN for
// example, has strings for all its values.
func toJSON(e codec.Encoder, record arrow.RecordBatch) []string {
	rows := make([]string, record.NumRows())
	if out, err := e.Encode(alloc, record, nil); err == nil {
		for i, row := range out.Rows {
			rows[row] = string(out.Payloads.Value(i))
		}
	}
	for row := range rows {
		if rows[row] == "" {
			fields := make(map[string]string)
			for i, column := range record.Columns() {
				fields[record.ColumnName(i)] = column.ValueStr(row)
			}
			rows[row] = quote(fields)
		}
	}
	return rows
}

// quote returns strings, and maps and slices of them, as JSON.
func quote(v any) string {
	var b strings.Builder
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false)
	_ = e.Encode(v)
	return strings.TrimSuffix(b.String(), "\n")
}

// input is one payload of a source.
type input struct {
	line            int    // of the case file
	text            string // the row as `expect failed` lists it
	payload, layout []byte
	metadata        map[string]json.RawMessage
}

// inputFormat turns the rows of a case into what the source of an ingestor delivers.
type inputFormat struct {
	plan     *model.Ingestor
	framing  framing.Kind
	metadata codec.Decoder // nil if the source has none
	// declared is the codec as the program defines it, before a table extends its schema.
	declared *model.Codec
	table    *tableFeed // nil unless a step feeds a table
}

func newInputFormat(plan *model.Ingestor) *inputFormat {
	f := &inputFormat{plan: plan, declared: plan.Codec, framing: plan.Codec.Payloads.Framing}
	if m := plan.Source.Metadata; m != nil && m.Len() > 0 {
		f.metadata = jsonCodec(m).NewDecoder()
	}
	return f
}

func (f *inputFormat) isJSON() bool {
	return f.plan.Codec.Payloads.Name == "json" || !isText(f.plan.Codec)
}

// inline converts the rows below a feed step.
func (f *inputFormat) inline(rows []casefile.Row) (inputs []input, err error) {
	var layout []byte
	needsHeader := f.framing.IsCSV() && f.framing.CSV().Header
	c := f.declared
	var fields codec.Decoder
	var encoder codec.Encoder
	if !isText(c) && c.NewEncoder != nil {
		fields, encoder = jsonCodec(c.Schema).NewDecoder(), c.NewEncoder()
	}
	for _, row := range rows {
		in := input{line: row.Line, text: row.Text, payload: []byte(row.Text), layout: layout}
		isPlain := f.table.isPlain(row)
		if !isPlain {
			f.table.checkPayload(row)
			in.payload = f.table.withoutPrefixes(in.payload)
		}
		switch {
		case isPlain:
			if in, err = f.table.convert(row); err != nil {
				return nil, err
			}
		case needsHeader:
			layout, needsHeader = []byte(row.Text), false
			continue
		case f.isJSON() && invalidJSON(row):
			return nil, jsonError(row, `; to feed a malformed payload, write it as raw "..."`)
		case row.Raw || isText(c):
		case encoder == nil:
			return nil, casefile.Errorf(row.Line, `codec %s cannot encode this row; write its bytes as raw "..."`, c.Name())
		default:
			if in.payload, err = transcode(fields, encoder, c.Schema, in.payload); err != nil {
				return nil, casefile.Errorf(row.Line, "the row does not fit schema %s: %v", c.Schema.Name(), err)
			}
		}
		inputs = append(inputs, in)
	}
	return inputs, nil
}

func transcode(from codec.Decoder, to codec.Encoder, schema *types.Schema, payload []byte) ([]byte, error) {
	record, err := decode(from, schema, payload)
	if err != nil {
		return nil, err
	}
	out, err := to.Encode(alloc, record, nil)
	if err != nil {
		return nil, err
	} else if len(out.Rejects) > 0 {
		return nil, errors.New(out.Rejects[0].Text)
	}
	return out.Payloads.Value(0), nil
}

// split cuts a file into payloads as the FILE connector does. line is that of the feed step.
func (f *inputFormat) split(data []byte, line int) (inputs []input, err error) {
	kind := f.framing
	if f.table.onlyPlain() {
		kind = framing.JSON
	}
	if kind == framing.Avro {
		return nil, casefile.Errorf(line, "Avro files cannot be fed; write the rows as JSON below the step")
	}
	s := framing.Splitter{Kind: kind, Limit: len(data)}
	for len(data) > 0 {
		n, record := s.Next(data, framing.Ended)
		if n == 0 && record == nil || record != nil && (record.Truncated || record.TooLong) {
			return nil, casefile.Errorf(line, "the file ends inside a record")
		}
		data = data[n:]
		if record == nil || record.Blank {
			continue
		}
		row := casefile.Row{Line: line, Text: string(record.Text)}
		in := input{line: line, text: row.Text, payload: bytes.Clone(record.Text), layout: s.Layout()}
		if f.table.isPlain(row) {
			if in, err = f.table.convert(row); err != nil {
				return nil, err
			}
		}
		inputs = append(inputs, in)
	}
	return inputs, nil
}

// parseMetadata validates the object after `with`, which may be empty.
func (f *inputFormat) parseMetadata(text string) (fields map[string]json.RawMessage, err error) {
	if text == "" {
		return nil, nil
	}
	if json.Unmarshal([]byte(text), &fields) != nil {
		return nil, errors.New(`with needs a JSON object, such as {"key":"a"}`)
	}
	if f.metadata == nil {
		return nil, fmt.Errorf("the source of %s has no metadata", f.plan.Ref)
	}
	var names []string
	for _, field := range f.plan.Source.Metadata.Fields() {
		names = append(names, string(field.Name))
	}
	for _, name := range slices.Sorted(maps.Keys(fields)) {
		if !slices.Contains(names, name) {
			return nil, fmt.Errorf("the source has no metadata %.40q; it has %s", name, strings.Join(names, ", "))
		}
	}
	if object := fields[descriptor.Headers.Name]; object != nil {
		var headers map[string]string
		if json.Unmarshal(object, &headers) != nil {
			return nil, errors.New("headers must be an object of strings")
		}
		packed := []byte{}
		for _, name := range slices.Sorted(maps.Keys(headers)) {
			packed = descriptor.AppendHeader(packed, name, headers[name])
		}
		fields[descriptor.Headers.Name] = json.RawMessage(quote(packed))
	}
	if _, err := f.metadataColumns(fields, 0, 0); err != nil {
		return nil, fmt.Errorf("the metadata is invalid: %w", err)
	}
	return fields, nil
}

// metadataColumns returns the metadata of the row with an index, which is sent at the time now.
func (f *inputFormat) metadataColumns(given map[string]json.RawMessage, index int, now int64) ([]arrow.Array, error) {
	if f.metadata == nil {
		return nil, nil
	}
	schema, fields := f.plan.Source.Metadata, make(map[string]any)
	for _, field := range schema.Fields() {
		name := string(field.Name)
		switch scalar := field.Type.Scalar; {
		case given[name] != nil:
			fields[name] = given[name]
		case field.Optional:
		case name == "line" && scalar.Integer():
			fields[name] = index + 1
		case name == "offset" && scalar.Integer():
			fields[name] = index
		case scalar == types.Datetime:
			fields[name] = FormatTime(now)
		case scalar == types.String:
			fields[name] = f.plan.Source.Options[name] // such as the topic or the path
		case scalar == types.Bytes:
			fields[name] = ""
		case scalar == types.Bool:
			fields[name] = false
		default:
			fields[name] = 0
		}
	}
	record, err := decode(f.metadata, schema, []byte(quote(fields)))
	if err != nil {
		return nil, err
	}
	return record.Columns(), nil
}

// outputFormat turns what an emitter publishes into the rows of a case.
type outputFormat struct {
	plan *model.Emitter
	// decoder and fields convert binary payloads to JSON. They are nil for text.
	decoder codec.Decoder
	fields  codec.Encoder
	// values has a codec for each column of VALUES. Their keys need not be names, so each is called v.
	values []*model.Codec
}

func newOutputFormat(plan *model.Emitter) *outputFormat {
	f := &outputFormat{plan: plan}
	if c := plan.Codec; c != nil && !isText(c) && c.NewDecoder != nil {
		f.decoder, f.fields = c.NewDecoder(), jsonCodec(c.Schema).NewEncoder()
	}
	for _, field := range plan.Sink.Values {
		field.Name = "v"
		f.values = append(f.values, jsonCodec(types.NewSchema("value", []types.Field{field})))
	}
	return f
}

func (f *outputFormat) jsonPayloads() bool {
	return f.decoder != nil || f.plan.Codec.Payloads.Name == "json"
}

func (f *outputFormat) isJSON() bool {
	return f.values != nil || f.plan.Sink.Headers || f.plan.Codec == nil || f.jsonPayloads()
}

// rows returns the rows of a sink batch. A payload with VALUES or headers is wrapped in an object.
func (f *outputFormat) rows(b arrow.RecordBatch) []string {
	rows, columns := make([]string, b.NumRows()), b.Columns()
	var values [][]string
	for i, c := range f.values {
		column := columns[connector.SinkValues+i:][:1]
		values = append(values, toJSON(c.NewEncoder(), array.NewRecordBatch(c.Schema.Arrow(), column, b.NumRows())))
	}
	for row := range rows {
		var members []string
		for i, column := range values {
			if value, present := strings.CutPrefix(column[row], `{"v"`); present {
				members = append(members, quote(f.plan.Sink.Values[i].Name)+strings.TrimSuffix(value, "}"))
			}
		}
		if f.plan.Sink.Headers {
			headers := make(map[string]string)
			for name, value := range descriptor.EachHeader(columns[len(columns)-1].(*array.Binary).Value(row)) {
				headers[string(name)] = string(value)
			}
			members = append(members, `"headers":`+quote(headers))
		}
		if f.plan.Codec != nil {
			payload := f.payload(columns[connector.SinkPayload].(*array.Binary).Value(row))
			if values == nil && !f.plan.Sink.Headers {
				rows[row] = payload
				continue
			}
			if !f.jsonPayloads() || !json.Valid([]byte(payload)) {
				payload = quote(payload)
			}
			members = append(members, `"payload":`+payload)
		}
		rows[row] = "{" + strings.Join(members, ",") + "}"
	}
	return rows
}

func (f *outputFormat) payload(payload []byte) string {
	if f.decoder != nil {
		if record, err := decode(f.decoder, f.plan.Codec.Schema, payload); err == nil {
			return toJSON(f.fields, record)[0]
		}
	}
	return string(payload)
}
