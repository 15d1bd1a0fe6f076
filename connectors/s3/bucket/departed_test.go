// SPDX-License-Identifier: Apache-2.0

package bucket

import (
	"testing"

	"github.com/nervix-go/nervix/plugins/sdk"
)

func TestDeparturesAreEvicted(t *testing.T) {
	tracker := &Tracker{remembered: 2, departed: map[objectID]departure{}}
	var b sdk.Batch
	parts := []*Part{{id: hash("a")}, {id: hash("b")}, {id: hash("c")}}
	expect := func(want ...bool) {
		t.Helper()
		tracker.evictDepartures(&b)
		for i, p := range parts {
			if got := tracker.HasReturned(p); got != want[i] {
				t.Errorf("object %d has a departure: %t", i, got)
			}
		}
	}
	for _, p := range parts {
		tracker.addDeparture(&b, p)
	}
	expect(false, true, true)

	expired := tracker.departed[parts[2].id]
	expired.Since = 0
	tracker.departed[expired.Object] = expired
	expect(false, true, false)
}
