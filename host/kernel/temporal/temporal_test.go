// SPDX-License-Identifier: Apache-2.0

package temporal

import (
	"math"
	"testing"
)

func TestJoinCoversExactlyTheRangeOfDatetime(t *testing.T) {
	for ns, beyond := range map[int64]int64{math.MinInt64: -1, math.MaxInt64: 1, -1: math.MinInt64} {
		day, nanos := Split(ns)
		if back, ok := Join(int64(day), nanos); !ok || back != ns {
			t.Errorf("%d comes back as %d, %t", ns, back, ok)
		}
		if _, ok := (Interval{Nanoseconds: beyond}).AddTo(ns); ok {
			t.Errorf("%d + %d is in range", ns, beyond)
		}
	}
	if _, ok := MaxDate.Midnight(); ok {
		t.Error("the last date is a DATETIME")
	}
}

func TestIntervalsCompareByLength(t *testing.T) {
	for _, c := range []struct {
		a, b Interval
		want int
	}{
		{Interval{Months: 1}, Interval{Nanoseconds: 30 * NanosPerDay}, 0},
		{Interval{Days: 1, Nanoseconds: -1}, Interval{Nanoseconds: NanosPerDay - 1}, 0},
		{Interval{Months: 12}, Interval{Days: 361}, -1},
		{Interval{Months: math.MaxInt32}, Interval{Days: math.MaxInt32, Nanoseconds: math.MaxInt64}, 1},
	} {
		if got := c.a.Compare(c.b); got != c.want {
			t.Errorf("%s compares with %s as %d, want %d", c.a.Append(nil), c.b.Append(nil), got, c.want)
		}
	}
}
