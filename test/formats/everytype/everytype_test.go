// SPDX-License-Identifier: Apache-2.0

package everytype

import (
	"fmt"
	"math"
	"reflect"
	"slices"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/decimal128"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/temporal"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/test/kit/columns"
	"github.com/nervix-go/nervix/test/kit/nodes"
)

func TestMain(m *testing.M) { nodes.Main(m) }

const rows = 3

// samples has, for each type, its name in wire schemas and values in the form of package columns.
// The values fit all formats: Avro has no integer above MaxInt64, and writes times in microseconds.
var samples = map[types.Scalar]struct {
	json, avro, protobuf string
	values               [rows]any
}{
	types.U8:       {"INTEGER", "INT", "uint32", [rows]any{uint64(0), uint64(1), uint64(math.MaxUint8)}},
	types.U16:      {"INTEGER", "INT", "uint32", [rows]any{uint64(0), uint64(1), uint64(math.MaxUint16)}},
	types.U32:      {"INTEGER", "LONG", "uint32", [rows]any{uint64(0), uint64(1), uint64(math.MaxUint32)}},
	types.U64:      {"INTEGER", "LONG", "uint64", [rows]any{uint64(0), uint64(1), uint64(math.MaxInt64)}},
	types.I8:       {"INTEGER", "INT", "int32", [rows]any{int64(math.MinInt8), int64(0), int64(math.MaxInt8)}},
	types.I16:      {"INTEGER", "INT", "int32", [rows]any{int64(math.MinInt16), int64(0), int64(math.MaxInt16)}},
	types.I32:      {"INTEGER", "INT", "int32", [rows]any{int64(math.MinInt32), int64(0), int64(math.MaxInt32)}},
	types.I64:      {"INTEGER", "LONG", "int64", [rows]any{int64(math.MinInt64), int64(0), int64(math.MaxInt64)}},
	types.F32:      {"NUMBER", "FLOAT", "float", [rows]any{float64(float32(-0.1)), 0.0, math.MaxFloat32}},
	types.F64:      {"NUMBER", "DOUBLE", "double", [rows]any{-0.1, 0.0, math.MaxFloat64}},
	types.Bool:     {"BOOLEAN", "BOOLEAN", "bool", [rows]any{false, true, true}},
	types.String:   {"STRING", "STRING", "string", [rows]any{"", "a", "é,\"\n𝄞"}},
	types.Bytes:    {"BYTES", "BYTES", "bytes", [rows]any{"", "\x00", "\xff\xfe?>"}},
	types.Datetime: {"STRING", "LONG", "google.protobuf.Timestamp", [rows]any{int64(-1000), int64(0), int64(1.7e18 + 1000)}},
	types.Decimal: {"NUMBER", "BYTES", "string", [rows]any{
		decimal128.GetMaxValue(38).Negate(), decimal128.FromI64(1250), decimal128.GetMaxValue(38),
	}},
	types.Date: {json: "STRING", values: [rows]any{int64(temporal.MinDate), int64(0), int64(temporal.MaxDate)}},
	types.Time: {json: "STRING", values: [rows]any{int64(0), int64(1), int64(temporal.MicrosPerDay)}},
	types.Interval: {json: "STRING", values: [rows]any{
		arrow.MonthDayNanoInterval{Months: math.MinInt32, Days: math.MinInt32, Nanoseconds: math.MinInt64},
		arrow.MonthDayNanoInterval{},
		arrow.MonthDayNanoInterval{Months: 13, Days: -1, Nanoseconds: math.MaxInt64},
	}},
	types.WideDatetime: {json: "STRING", values: [rows]any{
		int64(temporal.MinTimestamp), int64(temporal.MaxTimestamp), int64(temporal.Infinity),
	}},
	types.Array:  {json: "ARRAY", avro: "ARRAY"},
	types.List:   {json: "ARRAY", avro: "ARRAY"},
	types.Map:    {json: "JSON", avro: "MAP"},
	types.Struct: {json: "JSON", avro: "RECORD"},
	types.Vec:    {json: "ARRAY", avro: "ARRAY"},
}

