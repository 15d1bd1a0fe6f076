// SPDX-License-Identifier: Apache-2.0

package expr

import (
	"bytes"
	"errors"
	"slices"
	"time"

	"github.com/nervix-go/nervix/host/expr/builtin"
	"github.com/nervix-go/nervix/host/expr/calendar"
	"github.com/nervix-go/nervix/host/expr/loop"
	"github.com/nervix-go/nervix/host/expr/sqltime"
	"github.com/nervix-go/nervix/host/kernel/temporal"
	"github.com/nervix-go/nervix/host/kernel/types"
)

// A timeFunc computes one row of a function of package sqltime. It ends by calling a setter of the row,
// which passes on the error that it is given. An error fails the row.
type timeFunc func(*timeRow) error

var (
	// errNull makes the result null instead.
	errNull           = errors.New("no value")
	errDateRange      = errors.New("the result is outside the years 1 to 9999")
	errTimestampRange = errors.New("a timestamp must be within the years 1678 to 2261")
	errWideRange      = errors.New("a timestamp must be within the years 1 to 9999")
	errInfinite       = errors.New("this is not supported for an infinite timestamp; exclude those with isfinite")
)

// orNull is fn with null in place of each failure.
func (fn timeFunc) orNull(r *timeRow) error {
	if fn(r) != nil {
		return errNull
	}
	return nil
}

// onFinite is fn for finite arguments. If the first WIDE_DATETIME is infinite, so is a result of that
// type. Any other use of an infinity fails.
func (fn timeFunc) onFinite(r *timeRow) error {
	passesOn := r.out.kind == types.WideDatetime
	for i := range r.args {
		switch {
		case !r.is(i, types.WideDatetime):
		case r.timestamp(i).Finite():
			passesOn = false
		case passesOn:
			return r.setInteger(r.integer(i), nil)
		default:
			return errInfinite
		}
	}
	return fn(r)
}

// finiteKernel is kernel for a function that does not handle infinities itself.
func (fn timeFunc) finiteKernel(s site) node {
	if slices.ContainsFunc(s.types, types.Of(types.WideDatetime).Equal) {
		return timeFunc(fn.onFinite).kernel(s)
	}
	return fn.kernel(s)
}

// tryInterval returns null for a malformed interval, but fails for a valid one that is out of range.
func tryInterval(r *timeRow) error {
	v, err := sqltime.ParseInterval(r.text(0), false)
	if err != nil && !errors.Is(err, sqltime.ErrRange) {
		return errNull
	}
	return r.setInterval(v, err)
}

// timestampCall is the node of a timeFunc that returns a DATETIME.
type timestampCall struct{ call }

// kernel is the kernel that calls fn for each row.
//
// A timestamp that one timeFunc passes directly to another is held as the INTERVAL since 1970. It can then
// have any year of a DATE, so that `CAST(date_trunc('month', d) AS DATE)` works for every d.
func (fn timeFunc) kernel(s site) node {
	for i, arg := range s.args {
		if inner, ok := arg.(*timestampCall); ok {
			asInterval := inner.call
			asInterval.result = types.Of(types.Interval)
			s.args[i] = &asInterval
		}
	}
	if s.result.Scalar == types.Datetime {
		return &timestampCall{call{site: s, work: fn.run}}
	}
	s.factor = sqltime.MaxExpansion
	return &call{site: s, work: fn.run}
}

func (fn timeFunc) run(f *frame) {
	r := &timeRow{frame: f, written: f.row()}
	clear(f.out.fixed)
	clear(f.out.bits)
	for r.index = range f.out.n {
		if f.wanted(r.index) {
			r.fail(fn(r))
		}
		if f.out.offs != nil {
			f.out.offs[r.index+1] = int32(f.size)
		}
	}
}

// timeRow holds the arguments and the result of a call in one row.
type timeRow struct {
	*frame
	index   int
	written *builtin.Row
	// zoneName is the name for which lastZone was looked up, or nil.
	zoneName []byte
	lastZone calendar.Zone
	lastStep localStep
	// partName is the name for which lastPart was looked up.
	partName []byte
	lastPart sqltime.Part
}

// fail rejects the row unless err is nil.
func (r *timeRow) fail(err error) {
	if errors.Is(err, errNull) {
		r.reject(r.index, builtin.Null)
	} else if err != nil {
		_, unparsable := errors.AsType[sqltime.SyntaxError](err)
		overflow := errors.Is(err, sqltime.ErrRange) || errors.Is(err, errDateRange) ||
			errors.Is(err, errTimestampRange) || errors.Is(err, errWideRange)
		r.reject(r.index, &builtin.Defect{Overflow: overflow, Unparsable: unparsable, Text: err.Error()})
	}
}

