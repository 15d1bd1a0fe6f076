// SPDX-License-Identifier: Apache-2.0

package pgfunc

import (
	"cmp"
	"regexp"
	"slices"
	"strings"
)

// A numberTemplate is a template of to_char or to_number. Each 9, 0 and decimal point in it stands
// for one position of the number. `"No." 9G990D9MI` has a literal, four whole digits of which the
// last is always shown, a group separator, one decimal place, and a minus at the end.
type numberTemplate struct {
	text string
	// parts has fields in upper case. The fields D and G are replaced by . and , of the locale C.
	parts []templatePart
	// whole and places count the digits before and after the point.
	whole, places int
	// firstZero is the number of whole digits before the first 0, or whole if they have none.
	firstZero int
	// keptPlaces is the number of decimal places up to the last 0, which FM does not remove.
	keptPlaces int
	// signFollows means that S comes after all whole digits, so that the sign is written last.
	signFollows bool
	fields      map[string]bool
}

const numberFields = `EEEE|FM|MI|PL|PR|RN|SG|SP|TH|[BCDGLSV]`

var numberTemplateToken = regexp.MustCompile(`(?s)^(?:([90.,]|` + numberFields + `|` + strings.ToLower(numberFields) +
	`)|"((?:[^"\\]|\\.)*)(?:"|$)|\\(")|([^"]))`)

func (t *numberTemplate) has(fields ...string) bool {
	return slices.ContainsFunc(fields, func(field string) bool { return t.fields[field] })
}

// parseNumberTemplate reads the second argument. It keeps the template of the previous row.
func (c *Call) parseNumberTemplate() (*numberTemplate, error) {
	if c.numberTemplate != nil && c.numberTemplate.text == c.Args[1] {
		return c.numberTemplate, nil
	}
	t := &numberTemplate{text: c.Args[1], fields: map[string]bool{}}
	for rest := t.text; rest != ""; {
		token := numberTemplateToken.FindStringSubmatch(rest)
		if token == nil || len(rest) > maxPatternBytes {
			return nil, errTemplate
		}
		rest = rest[len(token[0]):]
		for _, r := range escapedCharacter.ReplaceAllString(token[2], "$1") + token[3] + token[4] {
			t.parts = append(t.parts, templatePart{text: string(r)})
		}
		if token[1] != "" && !t.addField(token[1]) {
			return nil, errTemplate
		}
	}
	if t.has("S") && t.has("MI", "PL", "SG", "PR") || t.has("PR") && t.has("MI", "PL", "SG") {
		return nil, errTemplate
	}
	c.numberTemplate = t
	return t, nil
}

var separatorFields = map[string]string{"D": ".", "G": ","}

func (t *numberTemplate) addField(text string) (supported bool) {
	field := cmp.Or(separatorFields[strings.ToUpper(text)], strings.ToUpper(text))
	switch field {
	case "9", "0":
		t.addDigit(field == "0")
		supported = !t.has("PR")
	case "S":
		t.signFollows = true
		supported = !t.has("S")
	case ".":
		supported = !t.has(".")
	case ",", "FM", "MI", "PL", "PR", "SG", "TH", "L":
		supported = true
	}
	t.fields[field] = true
	t.parts = append(t.parts, templatePart{field: field, text: text})
	return supported
}

func (t *numberTemplate) addDigit(isZero bool) {
	if t.has(".") {
		t.places++
		if isZero {
			t.keptPlaces = t.places
		}
		return
	}
	if !isZero && t.firstZero == t.whole {
		t.firstZero++
	}
	t.whole++
	t.signFollows = false
}

// positions returns a byte for each position of a rounded number without a sign. It is a space for
// a zero that is not shown, and # for each digit if the number is too large.
func (t *numberTemplate) positions(number string) string {
	whole, fraction, _ := strings.Cut(number, ".")
	if len(whole) > t.whole {
		whole, fraction = strings.Repeat("#", t.whole), strings.Repeat("#", t.places)
	}
	if t.has("FM") {
		shown := max(len(strings.TrimRight(fraction, "0")), t.keptPlaces)
		fraction = fraction[:shown] + strings.Repeat(" ", t.places-shown)
	}
	if whole == "0" && strings.TrimSpace(fraction) != "" {
		whole = ""
	}
	padding := t.whole - len(whole)
	blanks := min(padding, t.firstZero)
	whole = strings.Repeat(" ", blanks) + strings.Repeat("0", padding-blanks) + whole
	if t.has(".") {
		return whole + "." + fraction
	}
	return whole
}

// signs returns the text before the first position that is shown, and that after the last position.
func (t *numberTemplate) signs(negative bool) (before, after string) {
	sign := signOf(negative)
	switch {
	case t.has("S") && t.signFollows:
		return "", sign
	case t.has("S"):
		return sign, ""
	case t.has("MI", "SG"):
		return "", ""
	case t.has("PR") && negative:
		return "<", ">"
	case t.has("PR"):
		return t.blank(), t.blank()
	case negative:
		return "-", ""
	}
	return t.blank(), ""
}

func signOf(negative bool) string {
	if negative {
		return "-"
	}
	return "+"
}

// blank returns the text for a part that is not shown.
func (t *numberTemplate) blank() string {
	if t.has("FM") {
		return ""
	}
	return " "
}

// numberToChar is to_char for a number whose type the third argument names.
func numberToChar(c *Call) (string, error) {
	t, err := c.parseNumberTemplate()
	if err != nil {
		return "", err
	}
	// The currency depends on lc_monetary. PostgreSQL cuts its result at a point without decimal places.
	if t.has("L") || t.has(".") && t.places == 0 || t.whole == 0 && t.has("TH") {
		return "", errTemplate
	}
	rounded, err := roundNumber(c.Args[0], t.places, c.Args[2] == "float8")
	if err != nil {
		return "", err
	}
	magnitude, negative := strings.CutPrefix(rounded, "-")
	return t.format(t.positions(magnitude), negative && strings.Trim(magnitude, "0.") != ""), nil
}

