// SPDX-License-Identifier: Apache-2.0

package rowcodec

import (
	"bytes"
	"errors"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
)

func TestMapping(t *testing.T) {
	m := Mapping{Sources: []int{3, -1, 1, 2}}
	for _, column := range []arrow.DataType{
		arrow.PrimitiveTypes.Int16,
		arrow.ListOfNonNullable(arrow.BinaryTypes.String),
		arrow.FixedWidthTypes.Boolean,
		arrow.FixedSizeListOfNonNullable(2, arrow.PrimitiveTypes.Uint8),
	} {
		m.Columns = append(m.Columns, EncodingOf(column))
	}
	row := []byte{0b0100, 1, 0, 2, 1, 'a', 0, 7, 8} // 1, ["a", ""], null, [7, 8]
	got, err := m.Append([]byte{9}, row)
	if want := []byte{9, 0b1010, 7, 8, 2, 1, 'a', 0}; err != nil || !bytes.Equal(got, want) {
		t.Errorf("got %v, %v, want %v", got, err, want)
	}
	for n := range row {
		if _, err := m.Append(nil, row[:n]); !errors.Is(err, ErrMalformed) {
			t.Errorf("the first %d bytes: %v", n, err)
		}
	}
	if _, err := m.Append(nil, append(row, 0)); !errors.Is(err, ErrMalformed) {
		t.Errorf("a byte too many: %v", err)
	}
}