func fixedArgument[T loop.Number](r *timeRow, i int) T {
	return loop.View[T](r.args[i].fixed)[r.args[i].at(r.index)]
}

func (r *timeRow) integer(i int) int64      { return fixedArgument[int64](r, i) }
func (r *timeRow) float(i int) float64      { return fixedArgument[float64](r, i) }
func (r *timeRow) date(i int) temporal.Date { return temporal.Date(fixedArgument[int32](r, i)) }
func (r *timeRow) text(i int) []byte        { return r.args[i].span(r.args[i].at(r.index)) }

func (r *timeRow) timestamp(i int) temporal.Timestamp { return temporal.Timestamp(r.integer(i)) }

// is reports whether argument i is declared with a type.
func (r *timeRow) is(i int, s types.Scalar) bool { return r.call.types[i].Scalar == s }

// interval returns an INTERVAL, or a TIME as the interval since midnight.
func (r *timeRow) interval(i int) temporal.Interval {
	if r.is(i, types.Time) {
		return temporal.Interval{Nanoseconds: r.integer(i) * 1000}
	}
	return temporal.Interval(intervals(r.args[i].fixed)[r.args[i].at(r.index)])
}

// time returns a DATE, DATETIME, WIDE_DATETIME or TIME.
func (r *timeRow) time(i int) time.Time {
	switch r.args[i].kind {
	case types.Date:
		return r.date(i).Time()
	case types.Datetime:
		return time.Unix(0, r.integer(i)).UTC()
	case types.WideDatetime:
		return r.timestamp(i).Time()
	default: // a TIME, or a DATETIME that is passed as an interval
		return sqltime.Add(time.Unix(0, 0), r.interval(i))
	}
}

func (r *timeRow) zone(i int) (calendar.Zone, error) {
	if name := r.text(i); r.zoneName == nil || !bytes.Equal(name, r.zoneName) {
		zone, err := sqltime.FindZone(name)
		if err != nil {
			return calendar.UTC, err
		}
		r.zoneName, r.lastZone = name, zone
	}
	return r.lastZone, nil
}

// part returns the part or unit that the first argument names, or sqltime.NoPart.
func (r *timeRow) part() sqltime.Part {
	name := r.text(0)
	if r.partName == nil || !bytes.Equal(name, r.partName) {
		r.partName, r.lastPart = name, sqltime.FindPart(name)
	}
	return r.lastPart
}

func (r *timeRow) setInteger(n int64, err error) error {
	loop.View[int64](r.out.fixed)[r.index] = n
	return err
}

func (r *timeRow) setClock(t temporal.Time, err error) error { return r.setInteger(int64(t), err) }

func (r *timeRow) setInterval(v temporal.Interval, err error) error {
	v.Put(r.out.fixed[r.index*temporal.IntervalSize:])
	return err
}

// setTime stores as much of t as the type of the result holds.
func (r *timeRow) setTime(t time.Time, err error) error {
	day, inRange := sqltime.ToDate(t)
	switch kind := r.out.kind; {
	case err != nil:
		return err
	case kind == types.Time:
		return r.setClock(sqltime.ToTime(t), nil)
	case kind == types.Datetime:
		ns, ok := sqltime.ToDatetime(t)
		if !ok {
			return errTimestampRange
		}
		return r.setInteger(ns, nil)
	case kind == types.WideDatetime:
		wide, ok := sqltime.ToTimestamp(t)
		if !ok {
			return errWideRange
		}
		return r.setInteger(int64(wide), nil)
	case !inRange:
		return errDateRange
	case kind == types.Interval:
		return r.setInterval(sqltime.Subtract(t, time.Unix(0, 0)), nil)
	}
	loop.View[int32](r.out.fixed)[r.index] = int32(day)
	return nil
}

// buffer returns empty memory for the argument of setText.
func (r *timeRow) buffer() []byte { return r.written.Text[:0] }

func (r *timeRow) setText(text []byte, err error) error {
	r.written.Text, r.written.Room = text, r.limit-r.size
	if err != nil {
		return err
	}
	if r.written.Fits(0) {
		r.storeText(r.written)
	} else {
		r.failed(r.index, r.written)
	}
	return nil
}
