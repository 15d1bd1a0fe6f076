// SPDX-License-Identifier: Apache-2.0

package expr

import (
	"errors"

	"github.com/nervix-go/nervix/host/expr/builtin"
	"github.com/nervix-go/nervix/host/expr/calendar"
)

// The kernels of the date and time functions take instants and counts as uint64, because an int64
// argument is clamped to ±MaxInt64.

func datePart(s site) node {
	return map1(func(t uint64) int64 { return s.literals.part.Of(int64(t), s.literals.zone) })(s)
}

func dateTrunc(s site) node {
	return instantOf(s, func(t uint64, _ none) (int64, error) {
		return calendar.Trunc(s.literals.unit, int64(t), s.literals.zone)
	})
}

func dateBin(s site) node {
	return instantOf(s, func(t, origin uint64) (int64, error) { return calendar.Bin(s.literals.width, int64(t), int64(origin)) })
}

func dateAdd(s site) node {
	return instantOf(s, func(n, t uint64) (int64, error) {
		return calendar.Add(s.literals.unit, s.count(n), int64(t), s.literals.zone)
	})
}

func dateDiff(s site) node {
	return try2(func(r *builtin.Row, a, b uint64) int64 {
		n, fits := calendar.Diff(s.literals.unit, int64(a), int64(b), s.literals.zone)
		if !fits {
			r.Defect = builtin.OutOfRange
		}
		return n
	})(s)
}

func toUnix(s site) node {
	return map1(func(t uint64) int64 { return calendar.ToUnix(s.literals.unit, int64(t)) })(s)
}

func fromUnix(s site) node {
	return instantOf(s, func(n uint64, _ none) (int64, error) {
		return calendar.Add(s.literals.unit, s.count(n), 0, calendar.UTC)
	})
}

func formatDatetime(s site) node {
	s.factor = float64(s.literals.format.Longest()) / RowFloor
	return write1(func(r *builtin.Row, t uint64) { r.Text = s.literals.format.Append(r.Text, int64(t), s.literals.zone) })(s)
}

func parseDatetime(s site) node {
	return instantOf(s, func(text []byte, _ none) (int64, error) {
		return s.literals.format.Parse(text, s.literals.zone, s.literals.disambiguation)
	})
}

func tryParseDatetime(s site) node {
	return try1(func(r *builtin.Row, text []byte) int64 {
		t, err := s.literals.format.Parse(text, s.literals.zone, s.literals.disambiguation)
		if err != nil {
			r.Defect = builtin.Null
		}
		return t
	})(s)
}

// count interprets the bits of the call's first argument, an integer of any type.
func (s *site) count(bits uint64) calendar.Count {
	if s.first.Signed() && int64(bits) < 0 {
		return calendar.Count{Magnitude: -bits, Negative: true}
	}
	return calendar.Count{Magnitude: bits}
}

// instantOf returns the node for a function of package calendar, whose error fails the row.
func instantOf[A, B argument](s site, fn func(A, B) (int64, error)) node {
	return try2(func(r *builtin.Row, a A, b B) int64 {
		t, err := fn(a, b)
		if err != nil {
			_, mismatch := errors.AsType[*calendar.MismatchError](err)
			r.Defect = &builtin.Defect{Overflow: errors.Is(err, calendar.ErrRange), Unparsable: mismatch, Text: err.Error()}
		}
		return t
	})(s)
}
