// SPDX-License-Identifier: Apache-2.0

package sinkrows

import (
	"fmt"
	"strconv"
	"strings"
	"unicode/utf8"
)

// Databases round some values without an error. A rounded key can replace the row of another key, and
// its delete can miss its row. The functions of this file find such values.

// CutsWhitespace reports whether a text exceeds a length in characters, and ends with whitespace.
// Servers remove excess whitespace, although they reject any other excess.
func CutsWhitespace(text string, length int) bool {
	return len(text) > length && strings.IndexByte(" \t\n\v\f\r", text[len(text)-1]) >= 0 &&
		utf8.RuneCountInString(text) > length
}

// ExceedsScale reports whether the text of a number has nonzero digits beyond a number of decimal
// places, which may be negative. It is false for a text that is no finite number.
func ExceedsScale(number string, scale int) bool {
	mantissa, exponentText, _ := strings.Cut(strings.ToLower(strings.TrimSpace(number)), "e")
	exponent, _ := strconv.Atoi(exponentText) // 0 if there is none
	whole, fraction, _ := strings.Cut(strings.TrimLeft(mantissa, "+-"), ".")
	digits := strings.TrimRight(whole+fraction, "0")
	isNonzero := digits != "" && strings.Trim(digits, "0123456789") == ""
	return isNonzero && len(digits)-len(whole)-exponent > scale
}

// ExceedsSecondsScale reports whether the seconds in the text of a time have nonzero digits beyond a
// number of decimal places.
func ExceedsSecondsScale(text string, scale int) bool {
	_, clock, _ := strings.Cut(text, ":")
	_, rest, _ := strings.Cut(clock, ".")
	zone := strings.TrimLeft(rest, "0123456789")
	return len(strings.TrimRight(strings.TrimSuffix(rest, zone), "0")) > scale
}

// ParsedKeyWarning returns the warning for a key of text that the table converts to another type.
// Only the server knows which texts are equal in that type. The names must be quoted.
func ParsedKeyWarning(table, column, columnType string) string {
	return fmt.Sprintf("the key column %s of %s is %s and gets text, so two keys that spell one value differently "+
		"would share a row; cast the key in the view, or make the column a VARCHAR", column, table, columnType)
}
