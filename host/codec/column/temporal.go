// SPDX-License-Identifier: Apache-2.0

package column

import (
	"github.com/apache/arrow-go/v18/arrow"

	"github.com/nervix-go/nervix/host/expr/sqltime"
	"github.com/nervix-go/nervix/host/kernel/batch"
	"github.com/nervix-go/nervix/host/kernel/temporal"
	"github.com/nervix-go/nervix/host/kernel/types"
)

// ParseTemporal appends a value of a Temporal type. If the text is none, problem continues the sentence
// "field x ...", and the caller must Truncate the row.
func (b *Builder) ParseTemporal(text []byte) (problem string) {
	switch b.scalar {
	case types.Date:
		day, ok := ParseDate(text)
		b.AppendInt(int64(day))
		if !ok {
			return NotADate
		}
	case types.Time:
		t, err := sqltime.ParseTime(text)
		b.AppendInt(int64(t))
		if err != nil {
			return "is not a time of day such as 09:30:00"
		}
	case types.WideDatetime:
		t, err := sqltime.ParseTimestamp(text, sqltime.ParseFieldInstant)
		b.AppendInt(int64(t))
		if err != nil {
			return "is not a time such as 2026-03-01 09:30:00 in the years 1 to 9999"
		}
	default: // an INTERVAL
		v, err := sqltime.ParseInterval(text, true)
		var value [temporal.IntervalSize]byte
		v.Put(value[:])
		b.AppendBytes(value[:])
		if err != nil {
			return "is not an interval such as 1 day 02:30:00"
		}
	}
	return ""
}

// NotADate follows the name of a field whose value ParseDate rejects.
const NotADate = "is not a date such as 2026-03-01 in the years 1 to 9999"

// ParseDate is sqltime.ParseFieldDate for the range of a DATE.
func ParseDate(text []byte) (day temporal.Date, ok bool) {
	t, err := sqltime.ParseFieldDate(text)
	day, ok = sqltime.ToDate(t)
	return day, ok && err == nil
}

// AppendQuotedTemporal appends a value of a Temporal type in double quotes. A DATE is
// written as its midnight unless dates is set.
func AppendQuotedTemporal(dst []byte, values arrow.Array, row int, dates bool) []byte {
	if dates {
		return batch.DateStyle.AppendValue(dst, values, row)
	}
	return batch.CodecStyle.AppendValue(dst, values, row)
}
