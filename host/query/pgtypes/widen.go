// SPDX-License-Identifier: Apache-2.0

package pgtypes

import (
	"bytes"
	"cmp"
	"encoding/json"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/nervix-go/nervix/host/expr/sqltime"
	"github.com/nervix-go/nervix/host/kernel/decimal"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/query"
)

// MayRound reports whether a decoder for t can lose a part of a value, such as digits or a time of day.
func MayRound(t types.Type) bool {
	return t.Has(types.Decimal, types.F32, types.F64, types.Date, types.Time, types.WideDatetime)
}

// LosesSpelling reports whether a text may be printed differently once it is a number of type t.
func LosesSpelling(t types.Type, text []byte) bool {
	n, err := strconv.ParseInt(string(text), 10, 64)
	return !t.Scalar.Integer() || err == nil && strconv.FormatInt(n, 10) != string(text)
}

// Widen returns a type that holds an argument exactly. That is t unless its decoder would change the
// value: a numeric has no fixed digits, so `price * $1` must not round $1 like a price. The caller
// then compiles the statement again for the wider type.
//
// Only numerics, their arrays and JSON are widened, because the OID of any other argument fixes its
// precision. Widen fails if no type holds a number. It leaves malformed values to the decoder.
func Widen(t types.Type, oid uint32, format Format, data []byte) (types.Type, error) {
	switch {
	case data == nil:
		return t, nil
	case oid == JSONOID || oid == JSONBOID:
		if oid == JSONBOID && format == Binary {
			data = bytes.TrimPrefix(data, []byte{jsonbVersion})
		}
		return widenJSON(t, [][]byte{data})
	case oid != NumericOID && oid != NumericArrayOID:
		return t, nil
	}

	var numbers []string
	collect := func(text []byte) (err error) {
		if format == Binary && text != nil {
			text, err = appendNumericText(nil, text)
		}
		numbers = append(numbers, string(bytes.TrimSpace(text)))
		return err
	}
	switch {
	case oid == NumericOID:
		_ = collect(data)
	case format == Binary:
		_ = binaryElements(data, collect)
	default:
		_ = textElements(data, collect)
	}
	leaf, err := widenNumbers(t.LeafType(), numbers, false)
	switch {
	case err != nil || leaf.Equal(t.LeafType()):
		return t, err
	case oid == NumericOID:
		return leaf, nil
	}
	return types.ListOf(leaf), nil
}

// widenJSON returns a type of the shape of t that holds all of some JSON values. A null is nil.
func widenJSON(t types.Type, values [][]byte) (_ types.Type, err error) {
	if !MayRound(t) {
		return t, nil
	}
	if !t.IsNested() {
		return widenScalars(t, values)
	}

	// Group the parts of all values by the member that they belong to. Lists and maps have one group.
	opening := json.Delim('{')
	if t.IsList() {
		opening = '['
	}
	groups := make([][][]byte, max(len(t.Members), 1))
	for _, value := range values {
		_ = jsonParts(value, opening, func(name string, part []byte) error {
			group := 0
			if t.Scalar == types.Struct {
				group = t.MemberIndex(name)
			}
			if group >= 0 {
				groups[group] = append(groups[group], part)
			}
			return nil
		})
	}

	if t.Scalar == types.Struct {
		t.Members = slices.Clone(t.Members)
		for i := 0; i < len(t.Members) && err == nil; i++ {
			t.Members[i].Type, err = widenJSON(t.Members[i].Type, groups[i])
		}
		return t, err
	}
	item, err := widenJSON(t.Item(), groups[0])
	switch {
	case err != nil || item.Equal(t.Item()):
		return t, err
	case t.Scalar == types.Map:
		return types.MapOf(item), nil
	}
	return types.ListOf(item), nil
}

