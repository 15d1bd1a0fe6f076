// SPDX-License-Identifier: Apache-2.0

package lex

import "strings"

// IsWord reports whether text reads back as one `word`.
func IsWord(text string) bool {
	if text == "" || !isLetter(text[0]) {
		return false
	}
	return allBytes(text, isWordByte)
}

// IsNameWord reports whether text reads back as one `name_word` in a name position.
func IsNameWord(text string) bool {
	return text != "" && isWordByte(text[0]) && allBytes(text, isNameByte) && !strings.Contains(text, "--")
}

func allBytes(text string, ok func(byte) bool) bool {
	for i := range len(text) {
		if !ok(text[i]) {
			return false
		}
	}
	return true
}
