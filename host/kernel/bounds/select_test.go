// SPDX-License-Identifier: Apache-2.0

package bounds

import (
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
)

func allRows(n int) (rows []uint32) {
	for row := range n {
		rows = append(rows, uint32(row))
	}
	return rows
}

func TestSelectAgreesWithKeys(t *testing.T) {
	const numbers = `[-128, -2, -1, 0, null, 1, 2, 127]`
	for typ, text := range map[arrow.DataType]string{
		arrow.PrimitiveTypes.Int8:            numbers,
		arrow.PrimitiveTypes.Int16:           numbers,
		arrow.PrimitiveTypes.Date32:          numbers,
		arrow.PrimitiveTypes.Int64:           numbers,
		arrow.PrimitiveTypes.Float32:         numbers,
		arrow.PrimitiveTypes.Float64:         `["-Inf", -1e-300, -0.0, 0, null, 0.5, "Inf", "NaN"]`,
		arrow.BinaryTypes.String:             `["", "a", "a\u0000", null, "ab", "é"]`,
		&arrow.Decimal128Type{Precision: 38}: `["-1e30", "-1", "0", null, "18446744073709551615", "18446744073709551616"]`,
	} {
		values, _, err := array.FromJSON(memory.DefaultAllocator, typ, strings.NewReader(text))
		if err != nil {
			t.Fatal(err)
		}
		for i := range values.Len() {
			key := KeyOf(values, i)
			if key == nil {
				continue
			}
			for _, r := range []Range{
				{From: key}, {From: key.Next(), NaN: true}, {To: key}, {To: key.Next()}, {From: key, To: key.Next()},
			} {
				want := slices.DeleteFunc(allRows(values.Len()), func(row uint32) bool {
					if key := KeyOf(values, int(row)); key != nil {
						return !r.Overlaps(key, key)
					}
					return values.IsNull(int(row)) || !r.NaN
				})
				if got := r.Select(values, allRows(values.Len())); !slices.Equal(got, want) {
					t.Errorf("%v in %+v: got rows %v, want %v", values, r, got, want)
				}
			}
		}
	}
}

func TestKeySetHasItsMembersAndFewOthers(t *testing.T) {
	const rows = 5000
	for _, step := range []int{1, -1, 1000, 1 << 32, 0x1234_5678_9abc} {
		for _, typ := range []arrow.DataType{arrow.PrimitiveTypes.Int64, arrow.BinaryTypes.String} {
			b := array.NewBuilder(memory.DefaultAllocator, typ)
			for row := range rows {
				_ = b.AppendValueFromString(strconv.Itoa((row - 100) * step))
			}
			values := b.NewArray()
			for _, every := range []uint32{1, 7, rows, rows + 1} {
				isOther := func(row uint32) bool { return (row+1)%every != 0 }
				members := slices.DeleteFunc(allRows(rows), isOther)
				var keys KeySetBuilder
				keys.Add(values, members)
				got := keys.Finish().Select(values, allRows(rows))
				if len(got) > len(members)+rows/100 || !slices.Equal(slices.DeleteFunc(got, isOther), members) {
					t.Errorf("%s with step %d: %d rows pass for %d members", typ, step, len(got), len(members))
				}
			}
		}
	}
}
