// SPDX-License-Identifier: Apache-2.0

package temporal

import (
	"math"
	"time"
)

// A Timestamp is the value of a WIDE_DATETIME: a number of microseconds since 1970-01-01 in UTC, or one
// of the two infinities. Timestamps are ordered like their numbers.
//
// The range is a year longer than that of DATE at both ends, so that the first and the last day
// exist in every time zone. The year 0 is what PostgreSQL calls 1 BC.
type Timestamp int64

// The infinities, and the finite range from 0000-01-01 to the end of 10000-12-31.
const (
	MinusInfinity Timestamp = math.MinInt64
	MinTimestamp            = Timestamp(MinDate-366) * MicrosPerDay
	MaxTimestamp            = Timestamp(MaxDate+367)*MicrosPerDay - 1
	Infinity      Timestamp = math.MaxInt64
)

// JoinTimestamp returns the time that is nanos after the start of a day, which is counted from 1970-01-01.
// nanos must be within that day, and is rounded down. ok is false if the day is out of range.
func JoinTimestamp(days, nanos int64) (t Timestamp, ok bool) {
	ok = days >= int64(MinTimestamp/MicrosPerDay) && days <= int64(MaxTimestamp/MicrosPerDay)
	return Timestamp(days*MicrosPerDay + nanos/1000), ok
}

// Finite reports whether t is neither of the infinities.
func (t Timestamp) Finite() bool { return t != Infinity && t != MinusInfinity }

// Split returns the date of t in UTC and the nanoseconds since midnight. The date of an infinity is
// far outside the range of DATE.
func (t Timestamp) Split() (d Date, nanos int64) {
	days, micros := FloorDiv(int64(t), MicrosPerDay)
	return Date(days), micros * 1000
}

// Time returns t in UTC. An infinity becomes a time that is beyond all finite ones.
func (t Timestamp) Time() time.Time { return time.UnixMicro(int64(t)).UTC() }

// Append appends t in the form 2026-03-01 15:04:05.25, or as infinity or -infinity.
func (t Timestamp) Append(dst []byte) []byte {
	switch t {
	case Infinity:
		return append(dst, "infinity"...)
	case MinusInfinity:
		return append(dst, "-infinity"...)
	}
	day, nanos := t.Split()
	return AppendClock(append(day.Append(dst), ' '), uint64(nanos))
}
