// SPDX-License-Identifier: Apache-2.0

package expr

import (
	"cmp"
	"errors"
	"math"
	"slices"
	"strconv"
	"time"

	"github.com/apache/arrow-go/v18/arrow"

	"github.com/nervix-go/nervix/host/expr/builtin"
	"github.com/nervix-go/nervix/host/expr/calendar"
	"github.com/nervix-go/nervix/host/expr/loop"
	"github.com/nervix-go/nervix/host/expr/scan"
	"github.com/nervix-go/nervix/host/expr/sqltime"
	"github.com/nervix-go/nervix/host/kernel/batch"
	"github.com/nervix-go/nervix/host/kernel/temporal"
	"github.com/nervix-go/nervix/host/kernel/types"
)

// In these signatures, a MOMENT is a DATE, DATETIME, WIDE_DATETIME or TIME.
func init() {
	registerSQL([]sqlKernel{
		{"sql_saturate(t MOMENT) DATETIME", timeFunc(saturateTime).kernel},
		{"sql_timestamp_text(t MOMENT, suffix STRING) STRING", timeFunc(timestampText).kernel},
	})
	for _, k := range []struct {
		signature string
		fn        timeFunc
	}{
		{"sql_add_interval(t WIDE_DATETIME, v INTERVAL) WIDE_DATETIME", addIntervalToTime},
		{"sql_add_interval(t WIDE_DATETIME, v TIME) WIDE_DATETIME", addIntervalToTime},
		{"sql_add_interval(t TIME, v INTERVAL) TIME", addIntervalToTime},
		{"sql_add_interval(t MOMENT, v INTERVAL) DATETIME", addIntervalToTime},
		{"sql_add_interval(t DATE, v TIME) DATETIME", addIntervalToTime},
		{"sql_add_interval(a INTERVAL, b INTERVAL) INTERVAL", func(r *timeRow) error {
			return r.setInterval(sqltime.Sum(r.interval(0), r.interval(1)))
		}},
		{"sql_add_days(d DATE, n I64) DATE", func(r *timeRow) error {
			days, err := sqltime.Multiply(sqltime.Day.Interval(), r.integer(1))
			return r.setTime(sqltime.Add(r.time(0), days), err)
		}},
		{"sql_subtract_times(a MOMENT, b MOMENT) INTERVAL", func(r *timeRow) error {
			return r.setInterval(sqltime.Subtract(r.time(0), r.time(1)), nil)
		}},
		{"sql_age(a MOMENT, b MOMENT) INTERVAL", func(r *timeRow) error {
			return r.setInterval(sqltime.Age(r.time(0), r.time(1)), nil)
		}},
		{"sql_multiply_interval(v INTERVAL, n I64) INTERVAL", func(r *timeRow) error {
			return r.setInterval(sqltime.Multiply(r.interval(0), r.integer(1)))
		}},
		{"sql_multiply_interval(v INTERVAL, x F64) INTERVAL", func(r *timeRow) error {
			return r.setInterval(sqltime.Scale(r.interval(0), r.float(1), 1))
		}},
		{"sql_divide_interval(v INTERVAL, x F64) INTERVAL", func(r *timeRow) error {
			if r.float(1) == 0 {
				return errors.New("division by zero")
			}
			return r.setInterval(sqltime.Scale(r.interval(0), 1, r.float(1)))
		}},
		{"sql_normalized_interval(v INTERVAL) INTERVAL", func(r *timeRow) error {
			return r.setInterval(sqltime.Normalize(r.interval(0)))
		}},

		{"sql_date_part(part STRING, t MOMENT) F64", timePart},
		{"sql_date_part(part STRING, t INTERVAL) F64", timePart},
		{"sql_extract(part STRING, t MOMENT) I64", timePart},
		{"sql_extract(part STRING, t INTERVAL) I64", timePart},
		{"sql_epoch(unit STRING, t MOMENT) I64", withTimeUnit(unitsSinceEpoch)},
		{"sql_epoch(unit STRING, t INTERVAL) I64", withTimeUnit(unitsSinceEpoch)},
		{"sql_date_trunc(unit STRING, t WIDE_DATETIME) WIDE_DATETIME", withTimeUnit(truncateWideTime)},
		{"sql_date_trunc(unit STRING, t MOMENT) DATETIME", withTimeUnit(truncateTime)},
		{"sql_date_trunc(unit STRING, t INTERVAL) INTERVAL", withTimeUnit(func(r *timeRow, unit sqltime.Part) error {
			return r.setInterval(sqltime.TruncInterval(unit, r.interval(1)), nil)
		})},
		{"sql_round_time(unit STRING, t MOMENT) DATETIME", withTimeUnit(func(r *timeRow, unit sqltime.Part) error {
			return r.setTime(sqltime.RoundAway(unit, r.time(1)), nil)
		})},
		{"sql_date_diff(unit STRING, a MOMENT, b MOMENT) I64", countUnits(sqltime.Boundaries)},
		{"sql_date_diff_tz(unit STRING, a MOMENT, b MOMENT) I64", countUnits(sqltime.InstantBoundaries)},
		{"sql_date_sub(unit STRING, a MOMENT, b MOMENT) I64", countUnits(sqltime.WholeUnits)},
		{"sql_date_sub_tz(unit STRING, a MOMENT, b MOMENT) I64", countUnits(sqltime.InstantWholeUnits)},
		{"sql_last_day(t MOMENT) DATE", func(r *timeRow) error { return r.setTime(sqltime.LastDay(r.time(0)), nil) }},
		{"sql_time_bucket(t MOMENT, width INTERVAL, offset INTERVAL) LIKE t", shiftedTimeBucket},
		{"sql_time_bucket(t MOMENT, width INTERVAL, origin MOMENT) LIKE t", func(r *timeRow) error {
			return r.setTime(sqltime.Bucket(r.interval(1), r.time(0), r.time(2)))
		}},
		{"sql_time_bucket(t MOMENT, width INTERVAL, zone STRING) DATETIME", func(r *timeRow) error {
			zone, unknown := r.zone(2)
			return cmp.Or(unknown, r.setTime(sqltime.ZonedBucket(r.interval(1), r.time(0), zone)))
		}},
		{"sql_window_bound(t MOMENT, step I64, shift I64, zone STRING) DATETIME", windowBound},
		{"sql_to_local(t WIDE_DATETIME, zone STRING) WIDE_DATETIME", wallTime},
		{"sql_to_local(t MOMENT, zone STRING) DATETIME", wallTime},
		{"sql_from_local(t WIDE_DATETIME, zone STRING) WIDE_DATETIME", instantOfWallTime},
		{"sql_from_local(t MOMENT, zone STRING) DATETIME", instantOfWallTime},

		{"sql_make_date(year I64, month I64, day I64) DATE", func(r *timeRow) error {
			return r.setTime(sqltime.MakeDate(r.integer(0), r.integer(1), r.integer(2)))
		}},
		{"sql_make_time(hour I64, minute I64, seconds F64) TIME", func(r *timeRow) error {
			return r.setClock(sqltime.MakeTime(r.integer(0), r.integer(1), r.float(2)))
		}},
		{"sql_to_timestamp(seconds F64) DATETIME", func(r *timeRow) error {
			micros := math.RoundToEven(r.float(0) * 1e6)
			if math.IsNaN(micros) || math.Abs(micros) >= 1<<63 {
				return errTimestampRange
			}
			return r.setTime(time.UnixMicro(int64(micros)), nil)
		}},
		{"sql_wide_from_micros(n I64) WIDE_DATETIME", func(r *timeRow) error {
			return r.setTime(time.UnixMicro(r.integer(0)), nil)
		}},
		{"sql_uuid_extract_timestamp(id STRING) DATETIME", uuidTimestamp},

		{"sql_strftime(t MOMENT, format STRING, zone STRING) STRING", withTimeFormat(func(r *timeRow) error {
			return r.setText(sqltime.Strftime(r.buffer(), r.time(0), r.text(1), r.text(2)))
		})},
		{"sql_time_to_char(t MOMENT, format STRING) STRING", withTimeFormat(func(r *timeRow) error {
			return r.setText(sqltime.ToChar(r.buffer(), r.time(0), r.text(1)), nil)
		})},
		{"sql_strptime(s STRING, format STRING, ...) DATETIME", parseWithFormats},
		{"sql_try_strptime(s STRING, format STRING, ...) DATETIME OPTIONAL", timeFunc(parseWithFormats).orNull},
		{"sql_timestamp(s STRING) DATETIME", timestampParser(sqltime.ParseLocal, true)},
		{"sql_timestamptz(s STRING) DATETIME", timestampParser(sqltime.ParseInstant, true)},
		{"sql_interval(s STRING) INTERVAL", parseInterval},
		{"sql_try_timestamp(s STRING) DATETIME OPTIONAL", timestampParser(sqltime.ParseLocal, false).orNull},
		{"sql_try_timestamptz(s STRING) DATETIME OPTIONAL", timestampParser(sqltime.ParseInstant, false).orNull},
		{"sql_try_interval(s STRING) INTERVAL OPTIONAL", tryInterval},
	} {
		registerSQL([]sqlKernel{{k.signature, k.fn.finiteKernel}})
	}
	registerSQL([]sqlKernel{
		{"sql_time_range(start DATETIME, stop DATETIME, step INTERVAL, inclusive BOOL) VEC<DATETIME>", newTimeRange},
	})
}

