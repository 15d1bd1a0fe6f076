// SPDX-License-Identifier: Apache-2.0

package column

import (
	"bytes"
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/nervix-go/nervix/host/codec"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/test/kit/require"
)

func TestAppendPaddedCopiesExactlyTheValue(t *testing.T) {
	b, source := New(types.Of(types.Bytes)), bytes.Repeat([]byte("abcdefg"), 20)
	var want []byte
	for length := range 80 {
		for _, v := range [][]byte{source[:length], source[1 : 1+length : 1+length]} {
			b.AppendPadded(v)
			if want = append(want, v...); !bytes.Equal(b.data, want) || b.start(b.Len()) != len(want) {
				t.Fatalf("wrong content after %d bytes with a capacity of %d", length, cap(v))
			}
		}
	}
}

func TestDecodeRejectsInvalidText(t *testing.T) {
	text := types.Of(types.String)
	set := NewSet(types.NewSchema("s", []types.Field{{Name: "raw", Type: types.Of(types.Bytes)}, {Name: "words", Type: types.VecOf(text)}}))
	for payloads, want := range map[string][]int32{
		"é a|b||é":         {0, 1, 2, 3},
		"a|\xff|b":         {0, 2},
		"\xc3|\xa9|b":      {2}, // valid only if concatenated
		"a|\xc3  \xa9|é c": {0, 2},
	} {
		in := array.NewBinaryBuilder(memory.DefaultAllocator, arrow.BinaryTypes.Binary)
		in.AppendStringValues(strings.Split(payloads, "|"), nil)
		count := in.Len()
		got, err := set.Decode(memory.DefaultAllocator, in.NewBinaryArray(), nil, new(InvalidValues), func(payload []byte, _ int) *codec.Reject {
			set[0].AppendBytes([]byte{0xff})
			for word := range bytes.SplitSeq(payload, []byte(" ")) {
				set[1].Elem().AppendPadded(word)
			}
			set[1].EndList()
			return nil
		})
		if err != nil || !slices.Equal(got.Rows, want) || got.Columns[1].Len() != len(want) || len(got.Rejects) != count-len(want) {
			t.Errorf("%q: got rows %v and %v: %v", payloads, got.Rows, got.Rejects, err)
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
	require.NoError(t, err)
	defer got.Release()
	if want := `[["a"] ["b"] (null)]`; got.String() != want || array.ValidateFull(got) != nil || b.Len() != 0 {
		t.Errorf("got %s, want %s", got, want)
	}
}
