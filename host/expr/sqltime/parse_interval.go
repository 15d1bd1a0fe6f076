// SPDX-License-Identifier: Apache-2.0

package sqltime

import (
	"bytes"
	"math"
	"strconv"
	"time"
	"unicode/utf8"

	"github.com/nervix-go/nervix/host/kernel/temporal"
)

const errNotInterval SyntaxError = "the text is not an interval such as 1 day 02:30:00"

// ParseInterval reads a text such as `1 year 2.5 days ago`, `90s` or `-3 days 04:05:06`. A lone number
// counts seconds.
//
// If extended is set, it also reads what DuckDB does not: nanoseconds, plus signs, commas, and ISO 8601
// as in P1Y2DT3H.
func ParseInterval(text []byte, extended bool) (sum temporal.Interval, err error) {
	p := intervalParser{scanner: bytes.TrimSpace(text), extended: extended}
	p.skip('@')
	p.iso = extended && p.skip('P')
	for ; err == nil && (!p.atEnd() || p.terms == 0); p.terms++ {
		if p.terms > 0 && bytes.EqualFold(p.scanner, []byte("ago")) {
			return Multiply(sum, -1)
		}
		var term temporal.Interval
		term, err = p.term()
		if err == nil {
			sum, err = Sum(sum, term)
		}
	}
	return sum, err
}

type intervalParser struct {
	scanner
	extended bool
	// iso is set after the P of ISO 8601, and isoTime after its T.
	iso, isoTime bool
	terms        int
}

// term reads a number with its unit, or a time such as 04:05:06.
func (p *intervalParser) term() (v temporal.Interval, err error) {
	if p.iso && p.skip('T') {
		p.isoTime = true
	}
	sign := int64(1)
	if p.skip('-') {
		sign = -1
	} else if p.extended {
		p.skip('+')
	}
	whole, digits := p.number(18)
	var rest temporal.Interval
	unit := Hour
	switch {
	case isDigit(p.peek()):
		return v, ErrRange
	case digits > 0 && p.skip(':'):
		clock := p.scanner
		d, ok := p.minutesAndSeconds()
		if !p.extended && bytes.Contains(clock[:len(clock)-len(p.scanner)], []byte(":")) {
			p.scanner = nil // DuckDB ignores whatever follows the seconds
		}
		if !ok || !p.atEnd() {
			return v, errNotInterval
		}
		if !p.extended {
			d = d.Truncate(time.Microsecond)
		}
		rest.Nanoseconds = int64(d)
	default:
		var fraction float64
		if p.skip('.') {
			fraction, _ = strconv.ParseFloat("0."+string(p.span(isDigit)), 64)
		}
		unit = p.unit()
		if !unit.IsUnit() || digits == 0 && (fraction == 0 || !p.extended) {
			return v, errNotInterval
		}
		rest = fractionOf(unit, fraction)
	}
	v, err = Multiply(unit.Interval(), sign*int64(whole))
	if err != nil {
		return v, err
	}
	rest, _ = Multiply(rest, sign) // it is at most one unit
	return Sum(v, rest)
}

// unit reads the unit after a number, or returns NoPart.
func (p *intervalParser) unit() Part {
	if p.atEnd() {
		if p.terms == 0 && !p.iso {
			return Second
		}
		return NoPart
	}
	unit := FindPart(p.span(func(c byte) bool { return isLetter(c) && !(p.iso && c == 'T') || c >= utf8.RuneSelf }))
	switch {
	case p.iso && !p.isoTime && unit == Minute:
		return Month
	case p.extended:
		p.skip(',')
	case unit == Nanosecond:
		return NoPart
	}
	return unit
}

// fractionOf returns less than one of a unit. Years are rounded to months, and quarters to days.
func fractionOf(unit Part, fraction float64) temporal.Interval {
	micros := func(x float64) int64 { return 1000 * int64(math.Round(x)) }
	one := unit.Interval()
	switch {
	case unit >= Year:
		return temporal.Interval{Months: int32(math.Round(fraction * float64(one.Months)))}
	case unit == Quarter:
		months, rest := math.Modf(fraction * 3)
		return temporal.Interval{Months: int32(months), Days: int32(math.Round(rest * temporal.DaysPerMonth))}
	case unit >= Day:
		length, _ := one.Length()
		days, rest := math.Modf(fraction * float64(length))
		return temporal.Interval{Days: int32(days), Nanoseconds: micros(rest * temporal.MicrosPerDay)}
	case unit > Microsecond:
		return temporal.Interval{Nanoseconds: micros(fraction * float64(one.Nanoseconds/1000))}
	}
	return temporal.Interval{}
}
