// SPDX-License-Identifier: Apache-2.0

package scaffold

import (
	"fmt"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/codec/binding"
	"github.com/nervix-go/nervix/host/codec/timeformat"
)

const (
	datePart      = `([0-9]{1,4}|(?i:jan|feb|mar|apr|may|jun|jul|aug|sep|oct|nov|dec)[A-Za-z]{0,6})`
	dateSeparator = `([-/. 年月]|[.,년월] )`
)

var (
	// datePattern captures a weekday, three parts with the two separators between them, what ends the
	// date, and a time of day.
	datePattern = lazyRegexp(`^(?:((?:Mon|Tue|Wed|Thu|Fri|Sat|Sun)[a-z]*), )?` +
		datePart + dateSeparator + datePart + dateSeparator + `([0-9]{1,2}|[0-9]{4})([.日일]?(?:,? |[T:]|$))([0-9]{1,2}:.*)?$`)

	// dateOrders has the orders of day, month and year.
	dateOrders = []string{"dmy", "mdy", "ymd"}
	clocks     = []string{"%-H:%M", "%-H:%M:%S", "%-H:%M:%S.%f", "%-I:%M %p", "%-I:%M:%S %p", "%-I:%M%p"}
	zones      = []string{"", "%z", " %z", "%:z", " %:z", " UTC", " GMT"}
)

// isoFormat stands for the values that a cast reads.
const isoFormat = "ISO"

// dateConversions returns a way to read the column as times for each order of day and month.
func (s *spellings) dateConversions(column string) (all []conversion) {
	examples := s.examples()
	for _, order := range dateOrders {
		var c conversion
		var formats []string
		for _, one := range examples {
			format := dateFormatOf(one.example, order)
			if format == "" {
				continue
			}
			c.covered += one.count
			if !slices.Contains(formats, format) {
				formats = append(formats, format)
			}
		}
		// 30/01/26 could have its year first, but that is usual only with hyphens.
		joined := strings.Join(formats, " ")
		if order == "ymd" && !strings.Contains(joined, "%y-") && c.covered <= max(all[0].covered, all[1].covered) {
			continue
		}
		switch {
		case len(formats) > 1:
			c.reason = "its dates have several formats"
		case strings.Contains(joined, "%y"):
			c.reason = "its dates have two-digit years (%y reads them as 1969 to 2068)"
		default:
			c.reason = "not all of its values are ISO dates"
		}
		c.expression = parseExpression(column, formats, len(formats) == 1 && s.readsAll(c.covered))
		all = append(all, c)
	}
	return all
}

// parseExpression returns SQL that reads a column with the first of the formats that fits.
func parseExpression(column string, formats []string, strict bool) string {
	var calls []string
	for _, format := range formats {
		switch {
		case format == isoFormat:
			calls = append(calls, fmt.Sprintf("TRY_CAST(%s AS TIMESTAMP)", column))
		case strict:
			calls = append(calls, fmt.Sprintf("strptime(%s, '%s')", column, format))
		default:
			calls = append(calls, fmt.Sprintf("try_strptime(%s, '%s')", column, format))
		}
	}
	if len(calls) == 1 {
		return calls[0]
	}
	return "coalesce(" + strings.Join(calls, ", ") + ")"
}

// dateFormatOf returns the format of strptime that reads text, or "". order applies unless the
// spelling implies one.
func dateFormatOf(text, order string) string {
	m := datePattern().FindStringSubmatch(text)
	if m == nil {
		return ""
	}
	if isISOTime([]byte(text)) {
		return isoFormat
	}
	weekday, clock := m[1], m[8]
	parts, separators := []string{m[2], m[4], m[6]}, []string{m[3], m[5], m[7]}
	isName := func(part string) bool { return part[0] > '9' }
	switch {
	case isName(parts[0]):
		order = "mdy"
	case len(parts[0]) == 4, separators[0] == "年":
		order = "ymd"
	case isName(parts[1]), separators[0][0] == '.':
		order = "dmy"
	}
	// choose returns the directive for a short or a full name, or for a short or a full year.
	choose := func(part, short, full string) string {
		if len(part) > 3 {
			return full
		}
		return short
	}
	date := ""
	if weekday != "" {
		date = choose(weekday, "%a, ", "%A, ")
	}
	for i, part := range parts {
		switch {
		case isName(part):
			date += choose(part, "%b", "%B")
		case order[i] == 'y':
			date += choose(part, "%y", "%Y")
		default:
			date += "%-" + order[i:i+1]
		}
		date += separators[i]
	}
	if clock == "" {
		return checkedFormat(date, text)
	}
	for _, zone := range zones {
		for _, clock := range clocks {
			if format := checkedFormat(date+clock+zone, text); format != "" {
				return format
			}
		}
	}
	return ""
}

// checkedFormat returns the SQL form of a codec's format if that reads text, and otherwise "".
func checkedFormat(format, text string) string {
	compiled, err := timeformat.Compile(binding.Time{Format: format})
	if err != nil {
		return ""
	}
	if _, _, problem := compiled.Parse([]byte(text)); problem != "" {
		return ""
	}
	return strings.ReplaceAll(format, "%-", "%") // strptime never requires leading zeros
}
