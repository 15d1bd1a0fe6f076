// SPDX-License-Identifier: Apache-2.0

package csvcodec

import (
	"bytes"
	"strconv"

	"github.com/nervix-go/nervix/host/codec"
	"github.com/nervix-go/nervix/host/codec/framing"
)

// explain rejects a row for its overall shape, if that is wrong, and otherwise keeps the message
// about a value that d.bad has. A value in the wrong column is only a symptom. It returns false.
func (d *decoder) explain(row []byte) bool {
	l, p := d.layout, d.plan
	fields, newline := shape(row, l.Delimiter, p.Trim)
	if p.TrailingDelimiters && fields > len(l.columns) {
		used, _ := shape(bytes.TrimRight(row, padding+string(l.Delimiter)), l.Delimiter, p.Trim)
		fields = max(used, len(l.columns))
	}
	other := d.otherDelimiter(row)
	switch {
	case len(row) == 0:
		return d.fail(codec.Empty, 0, "the payload is empty")
	case newline >= 0:
		return d.fail(codec.Trailing, newline, "the payload has more than one row; a message must hold exactly one")
	case p.Header && bytes.Equal(bytes.TrimPrefix(row, []byte("\ufeff")), l.Header):
		return d.fail(codec.Syntax, 0, "the row repeats the header; a file has it once, and a message never")
	case fields == 1 && len(l.columns) > 1 && other != 0:
		return d.fail(codec.Syntax, 0, "the row is separated by %s and not by %s%s",
			describe(other), describe(l.Delimiter), p.advise(delimiterAdvice(other)))
	case !p.Header && p.namesColumns(row, l):
		return d.fail(codec.Syntax, 0, "the row is a header%s", p.advise("HEADER"))
	case fields >= l.least && (fields <= len(l.columns) || l.open):
		return false
	}
	of, hint := "the wire schema", ""
	if p.Header && !l.message {
		of = "the header"
	}
	if fields < l.least {
		return d.fail(codec.Missing, len(row), "the row has %s, but %s has %d", plural(fields), of, len(l.columns))
	}
	if hint = "; a value that contains the delimiter must be in quotes"; l.Delimiter == ',' {
		hint += ", as must a number with a decimal comma"
	}
	if row[len(row)-1] == l.Delimiter && !p.TrailingDelimiters {
		hint += p.advise("TRAILING DELIMITERS if rows may end with one")
	}
	return d.fail(codec.Trailing, 0, "the row has %s, but %s has %d%s", plural(fields), of, len(l.columns), hint)
}

func plural(fields int) string {
	if fields == 1 {
		return "1 field"
	}
	return strconv.Itoa(fields) + " fields"
}

// shape returns the number of fields of a row and the offset of a newline outside quotes, or -1.
func shape(row []byte, delimiter byte, trim bool) (fields, newline int) {
	quoted, mayOpen := false, true
	for i, c := range row {
		switch {
		case c == '"' && (quoted || mayOpen): // an escaped quote closes and reopens
			quoted, mayOpen = !quoted, true
		case quoted:
		case c == '\n':
			return fields + 1, i
		case trim && c != delimiter && (c == ' ' || c == '\t'):
		default:
			if mayOpen = c == delimiter; mayOpen {
				fields++
			}
		}
	}
	return fields + 1, -1
}

// otherDelimiter returns a common delimiter that would split a row, unless a header has settled
// the question. It returns 0 if there is none.
func (d *decoder) otherDelimiter(row []byte) byte {
	if d.plan.Header && !d.layout.message {
		return 0
	}
	for _, other := range []byte(framing.Delimiters) {
		// A written DELIMITER stands unless the row fits another exactly.
		fields, _ := shape(row, other, d.plan.Trim)
		if other != d.layout.Delimiter && fields > 1 && (d.plan.Delimiter == 0 || fields == len(d.layout.columns)) {
			return other
		}
	}
	return 0
}

// namesColumns reports whether a row has the name of the first field in its first column.
func (p *Plan) namesColumns(row []byte, l *layout) bool {
	first, _, _ := bytes.Cut(row, []byte{l.Delimiter})
	return bytes.EqualFold(bytes.Trim(first, `" `), []byte(p.fields[0].heading))
}

func (d *decoder) failAfterQuote(row []byte, at int) {
	if row[at] == '\n' || row[at] == '\r' && at+1 < len(row) && row[at+1] == '\n' {
		d.explain(row)
	} else if other := d.otherDelimiter(row); other == row[at] && other != 0 {
		d.fail(codec.Syntax, at, "the row is separated by %s and not by %s%s",
			describe(other), describe(d.layout.Delimiter), d.plan.advise(delimiterAdvice(other)))
	} else {
		d.fail(codec.Syntax, at, `text follows a closing quote at byte %d; a quote inside quotes is written ""`, at)
	}
}

func paddingHint(text []byte) string {
	if len(bytes.TrimSpace(text)) < len(text) {
		return "; it has spaces around it, which the option TRIM of a wire schema removes"
	}
	return ""
}

// failNumber rejects text that is not the wanted kind of number, naming the likely cause.
func (d *decoder) failNumber(want string, text []byte) bool {
	const asString = "; export plain numbers, or decode a STRING and convert it in SET"
	commas, points := bytes.Count(text, []byte{','}), bytes.Count(text, []byte{'.'})
	digits := bytes.ContainsAny(text, "0123456789") && len(bytes.Trim(text, "0123456789+-.,' \u00a0\u202f")) == 0
	hint := paddingHint(text)
	switch {
	case hint != "":
	case !digits && want == "INTEGER" && validFloat(text, d.plan.point):
		hint = "; it has an exponent, so a spreadsheet may have rounded it"
	case !digits && bytes.ContainsAny(text, "0123456789"):
		hint = "; it has a unit, another kind of sign or other text" + asString
	case !digits:
		hint = "; it has no digits (a missing value is an empty field, or an unquoted NULL marker of the wire schema)"
	case commas+points > 1 || bytes.ContainsAny(text, "' \u00a0\u202f"):
		hint = "; it has thousands separators" + asString
	case commas == 1 && !d.plan.DecimalComma:
		hint = "; it has a comma" + d.plan.advise("DECIMAL ',' if that is a decimal comma")
	case points == 1 && d.plan.DecimalComma:
		hint = "; it has a point, which under DECIMAL ',' could be a thousands separator" + asString
	case bytes.ContainsAny(text[1:], "+-"):
		hint = "; it has a sign after a digit" + asString
	case commas+points == 1 && want == "INTEGER":
		hint = "; it has a fraction or a thousands separator"
	}
	return d.fail(codec.Type, 0, "must be %s%s", want, hint)
}