func addIntervalToTime(r *timeRow) error {
	return r.setTime(sqltime.Add(r.time(0), r.interval(1)), nil)
}

func saturateTime(r *timeRow) error { return r.setTime(time.Unix(0, sqltime.Saturate(r.time(0))), nil) }

func truncateTime(r *timeRow, unit sqltime.Part) error {
	return r.setTime(sqltime.Trunc(unit, r.time(1)), nil)
}

// truncateWideTime is truncateTime, but avoids the calendar for the units up to a day.
func truncateWideTime(r *timeRow, unit sqltime.Part) error {
	if unit < sqltime.Microsecond || unit > sqltime.Day {
		return truncateTime(r, unit)
	}
	nanos, _ := unit.Interval().Duration()
	_, excess := temporal.FloorDiv(r.integer(1), nanos/1000)
	return r.setInteger(r.integer(1)-excess, nil)
}

func wallTime(r *timeRow) error {
	zone, err := r.zone(1)
	return r.setTime(zone.Wall(r.time(0)), err)
}

func instantOfWallTime(r *timeRow) error {
	zone, err := r.zone(1)
	return r.setTime(zone.Instant(r.time(0)), err)
}

// timestampText appends the second argument to the text of a finite time.
func timestampText(r *timeRow) error {
	if r.is(0, types.WideDatetime) && !r.timestamp(0).Finite() {
		return r.setText(r.timestamp(0).Append(r.buffer()), nil)
	}
	return r.setText(append(sqltime.AppendTimestamp(r.buffer(), r.time(0)), r.text(1)...), nil)
}

