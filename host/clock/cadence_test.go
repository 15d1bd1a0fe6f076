// SPDX-License-Identifier: Apache-2.0

package clock_test

import (
	"math"
	"testing"

	"github.com/nervix-go/nervix/host/clock"
	"github.com/nervix-go/nervix/host/kernel/vtime"
)

// req: C-140
func TestCadence(t *testing.T) {
	const none = 42
	for first, steps := range map[int64][]struct{ now, want, next int64 }{
		-3: {{-4, none, -3}, {-3, -3, 7}, {6, none, 7}, {9, 7, 17}, {120, 117, 127}, {120, none, 127}, {0, none, 127}},
		math.MinInt64: {
			{math.MaxInt64, math.MaxInt64 - 5, math.MaxInt64}, {math.MaxInt64, none, math.MaxInt64},
		},
	} {
		c := clock.NewCadence(vtime.LogicalFromNS(first), 10)
		for _, s := range steps {
			got, due := c.Take(vtime.LogicalFromNS(s.now))
			if due != (s.want != none) || due && got.NS() != s.want || c.Next().NS() != s.next {
				t.Errorf("from %d, %+v: got %d, %t, next %d", first, s, got.NS(), due, c.Next().NS())
			}
		}
	}
}
