// SPDX-License-Identifier: Apache-2.0

package sqlfunc

import (
	"bytes"
	"fmt"
	"strings"
	"unicode"

	"github.com/nervix-go/nervix/host/expr/builtin"
	"github.com/nervix-go/nervix/host/kernel/decimal"
)

var invalidPicture = &builtin.Defect{
	Text: "the format must have up to 38 digits 9 or 0, at least one of them before the point, " +
		"and otherwise only FM, S, MI, G, D, spaces and punctuation",
}

// A picture is a numeric format of PostgreSQL's to_char, such as FM9,990.00.
type picture struct {
	// cells has a byte for each position: 9, 0, a comma, a point, M for MI, S, or a literal.
	cells []byte
	// whole and scale count the digits before and after the point.
	whole, scale int
	// compact is FM, which drops padding and optional trailing zeros.
	compact bool
}

var pictureCells = strings.NewReplacer("FM", "", "MI", "M", "M", "X", "SG", "X", "G", ",", "D", ".")

func parsePicture(format []byte) (p picture, ok bool) {
	const maxFormatBytes = 256
	if len(format) > maxFormatBytes {
		return p, false
	}
	upper := strings.ToUpper(string(format))
	p = picture{cells: []byte(pictureCells.Replace(upper)), compact: strings.Contains(upper, "FM")}
	digits := &p.whole
	for _, c := range string(p.cells) {
		switch {
		case c == '9', c == '0':
			*digits++
		case c == '.' && digits == &p.whole:
			digits = &p.scale
		case c == '.', c == '"', c == '\\', unicode.IsLetter(c) && c != 'S' && c != 'M':
			return p, false
		}
	}
	return p, p.whole > 0 && p.whole+p.scale <= decimal.MaxPrecision
}

// ToChar writes a number, given as text, in a format of PostgreSQL. If it does not fit, its digits are #.
func ToChar(r *builtin.Row, number, format []byte) {
	p, ok := parsePicture(format)
	if !ok {
		r.Defect = invalidPicture
		return
	}
	count := p.whole + p.scale
	v, err := decimal.Parse(number, count, p.scale)
	digits, negative := fmt.Appendf(nil, "%0*s", count, v.Abs().Append(nil, 0)), v.Sign() < 0
	if err != nil {
		digits, negative = bytes.Repeat([]byte{'#'}, count), bytes.HasPrefix(number, []byte("-"))
	}
	r.Text = p.append(r.Text, digits, negative)
}

// append fills the cells with one digit each.
func (p picture) append(dst, digits []byte, negative bool) []byte {
	blank := " "
	if p.compact {
		blank = ""
	}
	minus, sign := blank, "+"
	if negative {
		minus, sign = "-", "-"
	}
	// The number starts at its first significant digit, at the first cell 0, or at the point. Unless the
	// sign has a later cell, it directly precedes that start.
	leading := minus
	if bytes.ContainsAny(p.cells, "SM") {
		leading = ""
	}
	started := false
	isZero := len(bytes.Trim(digits, "0")) == 0
	for i, cell := range p.cells {
		isDigitCell := cell == '9' || cell == '0'
		restIsOptional := len(bytes.Trim(digits, "0")) == 0 && bytes.IndexByte(p.cells[i:], '0') < 0
		isLoneZero := isZero && len(digits) == p.scale+1 && (p.scale == 0 || p.compact && restIsOptional)
		if !started && (cell == '0' || cell == '.' || cell == '9' && (digits[0] != '0' || isLoneZero)) {
			started = true
			dst = append(dst, leading...)
		}
		switch {
		case cell == 'M':
			dst = append(dst, minus...)
		case cell == 'S' && started:
			dst = append(dst, sign...)
		case cell == 'S':
			leading = sign
		case !started && (isDigitCell || cell == ','):
			dst = append(dst, blank...)
		case !isDigitCell:
			dst = append(dst, cell)
		case !p.compact || len(digits) > p.scale || !restIsOptional:
			dst = append(dst, digits[0])
		}
		if isDigitCell {
			digits = digits[1:]
		}
	}
	return dst
}
