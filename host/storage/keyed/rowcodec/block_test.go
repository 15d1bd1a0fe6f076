// SPDX-License-Identifier: Apache-2.0

package rowcodec

import (
	"bytes"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/nervix-go/nervix/host/kernel/types"
)

func withoutNull(column arrow.Array) arrow.Array {
	return array.NewSlice(column, 1, int64(column.Len()))
}

// sampleColumns returns columns of every type, with and without a null.
func sampleColumns(t testing.TB) []arrow.Array {
	columns := []arrow.Array{
		parse(t, types.Of(types.String), `"ab", "ab", "a", "bab", "", "", "x", "y"`),
		parse(t, types.Of(types.String), `"more than sixteen bytes", "more than sixteen bytes"`),
		parse(t, types.Of(types.String), `"", "`+strings.Repeat("x", 128)+`"`), // its length takes two bytes
		parse(t, types.DecimalOf(20, 2), `"-1.50", "2.25", "92233720368547758.08", "0"`),
		parse(t, types.Of(types.String), `"sixteen bytes...", "12345678\u0000", "\u0001", "12345678", "is seventeen long"`),
	}
	for _, c := range ascending {
		columns = append(columns, parse(t, c.typ, c.values))
	}
	for _, c := range columns {
		columns = append(columns, withoutNull(c))
	}
	return columns
}

func TestBlocksAndCopiesEqualRows(t *testing.T) {
	for _, column := range sampleColumns(t) {
		var e Encoder
		e.Reset([]arrow.Array{column, column})
		kinds := []arrow.DataType{column.DataType(), column.DataType()}
		byRow, byBlock, byCopy := NewDecoder(kinds), NewDecoder(kinds), NewDecoder(kinds)
		for from := range column.Len() {
			var rows []uint32
			for to := from + 1; to <= column.Len(); to++ {
				rows = append(rows, uint32(to-1))
				block := e.AppendBlock(nil, from, to)
				for n := range block {
					if _, err := byBlock.AppendBlock(block[:n], len(rows)); !errors.Is(err, ErrMalformed) {
						t.Fatalf("%v: %d bytes of %x: %v", column, n, block, err)
					}
				}
				rest, err := byBlock.AppendBlock(append(block, 7), len(rows))
				err = errors.Join(err, byCopy.CopyRows(&e, rows))
				if err != nil || string(rest) != "\x07" {
					t.Fatalf("%v: rest %x, %v", column, rest, err)
				}
				for _, row := range rows {
					_, _ = byRow.Append(e.AppendRow(nil, int(row)))
				}
			}
		}
		if got, want := byCopy.Bytes(), byRow.Bytes()-byRow.Len(); got != want {
			t.Errorf("%v: the copies count as %d bytes, want %d", column, got, want)
		}
		want := fmt.Sprint(byRow.Len(), byRow.Finish(memory.DefaultAllocator))
		for _, d := range []*Decoder{byBlock, byCopy} {
			if got := fmt.Sprint(d.Len(), d.Finish(memory.DefaultAllocator)); got != want {
				t.Errorf("got %s, want %s", got, want)
			}
		}
	}
}

