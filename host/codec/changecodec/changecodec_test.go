// SPDX-License-Identifier: Apache-2.0

package changecodec

import (
	"cmp"
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/nervix-go/nervix/host/codec"
	"github.com/nervix-go/nervix/host/codec/jsoncodec"
	"github.com/nervix-go/nervix/host/kernel/batch"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

var rowSchema = types.NewSchema("row", []types.Field{
	{Name: "id", Type: types.Of(types.I64)},
	{Name: "price", Type: types.Type{Scalar: types.Decimal, Precision: 8, Scale: 2}, Optional: true},
	{Name: "at", Type: types.Of(types.Datetime), Optional: true},
})

func jsonDecoder(schema *types.Schema) codec.Decoder {
	plan, _ := jsoncodec.BindSchema(schema)
	return plan.NewDecoder()
}

func debeziumDecoder() codec.LayoutDecoder {
	columns := []Column{{Field: rowSchema.Field(0), Key: true}, {Field: rowSchema.Field(1)}, {Field: rowSchema.Field(2)}}
	return NewDebezium(jsonDecoder(Schema(rowSchema)), columns)
}

var nullMember = regexp.MustCompile(`"\w+":null,|,"_omitted":(null|";.[at]?0;")`)

// decode returns each change after the index of its payload, and then the rejects.
func decode(t *testing.T, d codec.Decoder, payloads ...string) string {
	mem := memory.NewCheckedAllocator(memory.DefaultAllocator)
	defer mem.AssertSize(t, 0)
	b := array.NewBinaryBuilder(memory.DefaultAllocator, arrow.BinaryTypes.Binary)
	b.AppendStringValues(payloads, nil)
	decoded, err := d.Decode(mem, b.NewBinaryArray(), nil)
	if err != nil {
		t.Fatal(err)
	}
	defer decoded.Release()
	var text []byte
	for i, payload := range decoded.Rows {
		text = batch.AppendMaskedJSON(fmt.Append(text, payload), Schema(rowSchema), decoded.Columns, i)
	}
	for _, r := range decoded.Rejects {
		text = fmt.Append(text, r.Row, ": ", r.Text)
	}
	for _, r := range decoded.Nulled {
		text = fmt.Append(text, r.Row, " nulled: ", r.Text)
	}
	return nullMember.ReplaceAllString(string(text), "")
}

const withSchema = `{"schema":{"fields":[{"field":"after","fields":[{"field":"at","name":"io.debezium.time.MicroTimestamp"},
{"field":"price","name":"org.apache.kafka.connect.data.Decimal","parameters":{"scale":"1"}}]}]},"payload":`

var events = []struct{ payload, want string }{
	{`{"op":"r","after":{"ID":1,"price":"1.5","other":2}}`, `0{"id":1,"price":1.50,"_change":1}`},
	{`{"op":"u","before":{"id":1},"after":{"id":2}}`, `0{"id":1,"_change":5}0{"id":2,"_change":1}`},
	{`{"op":"d","before":{"id":1,"price":"AA=="}}`, `0{"id":1,"_change":4}`},
	{`{"op":"u","after":{"id":1,"price":"__debezium_unavailable_value"}}`, `"_omitted":"price;`},
	{`{"op":"u","after":{"id":1,"at":["b68a35a7-17ad-35b3-af2a-ae46edb4545a"]}}`, `"_omitted":"at;`},
	{`{"op":"c","after":{"id":1,"price":{"scale":2,"value":"AQA="}}}`, `"price":2.56`},
	{withSchema + `{"op":"c","after":{"id":1,"price":"/wA=","at":1000000}}}`, `"price":-25.60,"at":"1970-01-01T00:00:01`},
	{withSchema + `{"op":"c","after":{"id":1,"at":9223372036854775807}}}`, "outside the years"},
	{`{"schema":null,"payload":null}`, `0{"_change":6}`},
	{`{"op":"c","after":{"id":1,"price":"AQA="}}`, "decimal.handling.mode"},
	{`{"op":"c","after":{"id":1,"at":1}}`, "unknown unit"},
	{`{"op":"d","before":null}`, `0{"_change":4}`},
	{`{"id":1,"at":"5f5f646562657a69756d5f756e617661696c61626c655f76616c7565"}`, `"_omitted":"at;`},
	{`{"op":"d"}`, "not a Debezium event"},
	{`{"price":1}`, "not a Debezium event"},
	{`{"specversion":"1.0","id":"7","data":{}}`, "not a Debezium event"},
	{` { "op" : "c" , "after" : { "x" : [ "}\\\"" , { } ] , "id" : 1 } } `, `0{"id":1,"_change":1}`},
	{`{"op":"r","after":{"id":1},"source":{"ts_ms":5,"snapshot":"true"}}`, `";r5;"`},
	{`{"op":"r","after":{"id":1},"source":{"ts_ms":5,"snapshot":"incremental"}}`, `";-5;"`},
	{`{"op":"t","source":{"ts_ms":5,"lsn":30}}`, `";-5;a230"`},
	{`{"op":"t","source":{"file":"b.07","pos":154,"row":0}}`, `";-0;b4b.07315410"`},

	// Flattened events.
	{`{"id":1,"op":"t","payload":{}}`, `0{"id":1,"_change":1}`},
	{`{"id":1,"__op":"r","__source_ts_ms":5}`, `";r5;"`},
	{`{"id":1,"at":0,"__deleted":"true"}`, `0{"id":1,"_change":4}`},
	{`{"id":1,"__op":"d","__source_lsn":7,"__ts_ms":9}`, `"_change":4,"_omitted":";-0;a17"`},
	{
		`{"schema":{"fields":[{"field":"at","name":"io.debezium.time.Date"}]},"payload":{"id":1,"at":1,"__deleted":"false"}}`,
		`"at":"1970-01-02`,
	},
}

func TestDebezium(t *testing.T) {
	for _, e := range events {
		if got := decode(t, debeziumDecoder(), e.payload); !strings.Contains(got, e.want) {
			t.Errorf("%s\ngot  %s\nwant %s", e.payload, got, e.want)
		}
	}
}

func TestDebeziumListsAndBooleans(t *testing.T) {
	decimal := &connectSchema{Name: "org.apache.kafka.connect.data.Decimal"}
	decimal.Parameters.Scale = "2"
	for _, c := range []struct {
		element     types.Type
		schema      *connectSchema
		value, want string
	}{
		{types.DecimalOf(8, 2), decimal, `["1234",null]`, `[-26588.24,null]`}, // base64 that looks like a number
		{types.Of(types.Datetime), &connectSchema{Name: "io.debezium.time.Date"}, `[1]`, `["1970-01-02T00:00:00Z"]`},
		{types.Of(types.String), &connectSchema{Name: "io.debezium.time.Date"}, `[2932896,null]`, `["9999-12-31",null]`},
		{
			types.Of(types.String), &connectSchema{Name: "io.debezium.time.MicroTimestamp"},
			`[253402300799000000,-1]`, `["9999-12-31 23:59:59","1969-12-31 23:59:59.999999"]`,
		},
		{
			types.Of(types.String), &connectSchema{Name: "io.debezium.time.MicroTime"},
			`[0,86399500000,-90000000000]`, `["00:00:00","23:59:59.5","-25:00:00"]`,
		},
		{types.Of(types.String), &connectSchema{Name: "timestamp-micros"}, `[9223372036825200000]`, `["infinity"]`},
		{types.Of(types.Bool), nil, `[0,1,2,true]`, `[false,true,2,true]`},
		{types.Of(types.Bool), nil, `[]`, `[]`},
	} {
		column := Column{Field: types.Field{Type: types.Type{Scalar: types.List, Elem: &c.element}}}
		got, err := column.convert([]byte(c.value), column.Type, &connectSchema{Items: c.schema})
		if string(got) != c.want {
			t.Errorf("%s: got %s, %v; want %s", c.value, got, err, c.want)
		}
	}
}

func TestTombstonesKeepTheirPlace(t *testing.T) {
	d := NewUpserts(jsonDecoder(rowSchema), Schema(rowSchema), UpsertOptions{Tombstones: true, Flattened: true})
	for want, payloads := range map[string][]string{
		`0{"_change":6}`: {descriptor.Tombstone},
		`0{"id":1,"_change":4}1{"_change":6}2{"id":3,"_change":1}3{"id":4,"_change":4}`: {
			`{"id":1,"__deleted": true}`, `{"__op":"d"}`, `{"id":3,"x":{"__op":"d"}}`, `{"id":4,"__op":"d"}`,
		},
		`0: `: {""},
		`0{"id":1,"_change":1}2{"_change":6}3{"id":2,"_change":1}1: `: {`{"id":1}`, `{}`, descriptor.Tombstone, `{"id":2}`},
	} {
		if got := decode(t, d, payloads...); !strings.HasPrefix(got, want) {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

// firstOnly reads one payload in each call.
type firstOnly struct{ codec.Decoder }

func (d firstOnly) Decode(mem memory.Allocator, payloads *array.Binary, rows []int32) (codec.Decoded, error) {
	decoded, err := d.Decoder.Decode(mem, payloads, rows[:1])
	decoded.Left = len(rows) - 1
	return decoded, err
}

func TestTombstonesDoNotPassUnreadRecords(t *testing.T) {
	d := NewUpserts(firstOnly{jsonDecoder(rowSchema)}, Schema(rowSchema), UpsertOptions{Tombstones: true})
	got := decode(t, d, `{"id":1}`, descriptor.Tombstone, `{"id":2}`, descriptor.Tombstone, descriptor.Tombstone)
	if want := `0{"id":1,"_change":1}1{"_change":6}`; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

// mayChangeNoRow matches all heartbeats, logical messages and transaction boundaries, also those
// with escapes.
var mayChangeNoRow = regexp.MustCompile(`(?i)"ts_ms"|"m"|"data_collections"|\\u`)

func TestEventsThatChangeNoRow(t *testing.T) {
	got := decode(t, debeziumDecoder(), `{"ts_ms":1}`, `{"op":"m","source":{"lsn":1}}`, `{"id":1}`)
	if got != `2{"id":1,"_change":1}` {
		t.Errorf("got %s", got)
	}
}

func TestRoutedKeyNamesNoColumns(t *testing.T) {
	if names := KeyColumns([]byte(`{"id":1,"__dbz__physicalTableIdentifier":"a"}`)); names != nil {
		t.Errorf("got %q", names)
	}
}

func TestDecimalEvidence(t *testing.T) {
	const ambiguous = `{"id":1,"price":"1234","__source_ts_ms":5}`
	for want, payloads := range map[string][]string{
		`";-a5;"`: {ambiguous},
		`";-t5;"`: {ambiguous, `{"id":2,"price":"1.5"}`},
	} {
		if got := decode(t, debeziumDecoder(), payloads...); !strings.Contains(got, want) {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

func FuzzDebezium(f *testing.F) {
	for _, e := range events {
		f.Add(e.payload)
	}
	f.Add(`{"status":"END","id":"571","event_count":0,"data_collections":[]}`)
	f.Fuzz(func(t *testing.T, payload string) {
		if decode(t, debeziumDecoder(), payload) == "" && !mayChangeNoRow.MatchString(payload) {
			t.Fatal("the payload yields neither a change nor an error")
		}
	})
}

func TestDecimalModes(t *testing.T) {
	money, whole, float, text := types.DecimalOf(8, 2), types.Of(types.I64), types.Of(types.F64), types.Of(types.String)
	for _, c := range []struct {
		mode        DecimalMode
		typ         types.Type
		value, want string // empty for an error
	}{
		{"", money, `"1234"`, `"1234"`},
		{"", whole, `"20.00"`, `20`},
		{"", whole, `1.5E10`, `15000000000`},
		{"", whole, `"1-2"`, ``},
		{"", whole, `1e999999999`, `1e999999999`},
		{"", float, `"19.5"`, `19.5`},
		{"", float, `"NEGATIVE_INFINITY"`, `"-Infinity"`},
		{"", money, `"NAN"`, ``},
		{"", text, `19.5`, `"19.5"`},
		{"", whole, `{"scale":1,"value":"FA=="}`, `2`},
		{"", text, `{"scale":-1,"value":"FA=="}`, `"200"`},
		{PreciseDecimals, money, `"1234"`, `-26588.24`},
		{PreciseDecimals, whole, `"FA=="`, `20`},
		{PreciseDecimals, whole, `"gA=="`, `-128`},
		{"", whole, `"20.5"`, `20.5`}, // the decoder rejects it
		{PreciseDecimals, money, `"1.5"`, ``},
		{PreciseDecimals, float, `"1234"`, ``},
	} {
		column := Column{Decimals: c.mode}
		got, err := column.convert([]byte(c.value), c.typ, nil)
		if string(got) != c.want {
			t.Errorf("%s as %v in mode %q: got %s, %v; want %s", c.value, c.typ, c.mode, got, err, c.want)
		}
	}
}

func TestBase64ThatLooksLikeANumberIsNulled(t *testing.T) {
	d := codec.Configure(debeziumDecoder(), codec.Options{NullInvalid: []bool{false, true, true}})
	got := decode(t, d, `{}`, `{"id":1,"price":"1234"}`, `{"id":2,"price":"AQA="}`, `{"id":true,"price":"AQA="}`)
	want := regexp.MustCompile(`^1{"id":1,"_change":1}2{"id":2,"_change":1}0: .*3: .*1 nulled: .*2 nulled: [^:]*$`)
	if !want.MatchString(got) {
		t.Errorf("got %s", got)
	}
}

const avroEnvelope = `{"type":"record","name":"Envelope","fields":[
{"name":"before","type":["null",{"type":"record","name":"Value","fields":[
  {"name":"id","type":"long"},
  {"name":"price","type":["null",{"type":"bytes","connect.parameters":{"scale":"1"}}]},
  {"name":"at","type":{"type":"int","connect.name":"io.debezium.time.Date"}},
  {"name":"other","type":{"type":"map","values":{"type":"array","items":"null"}}}]}]},
{"name":"after","type":["null","Value"]},{"name":"op","type":"string"}]}`

var avroEvents = map[string]string{
	"\x00\x02\x0e\x02\x02\x0f\x02\x02\x02k\x04\x00\x00\x02c": `0{"id":7,"price":1.50,"at":"1970-01-02T00:00:00`,
	"\x02\x0e\x00\x00\x00\x00\x02d":                          `0{"id":7,"_change":4}`,
	"\x02\x0e\x00\x00\x02\x02k\xfe\xff\xff\xff\xff\x7f":      "expands to more than",
	"\x00\x00\x02t!":     "1 bytes follow",
	"\x02":               "ends inside",
	descriptor.Tombstone: `0{"_change":6}`,
}

func TestDebeziumInAvro(t *testing.T) {
	d := debeziumDecoder()
	d.SetLayout([]byte(avroEnvelope))
	for payload, want := range avroEvents {
		if got := decode(t, d, payload); !strings.Contains(got, want) {
			t.Errorf("%q\ngot  %s\nwant %s", payload, got, want)
		}
	}
}

func FuzzDebeziumInAvro(f *testing.F) {
	for payload := range avroEvents {
		f.Add(payload)
	}
	d := debeziumDecoder()
	d.SetLayout([]byte(avroEnvelope))
	f.Fuzz(func(t *testing.T, payload string) {
		if decode(t, d, payload) == "" {
			t.Fatal("the payload yields neither a change nor an error")
		}
	})
}

func TestKeyNormalizer(t *testing.T) {
	key := func(name, kind, id string) string {
		return `{"schema":{"fields":[{"type":"` + kind + `"}],"name":"` + name + `"},"payload":{"id":` + id + `}}`
	}
	for _, c := range []struct {
		a, b  string
		equal bool
	}{
		{key("t", "int32", "1"), key("t", "int64", "1"), true},
		{key("t", "int32", "1"), key("t", "int32", "2"), false},
		{key("t", "int32", "1"), key("u", "int32", "1"), false},
		{`{"schema": {"type": "int32"}, "payload": 1 } `, `{"schema": {"type": "int64"}, "payload": 1 } `, true},
		{`{"schema":"a","payload":1}`, `{"schema":"b","payload":1}`, false},
		{`{"schema":{"a":1},"id":1}`, `{"schema":{"a":2},"id":1}`, false},
		{"\x00\x00\x00\x00\x01" + `{"a":1}`, `\x00000000c97b2261223a317d`, true},
		{"\x00\x00\x00\x00\x01{", "\x00\x00\x00\x00\x02{", false},
		{`{"schema"`, `\x00`, false},
	} {
		n := KeyNormalizer{TrimSchemaID: true}
		a := cmp.Or(string(n.Normalize(c.a)), c.a)
		b := cmp.Or(string(n.Normalize(c.b)), c.b)
		if (a == b) != c.equal {
			t.Errorf("%q and %q become %q and %q", c.a, c.b, a, b)
		}
	}
}

func TestDebeziumReportsARenamedColumn(t *testing.T) {
	const source = `"source":{"lsn":1},`
	for _, c := range []struct {
		source, row string
		reported    bool
	}{
		{source, `{"id":1,"cost":2}`, true},
		{source, `{"id":1}`, false},
		{source, `{"id":1,"price":null,"cost":2}`, false},
		{"", `{"id":1,"cost":2}`, false},
	} {
		d := debeziumDecoder()
		codec.Configure(d, codec.Options{NullInvalid: []bool{false, true, true}})
		head := `{"op":"u",` + c.source + `"after":`
		got := decode(t, d, head+`{"id":1,"price":1}}`, head+c.row+"}")
		if strings.Contains(got, "1 nulled: the column price is no longer") != c.reported {
			t.Errorf("%s%s: got %s", c.source, c.row, got)
		}
	}
}

func TestDebeziumEventsWithoutRowsAreNotFlattened(t *testing.T) {
	boundary := `{"status":"BEGIN","id":"571","event_count":null,"data_collections":null}`
	if got := decode(t, debeziumDecoder(), boundary); got != "" {
		t.Errorf("the start of a transaction became %s", got)
	}
	key := Column{Field: rowSchema.Field(0), Key: true}
	key.ExternalName = "ts_ms"
	d := NewDebezium(jsonDecoder(Schema(rowSchema)), []Column{key})
	if got := decode(t, d, `{"op":"t","source":{},"ts_ms":5}`); !strings.Contains(got, fmt.Sprint(`"_change":`, descriptor.OpTruncate)) {
		t.Errorf("a truncation became %s", got)
	}
}

func TestDebeziumRejectsAnOmittedOperand(t *testing.T) {
	columns := []Column{{Field: rowSchema.Field(0), Key: true}, {Field: rowSchema.Field(1), Operand: true}}
	d := NewDebezium(jsonDecoder(Schema(rowSchema)), columns)
	got := decode(t, d, `{"op":"u","after":{"id":1,"price":"`+unavailableText+`"}}`)
	if !strings.HasPrefix(got, "0: the event omits the unchanged large value of price") {
		t.Errorf("got %s", got)
	}
}

func TestUpsertsOmitPlaceholders(t *testing.T) {
	text := types.Of(types.String)
	rows := types.NewSchema("row", []types.Field{{Name: "a", Type: text}, {Name: "b", Type: text}, {Name: "c", Type: text}})
	columns := []Column{{Field: rows.Field(0)}, {Field: rows.Field(1)}, {Field: rows.Field(2), Operand: true}}
	d := NewUpserts(jsonDecoder(rows), Schema(rows), UpsertOptions{Tombstones: true, Columns: columns})
	mem := memory.NewCheckedAllocator(memory.DefaultAllocator)
	defer mem.AssertSize(t, 0)
	b := array.NewBinaryBuilder(memory.DefaultAllocator, arrow.BinaryTypes.Binary)
	for _, payload := range []string{descriptor.Tombstone, `{"a":"?","b":"?","c":"x"}`, `{"a":"??","b":"x","c":"?"}`} {
		b.AppendString(strings.ReplaceAll(payload, `"?"`, `"`+unavailableText+`"`))
	}
	decoded, err := d.Decode(mem, b.NewBinaryArray(), nil)
	if err != nil {
		t.Fatal(err)
	}
	defer decoded.Release()
	const want = `[[(null) (null) "??"] [(null) (null) "x"] [(null) "x" (null)] [6 1 1] ["" "a,b" ""]]`
	if got := fmt.Sprint(decoded.Columns); got != want || len(decoded.Nulled) != 1 || decoded.Nulled[0].Row != 2 {
		t.Errorf("got %s and %v, want %s and a nulled value in the last row", got, decoded.Nulled, want)
	}
}
