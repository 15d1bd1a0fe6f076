// SPDX-License-Identifier: Apache-2.0

package stateful

// A join or expander counts its results as work, but a wide row takes much longer to store than a narrow one.
// So the limits of such a unit shrink with the size that its rows reach downstream.

// bytesPerWork is the size of a result for which LagLimits are meant.
const bytesPerWork = 64

// multipliesRows reports whether the unit may lag because it makes many results from each row.
func (s *Spec) multipliesRows() bool { return s.Commutes && !s.Revises && !s.Buffers }

// readerGrowth returns Config.ReaderGrowth, or 1 if that is small or does not concern the operator.
func (o *Operator) readerGrowth() int64 {
	if o.config.ReaderGrowth < largeGrowth || !o.config.Spec.multipliesRows() {
		return 1
	}
	return o.config.ReaderGrowth
}

// noteResultSize estimates the weight of the unit's next results from some new ones.
func (u *unit) noteResultSize(bytes int64, rows int) {
	if u.op.config.Spec.multipliesRows() {
		u.lag.resultWeight = bytes * u.op.readerGrowth() / int64(rows) / bytesPerWork
	}
}

// resultWeight returns how many narrow results one of the unit's is worth. It is at least 1.
func (u *unit) resultWeight() int64 { return max(u.lag.resultWeight, 1) }

// workLimits returns the operator's LagLimits for results of that weight. PerRow stays, because work in
// proportion to the input is no reason to lag.
func (u *unit) workLimits() LagLimits {
	limits := u.op.lagLimits()
	limits.PerEpoch = max(limits.PerEpoch/u.resultWeight(), 1)
	return limits
}
