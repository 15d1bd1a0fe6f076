// SPDX-License-Identifier: Apache-2.0

package scaffold

import (
	"bytes"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/codec/binding"
	"github.com/nervix-go/nervix/host/codec/timeformat"
	"github.com/nervix-go/nervix/host/kernel/vtime"
)

// column summarizes the values of a CSV column. Every value is text, so it keeps the readings that
// all values so far permit.
type column struct {
	values, nulls int
	quotedEmpty   bool // some value is "", which is null unless the column is a STRING

	// numberLike counts the first values that look like a quantity, up to probedValues of them.
	numberLike int

	notBool, notRFC3339, notNumber bool
	numbers                        shape
	// point is the decimal separator of the numbers, or 0. certain reports that it cannot separate
	// thousands instead.
	point   byte
	certain bool
	dates   []dateFormat

	cleaning cleaning

	// Only addForSQL sets these.
	isoTimes  int  // how many of the first values a cast reads as times
	padded    int  // how many values had spaces around them
	notSerial bool // some value is not the day number that a spreadsheet has for a recent date
	spellings spellings
}

const probedValues = 100

// quantity matches a number with any sign, separators and currency, but without a leading zero.
var quantity = lazyRegexp(`^[\s(\-\x{2212}\p{Sc}]*(?:0|[1-9][0-9]*)(?:[.,' \x{a0}\x{202f}][0-9]{3})*` +
	`(?:[.,][0-9]+)?[\s\x{a0})%\-\p{Sc}]*$`)

type dateFormat struct {
	text   string
	format *timeformat.Format
}

func (c *column) add(value []byte) {
	if len(value) == 0 {
		if c.quotedEmpty = c.quotedEmpty || value != nil; value == nil {
			c.nulls++
		}
		return
	}
	if c.values++; c.values == 1 {
		for _, text := range timeformat.Guess(value) {
			format, _ := timeformat.Compile(binding.Time{Format: text}) // Guess returns valid formats
			c.dates = append(c.dates, dateFormat{text, format})
		}
	}
	c.notBool = c.notBool || !bytes.EqualFold(value, []byte("true")) && !bytes.EqualFold(value, []byte("false"))
	c.notNumber = c.notNumber || !c.addNumber(value)
	if c.values <= probedValues && quantity().Match(value) {
		c.numberLike++
	}
	if !c.notRFC3339 {
		_, flaw := vtime.Parse(value)
		c.notRFC3339 = flaw != vtime.Sound
		c.numbers.zoned = c.numbers.zoned || !bytes.HasSuffix(value, []byte("Z")) && !bytes.HasSuffix(value, []byte("00:00"))
	}
	c.dates = slices.DeleteFunc(c.dates, func(d dateFormat) bool {
		_, _, problem := d.format.Parse(value)
		return problem != ""
	})
}

// addNumber reports whether value is a number. A leading zero or plus sign, as in a postal code or a
// telephone number, would be lost in one.
func (c *column) addNumber(value []byte) bool {
	rest := bytes.TrimPrefix(value, []byte{'-'})
	digits := func() (n int) {
		for ; len(rest) > 0 && rest[0]-'0' <= 9; rest = rest[1:] {
			n++
		}
		return n
	}
	zero := bytes.HasPrefix(rest, []byte{'0'})
	whole := digits()
	if whole == 0 || zero && whole > 1 {
		return false
	}
	plain := len(rest) == 0
	if !plain && (rest[0] == '.' || rest[0] == ',') {
		point := rest[0]
		rest = rest[1:]
		fraction := digits()
		if fraction == 0 || c.point != 0 && c.point != point {
			return false
		}
		c.point, c.certain = point, c.certain || fraction != 3 || whole > 3 || zero
	}
	// An exponent needs a sign or a fraction before it, so that a code such as 12E3 stays text.
	if len(rest) > 1 && rest[0]|0x20 == 'e' && (c.point != 0 || rest[1] == '+' || rest[1] == '-') {
		if rest = rest[1:]; rest[0] == '+' || rest[0] == '-' {
			rest = rest[1:]
		}
		if digits() == 0 {
			return false
		}
	}
	if len(rest) > 0 {
		return false
	}
	c.numbers.addNumber(strings.Replace(string(value), ",", ".", 1))
	c.numbers.notI64, c.numbers.notU64 = c.numbers.notI64 || !plain, c.numbers.notU64 || !plain
	return true
}

// numeric reports whether the values are numbers that some type holds exactly.
func (c *column) numeric() bool {
	return c.values > 0 && !c.notNumber && (!c.numbers.notI64 || !c.numbers.notU64 || !c.numbers.notF64)
}

// date returns the format of the values, or "". other is set if the order of day and month is open.
func (c *column) date() (format, other string) {
	if len(c.dates) == 0 || !c.notRFC3339 {
		return "", ""
	}
	format = c.dates[0].text
	swapped := timeformat.SwapDayMonth(format)
	if swapped != format && slices.ContainsFunc(c.dates, func(d dateFormat) bool { return d.text == swapped }) {
		other = swapped
	}
	return format, other
}
