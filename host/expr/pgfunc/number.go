// SPDX-License-Identifier: Apache-2.0

package pgfunc

import (
	"cmp"
	"fmt"
	"math"
	"math/big"
	"strconv"
	"strings"

	"github.com/nervix-go/nervix/host/expr/builtin"
	"github.com/nervix-go/nervix/host/kernel/decimal"
)

// maxNumberBytes bounds the text of a number, also after its exponent is written out.
const maxNumberBytes = 400

var errNumber = unparsable("the text is not a finite number such as -12.5")

// parseNumber returns the value of a numeric, and the decimal places that PostgreSQL shows for it.
func parseNumber(text string) (value *big.Rat, scale int, _ error) {
	if !numberSyntax.MatchString(text) {
		return nil, 0, errNumber
	}
	mantissa, power, _ := strings.Cut(strings.ToLower(text), "e")
	_, fraction, _ := strings.Cut(mantissa, ".")
	exponent, _ := strconv.Atoi(power)
	if len(text)+max(exponent, -exponent) > maxNumberBytes {
		return nil, 0, errRange
	}
	value, _ = new(big.Rat).SetString(text)
	return value, max(len(fraction)-exponent, 0), nil
}

// PlainNumber returns a numeric as PostgreSQL prints it, which is without an exponent.
func PlainNumber(text string) (string, error) {
	value, scale, err := parseNumber(text)
	if err != nil {
		return "", err
	}
	return value.FloatString(scale), nil
}

// exactNumeric returns a plain number unchanged, and fails if a scale would round it.
func exactNumeric(c *Call) (string, error) {
	_, fraction, _ := strings.Cut(c.Args[0], ".")
	if int64(len(strings.TrimRight(fraction, "0"))) > c.Ints[1] {
		text := fmt.Sprintf("the number has more than %d decimal places; cast it to numeric(p,s)", c.Ints[1])
		return "", Error{&builtin.Defect{Overflow: true, Text: text}}
	}
	return c.Args[0], nil
}

// nonzeroNumeric returns a plain number unchanged, and fails if a scale would round all its digits away.
func nonzeroNumeric(c *Call) (string, error) {
	whole, fraction, _ := strings.Cut(c.Args[0], ".")
	digits := strings.TrimLeft(fraction, "0")
	zeros, scale := int64(len(fraction)-len(digits)), c.Ints[1]
	if strings.Trim(whole, "-0") == "" && digits != "" && (zeros > scale || zeros == scale && digits[0] < '5') {
		text := fmt.Sprintf("the number is too small for a numeric of %d decimal places; use numeric(p,s) or float8", scale)
		return "", Error{&builtin.Defect{Overflow: true, Text: text}}
	}
	return c.Args[0], nil
}

// noisyNumeric is exactNumeric, except that it also accepts a number that may be the text of a float. That has
// at most 17 significant digits, and the scale must keep 12 of them.
func noisyNumeric(c *Call) (string, error) {
	const floatDigits, minKeptDigits = 17, 12
	whole, fraction, _ := strings.Cut(c.Args[0], ".")
	fraction = strings.TrimRight(fraction, "0")
	significant := len(strings.TrimLeft(whole+fraction, "-0"))
	dropped := len(fraction) - int(c.Ints[1])
	if significant <= floatDigits && significant-dropped >= minKeptDigits {
		return c.Args[0], nil
	}
	return exactNumeric(c)
}

// fittingNumeric returns a plain number unchanged, and fails if a numeric of a scale has too few whole digits.
func fittingNumeric(c *Call) (string, error) {
	whole, _, _ := strings.Cut(strings.TrimLeft(c.Args[0], "-0"), ".")
	limit := decimal.MaxPrecision - c.Ints[1]
	if int64(len(whole)) > limit {
		text := fmt.Sprintf("the result is too large: a numeric of %d decimal places has %d whole digits; "+
			"round it or its operands, or use float8", c.Ints[1], limit)
		return "", Error{&builtin.Defect{Overflow: true, Text: text}}
	}
	return c.Args[0], nil
}

// shortenNumeric is fittingNumeric, and also cuts the number to a positive scale. If it drops a digit other than
// zero, the last digit is not zero. Rounding the result to fewer places thus equals rounding the number.
func shortenNumeric(c *Call) (string, error) {
	if !numberSyntax.MatchString(c.Args[0]) {
		return "", errNumber
	}
	text, err := fittingNumeric(c)
	whole, fraction, _ := strings.Cut(text, ".")
	fraction = strings.TrimRight(fraction, "0")
	scale := c.Ints[1]
	if err != nil || scale < 1 || int64(len(fraction)) <= scale {
		return text, err
	}
	last := max(fraction[scale-1], '1')
	return whole + "." + fraction[:scale-1] + string(last), nil
}

