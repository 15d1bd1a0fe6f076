// SPDX-License-Identifier: Apache-2.0

package stateful

import "testing"

func TestWideResultsExceedTheWorkLimitSooner(t *testing.T) {
	join := Spec{Commutes: true}
	for _, c := range []struct {
		name                          string
		spec                          Spec
		rowBytes, growth, input, work int64
		lags                          bool
	}{
		{"narrow pairs", join, 40, 0, 1, 60_000, false},
		{"many narrow pairs", join, 40, 0, 1, 70_000, true},
		{"wide pairs", join, 3200, 0, 1, 2000, true},
		{"few wide pairs", join, 3200, 0, 1, 1000, false},
		{"pairs that a reader widens", join, 40, 100, 1, 2000, true},
		{"pairs that a reader widens a little", join, 40, largeGrowth - 1, 1, 60_000, false},
		{"a wide result for each row", join, 3200, 100, 50_000, 50_000, false},
		{"a revision", Spec{Commutes: true, Revises: true}, 3200, 100, 1, 2000, false},
	} {
		u := &unit{op: &Operator{config: Config{Spec: c.spec, ReaderGrowth: c.growth}}}
		u.noteResultSize(10*c.rowBytes, 10)
		u.group.rows, u.lag.work = c.input, c.work
		if got := u.exceedsWorkLimit(); got != c.lags {
			t.Errorf("%s: the limit is exceeded: %v", c.name, got)
		}
	}
}
