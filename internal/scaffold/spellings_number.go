// SPDX-License-Identifier: Apache-2.0

package scaffold

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
)

const (
	// unit matches a currency or a percent sign. Japanese and Korean code pages write theirs as a backslash.
	unit = `(?:R|US)?\p{Sc}|%|USD|EUR|GBP|CHF|JPY|kr|zł|Kč|円|元|원|Ft|lei|TL|PLN|SEK|NOK|DKK|CZK|CAD|AUD|CNY|INR|\\`
	// groupMarks separate thousands with either decimal separator.
	groupMarks = `'’ \x{a0}\x{202f}\x{2009}`
	decoration = `(?:` + unit + `|[-+−() \x{a0}\x{202f}])*`
)

var (
	// amountPattern matches digits and separators, and captures them and the symbols on each side.
	amountPattern = lazyRegexp(
		`^(` + decoration + `)([.,]?[0-9][0-9.,` + groupMarks + `]*?)(?:[eE][-+]?[0-9]+)?(` + decoration + `)$`)
	// removable matches what a conversion deletes, besides points and commas.
	removable = lazyRegexp(unit + `|[)` + groupMarks + `]`)

	unitPattern = lazyRegexp(unit)

	pointNotation = newNotation(".", ",")
	commaNotation = newNotation(",", ".")
)

// A notation is a choice of the decimal and the thousands separator.
type notation struct {
	point, group string
	digits       *regexp.Regexp
}

// newNotation also accepts the Indian groups of two digits. A leading zero marks a code, not a number.
func newNotation(point, group string) notation {
	return notation{point, group, regexp.MustCompile(fmt.Sprintf(
		`^(?:0?|[1-9][0-9]*|[1-9][0-9]{0,2}(?:(?:,[0-9]{2})*[%s][0-9]{3})+)(?:[%s][0-9]*)?$`, group+groupMarks, point))}
}

// numberConversions returns the ways to read the column as numbers, the more likely first.
func (s *spellings) numberConversions(column string, csv *csvPlan) []conversion {
	examples := s.examples()
	hasSymbols := func(one *spelling) bool { return strings.Trim(one.example, "+0123456789") != "" }
	isCode := func(one *spelling) bool { return one.example[0] == '+' && !strings.ContainsAny(one.example, ".,") }
	if !slices.ContainsFunc(examples, hasSymbols) && csv == nil && !s.unquoted {
		return nil // JSON has identifiers in quotes on purpose
	}
	if !slices.ContainsFunc(examples, func(one *spelling) bool { return !isCode(one) }) {
		return nil // telephone numbers
	}
	hasLeadingZero := func(one *spelling) bool { return len(one.example) > 1 && one.example[0] == '0' }
	onlyDigits := s.others == 0 && !s.unquoted && !slices.ContainsFunc(examples, hasSymbols)
	isPlain := func(one *spelling) bool { return !hasLeadingZero(one) }
	if onlyDigits && slices.ContainsFunc(examples, hasLeadingZero) && slices.ContainsFunc(examples, isPlain) {
		cast := "TRY_CAST(" + column + " AS DECIMAL(38, 0))"
		return []conversion{{reason: "some of its values have leading zeros", expression: cast, covered: s.values}}
	}
	all := []conversion{s.asNumbers(column, pointNotation), s.asNumbers(column, commaNotation)}
	if csv != nil && csv.delimiter == ';' {
		slices.Reverse(all)
	}
	return all
}

func (s *spellings) asNumbers(column string, n notation) (c conversion) {
	var removed []string
	var seen strings.Builder
	conflict, trailingMinus := false, false
	longest := 0
	for _, one := range s.examples() {
		parts := amountPattern().FindStringSubmatch(one.example)
		if parts == nil {
			continue
		}
		if !n.digits.MatchString(parts[2]) {
			conflict = conflict || strings.ContainsAny(parts[2], ".,")
			continue
		}
		c.covered += one.count
		seen.WriteString(one.example)
		removed = append(removed, removable().FindAllString(one.example, -1)...)
		trailingMinus = trailingMinus || strings.ContainsAny(parts[3], "-−")
		longest = max(longest, len(parts[2]))
	}
	has := func(text string) bool { return strings.Contains(seen.String(), text) }
	if conflict { // deleting the separators would turn 1,5 into 15
		c.reason = "its numbers disagree on the decimal and thousands separators; correct them in the file"
		return c
	}
	if has(n.group) {
		removed = append(removed, n.group)
	}

	// Delete separators and units, and then put the point and the sign as a cast expects them.
	text := column
	replace := func(from, to string) {
		literal := sqlString(from)
		if strings.ContainsAny(from, "\u00a0\u202f\u2009") { // these do not survive copying from a terminal
			text = fmt.Sprintf(`regexp_replace(%s, '\pZ', '', 'g')`, text)
		} else if has(from) {
			text = fmt.Sprintf("replace(%s, %s, '%s')", text, literal, to)
		}
	}
	slices.Sort(removed)
	for _, symbol := range slices.Backward(slices.Compact(removed)) { // R$ before $
		replace(symbol, "")
	}
	if n.point == "," {
		replace(",", ".")
	}
	replace("(", "-")
	replace("−", "-")
	if trailingMinus {
		text = fmt.Sprintf(`regexp_replace(%s, '^(.+)-$', '-\1')`, text)
	}
	c.reason = "its numbers have thousands separators, decimal commas or symbols"
	if text == column {
		c.reason = "not all of its values are plain, finite numbers"
	}
	units := unitPattern().FindAllString(seen.String(), -1)
	slices.Sort(units)
	if len(slices.Compact(units)) > 1 {
		c.reason = "its numbers have several units or currencies, which a conversion drops"
	}
	if s.nonFinite { // a cast would read them, and one NaN makes a sum NaN
		text = fmt.Sprintf("regexp_replace(%s, 'nan|inf', '?', 'i')", text)
	}
	const exactDigits = 15 // of a DOUBLE
	sqlType := "DOUBLE"
	if longest > exactDigits && !has(n.point) {
		sqlType = "DECIMAL(38, 0)"
	}
	c.expression = fmt.Sprintf("CAST(%s AS %s)", text, sqlType)
	if !s.readsAll(c.covered) {
		c.expression = "TRY_" + c.expression
	}
	return c
}