func sum(c *Call) (string, error) {
	x, xScale, xErr := parseNumber(c.Args[0])
	y, yScale, yErr := parseNumber(c.Args[1])
	if err := cmp.Or(xErr, yErr); err != nil {
		return "", err
	}
	return x.Add(x, y).FloatString(max(xScale, yScale)), nil
}

func product(c *Call) (string, error) {
	x, xScale, xErr := parseNumber(c.Args[0])
	y, yScale, yErr := parseNumber(c.Args[1])
	if err := cmp.Or(xErr, yErr); err != nil {
		return "", err
	}
	return x.Mul(x, y).FloatString(xScale + yScale), nil
}

func quotient(c *Call) (string, error) {
	x, _, xErr := parseNumber(c.Args[0])
	y, _, yErr := parseNumber(c.Args[1])
	if err := cmp.Or(xErr, yErr); err != nil {
		return "", err
	}
	if y.Sign() == 0 || c.Ints[2] > maxNumberBytes {
		return "", errRange
	}
	text := x.Quo(x, y).FloatString(int(c.Ints[2]))
	if x.Sign() != 0 && strings.Trim(text, "-0.") == "" {
		return "", Error{&builtin.Defect{Overflow: true, Text: "the quotient is too small for a numeric; divide float8 values"}}
	}
	return text, nil
}

// varianceQuotient divides to the decimal places that PostgreSQL chooses: enough for 16 digits by an estimate
// of the quotient, and no fewer than the third argument or the dividend have.
func varianceQuotient(c *Call) (string, error) {
	x, _, xErr := parseNumber(c.Args[0])
	y, _, yErr := parseNumber(c.Args[1])
	if cmp.Or(xErr, yErr) != nil || x.Sign() < 0 || y.Sign() <= 0 || c.Ints[2] > maxNumberBytes {
		return "", errRange
	}
	xPosition, xGroup := leadingGroup(x)
	yPosition, yGroup := leadingGroup(y)
	position := xPosition - yPosition
	if xGroup <= yGroup {
		position--
	}
	places, _ := x.FloatPrec()
	return x.Quo(x, y).FloatString(max(numericDigits-4*position, places, int(c.Ints[2]))), nil
}

// leadingGroup returns the position and the value of the first digit of x in base 10,000.
func leadingGroup(x *big.Rat) (position int, group int64) {
	position = decimalExponent(x) >> 2
	scaled, _ := new(big.Rat).SetString("1e" + strconv.Itoa(-4*position))
	scaled.Mul(scaled, x)
	return position, new(big.Int).Quo(scaled.Num(), scaled.Denom()).Int64()
}

// squareRoot keeps the decimal places of its argument.
func squareRoot(c *Call) (string, error) {
	x, scale, err := parseNumber(c.Args[0])
	if err != nil || x.Sign() < 0 {
		return "", errRange
	}
	root := extended(0).SetRat(x)
	return root.Sqrt(root).Text('f', scale), nil
}

// fixedFloat rounds a float8 to some decimal places for to_char, which shows only 15 of its digits.
func fixedFloat(c *Call) (string, error) { return roundFloat(c.Args[0], c.Ints[1]) }

func roundFloat(number string, places int64) (string, error) {
	const maxDigits = 15
	x, err := strconv.ParseFloat(number, 64)
	if err != nil || places < 0 || places >= maxDigits || !(math.Abs(x)+1 < math.Pow10(maxDigits-int(places))) {
		return "", errRange
	}
	text := strconv.FormatFloat(x, 'f', int(places), 64)
	if strings.TrimRight(text, "0.") == "-" { // a numeric cannot keep that sign
		return "", errRange
	}
	return text, nil
}

// moveSign takes a result of to_char for a template without a sign, and applies the S, MI or PR of another.
func moveSign(c *Call) (string, error) {
	template, unpadded := strings.CutPrefix(c.Args[1], "FM")
	digits := strings.TrimLeft(c.Args[0], " -")
	padding := strings.Repeat(" ", max(len(c.Args[0])-len(digits)-1, 0))
	sign, minus, opening, closing := "+", " ", " ", " "
	if strings.Contains(c.Args[0], "-") {
		sign, minus, opening, closing = "-", "-", "<", ">"
	} else if unpadded {
		minus, opening, closing = "", "", ""
	}
	switch {
	case strings.HasPrefix(template, "S"):
		return padding + sign + digits, nil
	case strings.HasSuffix(template, "S"):
		return padding + digits + sign, nil
	case strings.HasSuffix(template, "MI"):
		return padding + digits + minus, nil
	}
	return padding + opening + digits + closing, nil
}
