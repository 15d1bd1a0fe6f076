// SPDX-License-Identifier: Apache-2.0

package sqltime

import (
	"math"
	"testing"
	"time"

	"github.com/nervix-go/nervix/host/kernel/temporal"
)

// Package test/sql/functions compares most of this package with DuckDB. These tests cover what DuckDB lacks.

func TestToChar(t *testing.T) {
	at := time.Date(2021, 1, 3, 14, 5, 9, 12_345_000, time.UTC)
	for format, want := range map[string]string{
		"YYYY-MM-DD HH24:MI:SS.US": "2021-01-03 14:05:09.012345",
		"yyyy/mm/dd hh12 am A.M.":  "2021/01/03 02 pm P.M.",
		"Month|MON|day|Dy|RM|":     "January  |JAN|sunday   |Sun|I   |",
		"FMMonth FMDDth, Y,YYY":    "January 3rd, 2,021",
		`IYYY-"W"IW-ID IDDD`:       "2020-W53-7 371",
		`"Q"Q WW W D DDD CC J`:     "Q1 01 1 1 003 21 2459218",
		`SSSS FMMS FF2 TZ OF \"é`:  `50709 012 01 UTC +00 "é`,
	} {
		if got := string(ToChar(nil, at, []byte(format))); got != want {
			t.Errorf("%s gives %q, want %q", format, got, want)
		}
	}
}

func TestExtendedIntervals(t *testing.T) {
	for text, want := range map[string]string{
		"-1 years -2 mons +3 days -04:05:06": "-1 year -2 months 3 days -04:05:06",
		"P1Y2M3DT4H5M6.5S":                   "1 year 2 months 3 days 04:05:06.5",
		".5 days, 7 ns":                      "12:00:00.000000007",
	} {
		v, err := ParseInterval([]byte(text), true)
		if got := string(v.Append(nil)); err != nil || got != want {
			t.Errorf("%s gives %q, %v; want %q", text, got, err, want)
		}
	}
}

func TestMultiplyChecksEachPart(t *testing.T) {
	for _, v := range []temporal.Interval{{Months: 1 << 30}, {Days: 1 << 30}, {Nanoseconds: 1 << 62}} {
		if got, err := Multiply(v, 2); err == nil {
			t.Errorf("twice %+v is %+v, want an overflow", v, got)
		}
	}
}

func TestTruncIntervalKeepsLargerParts(t *testing.T) {
	got := TruncInterval(Week, temporal.Interval{Months: 14, Days: 10, Nanoseconds: 5})
	if want := (temporal.Interval{Months: 14, Days: 7}); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

func TestSaturateKeepsTheOrder(t *testing.T) {
	ascending := []time.Time{
		date(-infiniteYear, 1, 1), date(1, 1, 1), date(1, 1, 1).Add(1), date(1677, 9, 21), date(1677, 9, 22),
		date(2262, 4, 11), date(2262, 4, 12), date(9999, 12, 31), date(9999, 12, 31).Add(1), date(infiniteYear, 1, 1),
	}
	for i, later := range ascending[1:] {
		if Saturate(ascending[i]) >= Saturate(later) {
			t.Errorf("%v is not before %v", ascending[i], later)
		}
	}
}

func FuzzIntervalText(f *testing.F) {
	f.Add(int32(math.MinInt32), int32(math.MaxInt32), int64(math.MinInt64))
	f.Add(int32(13), int32(-1), int64(math.MaxInt64))
	f.Add(int32(0), int32(0), int64(-1))
	f.Fuzz(func(t *testing.T, months, days int32, nanos int64) {
		v := temporal.Interval{Months: months, Days: days, Nanoseconds: nanos}
		if back, err := ParseInterval(v.Append(nil), true); err != nil || back != v {
			t.Errorf("%s is read as %v, %v", v.Append(nil), back, err)
		}
	})
}

func FuzzParse(f *testing.F) {
	f.Add([]byte("2026-03-01 09:30:00.5+01:00"), []byte("%c.%f%z"))
	f.Add([]byte("2026 09 7 Europe/Berlin"), []byte("%G %V %u %Z"))
	f.Add([]byte("@ 1.5 days -1:02"), []byte(`FMDay "x" Jth %`))
	f.Fuzz(func(t *testing.T, text, format []byte) {
		_, _ = ParseInterval(text, len(format)%2 == 0)
		_, _ = Strptime(text, format)
		if clock, err := ParseTime(text); err == nil && (clock < 0 || clock > temporal.MicrosPerDay) {
			t.Errorf("%q is the time %d", text, clock)
		}
		at, err := ParseInstant(text)
		if _, inRange := ToDate(at); err != nil || !inRange {
			return
		}
		if back, err := ParseLocal(AppendTimestamp(nil, at)); err != nil || !back.Equal(at) {
			t.Errorf("%v is read as %v, %v", at, back, err)
		}
		formatted, _ := Strftime(nil, at, format, nil)
		if max(len(formatted), len(ToChar(nil, at, format))) > MaxExpansion*len(format) {
			t.Errorf("%q expands too much", format)
		}
	})
}
