// SPDX-License-Identifier: Apache-2.0

package everytype

import (
	"bytes"
	"fmt"
	"os"
	"reflect"
	"strings"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/nervix-go/nervix/host/arrowipc"
	"github.com/nervix-go/nervix/host/codec/jsoncodec"
	"github.com/nervix-go/nervix/host/codec/rowjson"
	"github.com/nervix-go/nervix/host/kernel/batch"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/storage/keyed/rowcodec"
	"github.com/nervix-go/nervix/host/wire"
	"github.com/nervix-go/nervix/internal/codectest"
	"github.com/nervix-go/nervix/test/kit/nodes"
	"github.com/nervix-go/nervix/wasm/protocol"
)

// roundTrip sends a record across a boundary and returns the columns that arrive.
type roundTrip func(t *testing.T, s *types.Schema, record arrow.RecordBatch) []arrow.Array

var boundaries = []struct {
	name      string
	roundTrip roundTrip
	// rejects selects the fields that the manual says the format cannot carry.
	rejects func(types.Field) bool
}{
	{name: "inline JSON", roundTrip: inlineJSON},
	{"JSON", wireFormat("JSON"), hasDate},
	{"CBOR", wireFormat("CBOR"), hasDate},
	{"Avro", wireFormat("AVRO"), hasTemporal},
	{"CSV", wireFormat("CSV"), func(f types.Field) bool { return f.Type.IsNested() || hasDate(f) }},
	{"Protobuf", protobuf, func(f types.Field) bool { // see also TestCompositeProtobuf
		return f.Type.Depth() > 1 || f.Type.IsList() && f.Optional || f.Type.IsComposite() || hasTemporal(f)
	}},
	{name: "session rows", roundTrip: sessionRows},
	{"session rows as JSON", sessionJSON, hasDate},
	{name: "copies of batches", roundTrip: copies},
	{name: "keyed state", roundTrip: keyedState},
	{"WASM", guestInput, func(f types.Field) bool {
		return f.Type.Leaf() == types.Decimal || f.Type.IsComposite() || hasTemporal(f)
	}},
	{"connector VALUES and Parquet", parquet, func(f types.Field) bool {
		return hasDate(f) || f.Type.IsNested() && f.Type.Has(types.Interval)
	}},
}

// hasDate selects the fields that reach named codecs and guests as a DATETIME.
func hasDate(f types.Field) bool { return f.Type.Has(types.Date, types.WideDatetime) }

func hasTemporal(f types.Field) bool { return hasDate(f) || f.Type.Has(types.Time, types.Interval) }

func inlineJSON(t *testing.T, s *types.Schema, record arrow.RecordBatch) []arrow.Array {
	plan, _ := jsoncodec.BindSchema(s)
	c := &model.Codec{NewDecoder: plan.NewDecoder, NewEncoder: plan.NewEncoder}
	return decode(t, c, encode(t, c, record))
}

var alloc = memory.DefaultAllocator

// declare returns the text of a field in a schema or wire schema.
func declare(f types.Field, typ string) string {
	if f.Optional {
		typ += " OPTIONAL"
	}
	return string(f.Name) + " " + typ
}

func createSchema(s *types.Schema) string {
	var fields []string
	for _, f := range s.Fields() {
		fields = append(fields, declare(f, f.Type.String()))
	}
	return "CREATE SCHEMA s (" + strings.Join(fields, ", ") + ");"
}

// createCodec returns the definitions of a schema s and of a codec c for it.
func createCodec(format string, s *types.Schema) string {
	var fields, times []string
	for _, f := range s.Fields() {
		if format == "AVRO" {
			fields = append(fields, declare(f, samples[f.Type.Scalar].avro))
			continue
		}
		fields = append(fields, declare(f, samples[f.Type.Scalar].json))
		if f.Type.Scalar == types.Datetime {
			times = append(times, string(f.Name)+" AS RFC3339")
		}
	}
	text := createSchema(s) + fmt.Sprintf("CREATE WIRE %s SCHEMA w MODE STRICT (%s);", format, strings.Join(fields, ", ")) +
		"CREATE CODEC c FROM WIRE " + format + " SCHEMA w TO SCHEMA s"
	if times != nil {
		text += " ENCODE " + strings.Join(times, ", ")
	}
	return text
}

func encode(t *testing.T, c *model.Codec, record arrow.RecordBatch) *array.Binary {
	encoded, err := c.NewEncoder().Encode(alloc, record, nil)
	if err != nil || len(encoded.Rejects) > 0 {
		t.Fatal(err, encoded.Rejects)
	}
	return encoded.Payloads
}

func decode(t *testing.T, c *model.Codec, payloads *array.Binary) []arrow.Array {
	decoded, err := c.NewDecoder().Decode(alloc, payloads, nil)
	if err != nil || len(decoded.Rejects) > 0 {
		t.Fatal(err, decoded.Rejects)
	}
	return decoded.Columns
}

func wireFormat(format string) roundTrip {
	return func(t *testing.T, s *types.Schema, record arrow.RecordBatch) []arrow.Array {
		c := codectest.New(t, createCodec(format, s), "")
		return decode(t, c, encode(t, c, record))
	}
}

func protobuf(t *testing.T, s *types.Schema, record arrow.RecordBatch) []arrow.Array {
	source := `syntax = "proto3"; import "google/protobuf/timestamp.proto"; message M {`
	for i, f := range s.Fields() {
		if f.Type.IsList() {
			source += "repeated "
		} else if f.Optional {
			source += "optional "
		}
		source += fmt.Sprintf("%s %s = %d;\n", samples[f.Type.Leaf()].protobuf, f.Name, i+1)
	}
	c := codectest.New(t, createSchema(s)+"CREATE RESOURCE r;"+
		"CREATE CODEC c FROM PROTOBUF USING RESOURCE r VERSION 1 CONFIG {} MESSAGE 'M' TO SCHEMA s", source+"}")
	return decode(t, c, encode(t, c, record))
}

