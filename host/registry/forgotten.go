// SPDX-License-Identifier: Apache-2.0

package registry

import (
	"cmp"
	"slices"
)

// span is a stretch of Unix milliseconds, both ends included.
type span struct{ first, last int64 }

// forgotten covers the time of every reference whose outcome was dropped, so that its effect never
// starts again whatever the clock does. One bound would do that too, but a clock that ran ahead would
// push it over the present. The spans are ascending and apart, at most maxForgotten, and immutable.
type forgotten []span

func (f forgotten) covers(milli int64) bool {
	i, _ := slices.BinarySearchFunc(f, milli, func(s span, at int64) int { return cmp.Compare(s.last, at) })
	return i < len(f) && f[i].first <= milli
}

// with also covers the given times, which come in any order.
func (f forgotten) with(times []int64, now int64) forgotten {
	if len(times) == 0 {
		return f
	}
	next := slices.Clone(f)
	for _, at := range times {
		if !f.covers(at) {
			next = append(next, span{at, at})
		}
	}
	slices.SortFunc(next, func(a, b span) int { return cmp.Compare(a.first, b.first) })
	return slices.Compact(next).bounded(now)
}

// bounded closes gaps when there are too many spans, first those that are narrowest for their age. The gap that a clock jumped over, in
// which the right time lies, is wide and young. It makes room for many, or the replay of a log would rank all gaps for each entry.
func (f forgotten) bounded(now int64) forgotten {
	if len(f) <= maxForgotten {
		return f
	}
	type gap struct {
		before     int // index of the span behind it
		width, age int64
	}
	gaps := make([]gap, 0, len(f)-1)
	for i := 1; i < len(f); i++ {
		gaps = append(gaps, gap{i, f[i].first - f[i-1].last, max(0, now-f[i].first)})
	}
	slices.SortFunc(gaps, func(a, b gap) int {
		return cmp.Or(cmp.Compare(b.age/b.width, a.age/a.width), cmp.Compare(a.width, b.width), cmp.Compare(a.before, b.before))
	})
	closed := make([]bool, len(f))
	for _, g := range gaps[:len(f)-keptForgotten] {
		closed[g.before] = true
	}
	next := make(forgotten, 0, keptForgotten)
	for i, s := range f {
		if closed[i] {
			next[len(next)-1].last = s.last
		} else {
			next = append(next, s)
		}
	}
	return next
}
