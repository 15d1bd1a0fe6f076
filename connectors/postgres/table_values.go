// SPDX-License-Identifier: Apache-2.0

package postgres

import (
	"bytes"
	"fmt"

	"github.com/nervix-go/nervix/connectors/postgres/pgoutput"
	"github.com/nervix-go/nervix/plugins/descriptor/bundled"
)

// checkValues returns why a SQL table cannot hold a tuple, or "". The host's decoder would reject most of
// these values too, but could name neither the table nor the remedy. In a nullable column they
// are no problem: the decoder makes them null and counts them.
func (s *snapshots) checkValues(l *tupleLayout, op int, tuple []pgoutput.Field) (problem string) {
	for i := range l.columns {
		c := &l.columns[i]
		if tuple == nil || op > bundled.OpRead && !c.Key {
			continue
		}
		text := tuple[c.index].Text
		if len(text) == 0 {
			if c.Required && tuple[c.index].Kind == pgoutput.Oversized {
				return fmt.Sprintf("exceeds the payload limit in column %s of %s", c.Name, l.table.Source)
			}
			continue
		}
		rounded := c.Scale != nil && exceedsScale(text, *c.Scale)
		switch {
		case c.Required && c.Form == bundled.FormTime && !c.List && text[0] != '"' && !isSupportedTime(text, c.AllYears):
			problem = "a time outside the years 1678 to 2261"
			if c.AllYears {
				problem = "a date outside the years 1 to 9999"
			}
		case c.Required && c.Scale != nil && bytes.ContainsAny(text, "aI"):
			problem = "NaN or an infinity"
		case c.DateKey && !c.warned && hasTimeOfDay(text):
			c.warned = true
			reason := "column " + c.Name + " of " + l.table.Source + " has a time of day, " +
				"so the rows of one day replace each other; declare it as TIMESTAMP"
			s.warnings = append(s.warnings, &notice{gap: s.numberedGap(l.table, reason)})
		case rounded && c.Key:
			problem = "more decimals than the key declares"
		case rounded:
			s.warnOnce(l, c, "some have more decimals than are declared, and are rounded; declare a greater scale")
		case c.List && text[0] == '[' && text[len(text)-1] == '}':
			s.warnOnce(l, c, "some arrays do not start at index 1, and lose their bounds; declare VARCHAR to keep them")
		}
		if problem != "" {
			return fmt.Sprintf("has %s in column %s of %s; declare the column as VARCHAR", problem, c.Name, l.table.Source)
		}
	}
	return ""
}

// warnOnce makes the next step report values of a column that are not copied exactly.
func (s *snapshots) warnOnce(l *tupleLayout, c *layoutColumn, reason string) {
	if !c.warned {
		c.warned = true
		name := "exact values of column " + c.Name + " of " + l.table.Source
		s.warnings = append(s.warnings, &notice{unread: map[string]string{name: reason}})
	}
}

// isSupportedTime reports whether a date or timestamp in ISO style fits a DATETIME.
func isSupportedTime(text []byte, allYears bool) bool {
	year, _, _ := bytes.Cut(text, []byte("-"))
	return len(year) == 4 && (allYears || string(year) >= "1678" && string(year) <= "2261") && text[len(text)-1] != 'C'
}

// hasTimeOfDay reports whether a date or timestamp in ISO style and UTC is later than midnight.
func hasTimeOfDay(text []byte) bool {
	_, clock, _ := bytes.Cut(text, []byte(" "))
	return bytes.ContainsAny(clock, "123456789")
}

// exceedsScale reports whether a number, or one in an array, has a nonzero digit after so many decimals.
func exceedsScale(text []byte, scale int) bool {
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

// numericLimits returns the precision and scale of a numeric column or array, or zeros if it has none.
func (c sourceColumn) numericLimits() (precision, scale int) {
	const oidNumericArray, header = 1231, 4
	if c.BaseType != oidNumeric && c.BaseType != oidNumericArray || c.TypeModifier < header {
		return 0, 0
	}
	packed := c.TypeModifier - header
	return packed >> 16, (packed&0x7ff ^ 0x400) - 0x400 // the scale has 11 bits with a sign
}

// columnUse records which source columns a SQL table reads, to tell a renamed one from a dropped one.
type columnUse struct {
	// Read has a bit for each of the first 256 column numbers. Missing counts the declared columns not found.
	Read    [4]uint64 `json:"read"`
	Missing int       `json:"missing,omitempty"`
}

func (u *columnUse) add(number int) {
	if number/64 < len(u.Read) {
		u.Read[number/64] |= 1 << (number % 64)
	}
}

func (u *columnUse) has(number int) bool {
	return number/64 < len(u.Read) && u.Read[number/64]>>(number%64)&1 != 0
}

// checkRenames rejects a table in which a declared column has another name now. Going on would replace its
// values in every copy with null.
func (p *tablePlan) checkRenames(before columnUse) (problem string) {
	for _, c := range p.Columns {
		if p.use.Missing > before.Missing && before.has(c.Number) && !p.use.has(c.Number) {
			return fmt.Sprintf("has a column that was renamed to %s; use that name in CREATE TABLE too, or rename it back",
				quote(string(c.UTF8Name)))
		}
	}
	return ""
}
