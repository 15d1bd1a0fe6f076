// SPDX-License-Identifier: Apache-2.0

package protocol_test

import (
	"bytes"
	"encoding/binary"
	"slices"
	"strings"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/ipc"
	flatbuffers "github.com/google/flatbuffers/go"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/test/kit/require"
	"github.com/nervix-go/nervix/test/kit/usage"
	"github.com/nervix-go/nervix/wasm/protocol"
	"github.com/nervix-go/nervix/wasm/protocol/gen/nervix_wasm"
)

func bind(c *protocol.Contract, message []byte) (*protocol.Group, error) {
	o, err := protocol.DecodeOutput(message)
	if err != nil {
		return nil, err
	}
	return c.Bind(o)
}

func TestBindTakesAGoodOutput(t *testing.T) {
	// req: W-064
	// req: W-065 half: the index; that a column gets its length from the rows is the node's part
	// req: W-075 half: one decoded array for all its uses; the routes that read it are the node's part
	c := contract()
	message := packAligned(sample(t))
	g, err := bind(c, message)
	require.NoError(t, err)
	if !g.UsesInput || len(g.Outputs) != 2 || g.Outputs[0].Route != 0 || g.Outputs[1].Route != 1 {
		t.Fatalf("%+v", g)
	}
	alarms, totals := g.Outputs[0].Columns, g.Outputs[1].Columns
	if alarms[0] != (protocol.Column{Source: protocol.Input, Index: 0}) || alarms[1] != (protocol.Column{Source: protocol.Generated, Index: 0}) || alarms[2] != (protocol.Column{Source: protocol.Uninitialized}) || totals[0] != alarms[1] {
		t.Fatal(alarms, totals)
	}
	if got := g.Generated.Column(1).DataType(); !arrow.TypeEqual(got, totalSchema.Arrow().Field(1).Type) || got.String() != totalSchema.Arrow().Field(1).Type.String() {
		t.Fatalf("the generated list has type %v", got)
	}
	// req: W-304 half: the columns lie in the message; that it was copied out of the guest once is the engine's part
	values := g.Generated.Column(0).Data().Buffers()[1].Bytes()
	values[0] = 7
	again, err := bind(c, message)
	if err != nil || again.Generated.Column(0).(*array.Int64).Value(0) != 7 {
		t.Fatal("the generated column is a copy of the message", err)
	}
}

// packAligned is packOutput with the Arrow stream at a multiple of 8, as guests should write it.
func packAligned(o *nervix_wasm.OutputEnvelopeT) []byte {
	b := flatbuffers.NewBuilder(256)
	offsets := make([]flatbuffers.UOffsetT, len(o.Outputs))
	for i, one := range o.Outputs {
		offsets[i] = one.Pack(b)
	}
	outputs := b.CreateVectorOfTables(offsets)
	ipc := o.GeneratedArrowIpcBatch
	b.StartVector(1, len(ipc), 8)
	for i := len(ipc) - 1; i >= 0; i-- {
		b.PlaceByte(ipc[i])
	}
	generated := b.EndVector(len(ipc))
	nervix_wasm.OutputEnvelopeStart(b)
	nervix_wasm.OutputEnvelopeAddGeneratedArrowIpcBatch(b, generated)
	nervix_wasm.OutputEnvelopeAddOutputs(b, outputs)
	envelope := nervix_wasm.OutputEnvelopeEnd(b)
	nervix_wasm.MessageStart(b)
	nervix_wasm.MessageAddPayload(b, envelope)
	nervix_wasm.MessageAddPayloadType(b, nervix_wasm.MessagePayloadOutputEnvelope)
	b.FinishSizePrefixedWithFileIdentifier(nervix_wasm.MessageEnd(b), []byte(protocol.Identifier))
	return bytes.Clone(b.FinishedBytes())
}

func TestBindOfRowsWithoutInput(t *testing.T) {
	// req: W-084
	c := contract()
	g, err := bind(c, packOutput(generatedOnly(t)))
	if err != nil || g.UsesInput || g.Generated.NumRows() != 2 {
		t.Fatal(err)
	}
	l := protocol.NewLedger(101)
	l.Issue(2)
	s, err := l.Check([]*protocol.Group{g})
	if err != nil || s[0][0].Class != protocol.SelectNothing || s[0][0].Count != 2 {
		t.Fatal(s, err)
	}
}

// bindCase changes the good sample in one way.
type bindCase struct {
	name   string
	change func(*nervix_wasm.OutputEnvelopeT)
	code   fault.Code
	text   string
}

