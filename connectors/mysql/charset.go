// SPDX-License-Identifier: Apache-2.0

package mysql

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/nervix-go/nervix/connectors/mysql/binlog"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

// charsets converts the text of the log to UTF-8. It asks the server once for each character, because the
// server's tables differ from the standard ones, and a key must be the same as in a snapshot.
type charsets struct {
	// byCollation has the name of each character set by the ids of its collations.
	byCollation map[string]string
	// known has the UTF-8 of each character by character set.
	known map[string]map[string]string
	// evaluate returns the value of a query.
	evaluate func(sql string) (string, error)
}

// decoder returns nil if the logged values of a column need no conversion.
func (c *charsets) decoder(logged *binlog.Column, current *catalogColumn) textDecoder {
	// MariaDB does not list the ids of its newest collations.
	charset := cmp.Or(c.byCollation[strconv.FormatUint(logged.Collation, 10)], current.charset)
	switch {
	case charset == "binary" && current.form() == descriptor.FormText:
		return current.formatBinary
	case logged.Collation == 0, charset == "", charset == "binary", strings.HasPrefix(charset, "utf8"):
		return nil
	}
	if c.known[charset] == nil {
		c.known[charset] = make(map[string]string)
	}
	known := c.known[charset]
	keepsASCII := charset != "swe7" && characterBytes(charset, []byte("aaaa")) == 1
	return func(text []byte) (converted []byte, err error) {
		if keepsASCII && !slices.ContainsFunc(text, func(b byte) bool { return b >= utf8.RuneSelf }) {
			return text, nil
		}
		converted = make([]byte, 0, 2*len(text))
		for len(text) > 0 {
			character := text[:min(characterBytes(charset, text), len(text))]
			text = text[len(character):]
			mapped, ok := known[string(character)]
			if !ok {
				mapped, err = c.evaluate(fmt.Sprintf("SELECT CONVERT(X'%x' USING %s)", character, quote(charset)))
				if err != nil {
					return nil, err
				}
				mapped = cmp.Or(mapped, "?")
				known[string(character)] = mapped
			}
			converted = append(converted, mapped...)
		}
		return converted, nil
	}
}

// characterBytes returns the length of the first character of a text.
func characterBytes(charset string, text []byte) int {
	first, second := text[0], text[min(1, len(text)-1)]
	switch charset {
	case "utf32":
		return 4
	case "ucs2", "utf16", "utf16le":
		if charset == "utf16" && first&0xfc == 0xd8 || charset == "utf16le" && second&0xfc == 0xd8 {
			return 4
		}
		return 2
	case "sjis", "cp932":
		if 0xa1 <= first && first <= 0xdf {
			return 1
		}
	case "ujis", "eucjpms":
		if first == 0x8f {
			return 3
		}
	case "gb18030":
		if first > 0x80 && second <= '9' {
			return 4
		}
	case "big5", "euckr", "gb2312", "gbk":
	default:
		return 1
	}
	return 1 + int(first>>7)
}
