// SPDX-License-Identifier: Apache-2.0

package sqlfunc

import (
	"bytes"
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/nervix-go/nervix/host/expr/builtin"
	"github.com/nervix-go/nervix/host/expr/loop"
)

// A placeholder says how printf or format writes one value. A zero byte stands for the default.
type placeholder struct {
	verb byte
	// width and precision are negative if they are omitted.
	width, precision int
	fill             rune
	// align is <, > or ^, or = to pad between the sign and the digits.
	align byte
	// sign precedes a number that is not negative, and separator stands between its thousands.
	sign, separator byte
	// alternate asks for a prefix such as 0x, or for the trailing zeros of a float.
	alternate bool
}

// maxPrecision exceeds the digits of every float.
const maxPrecision = 4096

var precisionTooLarge = &builtin.Defect{Text: "the precision of a number exceeds 4,096"}

func (p placeholder) write(r *builtin.Row, value any) {
	if _, isText := value.([]byte); !isText && p.precision > maxPrecision {
		r.Defect = precisionTooLarge
	}
	if r.Defect != nil {
		return
	}
	switch v := value.(type) {
	case []byte:
		p.writeText(r, v)
	case int64:
		p.writeInteger(r, magnitude(v), v < 0)
	case uint64:
		p.writeInteger(r, v, false)
	case float64:
		p.writeFloat(r, v)
	case bool:
		if p.verb == 0 || p.verb == 's' {
			p.writeText(r, strconv.AppendBool(nil, v))
		} else {
			p.writeInteger(r, loop.Bit(v), false)
		}
	}
}

func (p placeholder) writeText(r *builtin.Row, s []byte) {
	if p.verb != 0 && p.verb != 's' {
		r.Defect = wrongVerb
	}
	if p.precision >= 0 {
		s = builtin.Left(s, int64(p.precision))
	}
	p.align = cmp.Or(p.align, '<')
	p.pad(r, nil, s)
}

var radixes = map[byte]int{0: 10, 'd': 10, 'i': 10, 'u': 10, 'n': 10, 'x': 16, 'X': 16, 'o': 8, 'b': 2, 'B': 2}

func (p placeholder) writeInteger(r *builtin.Row, n uint64, negative bool) {
	radix := radixes[p.verb]
	switch {
	case p.verb == 'c' && n < utf8.RuneSelf && !negative:
		p.pad(r, nil, []byte{byte(n)})
		return
	case radix == 0:
		r.Defect = wrongVerb
		return
	}
	digits := p.grouped(strconv.AppendUint(nil, n, radix))
	if p.verb == 'X' {
		digits = bytes.ToUpper(digits)
	}
	if missing := p.precision - len(digits); missing > 0 && p.align != '=' {
		digits = append(bytes.Repeat([]byte{'0'}, missing), digits...)
	}
	prefix := p.signOf(negative)
	switch {
	case !p.alternate, radix == 10:
	case radix != 8:
		prefix = append(prefix, '0', p.verb)
	case digits[0] != '0':
		prefix = append(prefix, '0')
	}
	p.pad(r, prefix, digits)
}

func (p placeholder) writeFloat(r *builtin.Row, f float64) {
	verb, size := byte(unicode.ToLower(rune(p.verb))), math.Abs(f)
	precision := p.precision
	if precision < 0 {
		precision = 6
	}
	var digits []byte
	switch {
	case verb != 0 && strings.IndexByte("efga", verb) < 0:
		r.Defect = wrongVerb
	case !isFinite(f):
		digits = AppendFloat(nil, size, 64)
		if p.align == 0 || p.align == '=' {
			p.align = '<'
		}
	case verb == 0 && p.precision <= 0:
		digits = AppendFloat(nil, size, 64)
	case verb == 'a':
		digits = strconv.AppendFloat(nil, size, 'x', p.precision, 64)
		if exponent := len(digits) - 2; digits[exponent] == '0' && !isDigit(digits[exponent-1]) {
			digits = slices.Delete(digits, exponent, exponent+1)
		}
	case verb == 0, verb == 'g' && p.alternate:
		digits = withTrailingZeros(size, precision)
	case verb == 'f' && p.alternate:
		digits = fmt.Appendf(nil, "%#.*f", precision, size)
	default:
		digits = strconv.AppendFloat(nil, size, verb, precision, 64)
	}
	if verb != p.verb {
		digits = bytes.ToUpper(digits)
	}
	p.pad(r, p.signOf(math.Signbit(f)), p.grouped(digits))
}

// withTrailingZeros is %g with all its digits, except for a fraction that is written without an exponent.
func withTrailingZeros(f float64, precision int) []byte {
	digits := fmt.Appendf(nil, "%#.*g", precision, f)
	switch {
	case digits[0] == '0' && f != 0:
		return bytes.TrimRight(digits, "0")
	case digits[len(digits)-1] == '.':
		return append(digits, '0')
	}
	return bytes.Replace(digits, []byte(".e"), []byte("e"), 1)
}

func (p placeholder) signOf(negative bool) []byte {
	switch {
	case negative:
		return []byte{'-'}
	case p.sign != 0:
		return []byte{p.sign}
	}
	return nil
}

// grouped separates the thousands of a number. If it does so with points, the decimal mark is a comma.
func (p placeholder) grouped(number []byte) []byte {
	if p.separator == 0 {
		return number
	}
	if p.separator == '.' {
		number = bytes.Replace(number, []byte{'.'}, []byte{','}, 1)
	}
	whole := len(number) - len(bytes.TrimLeft(number, "0123456789"))
	for at := whole - 3; at > 0; at -= 3 {
		number = slices.Insert(number, at, p.separator)
	}
	return number
}

// pad writes a value, which is divided after its sign and prefix, and fills it to the width.
func (p placeholder) pad(r *builtin.Row, prefix, body []byte) {
	missing := int64(max(p.width-len(prefix)-utf8.RuneCount(body), 0))
	before := missing
	switch p.align {
	case '<':
		before = 0
	case '^':
		before = missing / 2
	case '=':
		r.Write(prefix)
		prefix = nil
	}
	fill := utf8.AppendRune(nil, p.fill)
	builtin.Repeat(r, fill, before)
	r.Write(prefix)
	r.Write(body)
	builtin.Repeat(r, fill, missing-before)
}