// sessionRows sends the fields in the frame that opens a row stream, and the rows as Arrow IPC.
func sessionRows(t *testing.T, s *types.Schema, record arrow.RecordBatch) []arrow.Array {
	frame, err := wire.EncodeRowsServer(wire.RowsOpened{Fields: s.Fields()})
	nodes.NoError(t, err)
	opened, err := wire.DecodeRowsServer(frame)
	nodes.NoError(t, err)
	reader, err := arrowipc.NewReader(wire.RowsSchema(wire.RowsConsumer, opened.(wire.RowsOpened).Fields), arrowipc.Limits{})
	nodes.NoError(t, err)
	parts, _, err := new(arrowipc.Encoder).Encode(record)
	nodes.NoError(t, err)
	received, err := reader.Decode(memory.NewBufferBytes(bytes.Join(parts, nil)))
	nodes.NoError(t, err)
	return received.Columns()
}

// sessionJSON reads back the JSON in which clients print rows.
func sessionJSON(t *testing.T, s *types.Schema, record arrow.RecordBatch) []arrow.Array {
	var lines [][]byte
	for row := range rows {
		lines = append(lines, rowjson.NewWriter(s.Fields(), false).AppendRow(nil, record, row))
	}
	return decode(t, codectest.New(t, createCodec("JSON", s), ""), codectest.Payloads(lines...))
}

func keyedState(t *testing.T, s *types.Schema, record arrow.RecordBatch) []arrow.Array {
	var encoder rowcodec.Encoder
	for i, column := range record.Columns() {
		encoder.Reset([]arrow.Array{column})
		if bytes.Equal(encoder.AppendKey(nil, 0), encoder.AppendKey(nil, 2)) {
			t.Errorf("different values of %s have one key", s.Field(i).Type)
		}
	}
	encoder.Reset(record.Columns())
	decoder := rowcodec.NewSchemaDecoder(s.Arrow())
	var identity rowcodec.Mapping
	for i, c := range record.Columns() {
		identity.Columns = append(identity.Columns, rowcodec.EncodingOf(c.DataType()))
		identity.Sources = append(identity.Sources, i)
	}
	for row := range rows {
		stored, err := identity.Append(nil, encoder.AppendRow(nil, row))
		nodes.NoError(t, err)
		_, err = decoder.Append(stored)
		nodes.NoError(t, err)
	}
	return decoder.Finish(alloc)
}

// copies reverses the rows twice.
func copies(_ *testing.T, _ *types.Schema, record arrow.RecordBatch) (copied []arrow.Array) {
	reversed := []int32{2, 1, 0}
	for _, c := range record.Columns() {
		copied = append(copied, batch.TakeColumn(batch.TakeColumn(c, reversed, alloc), reversed, alloc))
	}
	return copied
}

// guestInput reads the messages that a guest receives. Package wasm/verify runs real guests over
// types.Scalars.
func guestInput(t *testing.T, s *types.Schema, record arrow.RecordBatch) []arrow.Array {
	shape := protocol.ShapeOf("in", s)
	message, err := protocol.EncodeInit(&protocol.Init{DomainName: "d", Input: shape, Outputs: []protocol.Shape{shape}})
	nodes.NoError(t, err)
	announced, err := protocol.DecodeInit(message)
	nodes.NoError(t, err)
	if !reflect.DeepEqual(announced.Input, shape) {
		t.Errorf("the guest is told of %v, want %v", announced.Input, shape)
	}
	encoder, err := protocol.NewInputEncoder(s)
	nodes.NoError(t, err)
	nodes.NoError(t, encoder.Prepare(record, 1))
	message = make([]byte, encoder.Size())
	nodes.NoError(t, encoder.WriteTo(message))
	input, err := protocol.DecodeInput(message)
	nodes.NoError(t, err)
	reader, err := arrowipc.NewReader(s.Arrow(), arrowipc.Limits{})
	nodes.NoError(t, err)
	received, err := reader.DecodeStream(memory.NewBufferBytes(input.Arrow))
	nodes.NoError(t, err)
	return received[0].Columns()
}

// parquet converts JSON to Parquet and back with the real programs. The emitter hands each field to
// the connector's process as a VALUES column.
func parquet(t *testing.T, s *types.Schema, record arrow.RecordBatch) []arrow.Array {
	nodes.Lake(t)
	w := nodes.NewWorkspace(t)
	nodes.NoError(t, os.Mkdir(w.Path("lake"), 0o755))
	definitions := createCodec("JSON", s)
	c := codectest.New(t, definitions, "")
	payloads := encode(t, c, record)
	for row := range rows {
		w.Append("in", string(payloads.Value(row)))
	}
	convert := func(from, to string) {
		w.Run("CREATE DOMAIN d; USE d;" + definitions + `;
			CREATE CODEC pq FROM PARQUET TO SCHEMA s;
			CREATE RELAY r SCHEMA s UNBRANCHED;
			CREATE INGESTOR i FROM FILE ` + from + ` TO r;
			CREATE EMITTER e FROM r TO FILE ` + to + `;
			START;`).Must(t)
	}
	convert("'in' DECODE USING c", "'lake/' COMMIT EACH 1h ENCODE USING pq")
	convert("'lake/*' DECODE USING pq", "'out' ENCODE USING c")
	lines := bytes.Split(bytes.TrimSpace([]byte(w.Read("out"))), []byte("\n"))
	return decode(t, c, codectest.Payloads(lines...))
}
