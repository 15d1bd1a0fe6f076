// SPDX-License-Identifier: Apache-2.0

package column

import (
	"encoding/binary"
	"unicode/utf8"
)

// AppendText copies a value into a STRING column and reports whether it is valid UTF-8. If it is
// not, the caller must Truncate the row. It may read from the spare capacity of v.
func (b *Builder) AppendText(v []byte) bool {
	const short = 32
	at, n := len(b.data), len(v)
	b.words = append(b.words, uint64(at+n))
	if n > short || cap(v) < short || cap(b.data)-at < short {
		b.data = append(b.data, v...)
		return utf8.Valid(v)
	}
	// Copying and testing a constant length needs no calls and no branches that depend on the length.
	from, mask := (*[short]byte)(v[:short]), (*[short]byte)(highBits[short-n:])
	*(*[short]byte)(b.data[at : at+short]) = *from
	b.data = b.data[:at+n]
	le := binary.LittleEndian
	high := le.Uint64(from[:])&le.Uint64(mask[:]) | le.Uint64(from[8:])&le.Uint64(mask[8:]) |
		le.Uint64(from[16:])&le.Uint64(mask[16:]) | le.Uint64(from[24:])&le.Uint64(mask[24:])
	return high == 0 || utf8.Valid(v)
}

// highBits[32-n:] selects the high bit of each of n bytes.
var highBits = func() (mask [64]byte) {
	for i := range 32 {
		mask[i] = 0x80
	}
	return mask
}()
