// SPDX-License-Identifier: Apache-2.0

package jsoncodec

import (
	"strconv"
	"testing"
)

func TestPutWholeAroundPowers(t *testing.T) {
	for _, base := range []uint64{3, 10} {
		for power := uint64(1); power < 1e16; power *= base {
			for v := power - 1; v <= power+1; v++ {
				var b room
				if got := string(b[:putWhole(&b, v)]); got != strconv.FormatUint(v, 10) {
					t.Errorf("%d is written as %q", v, got)
				}
			}
		}
	}
}