func bindCases(t *testing.T) []bindCase {
	alarms := func(o *nervix_wasm.OutputEnvelopeT) *nervix_wasm.RoutedOutputT { return o.Outputs[0] }
	generated := func(fields []arrow.Field, options ...ipc.Option) func(*nervix_wasm.OutputEnvelopeT) {
		return func(o *nervix_wasm.OutputEnvelopeT) { o.GeneratedArrowIpcBatch = stream(t, fields, 3, options...) }
	}
	score := func(f arrow.Field) func(*nervix_wasm.OutputEnvelopeT) { return generated([]arrow.Field{f, marksField}) }
	marks := func(f arrow.Field) func(*nervix_wasm.OutputEnvelopeT) { return generated([]arrow.Field{scoreField, f}) }
	ipcBytes := func(change func([]byte) []byte) func(*nervix_wasm.OutputEnvelopeT) {
		return func(o *nervix_wasm.OutputEnvelopeT) {
			o.GeneratedArrowIpcBatch = change(slices.Clone(o.GeneratedArrowIpcBatch))
		}
	}
	zone := arrow.Field{Type: &arrow.TimestampType{Unit: arrow.Nanosecond, TimeZone: "UTC"}}
	cols, ipcErr := fault.WasmColumns, fault.WasmArrow
	return []bindCase{
		{"no outputs", func(o *nervix_wasm.OutputEnvelopeT) { o.Outputs = o.Outputs[:0] }, cols, "no outputs"},
		{"unknown relay", func(o *nervix_wasm.OutputEnvelopeT) { alarms(o).OutputRelay = "siren" }, cols, "does not declare"},
		{"column too few", func(o *nervix_wasm.OutputEnvelopeT) { alarms(o).Columns = alarms(o).Columns[:2] }, cols, "has 2 columns, the relay has 3 fields"},
		{"column too many", func(o *nervix_wasm.OutputEnvelopeT) {
			alarms(o).Columns = append(alarms(o).Columns, column(protocol.Uninitialized, 0))
		}, cols, "has 4 columns"},
		{"input index", func(o *nervix_wasm.OutputEnvelopeT) { alarms(o).Columns[0].ColumnIndex = 4 }, cols, "takes input column 4, the input has 4"},
		{"input type", func(o *nervix_wasm.OutputEnvelopeT) { alarms(o).Columns[0].ColumnIndex = 2 }, cols, "field place of relay alarms is STRING, input column raw is BYTES"},
		{"input nullability", func(o *nervix_wasm.OutputEnvelopeT) { alarms(o).Columns[2] = column(protocol.Input, 0) }, cols, "field note of relay alarms is STRING OPTIONAL, input column bed is STRING"},
		{"generated index", func(o *nervix_wasm.OutputEnvelopeT) { alarms(o).Columns[1].ColumnIndex = 2 }, cols, "generated column 2 is used, the generated batch has 2 columns"},
		{"greatest generated index", func(o *nervix_wasm.OutputEnvelopeT) { alarms(o).Columns[1].ColumnIndex = 1<<32 - 1 }, cols, "generated column 4294967295 is used"},
		{"no generated batch", func(o *nervix_wasm.OutputEnvelopeT) { o.GeneratedArrowIpcBatch = []byte{} }, cols, "has 0 columns"},
		{"unused generated column", func(o *nervix_wasm.OutputEnvelopeT) { o.Outputs[1].Columns[1] = column(protocol.Uninitialized, 0) }, cols, "generated column 1 is not used"},
		{"fewer rows than generated", func(o *nervix_wasm.OutputEnvelopeT) { alarms(o).Acks.Rows = alarms(o).Acks.Rows[:2] }, cols, "generated column 0 has 3 rows, but the routed output has 2 rows"},
		{"more rows than generated", func(o *nervix_wasm.OutputEnvelopeT) {
			o.GeneratedArrowIpcBatch = stream(t, []arrow.Field{scoreField, marksField}, 2)
		}, cols, "generated column 0 has 2 rows, but the routed output has 3 rows"},
		{"uninitialized index", func(o *nervix_wasm.OutputEnvelopeT) { alarms(o).Columns[2].ColumnIndex = 1 }, fault.WasmMessage, "uninitialized"},
		{"generated type", score(arrow.Field{Type: arrow.PrimitiveTypes.Int32}), cols, "generated column 0 does not have the exact type of field score"},
		{"generated nullability", score(arrow.Field{Type: arrow.PrimitiveTypes.Int64, Nullable: true}), cols, "exact type"},
		{"generated element nullability", marks(arrow.Field{Type: arrow.ListOf(arrow.PrimitiveTypes.Float32), Nullable: true}), cols, "exact type"},
		{"generated element type", marks(arrow.Field{Type: arrow.ListOfNonNullable(arrow.PrimitiveTypes.Float64), Nullable: true}), cols, "exact type"},
		{"generated zone", score(zone), cols, "exact type"},
		{"fixed list for a list", marks(arrow.Field{Type: arrow.FixedSizeListOfNonNullable(2, arrow.PrimitiveTypes.Float32), Nullable: true}), cols, "exact type"},
		{"field metadata", score(arrow.Field{Type: arrow.PrimitiveTypes.Int64, Metadata: arrow.NewMetadata([]string{"ARROW:extension:name"}, []string{"x"})}), ipcErr, "has metadata"},
		{"nested field metadata", marks(arrow.Field{Nullable: true, Type: arrow.ListOfField(arrow.Field{Name: "item", Type: arrow.PrimitiveTypes.Float32, Metadata: arrow.NewMetadata([]string{"k"}, []string{"v"})})}), ipcErr, "has metadata"},
		{"named column", score(arrow.Field{Name: "score", Type: arrow.PrimitiveTypes.Int64}), ipcErr, "generated column 0 has a name"},
		{"millisecond timestamp", score(arrow.Field{Type: arrow.FixedWidthTypes.Timestamp_ms}), ipcErr, "does not support"},
		{"decimal", score(arrow.Field{Type: &arrow.Decimal128Type{Precision: 9, Scale: 2}}), ipcErr, "does not support"},
		{"struct", score(arrow.Field{Type: arrow.StructOf(arrow.Field{Name: "a", Type: arrow.PrimitiveTypes.Int8})}), ipcErr, "does not support"},
		{"list of structs", score(arrow.Field{Type: arrow.ListOf(arrow.StructOf(arrow.Field{Name: "a", Type: arrow.PrimitiveTypes.Int8}))}), ipcErr, "does not support"},
		{"date", score(arrow.Field{Type: arrow.FixedWidthTypes.Date32}), ipcErr, "does not support"},
		{"large text", score(arrow.Field{Type: arrow.BinaryTypes.LargeString}), ipcErr, "does not support"},
		{"dictionary", score(arrow.Field{Type: &arrow.DictionaryType{IndexType: arrow.PrimitiveTypes.Int8, ValueType: arrow.BinaryTypes.String}}), ipcErr, "schema is invalid"},
		{"no columns", generated([]arrow.Field{}), ipcErr, "zero bytes"},
		{"compressed", generated([]arrow.Field{{Type: arrow.PrimitiveTypes.Int64}, marksField}, ipc.WithLZ4()), ipcErr, "record batch is invalid: the record batch is compressed"},
		{"second batch", ipcBytes(twoBatches), ipcErr, "continues after its record batch"},
		{"second schema", ipcBytes(func(b []byte) []byte { first, _ := parts(b); return append(slices.Clone(first), b...) }), ipcErr, "continues after its record batch"},
		{"two schemas", ipcBytes(func(b []byte) []byte { first, _ := parts(b); return append(slices.Clone(first), first...) }), ipcErr, "record batch is invalid: the message is not a record batch"},
		{"schema alone", ipcBytes(func(b []byte) []byte { first, _ := parts(b); return first }), ipcErr, "ends before its record batch"},
		{"schema and end", ipcBytes(func(b []byte) []byte { first, _ := parts(b); return append(slices.Clone(first), b[len(b)-8:]...) }), ipcErr, "ends before its record batch"},
		{"tail", ipcBytes(func(b []byte) []byte { return append(b, 0, 0, 0, 0, 0, 0, 0, 0) }), ipcErr, "continues"},
		{"half an end", ipcBytes(func(b []byte) []byte { return b[:len(b)-4] }), ipcErr, "continues"},
		{"cut", ipcBytes(func(b []byte) []byte { return b[:len(b)-16] }), ipcErr, "body of a message does not lie inside the stream"},
		{"no marker", ipcBytes(func(b []byte) []byte { return b[4:] }), ipcErr, "continuation marker"},
		{"no marker before the batch", ipcBytes(func(b []byte) []byte { first, rest := parts(b); return append(slices.Clone(first), rest[4:]...) }), ipcErr, "continuation marker"},
		{"metadata outside", ipcBytes(func(b []byte) []byte { binary.LittleEndian.PutUint32(b[4:], 1<<30); return b }), ipcErr, "metadata of a message does not lie inside the stream"},
		{"body of 2^40", ipcBytes(func(b []byte) []byte { setBody(b, 1<<40); return b }), ipcErr, "does not lie inside the stream"},
		{"text", ipcBytes(func([]byte) []byte { return []byte("no arrow") }), ipcErr, "continuation marker"},
	}
}

