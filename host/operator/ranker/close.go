// SPDX-License-Identifier: Apache-2.0

package ranker

import (
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/operator/stateful"
	"github.com/nervix-go/nervix/host/storage/keyed"
)

// futureMark is the subkey of a timer that a row with an implausible event time has set.
var futureMark = []byte{1}

// closeTimer returns the timer that closes all partitions of a branch whose window has the given end.
func closeTimer(b keyed.Branch, end int64, future bool) keyed.Timer {
	timer := keyed.Timer{Clock: keyed.EventTime, At: end, Branch: b}
	if future {
		timer.Subkey = futureMark
	}
	return timer
}

// closeWindow emits and deletes partitions of a timer, and reports whether they were the last.
func (t *topN) closeWindow(s *stateful.Step, timer keyed.Timer) (complete bool) {
	if len(timer.Subkey) == 0 {
		s.CloseEarly(timer.At, s.Latest)
	}
	b, window := timer.Branch, stateful.AppendTimeKey(nil, timer.At)
	yielded := false
	emit := func(fields []byte, rank int64) {
		t.out.Add(s, b, timer.At-1, 1, fields, t.encodeRank(rank))
		yielded = s.ShouldYield()
	}
	s.Scan(b, groups, window, t.after(window), false, func(subkey, value []byte) bool {
		g, _ := decodeGroup(value)
		if t.plan.Ranking == model.RowNumber {
			for ; g.ranked() && !yielded; g.first++ {
				emit(g.fields, g.first)
			}
		} else {
			s.Scan(b, peers, subkey, t.after(subkey), false, func(peer, value []byte) bool {
				copies, fields := stateful.Word(value, 0), value[stateful.WordSize:]
				for ; copies > 0 && !yielded; copies-- {
					emit(fields, g.first)
				}
				t.savePeer(s, b, peer, copies, fields)
				return !yielded
			})
			if !yielded {
				g.first = g.end
			}
		}
		if !g.ranked() {
			s.Held -= g.weight
			g.weight = 0
		}
		t.saveGroup(s, b, subkey, &g)
		return !yielded
	})
	if yielded {
		return false
	}
	s.Scan(b, cutoffs, window, t.after(window), false, func(subkey, _ []byte) bool {
		s.State.Delete(b, cutoffs, subkey)
		yielded = s.ShouldYield()
		return !yielded
	})
	return !yielded
}
