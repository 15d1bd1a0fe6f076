// SPDX-License-Identifier: Apache-2.0

package iceberg

import "math/bits"

// bitmap is a set of positions. A nil bitmap is empty.
type bitmap []uint64

func newBitmap(size int64) bitmap { return make(bitmap, (size+63)/64) }

func (b bitmap) set(i int64) { b[i>>6] |= 1 << (i & 63) }

func (b bitmap) has(i int64) bool { return i>>6 < int64(len(b)) && b[i>>6]>>(i&63)&1 != 0 }

// positions returns the members in ascending order.
func (b bitmap) positions() (members []int64) {
	for i, word := range b {
		for ; word != 0; word &= word - 1 {
			members = append(members, int64(64*i+bits.TrailingZeros64(word)))
		}
	}
	return members
}