// withTimeUnit passes the first argument as a unit that suits the type of the second.
func withTimeUnit(fn func(*timeRow, sqltime.Part) error) timeFunc {
	return func(r *timeRow) error {
		unit := r.part()
		if unit.Unit() == sqltime.NoPart || r.is(1, types.Time) && !unit.InTime() {
			return sqltime.ErrPart
		}
		return fn(r, unit)
	}
}

func countUnits(count func(unit sqltime.Part, a, b time.Time) (int64, error)) timeFunc {
	return withTimeUnit(func(r *timeRow, unit sqltime.Part) error { return r.setInteger(count(unit, r.time(1), r.time(2))) })
}

// withTimeFormat limits the second argument, a format, and with it the memory for one result.
func withTimeFormat(fn timeFunc) timeFunc {
	return func(r *timeRow) error {
		if len(r.text(1)) > 4<<10 || len(r.args) > 2 && len(r.text(2)) > sqltime.MaxExpansion {
			return errors.New("the format is longer than 4 KiB")
		}
		return fn(r)
	}
}

// partsWithoutZero are the parts that PostgreSQL counts as -1 before the year 1.
var partsWithoutZero = []sqltime.Part{sqltime.Year, sqltime.ISOYear, sqltime.Century, sqltime.Millennium}

func timePart(r *timeRow) error {
	var value float64
	switch part := r.part(); {
	case r.is(1, types.Interval) && part.InInterval(), r.is(1, types.Time) && part.InTime():
		value = part.OfInterval(r.interval(1))
	case r.is(1, types.Interval), r.is(1, types.Time), part == sqltime.NoPart:
		return sqltime.ErrPart
	default:
		value = part.Of(r.time(1))
		if value <= 0 && r.is(1, types.WideDatetime) && slices.Contains(partsWithoutZero, part) {
			value--
		}
	}
	if r.out.kind == types.I64 {
		return r.setInteger(int64(value), nil)
	}
	loop.View[float64](r.out.fixed)[r.index] = value
	return nil
}

// unitsSinceEpoch rounds a timestamp, but truncates a TIME or an INTERVAL.
func unitsSinceEpoch(r *timeRow, unit sqltime.Part) error {
	switch {
	case unit > sqltime.Second:
		return sqltime.ErrPart
	case r.is(1, types.Interval), r.is(1, types.Time):
		return r.setInteger(sqltime.Count(unit, r.interval(1)))
	case unit == sqltime.Microsecond:
		return r.setInteger(r.time(1).UnixMicro(), nil)
	}
	return r.setInteger(sqltime.WholeUnits(unit, time.Unix(0, 0), sqltime.RoundAway(unit, r.time(1))))
}

func shiftedTimeBucket(r *timeRow) error {
	width, offset := r.interval(1), r.interval(2)
	back, overflow := sqltime.Multiply(offset, -1)
	start, err := sqltime.Bucket(width, sqltime.Add(r.time(0), back), sqltime.BucketOrigin(width))
	return r.setTime(sqltime.Add(start, offset), cmp.Or(overflow, err))
}

