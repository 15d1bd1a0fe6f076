// SPDX-License-Identifier: Apache-2.0

package pgfunc

import (
	"fmt"
	"math"
	"regexp"
	"strconv"
	"unicode/utf8"
)

// maxNameBytes is the length of the type name.
const maxNameBytes = 63

// truncateName cuts a text to the whole characters that a name holds.
func truncateName(text string) string {
	if len(text) <= maxNameBytes {
		return text
	}
	end := maxNameBytes
	for end > 0 && !utf8.RuneStart(text[end]) {
		end--
	}
	return text[:end]
}

var octalByte = regexp.MustCompile(`^\\[0-3][0-7][0-7]$`)

// normalizeChar reads a "char", which is the first byte of a text or an escape such as \101. It returns zero as an
// empty text, and a byte outside ASCII as an escape.
func normalizeChar(text string) string {
	var value uint64
	if octalByte.MatchString(text) {
		value, _ = strconv.ParseUint(text[1:], 8, 8) // the pattern has checked the digits
	} else if text != "" {
		value = uint64(text[0])
	}
	switch {
	case value == 0:
		return ""
	case value >= utf8.RuneSelf:
		return fmt.Sprintf(`\%03o`, value)
	}
	return string(rune(value))
}

// normalizeOID reads an unsigned integer of 32 bits. A negative int4 wraps around.
func normalizeOID(digits string) (string, error) {
	if !integerSyntax.MatchString(digits) {
		return "", unparsable("the text is not a valid oid")
	}
	n, err := strconv.ParseInt(digits, 10, 64)
	if err != nil || n < math.MinInt32 || n > math.MaxUint32 {
		return "", errRange
	}
	return strconv.FormatUint(uint64(uint32(n)), 10), nil
}
