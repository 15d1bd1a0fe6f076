// SPDX-License-Identifier: Apache-2.0

// Package columns converts between Arrow columns of any NSPL type and plain Go values, and generates
// random ones for property tests. It shares no code with the data path, so it can serve as a model.
//
// A value is nil for a null, a []any for a list, a bool, an int64 for a signed integer or DATETIME, a
// uint64, a float64, a decimal128.Num, or a string for both STRING and BYTES.
// A STRUCT is a []any of its members, and a MAP a list of its entries.
package columns

import (
	"math"
	"math/rand/v2"
	"reflect"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/decimal128"
	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/nervix-go/nervix/host/kernel/temporal"
	"github.com/nervix-go/nervix/host/kernel/types"
)

// RandomType returns a type with exactly depth levels of lists.
func RandomType(r *rand.Rand, depth int) types.Type {
	switch {
	case depth == 0:
		return types.Of(types.Scalars[r.IntN(len(types.Scalars))])
	case r.IntN(2) == 0:
		return types.VecOf(RandomType(r, depth-1))
	}
	return types.ArrayOf(RandomType(r, depth-1), 1+r.Uint32N(3))
}

// RandomValue returns a value of type t that is not null. Floats are finite.
func RandomValue(r *rand.Rand, t types.Type) any {
	// Small numbers are frequent, so that values repeat and sums do not always overflow.
	bits := []uint64{0, 1, 2, 3, r.Uint64()}[r.IntN(5)]
	switch s := t.Scalar; {
	case s == types.Struct:
		var members []any
		for _, m := range t.Members {
			members = append(members, RandomValues(r, m.Type, 1, true)...)
		}
		return members
	case s == types.Map:
		entries := RandomValues(r, t.Item(), r.IntN(4), true)
		for i, value := range entries {
			entries[i] = []any{strings.Repeat("\"k", i), value}
		}
		return entries
	case s == types.List:
		return RandomValues(r, t.Item(), r.IntN(4), true)
	case t.IsList():
		list := make([]any, r.IntN(4))
		if s == types.Array {
			list = make([]any, t.Dims[0])
		}
		for i := range list {
			list[i] = RandomValue(r, t.Item())
		}
		return list
	case s == types.Bool:
		return bits&1 == 1
	case s == types.String:
		return strings.Repeat([]string{"a", "é\"", "\n/", "𝄞 longer than a word"}[r.IntN(4)], r.IntN(3))
	case s == types.Bytes:
		return "\xff\x00\xfe\xfb?>"[r.IntN(7):]
	case s == types.Datetime:
		return int64(bits)
	case s == types.Date:
		return int64(bits % uint64(temporal.MaxDate))
	case s == types.Time:
		return int64(bits % temporal.MicrosPerDay)
	case s == types.Interval:
		return arrow.MonthDayNanoInterval{Months: r.Int32N(3) - 1, Days: r.Int32N(61) - 30, Nanoseconds: int64(bits)}
	case s == types.Decimal:
		n := decimal128.New(int64(bits)>>r.IntN(64), bits).BigInt()
		return decimal128.FromBigInt(n.Rem(n, decimal128.GetScaleMultiplier(int(t.Precision)).BigInt()))
	case s == types.F32:
		return float64(float32(int64(bits)) / 10)
	case s == types.F64:
		return float64(int64(bits)) / 10
	case s.Signed():
		return int64(bits<<(64-s.Bits())) >> (64 - s.Bits())
	}
	return bits & (math.MaxUint64 >> (64 - t.Scalar.Bits()))
}

// RandomValues returns n values. If optional is set, about a quarter are null.
func RandomValues(r *rand.Rand, t types.Type, n int, optional bool) []any {
	values := make([]any, n)
	for i := range values {
		if !optional || r.IntN(4) > 0 {
			values[i] = RandomValue(r, t)
		}
	}
	return values
}

// Build returns a column of values that is a slice of a longer one, beginning at row skip. It need not
// be released.
func Build(t types.Type, values []any, skip int) arrow.Array {
	b := array.NewBuilder(memory.DefaultAllocator, t.Arrow())
	r := rand.New(rand.NewPCG(1, 1))
	for _, v := range append(RandomValues(r, t, skip, false), values...) {
		if v != nil {
			add(b, v, true)
		} else {
			add(b, RandomValue(r, t), false) // a null covers arbitrary elements
		}
	}
	return array.NewSlice(b.NewArray(), int64(skip), int64(skip+len(values)))
}

func add(b array.Builder, v any, valid bool) {
	if v == nil {
		b.AppendNull()
	} else if members, ok := b.(*array.StructBuilder); ok {
		members.AppendValues([]bool{valid})
		for i, member := range v.([]any) {
			add(members.FieldBuilder(i), member, true)
		}
	} else if list, ok := b.(array.ListLikeBuilder); ok {
		list.Append(valid)
		for _, item := range v.([]any) {
			add(list.ValueBuilder(), item, true)
		}
	} else if valid {
		method := reflect.ValueOf(b).MethodByName("Append")
		method.Call([]reflect.Value{reflect.ValueOf(v).Convert(method.Type().In(0))})
	} else {
		b.AppendNull()
	}
}

// Values returns the values of a column. It panics if an ARRAY or VEC has a null element, even below a null.
func Values(a arrow.Array) []any {
	values := make([]any, a.Len())
	if structs, ok := a.(*array.Struct); ok {
		for m := range structs.NumField() {
			for i, member := range Values(structs.Field(m)) {
				if a.IsValid(i) {
					earlier, _ := values[i].([]any)
					values[i] = append(earlier, member)
				}
			}
		}
		return values
	}
	if lists, ok := a.(array.ListLike); ok {
		if lists.ListValues().NullN() > 0 && !a.DataType().(arrow.ListLikeType).ElemField().Nullable {
			panic("a list has a null element")
		}
		items := Values(lists.ListValues())
		for i := range values {
			if from, to := lists.ValueOffsets(i); a.IsValid(i) {
				values[i] = items[from:to:to]
			}
		}
		return values
	}
	method := reflect.ValueOf(a).MethodByName("Value")
	for i := range values {
		switch v := method.Call([]reflect.Value{reflect.ValueOf(i)})[0]; {
		case a.IsNull(i):
		case v.CanInt():
			values[i] = v.Int()
		case v.CanUint():
			values[i] = v.Uint()
		case v.CanFloat():
			values[i] = v.Float()
		case v.Kind() == reflect.Struct:
			values[i] = v.Interface()
		case v.Kind() == reflect.Bool:
			values[i] = v.Bool()
		default:
			values[i] = strings.Clone(v.Convert(reflect.TypeFor[string]()).String())
		}
	}
	return values
}

// DirtyAllocator returns an allocator that counts its memory and, like the one in a node, does not clear it.
func DirtyAllocator() *memory.CheckedAllocator {
	return memory.NewCheckedAllocator(dirty{memory.DefaultAllocator})
}

type dirty struct{ memory.Allocator }

// Allocate implements memory.Allocator.
func (d dirty) Allocate(size int) []byte {
	b := d.Allocator.Allocate(size)
	for i := range b {
		b[i] = 0xa5
	}
	return b
}
