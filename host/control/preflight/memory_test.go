// SPDX-License-Identifier: Apache-2.0

package preflight

import "testing"

func TestSmallChangesMayExceedTheLimitByABoundedAmount(t *testing.T) {
	const heap, limit, reserve, change = 768 << 20, 256 << 20, 12 << 20, 4 << 10
	var r memoryReserve
	for _, initial := range []int64{2 * limit, limit} {
		if room := r.room(heap, initial, 0); room != smallChangeBytes {
			t.Errorf("with %d bytes stored, a change may add %d", initial, room)
		}
		if room := r.room(heap, initial, reserve); room > 0 {
			t.Errorf("a change may add %d bytes although transactions hold the reserve", room)
		}
		var added int64
		for added < heap && r.room(heap, initial+added, 0) >= change {
			added += change
		}
		if added < reserve || added > reserve+change {
			t.Errorf("small changes added %d bytes to %d, want about %d", added, initial, reserve)
		}
	}
}
