// SPDX-License-Identifier: Apache-2.0

package capture

import (
	"bytes"
	"fmt"

	"github.com/nervix-go/nervix/plugins/descriptor"
)

// CheckValues returns why a SQL table cannot hold a tuple, or "". The host's decoder would reject most of
// these values too, but could name neither the table nor the remedy. In a nullable column they
// are no problem: the decoder makes them null and counts them. warn gets a notice for the first
// value of a column that is not copied exactly. source names the table.
func CheckValues(source string, columns []Column, op int, tuple []Field, warn func(*Notice)) (problem string) {
	for i := range columns {
		c := &columns[i]
		if tuple == nil || op > descriptor.OpRead && !c.Key {
			continue
		}
		text := tuple[c.Index].Text
		if len(text) == 0 {
			if c.Required && tuple[c.Index].Kind == Oversized {
				return fmt.Sprintf("exceeds the payload limit in column %s of %s", c.Name, source)
			}
			continue
		}
		if !c.Required && !c.DateKey && !c.List && c.Scale == nil {
			continue
		}
		rounded := c.Scale != nil && exceedsScale(text, *c.Scale)
		switch {
		case c.Required && c.Form == descriptor.FormTime && !c.List && text[0] != '"' && !c.holdsTime(text):
			problem = "a time outside the years 1678 to 2261"
			if c.AllYears {
				problem = "a date outside the years 1 to 9999"
			}
		case c.Required && c.Scale != nil && bytes.ContainsAny(text, "aI"):
			problem = "NaN or an infinity"
		case c.DateKey && !c.warned && hasTimeOfDay(text):
			c.warned = true
			reason := "column " + c.Name + " of " + source + " has a time of day, " +
				"so the rows of one day replace each other; declare it as TIMESTAMP"
			warn(&Notice{Gap: reason})
		case rounded && c.Key:
			problem = "more decimals than the key declares"
		case rounded:
			c.warnOnce(warn, source, "some have more decimals than are declared, and are rounded; declare a greater scale")
		case c.List && text[0] == '[' && text[len(text)-1] == '}':
			c.warnOnce(warn, source, "some arrays do not start at index 1, and lose their bounds; declare VARCHAR to keep them")
		}
		if problem != "" {
			return fmt.Sprintf("has %s in column %s of %s; declare the column as VARCHAR", problem, c.Name, source)
		}
	}
	return ""
}

// warnOnce reports values of a column that are not copied exactly.
func (c *Column) warnOnce(warn func(*Notice), source, reason string) {
	if !c.warned {
		c.warned = true
		name := descriptor.InexactColumn(source, c.Name)
		warn(&Notice{Unread: map[string]string{name: reason}})
	}
}

// holdsTime reports whether a date or timestamp in ISO style fits the column.
func (c *Column) holdsTime(text []byte) bool {
	if bytes.HasSuffix(text, []byte("infinity")) {
		return c.Infinities
	}
	year, _, _ := bytes.Cut(text, []byte("-"))
	return len(year) == 4 && (c.AllYears || string(year) >= "1678" && string(year) <= "2261") && text[len(text)-1] != 'C'
}

// hasTimeOfDay reports whether a date or timestamp in ISO style and UTC is later than midnight.
func hasTimeOfDay(text []byte) bool {
	_, clock, _ := bytes.Cut(text, []byte(" "))
	return bytes.ContainsAny(clock, "123456789")
}

// exceedsScale reports whether a number, or one in an array, has a nonzero digit after so many decimals.
func exceedsScale(text []byte, scale int) bool {
	if point := bytes.IndexByte(text, '.'); point < 0 || len(text)-point-1 <= scale {
		return false
	}
	decimals := -1 // outside a fraction
	for _, c := range text {
		switch {
		case c == '.':
			decimals = 0
		case c < '0' || c > '9' || decimals < 0:
			decimals = -1
		case decimals >= scale && c != '0':
			return true
		default:
			decimals++
		}
	}
	return false
}
