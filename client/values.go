// SPDX-License-Identifier: Apache-2.0

package client

import (
	"encoding/json"
	"errors"
	"math"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/nervix-go/nervix/host/kernel/temporal"
	"github.com/nervix-go/nervix/host/kernel/types"
)

// typedValue is an argument whose SQL type has no counterpart in JSON.
type typedValue interface {
	json.Marshaler
	sqlType() types.Scalar
}

// Decimal is an exact number as an argument, written like "-12.50".
type Decimal string

var decimalPattern = regexp.MustCompile(`^-?(0|[1-9][0-9]*)(\.[0-9]+)?$`)

// MarshalJSON returns the digits as a JSON number.
func (d Decimal) MarshalJSON() ([]byte, error) {
	if !decimalPattern.MatchString(string(d)) {
		return nil, errors.New("it is not a decimal number such as -12.50")
	}
	return []byte(d), nil
}

// Double is a DOUBLE as an argument. Unlike a float64, it does not become an integer or a DECIMAL.
type Double float64

// MarshalJSON returns a number with a fraction or an exponent, or a string for NaN and the infinities.
func (d Double) MarshalJSON() ([]byte, error) {
	switch f := float64(d); {
	case math.IsNaN(f):
		return []byte(`"NaN"`), nil
	case math.IsInf(f, 1):
		return []byte(`"Infinity"`), nil
	case math.IsInf(f, -1):
		return []byte(`"-Infinity"`), nil
	}
	text := strconv.FormatFloat(float64(d), 'g', -1, 64)
	if !strings.ContainsAny(text, ".e") {
		text += ".0"
	}
	return []byte(text), nil
}

// Date is a DATE as an argument, from 0001-01-01 to 9999-12-31.
type Date struct {
	Year  int
	Month time.Month
	Day   int
}

// MarshalJSON returns a string such as "2026-03-01".
func (d Date) MarshalJSON() ([]byte, error) {
	date, ok := temporal.MakeDate(int64(d.Year), int64(d.Month), int64(d.Day))
	if !ok {
		return nil, errors.New("it is not a day from 0001-01-01 to 9999-12-31")
	}
	return json.Marshal(string(date.Append(nil)))
}

// TimeOfDay is a TIME as an argument: the time since midnight in whole microseconds, up to 24 hours.
type TimeOfDay time.Duration

// MarshalJSON returns a string such as "15:04:05.25".
func (t TimeOfDay) MarshalJSON() ([]byte, error) {
	since := time.Duration(t)
	if since < 0 || since > 24*time.Hour || since%time.Microsecond != 0 {
		return nil, errors.New("it is not a time from 00:00 to 24:00 in whole microseconds")
	}
	return json.Marshal(string(temporal.Time(since.Microseconds()).Append(nil)))
}

// Interval is an INTERVAL as an argument. Each part has its own sign.
type Interval struct {
	Months, Days int32
	Nanoseconds  int64
}

// MarshalJSON returns a string such as "1 month -3 days 04:05:06.7".
func (v Interval) MarshalJSON() ([]byte, error) {
	return json.Marshal(string(temporal.Interval(v).Append(nil)))
}

func (Decimal) sqlType() types.Scalar   { return types.Decimal }
func (Double) sqlType() types.Scalar    { return types.F64 }
func (Date) sqlType() types.Scalar      { return types.Date }
func (TimeOfDay) sqlType() types.Scalar { return types.Time }
func (Interval) sqlType() types.Scalar  { return types.Interval }