// localStep caches the last call of windowBound, because the rows of a batch tend to share their window.
// The instants in [from, to) belong to the step that starts at the local time wall. All are in seconds.
type localStep struct {
	zone                 calendar.Zone
	step, wall, from, to int64
	shift, bound         int64
}

// windowBound rounds a local time down to a multiple of a step, and adds a shift. It returns the instant at
// which the clock reaches that time. The step and the shift are whole minutes, in nanoseconds.
func windowBound(r *timeRow) error {
	zone, err := r.zone(3)
	if err != nil {
		return err
	}
	at, step, shift := r.time(0).Unix(), r.integer(1)/1e9, r.integer(2)/1e9
	if step < 60 {
		return errors.New("the step is shorter than a minute")
	}
	last := &r.lastStep
	if zone != last.zone || step != last.step || at < last.from || at >= last.to {
		wall := zone.LastStep(at, step)
		*last = localStep{zone: zone, step: step, wall: wall, from: zone.Reach(wall), to: zone.Reach(wall + step)}
		last.bound = last.from
	}
	if shift != last.shift {
		last.shift, last.bound = shift, zone.Reach(last.wall+shift)
	}
	return r.setTime(time.Unix(last.bound, 0), nil)
}

// uuidTimestamp reads the milliseconds in the first 12 digits of a UUID in its canonical form.
func uuidTimestamp(r *timeRow) error {
	id := r.text(0)
	if len(id) != 36 || id[14] != '7' {
		return errors.New("the UUID is not of version 7")
	}
	millis, _ := strconv.ParseInt(string(id[:8])+string(id[9:13]), 16, 64)
	return r.setTime(time.UnixMilli(millis), nil)
}

// parseWithFormats reads the first argument with the first of the others that matches it.
func parseWithFormats(r *timeRow) error {
	t, err := sqltime.Strptime(r.text(0), r.text(1))
	for i := 2; i < len(r.args) && err != nil; i++ {
		t, err = sqltime.Strptime(r.text(0), r.text(i))
	}
	return r.setTime(t, err)
}

// timestampParser returns a cast from text. A lenient one also reads whatever a table's column accepts.
func timestampParser(parse func([]byte) (time.Time, error), lenient bool) timeFunc {
	return func(r *timeRow) error {
		t, err := parse(r.text(0))
		if err != nil && lenient {
			if ns, ok := scan.LenientDatetime(r.text(0)); ok {
				return r.setTime(time.Unix(0, ns), nil)
			}
		}
		return r.setTime(t, err)
	}
}

// parseInterval tries the strict spellings first, and then the lenient ones.
func parseInterval(r *timeRow) error {
	v, err := sqltime.ParseInterval(r.text(0), false)
	if err != nil {
		v, err = sqltime.ParseInterval(r.text(0), true)
	}
	return r.setInterval(v, err)
}

func newTimeRange(s site) node {
	s.factor, s.worstFactor = unknownFactor, types.MaxPayload
	return &call{site: s, work: func(f *frame) {
		r := &timeRow{frame: f, written: f.row()}
		offsets := make([]int32, f.out.n+1)
		var items []int64
		for r.index = range f.out.n {
			if f.wanted(r.index) {
				items = r.appendRange(items)
			}
			offsets[r.index+1] = int32(len(items))
		}
		all := column{kind: types.Datetime, n: len(items), fixed: loop.Raw(items)}
		f.finishLists([]arrow.ArrayData{all.data()}, batch.AppendSpan(nil, 0, 0, len(items)), offsets)
	}}
}

// appendRange appends the items of sql_time_range. Each step is added to the previous item.
func (r *timeRow) appendRange(items []int64) []int64 {
	stop, step := r.integer(1), r.interval(2)
	inclusive := bitAt(r.args[3].bits, r.args[3].at(r.index))
	months, days := int64(step.Months), int64(step.Days)
	if min(months, days, step.Nanoseconds) < 0 && max(months, days, step.Nanoseconds) > 0 {
		r.fail(errors.New("the step has both positive and negative parts"))
		return items
	}
	first, direction := len(items), step.Compare(temporal.Interval{})
	for t, ok := r.integer(0), direction != 0; ok; t, ok = step.AddTo(t) {
		if cmp.Compare(stop, t) != direction && (t != stop || !inclusive) {
			break
		}
		if 8*len(items) >= min(r.limit, 8*first+types.MaxPayload) {
			r.reject(r.index, builtin.NoRoom)
			return items[:first]
		}
		r.run.produce(8)
		items = append(items, t)
	}
	return items
}
