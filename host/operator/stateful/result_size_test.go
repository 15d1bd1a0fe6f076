// SPDX-License-Identifier: Apache-2.0

package stateful

import (
	"testing"

	"github.com/nervix-go/nervix/host/kernel/vtime"
)

func TestCatchUpLimitGrowsWhileWritersKeepAWideJoinBehind(t *testing.T) {
	u := &unit{op: &Operator{config: Config{Spec: Spec{Commutes: true}}}}
	u.lag = lagState{active: true, drained: true, sizes: rowSizes{result: 4 * bytesPerWork}}
	narrow := DefaultLagLimits.PerEpoch
	for i, epoch := range []struct {
		lags        bool
		taken, want int64
	}{
		{true, 20, narrow / 4},
		{true, 5, narrow / 2},
		{true, 5, narrow},
		{true, 5, narrow},
		{false, 0, narrow / 4},
	} {
		u.lag.active, u.lag.queued, u.lag.taken = epoch.lags, 10, epoch.taken
		u.lag.beginEpoch(vtime.Mono{})
		if got := u.catchUpLimits().PerEpoch; got != epoch.want {
			t.Errorf("the limit after epoch %d is %d, want %d", i, got, epoch.want)
		}
	}
}

func TestWideResultsExceedTheWorkLimitSooner(t *testing.T) {
	join := Spec{Commutes: true}
	for _, c := range []struct {
		name       string
		spec       Spec
		sizes      rowSizes
		rows, work int64
		lags       bool
	}{
		{"narrow pairs", join, rowSizes{20, 40}, 1, 60_000, false},
		{"many narrow pairs", join, rowSizes{20, 40}, 1, 70_000, true},
		{"wide pairs", join, rowSizes{20, 3200}, 1, 2000, true},
		{"few wide pairs", join, rowSizes{20, 3200}, 1, 1000, false},
		{"a wide result for each wide row", join, rowSizes{3000, 3200}, 50_000, 50_000, false},
		{"a wide result for each narrow row", join, rowSizes{20, 100_000}, 100, 100, true},
		{"a revision", Spec{Commutes: true, Revises: true}, rowSizes{20, 3200}, 1, 2000, false},
	} {
		u := &unit{op: &Operator{config: Config{Spec: c.spec}}}
		u.lag.sizes, u.group.rows, u.lag.work = c.sizes, c.rows, c.work
		if got := u.exceedsWorkLimit(); got != c.lags {
			t.Errorf("%s: the limit is exceeded: %v", c.name, got)
		}
	}
}
