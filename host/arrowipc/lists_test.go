// SPDX-License-Identifier: Apache-2.0

package arrowipc

import (
	"strings"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/nervix-go/nervix/test/kit/require"
)

func decodeColumn(t *testing.T, typ arrow.DataType, limits Limits, nodes []Node, buffers ...[]byte) (arrow.RecordBatch, error) {
	t.Helper()
	reader, err := NewReader(arrow.NewSchema([]arrow.Field{{Name: "v", Type: typ, Nullable: true}}, nil), limits)
	require.NoError(t, err)
	parts, _, _ := new(Encoder).EncodeRaw(nodes[0].Rows, nodes, buffers)
	return reader.Decode(memory.NewBufferBytes(joined(parts)))
}

func TestNullElementsOnlyBelowNullLists(t *testing.T) {
	typ := arrow.FixedSizeListOfNonNullable(2, arrow.FixedSizeListOfNonNullable(1, arrow.BinaryTypes.String))
	offsets := AsBytes([]int32{0, 1, 2, 3, 4})
	for _, c := range []struct {
		outer, leaves byte
		text, problem string
	}{
		{0b01, 0b0011, "abcd", ""},
		{0b10, 0b0011, "abcd", "not nullable"},
		{0b01, 0b0110, "abcd", "not nullable"},
		{0b01, 0b0011, "abc\xff", "UTF-8"},
	} {
		record, err := decodeColumn(t, typ, Limits{}, []Node{{2, 1}, {4, 0}, {4, 2}},
			[]byte{c.outer}, nil, []byte{c.leaves}, offsets, []byte(c.text))
		if (err == nil) != (c.problem == "") || err != nil && !strings.Contains(err.Error(), c.problem) {
			t.Fatalf("%+v: %v", c, err)
		}
		if err == nil {
			leaves := record.Column(0).(array.ListLike).ListValues().(array.ListLike).ListValues()
			if leaves.NullN() != 0 || leaves.IsNull(3) || !record.Column(0).IsNull(1) {
				t.Errorf("the list must be null and its elements not: %v", record)
			}
		}
	}
}

func TestMalformedLists(t *testing.T) {
	vec, pair := arrow.ListOfNonNullable(arrow.PrimitiveTypes.Uint8), arrow.FixedSizeListOfNonNullable(2, arrow.PrimitiveTypes.Uint8)
	values := make([]byte, 64)
	decodeVec := func(nulls int, validity []byte, offsets ...int32) error {
		_, err := decodeColumn(t, vec, Limits{MaxRows: 2}, []Node{{2, 0}, {8, nulls}}, nil, AsBytes(offsets), validity, values)
		return err
	}
	if err := decodeVec(0, nil, 0, 3, 8); err != nil {
		t.Errorf("a list may have more elements than a batch has rows: %v", err)
	}
	_, short := decodeColumn(t, pair, Limits{}, []Node{{2, 0}, {3, 0}}, nil, nil, values)
	for what, err := range map[string]error{
		"offsets beyond the elements": decodeVec(0, nil, 0, 3, 9),
		"falling offsets":             decodeVec(0, nil, 0, 3, 2),
		"a negative offset":           decodeVec(0, nil, -1, 3, 8),
		"a null element":              decodeVec(1, []byte{0xfe}, 0, 3, 8),
		"too few elements":            short,
	} {
		if err == nil {
			t.Errorf("accepted %s", what)
		}
	}
}
