// SPDX-License-Identifier: Apache-2.0

package pgfunc

import (
	"math"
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
