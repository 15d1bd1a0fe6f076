// SPDX-License-Identifier: Apache-2.0

package varint

import (
	"encoding/binary"
	"testing"
)

// The bytes after length are spare capacity, which must not affect the result.
func FuzzRead(f *testing.F) {
	for shift := range 64 {
		b := binary.AppendUvarint(nil, 0xa5c3_96f0_0f69_3c5a>>shift)
		padded := append(b, 0xff, 0xff, 1, 1, 1, 1, 1, 1)
		f.Add(padded, uint8(len(b)))
		f.Add(padded, uint8(len(b)-1))
	}
	f.Add([]byte("\xff\xff\xff\xff\xff\xff\xff\xff\xff\x02"), uint8(10))
	f.Fuzz(func(t *testing.T, data []byte, length uint8) {
		data = data[:min(len(data), int(length))]
		want, wantNext := binary.Uvarint(data)
		if wantNext == 0 {
			wantNext = Truncated
		} else if wantNext < 0 {
			wantNext = Overlong
		}
		if got, next := Read(data, 0); got != want || next != wantNext {
			t.Fatalf("got %d ending at %d, want %d at %d", got, next, want, wantNext)
		}
	})
}
