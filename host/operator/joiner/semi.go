// SPDX-License-Identifier: Apache-2.0

package joiner

import "github.com/nervix-go/nervix/host/operator/stateful"

// A semi or anti join asks only whether a right row exists. Equal right rows are therefore counted in
// rightCounts, and only the first copy and the retraction of the last one probe the left side. Otherwise
// a key with many rows on both sides would take quadratic time.
//
// An entry has two words: the summed weight of the row, and that of its probes, which is 0 or 1.
// The rows of a block had nothing to probe, and are counted when it is indexed.

// countsCopies reports whether the rows of the current input pass through countCopies.
func (j *hashJoin) countsCopies() bool {
	return j.side == right && j.plan.Type.FiltersLeft() && !j.plan.EventTime
}

// countCopies counts a right row, and returns the weight with which it must probe: 1, -1 or 0.
func (j *hashJoin) countCopies(s *stateful.Step, p *probe) (weight int64) {
	j.updateCopies(s, p, func(copies, probed int64) (int64, int64) {
		copies += p.weight
		exists := min(max(copies, 0), 1)
		weight = exists - probed
		return copies, exists
	})
	return weight
}

// uncountCopies reverts countCopies for a probe whose row is postponed.
func (j *hashJoin) uncountCopies(s *stateful.Step, p *probe) {
	if p.key != nil && j.countsCopies() {
		j.updateCopies(s, p, func(copies, probed int64) (int64, int64) {
			return copies - j.weights.At(p.row), probed - p.weight
		})
	}
}

func (j *hashJoin) updateCopies(s *stateful.Step, p *probe, change func(copies, probed int64) (int64, int64)) {
	j.from = appendIdentity(j.from[:0], p.fields)
	value, _ := s.State.Update(p.branch, rightCounts, j.from, 2*stateful.WordSize)
	copies, probed := change(stateful.Word(value, 0), stateful.Word(value, 1))
	stateful.PutWord(value, 0, copies)
	stateful.PutWord(value, 1, probed)
	if copies == 0 && probed == 0 {
		s.State.Delete(p.branch, rightCounts, j.from)
	}
}

// isDecided reports whether no further right row can change the results of a left probe.
func (j *hashJoin) isDecided(p *probe) bool {
	return p.matches > 0 && j.side == left && (j.plan.Type.FiltersLeft() || j.plan.OneMatch) &&
		(j.plan.Current || !j.tables[right].weight)
}