// parts takes a good stream apart.
func parts(b []byte) (schema, rest []byte) {
	n := 8 + int(binary.LittleEndian.Uint32(b[4:]))
	return b[:n:n], b[n:]
}

func twoBatches(b []byte) []byte {
	_, rest := parts(b)
	return append(slices.Clone(b[:len(b)-8]), rest...)
}

// setBody changes the body length in the metadata of the record batch.
func setBody(b []byte, v uint64) {
	schema, rest := parts(b)
	meta := b[len(schema)+8 : len(schema)+8+int(binary.LittleEndian.Uint32(rest[4:]))]
	root := int(binary.LittleEndian.Uint32(meta))
	binary.LittleEndian.PutUint64(meta[root+int(binary.LittleEndian.Uint16(meta[vtableEntry(meta, root, 3):])):], v)
}

// TestBindRules has one wrong output for each rule of columns and of the generated batch.
func TestBindRules(t *testing.T) {
	// req: W-063, W-066, W-068, W-069, W-072, W-074, W-078, W-105, W-114
	// req: W-049, W-073, W-076 half: refused here; that it is a global error for the whole callback is the node's part
	// req: W-112 half: column counts, Arrow IPC and schemas; see TestOutputRules
	// req: W-071
	for _, c := range bindCases(t) {
		o := sample(t)
		c.change(o)
		message := packOutput(o)
		var g *protocol.Group
		var err error
		contract := contract()
		cost := 0
		for range 5 { // whatever else the process does is counted too
			if cost = usage.Allocated(func() { g, err = bind(contract, message) }); cost <= 64<<10+16*len(message) {
				break
			}
		}
		switch {
		case g != nil || fault.CodeOf(err) != c.code || !strings.Contains(protocol.Plain(err), c.text):
			t.Errorf("%s: %v; want %s, %q", c.name, err, c.code, c.text)
		case c.code == fault.WasmArrow && !strings.HasPrefix(protocol.Plain(err), "invalid generated Arrow IPC: "):
			t.Errorf("%s: %v", c.name, err)
		case cost > 64<<10+16*len(message):
			t.Errorf("%s: %d bytes cost %d", c.name, len(message), cost)
		}
	}
}

