// SPDX-License-Identifier: Apache-2.0

package finite

import (
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"

	"github.com/nervix-go/nervix/host/kernel/temporal"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/storage/keyed/rowcodec"
	"github.com/nervix-go/nervix/test/kit/columns"
)

// keyTypes has every scalar type, and each kind of nested type.
func keyTypes() []types.Type {
	all := []types.Type{
		types.Of(types.Date), types.Of(types.Time), types.Of(types.Interval), types.DecimalOf(38, 2),
		types.VecOf(types.Of(types.F64)), types.ArrayOf(types.Of(types.I16), 2), types.ListOf(types.Of(types.String)),
		types.MapOf(types.Of(types.I64)),
		types.StructOf(types.Member{Name: "a", Type: types.Of(types.F32)}, types.Member{Name: "b", Type: types.Of(types.Bytes)}),
	}
	for _, scalar := range types.Scalars {
		if scalar != types.Decimal {
			all = append(all, types.Of(scalar))
		}
	}
	return all
}

// edgeValues returns values that are equal although their bytes differ, or that nearly have the same words.
func edgeValues(t types.Type) []any {
	switch t.Scalar {
	case types.F32, types.F64:
		return []any{0.0, math.Copysign(0, -1), math.NaN(), -math.NaN(), math.Float64frombits(nullWord), math.Inf(1)}
	case types.I64, types.Datetime:
		return []any{int64(nullWord), int64(math.MinInt64)}
	case types.U64:
		return []any{uint64(nullWord)}
	case types.Interval:
		return []any{
			arrow.MonthDayNanoInterval{Months: 1}, arrow.MonthDayNanoInterval{Days: 30},
			arrow.MonthDayNanoInterval{Days: 29, Nanoseconds: temporal.NanosPerDay},
		}
	case types.String, types.Bytes:
		var texts []any
		for size := range 8*maxTextWidth + 2 {
			texts = append(texts, strings.Repeat("\x00", size), strings.Repeat("x", size)+"a", strings.Repeat("x", size)+"b")
			texts = append(texts, strings.Repeat("\x00", size)+string(rune(size+1))) // it ends with its length
		}
		return texts
	}
	return []any{nil}
}

func randomKeys(r *rand.Rand, keyTypes []types.Type, rows int) (keys []arrow.Array) {
	for _, t := range keyTypes {
		values, edges := columns.RandomValues(r, t, rows, r.IntN(2) == 0), edgeValues(t)
		for range r.IntN(2) * rows / 3 {
			values[r.IntN(rows)] = edges[r.IntN(len(edges))]
		}
		keys = append(keys, columns.Build(t, values, r.IntN(10)))
	}
	return keys
}

func TestKeyTableNumbersLikeEncodedKeys(t *testing.T) {
	all := keyTypes()
	for seed := range 4 * len(all) {
		r := rand.New(rand.NewPCG(uint64(seed), 1))
		chosen := []types.Type{all[seed%len(all)]}
		for range seed / len(all) {
			chosen = append(chosen, all[r.IntN(len(all))])
		}
		var table KeyTable
		known := map[string]int32{}
		for step := range 6 {
			rows, insert := r.IntN(3*chunkRows), step%3 != 0
			keys := randomKeys(r, chosen, rows)
			var encoder rowcodec.Encoder
			encoder.Reset(keys)
			got, want := make([]int32, rows), make([]int32, rows)
			for row := range want {
				key := string(encoder.AppendKey(nil, row))
				number, found := known[key]
				if !found && insert {
					number = int32(len(known))
					known[key] = number
				} else if !found {
					number = NoKey
				}
				want[row] = number
			}
			if insert {
				table.Insert(keys, got)
			} else {
				table.Find(keys, got)
			}
			if !slices.Equal(got, want) || table.Len() != len(known) {
				t.Fatalf("seed %d, types %v, step %d:\n got %v\nwant %v", seed, chosen, step, got, want)
			}
		}
	}
}

func TestKeyTableOfEachTextWidth(t *testing.T) {
	text := types.Of(types.String)
	edges := append(edgeValues(text), nil)
	for width := minTextWidth; width <= maxTextWidth; width++ {
		var table KeyTable
		first := strings.Repeat("y", 8*width-1)
		table.Insert([]arrow.Array{columns.Build(text, []any{first}, 0)}, make([]int32, 1))
		if table.width != width {
			t.Fatalf("a text of %d bytes has %d words, want %d", len(first), table.width, width)
		}

		// The second lookup has each text before other bytes.
		numbers := make([]int32, len(edges))
		table.Insert([]arrow.Array{columns.Build(text, edges, 0)}, numbers)
		reversed := slices.Clone(edges)
		slices.Reverse(reversed)
		found := make([]int32, len(edges))
		table.Find([]arrow.Array{columns.Build(text, reversed, 3)}, found)
		slices.Reverse(found)
		if table.Len() != 1+len(edges) || !slices.Equal(found, numbers) {
			t.Errorf("width %d: %d keys for %d texts, which got\n%v, and then\n%v", width, table.Len(), 1+len(edges), numbers, found)
		}
	}
}

// With this many keys, some share the half of their hash that a slot has.
func TestKeyTableKeepsManyKeysApart(t *testing.T) {
	const rows = 400_000
	values, texts := make([]any, rows), make([]any, rows)
	for i := range values {
		values[i], texts[i] = int64(i)<<20, ""
		if i%1000 == 500 {
			texts[i] = "a text that has a tail"
		}
	}
	keys := []arrow.Array{columns.Build(types.Of(types.I64), values, 0), columns.Build(types.Of(types.String), texts, 0)}
	var table KeyTable
	for _, lookUp := range []func([]arrow.Array, []int32){table.Insert, table.Find, table.Insert} {
		numbers := make([]int32, rows)
		lookUp(keys, numbers)
		for row, number := range numbers {
			if int(number) != row {
				t.Fatalf("row %d has the number %d", row, number)
			}
		}
	}
}

func TestKeyWithoutColumns(t *testing.T) {
	var table KeyTable
	numbers := []int32{7, 7, 7}
	table.Insert(nil, numbers)
	if !slices.Equal(numbers, []int32{0, 0, 0}) || table.Len() != 1 {
		t.Errorf("got %v and %d keys", numbers, table.Len())
	}
}
