// SPDX-License-Identifier: Apache-2.0

package stateful

import "github.com/nervix-go/nervix/host/kernel/batch"

// A join or expander counts its results as work, but a wide row takes much longer to store than a narrow one.
// So the limits of such a unit shrink with the size of its results. An expression that widens them later has
// a buffer of its own; see bufferLag.

// bytesPerWork is the size of a result for which LagLimits are meant.
const bytesPerWork = 64

// rowSizes has the mean bytes of a row in a unit's last input and in its last results. They are 0 at first.
type rowSizes struct{ input, result int64 }

// multipliesRows reports whether the unit may lag because it makes many results from each row.
func (s *Spec) multipliesRows() bool { return s.Commutes && !s.Revises && !s.Buffers }

// noteInputSize records the size of the rows that the machine is about to get.
func (u *unit) noteInputSize(in *batch.Batch) {
	if u.op.config.Spec.multipliesRows() {
		u.lag.sizes.input = batch.Piece{Record: in.Record}.Bytes() / int64(max(in.Rows(), 1))
	}
}

// workLimits returns the operator's LagLimits, with PerEpoch adapted to the size of the unit's results.
func (u *unit) workLimits() LagLimits {
	limits := u.op.lagLimits()
	if u.op.config.Spec.multipliesRows() {
		weight := max(u.lag.sizes.result/bytesPerWork, 1)
		limits.PerEpoch = max(limits.PerEpoch/weight, 1)
	}
	return limits
}

// catchUpLimits is workLimits for the work that an epoch waits for while the unit lags. The size of the results is
// only an estimate, and must not let writers keep the unit behind forever. So each epoch that falls short doubles
// the limit, up to that for narrow results.
func (u *unit) catchUpLimits() LagLimits {
	limits, ceiling := u.workLimits(), u.op.lagLimits().PerEpoch
	for i := uint(0); i < u.lag.shortfalls && limits.PerEpoch < ceiling; i++ {
		limits.PerEpoch = min(2*limits.PerEpoch, ceiling)
	}
	return limits
}

// proportionalWork returns the work that some input rows may cause without a lag. That is less than
// LagLimits.PerRow for each if their results are wider than they are.
func (u *unit) proportionalWork(rows int64) int64 {
	work := rows * u.op.lagLimits().PerRow
	input, result := max(u.lag.sizes.input, bytesPerWork), u.lag.sizes.result
	if result <= input || !u.op.config.Spec.multipliesRows() {
		return work
	}
	return work * input / result
}