// everyField returns a required and an optional field of each scalar and of each list of it, and of
// nested lists.
func everyField(t *testing.T) (fields []types.Field) {
	all := []types.Type{
		types.VecOf(types.ArrayOf(types.Of(types.F32), 2, 3)),
		types.ArrayOf(types.VecOf(types.Of(types.String)), 2),
	}
	for _, s := range types.Scalars {
		all = append(all, types.Of(s), types.VecOf(types.Of(s)), types.ArrayOf(types.Of(s), 2))
	}
	for _, scale := range []int{0, 2, 38} {
		d := types.DecimalOf(38, scale)
		all = append(all, d, types.VecOf(d), types.ArrayOf(d, 2))
	}
	var members []types.Member
	for i, typ := range all {
		if typ.IsScalar() {
			members = append(members, types.Member{Name: fmt.Sprint("M", i), Type: typ})
		}
	}
	wide := types.StructOf(members...)
	deep := types.StructOf(types.Member{Name: "a", Type: types.ListOf(wide)}, types.Member{Name: "b", Type: wide},
		types.Member{Name: "c", Type: types.MapOf(types.ListOf(types.Of(types.F64)))})
	all = append(all, wide, deep, types.VecOf(wide), types.ArrayOf(wide, 2), types.MapOf(wide), types.ListOf(deep),
		types.ListOf(types.Of(types.String)), types.ListOf(types.MapOf(types.DecimalOf(38, 2))))
	for _, s := range []types.Scalar{types.Date, types.Time, types.Interval, types.WideDatetime} {
		t := types.Of(s)
		all = append(all, t, types.VecOf(t), types.ListOf(t), types.MapOf(types.StructOf(types.Member{Name: "m", Type: t})))
	}
	for _, s := range types.All {
		_, sampled := samples[s]
		if !sampled || !slices.ContainsFunc(all, func(typ types.Type) bool { return typ.Scalar == s }) {
			t.Fatalf("add %s to samples and, unless it is a scalar, to everyField and value", s)
		}
	}
	for _, typ := range all {
		for _, optional := range []bool{false, true} {
			name := ident.Name(fmt.Sprint("c", len(fields)))
			fields = append(fields, types.Field{Name: name, Type: typ, Optional: optional})
		}
	}
	return fields
}

// value returns the sample of a type for a row. A VEC is empty in the first row, and a composite
// value has nulls in the last.
func value(typ types.Type, row int) any {
	if typ.Scalar == types.Struct {
		members := make([]any, len(typ.Members))
		for i, m := range typ.Members {
			if row < rows-1 || i%2 == 0 {
				members[i] = value(m.Type, row)
			}
		}
		return members
	}
	if typ.IsScalar() {
		return samples[typ.Scalar].values[row]
	}
	list := make([]any, row)
	if typ.Scalar == types.Array {
		list = make([]any, typ.Dims[0])
	}
	for i := range list {
		list[i] = value(typ.Item(), (row+i)%rows)
	}
	if row == rows-1 && (typ.Scalar == types.List || typ.Scalar == types.Map) {
		list = slices.Insert(list, 1, nil)
	}
	if typ.Scalar == types.Map {
		for i := range list {
			list[i] = []any{samples[types.String].values[i], list[i]}
		}
	}
	return list
}

func TestEveryTypeCrossesEveryBoundary(t *testing.T) {
	for _, b := range boundaries {
		t.Run(b.name, func(t *testing.T) {
			t.Parallel()
			fields := everyField(t)
			if b.rejects != nil {
				fields = slices.DeleteFunc(fields, b.rejects)
			}
			var sent []arrow.Array
			for _, f := range fields {
				values := []any{value(f.Type, 0), value(f.Type, 1), value(f.Type, 2)}
				if f.Optional {
					values[1] = nil
				}
				sent = append(sent, columns.Build(f.Type, values, 5)) // a slice, as operators produce them
			}
			schema := types.NewSchema("s", fields)
			received := b.roundTrip(t, schema, array.NewRecordBatch(schema.Arrow(), sent, rows))
			for i, f := range fields {
				got, want := columns.Values(received[i]), columns.Values(sent[i])
				if !arrow.TypeEqual(received[i].DataType(), f.Type.Arrow()) || !reflect.DeepEqual(got, want) {
					t.Errorf("%s: got %s %#v, want %#v", declare(f, f.Type.String()), received[i].DataType(), got, want)
				}
			}
		})
	}
}