func roundNumber(text string, places int, isFloat bool) (string, error) {
	if isFloat {
		return roundFloat(text, int64(places))
	}
	value, _, err := parseNumber(text)
	if err != nil {
		return "", err
	}
	return value.FloatString(places), nil
}

// format writes the parts of the template, given the positions of a number.
func (t *numberTemplate) format(positions string, negative bool) string {
	before, after := t.signs(negative)
	first := len(positions) - len(strings.TrimLeft(positions, " "))
	// FM turns .0 into 0., and no group separator follows that zero.
	hasGroups := strings.TrimSpace(positions) != "0." || t.firstZero < t.whole
	var result strings.Builder
	next := 0
	for _, p := range t.parts {
		text := ""
		switch p.field {
		case "":
			text = p.text
		case "9", "0", ".":
			text = strings.Replace(positions[next:next+1], " ", t.blank(), 1)
			if next == first {
				text = before + text
			}
			next++
			if next == len(positions) {
				text += after
			}
		case ",":
			text = t.blank()
			if hasGroups && next > 0 && positions[next-1] != ' ' && positions[next-1] != '.' {
				text = ","
			}
		case "MI", "PL", "SG":
			text = signOf(negative)
			if p.field == "MI" && !negative || p.field == "PL" && negative {
				text = t.blank()
			}
		case "TH":
			if !negative && !strings.ContainsAny(positions, ".#") {
				lastDigits := strings.TrimSpace(positions[max(len(positions)-2, 0):])
				text = inCaseOf(p.text, ordinalSuffix(digitsValue(lastDigits)))
			}
		}
		result.WriteString(text)
	}
	return result.String()
}

var errNumberMismatch = unparsable("the text is no number that matches the template")

// A numberReader reads a text by a numberTemplate. Each position of the template takes one byte, and
// ignores it unless it is a digit or the point.
type numberReader struct {
	*numberTemplate
	rest string
	// sign is + or - once it has been read, and digits has the digits and the point so far.
	sign, digits string
}

// toNumber returns the text of a numeric, which has as many decimal places as were read.
func toNumber(c *Call) (string, error) {
	t, err := c.parseNumberTemplate()
	if err != nil || c.Args[1] == "" {
		return "", cmp.Or(err, errNull)
	}
	r := numberReader{numberTemplate: t, rest: c.Args[0]}
	for _, p := range t.parts {
		if r.rest != "" && !r.readPart(p) {
			return "", errNumberMismatch
		}
	}
	whole, fraction, _ := strings.Cut(r.digits, ".")
	switch {
	case whole+fraction == "":
		return "", errNumberMismatch
	case len(strings.TrimLeft(whole, "0")) > t.whole:
		return "", errRange
	}
	return PlainNumber(r.sign + r.digits)
}

func (r *numberReader) readPart(p templatePart) (valid bool) {
	switch p.field {
	case "":
		_, r.rest = cutCharacters(r.rest, 1)
	case "9", "0", ".":
		r.readPosition(p.field != ".")
	case ",":
		if !r.has("FM") {
			r.rest = strings.TrimPrefix(r.rest, ",")
		}
	case "L": // how much of a longer symbol is skipped would depend on lc_monetary
		r.skipSymbol()
		return !r.skipSymbol()
	case "TH":
		if !r.has(".") {
			r.skipSymbol()
			r.skipSymbol()
		}
	case "MI", "PL", "SG":
		if !r.readSign(fieldSigns[p.field]) {
			r.skipSymbol()
		}
	}
	return true
}

var fieldSigns = map[string]string{"MI": "-", "PL": "+", "SG": "+-"}

// skipSymbol skips a character that cannot be part of a number, and reports whether there was one.
func (r *numberReader) skipSymbol() bool {
	if r.rest == "" || strings.Contains("0123456789.,+-", r.rest[:1]) {
		return false
	}
	_, r.rest = cutCharacters(r.rest, 1)
	return true
}

// readSign consumes one of some signs, of which < means minus.
func (r *numberReader) readSign(signs string) bool {
	if r.rest == "" || !strings.Contains(signs, r.rest[:1]) {
		return false
	}
	r.sign, r.rest = signOf(r.rest[0] != '+'), r.rest[1:]
	return true
}

func (r *numberReader) hasDigit() bool { return r.digits != "" && r.digits != "." }

func (r *numberReader) readPosition(isDigit bool) {
	// A space, and a sign before the first digit, need no position of their own.
	r.rest = strings.TrimPrefix(r.rest, " ")
	if isDigit && r.sign == "" && !r.hasDigit() && !r.readSign("+-") && r.has("PR") {
		r.readSign("<")
	}
	if r.rest == "" {
		return
	}
	character := r.rest[:1]
	r.rest = r.rest[1:]

	_, fraction, hasPoint := strings.Cut(r.digits, ".")
	belongs := leadingDigits(character) != "" && (!hasPoint || len(fraction) < r.places) ||
		character == "." && r.has(".") && !hasPoint
	if belongs {
		r.digits += character
	}

	// With S, a sign can follow any digit. With the other fields for signs, it can take a position.
	switch {
	case r.sign != "" || !r.hasDigit():
	case belongs && r.has("S"):
		r.readSign("+-")
	case (character == "+" || character == "-") && r.has("MI", "PL", "SG"):
		r.sign = character
	}
}
