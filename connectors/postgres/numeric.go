// SPDX-License-Identifier: Apache-2.0

package postgres

import (
	"bytes"
	"encoding/binary"
)

// appendNumeric appends the binary form of a numeric, given as an optional minus, digits and an optional
// fraction. The form has groups of four digits, aligned at the point. The server strips groups of zeros.
func appendNumeric(dst, text []byte) []byte {
	const groupDigits, negativeSign = 4, 0x4000
	digits, negative := bytes.CutPrefix(text, []byte("-"))
	whole, fraction, _ := bytes.Cut(digits, []byte("."))
	wholeGroups := (len(whole) + groupDigits - 1) / groupDigits
	groups := wholeGroups + (len(fraction)+groupDigits-1)/groupDigits
	sign := 0
	if negative {
		sign = negativeSign
	}
	for _, word := range [...]int{groups, wholeGroups - 1, sign, len(fraction)} {
		dst = binary.BigEndian.AppendUint16(dst, uint16(word))
	}
	at := len(whole) - wholeGroups*groupDigits // positions outside digits are zeros
	for range groups {
		if at == len(whole) { // the point
			at++
		}
		var group uint16
		for range groupDigits {
			group *= 10
			if 0 <= at && at < len(digits) {
				group += uint16(digits[at] - '0')
			}
			at++
		}
		dst = binary.BigEndian.AppendUint16(dst, group)
	}
	return dst
}