func TestManyRowsDecodeLikeEach(t *testing.T) {
	for _, column := range sampleColumns(t) {
		var e Encoder
		e.Reset([]arrow.Array{column, column})
		kinds := []arrow.DataType{column.DataType(), column.DataType()}
		each, many := NewDecoder(kinds), NewDecoder(kinds)
		var rows [][]byte
		for i := range column.Len() {
			rows = append(rows, e.AppendRow(nil, i))
			err := errors.Join(many.AppendRows(rows), many.AppendCopies(rows[i], i))
			for _, row := range slices.Concat(rows, slices.Repeat(rows[i:], i)) {
				_, _ = each.Append(row)
			}
			if err != nil || many.Bytes() != each.Bytes() {
				t.Fatalf("%v: got %d bytes and %v, want %d", column, many.Bytes(), err, each.Bytes())
			}
		}
		want := fmt.Sprint(each.Len(), each.Finish(memory.DefaultAllocator))
		if got := fmt.Sprint(many.Len(), many.Finish(memory.DefaultAllocator)); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

func TestStoredFormatOfBlocks(t *testing.T) {
	var e Encoder
	e.Reset([]arrow.Array{
		parse(t, types.Of(types.I16), `-2`),
		withoutNull(parse(t, types.Of(types.Bool), `true, false`)),
		withoutNull(parse(t, types.Of(types.String), `"a", "a"`)),
		withoutNull(parse(t, types.Of(types.I64), `256, -1`)),
		withoutNull(parse(t, types.Of(types.String), `"a", "bc"`)),
	})
	const want = "000201feff" + "010100" + "020161" + "03010201010000" + "040001000103616263"
	if got := hex.EncodeToString(e.AppendBlock(nil, 0, 2)); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestBlockWithDescendingOffsetsIsMalformed(t *testing.T) {
	block := append(AppendPacked([]byte{blockOffsets}, []int32{0, 2, 1}), "ab"...)
	_, err := NewDecoder([]arrow.DataType{arrow.BinaryTypes.String}).AppendBlock(block, 2)
	if !errors.Is(err, ErrMalformed) {
		t.Errorf("got %v", err)
	}
}

func TestResetDropsTheCopyOfALargeList(t *testing.T) {
	b := array.NewListBuilder(memory.DefaultAllocator, arrow.BinaryTypes.Binary)
	b.Append(true)
	b.ValueBuilder().(*array.BinaryBuilder).Append(make([]byte, 2*keepBytes))
	var e Encoder
	e.Reset([]arrow.Array{b.NewArray()})
	d := NewDecoder([]arrow.DataType{b.Type()})
	err := d.CopyRows(&e, []uint32{0})
	d.Reset()
	if kept := cap(d.columns[0].scratch); err != nil || kept > keepBytes {
		t.Errorf("%d bytes are kept, %v", kept, err)
	}
}

func keyDecoderOf(kinds ...arrow.DataType) *KeyDecoder {
	var fields []arrow.Field
	for _, kind := range kinds {
		fields = append(fields, arrow.Field{Type: kind})
	}
	return NewKeyDecoder(arrow.NewSchema(fields, nil))
}

func TestRowsAreRestoredFromKeys(t *testing.T) {
	const width = 9 // the null bitmap takes two bytes
	supported := map[arrow.Type]bool{
		arrow.INT64: true, arrow.UINT64: true, arrow.TIMESTAMP: true, arrow.STRING: true, arrow.BINARY: true,
	}
	for _, column := range sampleColumns(t) {
		kind := column.DataType()
		d := keyDecoderOf(slices.Repeat([]arrow.DataType{kind}, width)...)
		if (d != nil) != supported[kind.ID()] {
			t.Fatalf("%s has the decoder %v", kind, d)
		}
		var e Encoder
		e.Reset(slices.Repeat([]arrow.Array{column}, width))
		for row := 0; d != nil && row < column.Len(); row++ {
			key, want := e.AppendShortKey(nil, row), e.AppendRow([]byte{7}, row)
			if got, err := d.AppendRow([]byte{7}, key); err != nil || !bytes.Equal(got, want) {
				t.Errorf("%s: key %x has the row %x, %v; want %x", kind, key, got, err, want)
			}
			for _, damaged := range [][]byte{key[:len(key)-1], append(key, 0)} {
				if _, err := d.AppendRow(nil, damaged); !errors.Is(err, ErrMalformed) {
					t.Errorf("%s: key %x: %v", kind, damaged, err)
				}
			}
		}
	}
}

func FuzzBlocksAndKeys(f *testing.F) {
	columns := sampleColumns(f)
	for i, column := range columns {
		var e Encoder
		e.Reset([]arrow.Array{column})
		f.Add(uint8(i), uint8(2), e.AppendBlock(nil, 0, 2))
		f.Add(uint8(i), uint8(0), e.AppendShortKey(nil, 1))
	}
	f.Fuzz(func(t *testing.T, column, rows uint8, src []byte) {
		kind := columns[int(column)%len(columns)].DataType()
		d := NewDecoder([]arrow.DataType{kind})
		_, _ = d.AppendBlock(src, int(rows))
		if keys := keyDecoderOf(kind); keys != nil {
			row, keyErr := keys.AppendRow(nil, src)
			if _, err := d.Append(row); keyErr == nil && err != nil {
				t.Fatalf("the key has the invalid row %x", row)
			}
		}
		var e Encoder
		n := d.Len()
		e.Reset(d.Finish(memory.DefaultAllocator))
		for row := range n {
			if rest, err := d.Append(e.AppendRow(nil, row)); err != nil || len(rest) > 0 {
				t.Fatalf("a decoded row does not encode: %v", err)
			}
		}
	})
}