func TestGeneratedStreamEndsAsItLikes(t *testing.T) {
	// req: W-067
	o := sample(t)
	if !bytes.HasSuffix(o.GeneratedArrowIpcBatch, []byte{0xFF, 0xFF, 0xFF, 0xFF, 0, 0, 0, 0}) {
		t.Fatal("the sample has no mark at its end")
	}
	o.GeneratedArrowIpcBatch = o.GeneratedArrowIpcBatch[:len(o.GeneratedArrowIpcBatch)-8]
	if _, err := bind(contract(), packOutput(o)); err != nil {
		t.Fatal(err)
	}
	// The last bytes of a body may look like the mark.
	o = generatedOnly(t)
	o.GeneratedArrowIpcBatch = o.GeneratedArrowIpcBatch[:len(o.GeneratedArrowIpcBatch)-8]
	copy(o.GeneratedArrowIpcBatch[len(o.GeneratedArrowIpcBatch)-8:], []byte{0xFF, 0xFF, 0xFF, 0xFF})
	if _, err := bind(contract(), packOutput(o)); err != nil {
		t.Fatal(err)
	}
}

// TestDatetimeAndBytesTravelExactly binds the two types that guests are likely to get wrong.
func TestDatetimeAndBytesTravelExactly(t *testing.T) {
	// req: W-057 half: Arrow types on both sides, and the octets in TestInputMessage; not yet through a guest
	s := types.NewSchema("s", []types.Field{{Name: "at", Type: types.Of(types.Datetime)}, {Name: "raw", Type: types.Of(types.Bytes)}})
	c := protocol.NewContract(inputSchema, []protocol.Route{{Relay: "out", Schema: s}})
	for zone, ok := range map[string]bool{"+00:00": true, "UTC": false, "": false} {
		fields := []arrow.Field{{Type: &arrow.TimestampType{Unit: arrow.Nanosecond, TimeZone: zone}}, {Type: arrow.BinaryTypes.Binary}}
		o := &nervix_wasm.OutputEnvelopeT{GeneratedArrowIpcBatch: stream(t, fields, 1), Outputs: []*nervix_wasm.RoutedOutputT{
			{OutputRelay: "out", Columns: []*nervix_wasm.OutputColumnRefT{column(protocol.Generated, 0), column(protocol.Generated, 1)}, Acks: sidecar(rows(1, 1))}}}
		if _, err := bind(c, packOutput(o)); (err == nil) != ok {
			t.Errorf("zone %q: %v", zone, err)
		}
	}
}
