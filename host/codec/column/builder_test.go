// SPDX-License-Identifier: Apache-2.0

package column

import (
	"bytes"
	"math"
	"testing"

	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/nervix-go/nervix/host/kernel/types"
)

func TestAppendTextValidatesExactlyTheValue(t *testing.T) {
	b := New(types.Of(types.String))
	for length := range 40 {
		for bad := range 48 {
			buffer := bytes.Repeat([]byte{'a'}, 48)
			buffer[bad] = 0xff
			if got := b.AppendText(buffer[:length]); got != (bad >= length) || !bytes.HasSuffix(b.data, buffer[:length]) {
				t.Fatalf("length %d with an invalid byte at %d: valid is %v", length, bad, got)
			}
		}
	}
}

func TestIntegerRanges(t *testing.T) {
	for s, limits := range map[types.Scalar][2]int64{
		types.I8: {-128, 127}, types.U8: {0, 255}, types.I16: {-32768, 32767}, types.U16: {0, 65535},
		types.I32: {math.MinInt32, math.MaxInt32}, types.U32: {0, math.MaxUint32}, types.U64: {0, math.MaxInt64},
	} {
		b := New(types.Of(s))
		if !b.AppendInt(limits[0]) || !b.AppendInt(limits[1]) || b.AppendInt(limits[0]-1) || b.AppendInt(limits[1]+1) {
			t.Errorf("%s does not have the range %v", s, limits)
		}
		if b.AppendUint(math.MaxUint64) != (s == types.U64) {
			t.Errorf("%s and MaxUint64", s)
		}
	}
}

func TestTruncateDropsAnUnfinishedList(t *testing.T) {
	mem := memory.NewCheckedAllocator(memory.DefaultAllocator)
	defer mem.AssertSize(t, 0)
	b := New(types.VecOf(types.Of(types.String)))
	b.Elem().AppendBytes([]byte("a"))
	b.EndList()
	b.AppendNull()
	b.Elem().AppendBytes([]byte("dropped"))
	b.Truncate(1)
	b.Elem().AppendBytes([]byte("b"))
	b.EndList()
	b.AppendNull()
	got, err := b.Finish(mem)
	if err != nil {
		t.Fatal(err)
	}
	defer got.Release()
	if want := `[["a"] ["b"] (null)]`; got.String() != want || array.ValidateFull(got) != nil || b.Len() != 0 {
		t.Errorf("got %s, want %s", got, want)
	}
}
