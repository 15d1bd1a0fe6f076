// SPDX-License-Identifier: Apache-2.0

package parse

import (
	"math/big"
	"slices"
	"strings"
	"unicode"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/lex"
)

type intervalUnit struct {
	name string
	// short lists the abbreviations that a string may use.
	short string
	// One of this unit is factor times the smaller unit. A fraction is converted to that.
	factor  int64
	smaller string
}

var intervalUnits = []intervalUnit{
	{"year", "y yr yrs", 12, "month"},
	{"quarter", "", 3, "month"},
	{"month", "mon mons", 30, "day"},
	{"week", "w", 7, "day"},
	{"day", "d", 24, "hour"},
	{"hour", "h hr hrs", 60, "minute"},
	{"minute", "m min mins", 60, "second"},
	{"second", "s sec secs", 1000, "millisecond"},
	{"millisecond", "ms msec msecs", 1000, "microsecond"},
	{"microsecond", "us µs usec usecs", 1000, "nanosecond"},
	{"nanosecond", "ns", 0, ""},
}

// findIntervalUnit returns the unit with a singular or plural name, or the zero value.
func findIntervalUnit(word string, abbreviated bool) intervalUnit {
	word = strings.ToLower(word)
	for _, u := range intervalUnits {
		if strings.TrimSuffix(word, "s") == u.name || abbreviated && slices.Contains(strings.Fields(u.short), word) {
			return u
		}
	}
	return intervalUnit{}
}

// TimeUnit returns the singular name of a unit of time, given its plural or an abbreviation. It returns ""
// for any other word.
func TimeUnit(word string) string { return findIntervalUnit(word, true).name }

func isIntervalUnit(t lex.Token) bool {
	return t.Kind == lex.Word && findIntervalUnit(t.Text, false).name != ""
}

// atIntervalValue reports whether t, which follows the word INTERVAL, makes it a literal and not a column.
func (p *parser) atIntervalValue(t lex.Token) bool {
	if t.IsSign("-") {
		value := lex.After(p.src, t)
		return isIntervalUnit(lex.After(p.src, value))
	}
	return t.Kind == lex.String || t.Kind == lex.Int || t.Kind == lex.Float || t.IsSign("(")
}

func (p *parser) offerIntervalUnits() {
	for _, u := range intervalUnits {
		p.expected.add(strings.ToUpper(u.name), groupNone)
	}
}

// intervalUnit parses a unit and ignores its precision, as in DAY(3).
func (p *parser) intervalUnit() string {
	p.offerIntervalUnits()
	if !isIntervalUnit(p.tok) {
		p.fail()
	}
	unit := findIntervalUnit(p.tok.Text, false)
	p.advance()
	p.skipPrecision()
	return unit.name
}

// interval parses a literal that begins with INTERVAL.
func (p *parser) interval() *ast.SQLExpr {
	p.nest()
	defer p.unnest()
	start := p.tok.Span.Offset
	p.advance()
	sign := ""
	if p.skipSign("-") {
		sign = "-"
	}
	value := p.sqlPrimary()
	// A bare number needs a unit. Otherwise a misspelled unit would be taken for an alias.
	if value.Kind == ast.SQLString && !isIntervalUnit(p.tok) && strings.Trim(value.Text, "+-.0123456789 ") != "" {
		return p.intervalText(start, value.Text)
	}
	unit := p.intervalUnit()
	if value.Kind != ast.SQLString && value.Kind != ast.SQLNumber {
		if sign != "" {
			value = p.sqlOperator(start, "negate", value)
		}
		return p.sqlNode(start, ast.SQLInterval, unit, value)
	}
	last := unit
	if p.skipWord("TO") {
		last = p.intervalUnit()
	}
	return p.intervalFields(start, sign+strings.TrimSpace(value.Text), unit, last)
}

// asInterval converts a string to an interval, and returns other expressions unchanged.
func (p *parser) asInterval(x *ast.SQLExpr) *ast.SQLExpr {
	if x.Kind == ast.SQLString {
		return p.intervalText(x.Span.Offset, x.Text)
	}
	return x
}

// intervalText converts a text such as "1 day 2 hours", "90s" or "1 day 02:30:00".
func (p *parser) intervalText(start int, text string) (sum *ast.SQLExpr) {
	for rest := strings.TrimSpace(text); rest != "" || sum == nil; {
		afterNumber := strings.TrimLeft(rest, "+-.:0123456789")
		number := strings.TrimSuffix(rest, afterNumber)
		rest = strings.TrimSpace(afterNumber)
		first, last := "hour", "second"
		switch strings.Count(number, ":") {
		case 0:
			afterUnit := strings.TrimLeftFunc(rest, unicode.IsLetter)
			first = findIntervalUnit(strings.TrimSuffix(rest, afterUnit), true).name
			last = first
			rest = strings.TrimLeft(afterUnit, " ,")
		case 1:
			last = "minute"
		}
		sum = p.addInterval(sum, p.intervalFields(start, number, first, last))
	}
	return sum
}

// intervalFields converts a signed text that has one number for each unit from first to last, such as
// "-1 02:30" for DAY TO MINUTE.
func (p *parser) intervalFields(start int, text, first, last string) (sum *ast.SQLExpr) {
	text, negative := strings.CutPrefix(strings.TrimPrefix(text, "+"), "-")
	for unit := findIntervalUnit(first, false); ; unit = findIntervalUnit(unit.smaller, false) {
		if unit.name == last {
			return p.addInterval(sum, p.intervalTerm(start, text, negative, unit))
		}
		end := strings.IndexAny(text, " :-")
		if end < 0 {
			p.invalidInterval(start)
		}
		sum = p.addInterval(sum, p.intervalTerm(start, text[:end], negative, unit))
		text = text[end+1:]
	}
}

// intervalTerm converts a decimal number of units to whole numbers of that unit and smaller ones.
func (p *parser) intervalTerm(start int, number string, negative bool, unit intervalUnit) (sum *ast.SQLExpr) {
	const maxDigits = 30
	if len(number) > maxDigits || strings.Trim(number, ".0123456789") != "" {
		p.invalidInterval(start)
	}
	amount, ok := new(big.Rat).SetString(number)
	for ; ok && unit.name != ""; unit = findIntervalUnit(unit.smaller, false) {
		whole := new(big.Int).Quo(amount.Num(), amount.Denom())
		if whole.Sign() != 0 || amount.IsInt() {
			count := p.sqlNode(start, ast.SQLNumber, whole.String())
			if negative {
				count = p.sqlOperator(start, "negate", count)
			}
			sum = p.addInterval(sum, p.sqlNode(start, ast.SQLInterval, unit.name, count))
		}
		if amount.IsInt() {
			return sum
		}
		amount.Sub(amount, new(big.Rat).SetInt(whole))
		amount.Mul(amount, big.NewRat(unit.factor, 1))
	}
	p.invalidInterval(start)
	return nil
}

func (p *parser) addInterval(sum, term *ast.SQLExpr) *ast.SQLExpr {
	if sum == nil {
		return term
	}
	return p.sqlOperator(sum.Span.Offset, "+", sum, term)
}

func (p *parser) invalidInterval(start int) {
	p.refuse(fault.SyntaxNumber, p.spanFrom(start), "the interval is not valid",
		"write INTERVAL '90' MINUTE or INTERVAL '1 hour 30 minutes'; units go from NANOSECOND to YEAR")
}
