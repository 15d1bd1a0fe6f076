// SPDX-License-Identifier: Apache-2.0

package rowcodec

// IsNull reports whether a column of an encoded row is null, or lies beyond its end.
func IsNull(row []byte, column int) bool {
	return column/8 >= len(row) || row[column/8]>>(column%8)&1 != 0
}

// AppendMerged appends row to dst, with the values of base in the columns for which fromBase is set. Both
// are rows of the given columns; otherwise it fails with ErrMalformed.
func AppendMerged(dst []byte, columns []Encoding, row, base []byte, fromBase []bool) ([]byte, error) {
	bitmap, start := (len(columns)+7)/8, len(dst)
	if min(len(row), len(base)) < bitmap {
		return nil, ErrMalformed
	}
	dst = append(dst, make([]byte, bitmap)...)
	unread := [2][]byte{row[bitmap:], base[bitmap:]}
	for i := range columns {
		for side, source := range [2][]byte{row, base} {
			chosen := fromBase[i] == (side == 1)
			if IsNull(source, i) {
				if chosen {
					dst[start+i/8] |= 1 << (i % 8)
				}
				continue
			}
			rest, ok := columns[i].skip(unread[side])
			if !ok {
				return nil, ErrMalformed
			}
			if chosen {
				dst = append(dst, unread[side][:len(unread[side])-len(rest)]...)
			}
			unread[side] = rest
		}
	}
	return dst, nil
}

// AppendPart appends an encoded value as an element of a LIST, a member of a STRUCT or a value of a MAP. An
// empty value stands for null.
func AppendPart(dst, value []byte) []byte {
	if len(value) == 0 {
		return append(dst, nullMark)
	}
	return append(append(dst, presentMark), value...)
}