// widenScalars is widenJSON for a number, date, time of day or WIDE_DATETIME.
func widenScalars(t types.Type, values [][]byte) (types.Type, error) {
	texts := make([]string, len(values))
	for i, value := range values {
		texts[i] = strings.Trim(string(value), `"`+whitespace)
	}
	if !t.Scalar.Temporal() {
		return widenNumbers(t, texts, true)
	}
	for _, text := range texts {
		// A timestamp at midnight counts as a date, since JSON and Go have no other form of one.
		moment, err := sqltime.ParseLocal([]byte(text))
		loses := t.Scalar == types.Time || sqltime.ToTime(moment) != 0
		if t.Scalar == types.WideDatetime {
			_, fits := sqltime.ToDatetime(moment)
			loses = fits && moment.Nanosecond()%1000 != 0
		}
		if err == nil && loses {
			return types.Of(types.Datetime), nil
		}
	}
	return t, nil
}

// widenNumbers returns t if it holds all numbers, and else a DECIMAL or DOUBLE that does. If both do,
// it chooses the DECIMAL, unless likeLiterals is set and a number has an exponent.
func widenNumbers(t types.Type, texts []string, likeLiterals bool) (types.Type, error) {
	var whole, scale int
	var hasExponent bool
	for _, text := range texts {
		digits, point := significantDigits(text)
		whole, scale = max(whole, point), max(scale, len(digits)-point)
		hasExponent = hasExponent || strings.ContainsAny(text, "eE")
	}
	floatsHold := func(bits int) bool {
		return !slices.ContainsFunc(texts, func(text string) bool { return !floatHolds(text, bits) })
	}

	holds := true
	switch {
	case t.Scalar.Float():
		holds = floatsHold(t.Scalar.Bits())
	case t.Scalar.Integer():
		holds = scale == 0
	case t.Scalar == types.Decimal:
		holds = scale <= int(t.Scale) && whole <= int(t.Precision-t.Scale)
	}
	switch {
	case holds:
		return t, nil
	case likeLiterals && hasExponent && floatsHold(64):
		return types.Of(types.F64), nil
	case whole+scale <= decimal.MaxPrecision:
		return types.DecimalOf(max(whole+scale, 1), scale), nil
	case t.Scalar.Float() || floatsHold(64):
		return types.Of(types.F64), nil
	}
	return t, query.NewError(fault.ValueRange, "the number has more digits than a DECIMAL or DOUBLE holds",
		"round it to 38 digits, or cast the parameter, as in $1::DOUBLE")
}

// floatHolds reports whether the nearest float of 32 or 64 bits agrees with all digits of a number. It
// also reports true for NaN, the infinities and text that is no number.
func floatHolds(text string, bits int) bool {
	digits, point := significantDigits(text)
	if digits == "" {
		return true
	}
	f, _ := strconv.ParseFloat(text, bits)
	if math.IsInf(f, 0) {
		return false
	}
	// At a power of two, the shortest text of a float can differ from the nearest one of that length.
	for _, precision := range []int{-1, len(digits) - 1} {
		written, writtenPoint := significantDigits(strconv.FormatFloat(f, 'e', precision, bits))
		if written == digits && writtenPoint == point {
			return true
		}
	}
	return false
}

// significantDigits returns the digits of a number without the zeros around them, and the position of
// the decimal point relative to the first: "12" and -1 for 0.012. The digits are empty for zero, and
// for text that is not a decimal number.
func significantDigits(text string) (digits string, point int) {
	mantissa, power, _ := strings.Cut(strings.ToLower(strings.TrimLeft(text, "+-")), "e")
	exponent, _ := strconv.ParseInt(cmp.Or(power, "0"), 10, 32)
	whole, fraction, _ := strings.Cut(mantissa, ".")
	digits = strings.TrimLeft(whole+fraction, "0")
	if digits == "" || strings.Trim(digits, "0123456789") != "" {
		return "", 0
	}
	return strings.TrimRight(digits, "0"), len(digits) - len(fraction) + int(exponent)
}
