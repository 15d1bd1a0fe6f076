// SPDX-License-Identifier: Apache-2.0

package expander

import (
	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"

	"github.com/nervix-go/nervix/host/expr/construct"
	"github.com/nervix-go/nervix/host/kernel/temporal"
	"github.com/nervix-go/nervix/host/operator/runtime"
	"github.com/nervix-go/nervix/host/operator/stateful"
	"github.com/nervix-go/nervix/host/storage/keyed"
)

// series is the rest of a series of integers or times. The zero value has ended.
type series struct {
	next, stop int64
	// The step of integers is in Nanoseconds. No two parts have opposite signs.
	step temporal.Interval
}

func (r *series) ascends() bool {
	return r.step.Months > 0 || r.step.Days > 0 || r.step.Nanoseconds > 0
}
func (r *series) descends() bool {
	return r.step.Months < 0 || r.step.Days < 0 || r.step.Nanoseconds < 0
}

// hasNext reports whether r.next is an item.
func (r *series) hasNext(inclusive bool) bool {
	atStop := inclusive && r.next == r.stop
	return r.ascends() && (r.next < r.stop || atStop) || r.descends() && (r.next > r.stop || atStop)
}

// advance adds the step to the last item, so a day that a short month has cut stays cut. An overflow has
// passed any stop, and ends the series.
func (r *series) advance() {
	sum := r.next + r.step.Nanoseconds
	fits := (sum > r.next) == (r.step.Nanoseconds > 0)
	if r.step.Months != 0 || r.step.Days != 0 {
		sum, fits = r.step.AddTo(r.next)
	}
	r.next = sum
	if !fits {
		*r = series{}
	}
}

func (r *series) encode(dst []byte) []byte {
	return stateful.AppendWords(dst, r.next, r.stop, int64(r.step.Months), int64(r.step.Days), r.step.Nanoseconds)
}

func decodeSeries(value []byte) series {
	word := func(i int) int64 { return stateful.Word(value, i) }
	return series{word(0), word(1), temporal.Interval{Months: int32(word(2)), Days: int32(word(3)), Nanoseconds: word(4)}}
}

// startSeries emits the series of an input row, or appends the row to refused if its step has no direction.
func (m *machine) startSeries(
	s *stateful.Step, b keyed.Branch, in *stateful.Input, row int, refused []runtime.Failure,
) []runtime.Failure {
	operand := func(i int) arrow.Array { return in.Batch.Record.Column(m.plan.Series[i]) }
	word := func(column arrow.Array) int64 { return arrow.GetValues[int64](column.Data(), 1)[row] }
	start, stop, step := operand(0), operand(1), operand(2)
	if start.IsNull(row) || stop.IsNull(row) || step.IsNull(row) {
		return refused
	}
	m.series = series{next: word(start), stop: word(stop)}
	if intervals, ok := step.(*array.MonthDayNanoInterval); ok {
		m.series.step = temporal.Interval(intervals.Value(row))
	} else {
		m.series.step.Nanoseconds = word(step)
	}
	if m.series.ascends() == m.series.descends() {
		return append(refused, runtime.Failure{
			Row: uint32(row), Code: runtime.CodeValidation, Operation: "series", Index: construct.NoIndex,
			Reason: "the step of a series is zero, or is an interval whose parts have different signs",
			Class:  runtime.CodeValidation,
		})
	}
	m.emitSeries(s, b, in.Batch.Low[row])
	if m.series.hasNext(m.plan.Inclusive) {
		m.suspend(s, b, in.Batch.Low[row])
	}
	return refused
}

// emitSeries emits m.row with the items of m.series until the step is full.
func (m *machine) emitSeries(s *stateful.Step, b keyed.Branch, eventTime int64) {
	for m.series.hasNext(m.plan.Inclusive) && !s.Full() && s.Err == nil {
		m.item = appendWordRow(m.item[:0], m.series.next)
		m.emit(s, b, eventTime, m.item)
		m.series.advance()
	}
}
