// SPDX-License-Identifier: Apache-2.0

package descriptor

import "strings"

// JoinTableName returns the value of an option "table" for a name with its schema or namespace. It skips
// empty parts, and puts all but lower-case words in double quotes.
func JoinTableName(parts ...string) string {
	var written []string
	for _, part := range parts {
		if strings.Trim(part, "abcdefghijklmnopqrstuvwxyz0123456789_") != "" {
			part = `"` + strings.ReplaceAll(part, `"`, `""`) + `"`
		}
		if part != "" {
			written = append(written, part)
		}
	}
	return strings.Join(written, ".")
}

// SplitTableName splits the value of an option "table" at its dots. A part that is enclosed in double
// quotes may contain dots and doubled quotes. Any other part is taken as it is.
func SplitTableName(name string) (parts []string) {
	for {
		part, rest, more := cutTableName(name)
		parts = append(parts, part)
		if !more {
			return parts
		}
		name = rest
	}
}

func cutTableName(name string) (part, rest string, more bool) {
	for i := 1; i < len(name) && name[0] == '"'; i++ {
		switch after := name[i+1:]; {
		case name[i] != '"':
		case strings.HasPrefix(after, `"`):
			i++
		case after == "" || after[0] == '.':
			rest, more = strings.CutPrefix(after, ".")
			return strings.ReplaceAll(name[1:i], `""`, `"`), rest, more
		}
	}
	return strings.Cut(name, ".")
}
