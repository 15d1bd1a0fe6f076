// SPDX-License-Identifier: Apache-2.0

// Package charset names the text encodings of CSV, and converts between them and UTF-8.
//
// In each encoding that it converts, the bytes of a quote and a newline are never part of another
// character. Files can therefore be split into rows, and resumed at byte offsets, before conversion.
package charset

import (
	"bytes"
	"slices"
	"strings"
	"unicode/utf8"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/charmap"
	"golang.org/x/text/encoding/japanese"
	"golang.org/x/text/encoding/korean"
	"golang.org/x/text/encoding/simplifiedchinese"
	"golang.org/x/text/encoding/traditionalchinese"
)

// Examples lists some names for messages.
const Examples = "windows-1250, windows-1251, iso-8859-15, macintosh, shift_jis, gbk, big5 or euc-kr"

// A Charset is an encoding other than UTF-8, for which nil stands. Pointers to the same one are equal.
type Charset struct {
	// Name is the canonical name, in lower case.
	Name     string
	aliases  string            // in the form that fold returns, separated by spaces
	encoding encoding.Encoding // nil for UTF-16 and UTF-32
}

// Windows1252 is the encoding in which Windows saves Western text.
var Windows1252 = &Charset{"windows-1252", "", charmap.Windows1252}

var charsets = []*Charset{
	{"windows-874", "tis620 iso885911", charmap.Windows874},
	{"windows-1250", "", charmap.Windows1250},
	{"windows-1251", "", charmap.Windows1251},
	Windows1252,
	{"windows-1253", "", charmap.Windows1253},
	{"windows-1254", "", charmap.Windows1254},
	{"windows-1255", "", charmap.Windows1255},
	{"windows-1256", "", charmap.Windows1256},
	{"windows-1257", "", charmap.Windows1257},
	{"windows-1258", "", charmap.Windows1258},
	{"iso-8859-1", "latin1", charmap.ISO8859_1},
	{"iso-8859-2", "latin2", charmap.ISO8859_2},
	{"iso-8859-3", "latin3", charmap.ISO8859_3},
	{"iso-8859-4", "latin4", charmap.ISO8859_4},
	{"iso-8859-5", "", charmap.ISO8859_5},
	{"iso-8859-6", "", charmap.ISO8859_6},
	{"iso-8859-7", "", charmap.ISO8859_7},
	{"iso-8859-8", "", charmap.ISO8859_8},
	{"iso-8859-9", "latin5", charmap.ISO8859_9},
	{"iso-8859-10", "latin6", charmap.ISO8859_10},
	{"iso-8859-13", "latin7", charmap.ISO8859_13},
	{"iso-8859-14", "latin8", charmap.ISO8859_14},
	{"iso-8859-15", "latin9", charmap.ISO8859_15},
	{"iso-8859-16", "latin10", charmap.ISO8859_16},
	{"cp437", "", charmap.CodePage437},
	{"cp850", "", charmap.CodePage850},
	{"cp852", "", charmap.CodePage852},
	{"cp858", "", charmap.CodePage858},
	{"cp866", "", charmap.CodePage866},
	{"koi8-r", "", charmap.KOI8R},
	{"koi8-u", "", charmap.KOI8U},
	{"macintosh", "mac macroman", charmap.Macintosh},
	{"mac-cyrillic", "xmaccyrillic", charmap.MacintoshCyrillic},
	{"shift_jis", "sjis cp932 ms932 cp31j", japanese.ShiftJIS},
	{"euc-jp", "", japanese.EUCJP},
	{"gbk", "gb2312 cp936 euccn", simplifiedchinese.GBK},
	{"gb18030", "", simplifiedchinese.GB18030},
	{"big5", "cp950 big5hkscs", traditionalchinese.Big5},
	{"euc-kr", "cp949 uhc ksc56011987", korean.EUCKR},
	{"utf-16le", "utf16 ucs2", nil},
	{"utf-16be", "", nil},
	{"utf-32le", "utf32", nil},
	{"utf-32be", "", nil},
}

var spellings = strings.NewReplacer("-", "", "_", "", " ", "", "windows", "cp", "win", "cp", "ibm", "cp")

func fold(name string) string { return spellings.Replace(strings.ToLower(name)) }

// Lookup finds an encoding, ignoring case and punctuation. It returns nil and true for UTF-8 and ASCII.
func Lookup(name string) (c *Charset, ok bool) {
	name = fold(name)
	if name != "" && strings.Trim(name, "0123456789") == "" { // the number of a code page
		name = "cp" + name
	}
	switch name {
	case "":
		return nil, false
	case "utf8", "utf8sig", "utf8bom", "utf8mb4", "cp65001", "ascii", "usascii":
		return nil, true
	}
	for _, c := range charsets {
		if fold(c.Name) == name || slices.Contains(strings.Fields(c.aliases), name) {
			return c, true
		}
	}
	return nil, false
}

// Wide reports whether c is UTF-16 or UTF-32. A source converts those before it splits a stream, so
// Decode and Encode do not support them.
func (c *Charset) Wide() bool { return c != nil && c.encoding == nil }

// MultiByte reports whether a later byte of a character can look like ASCII, such as a delimiter.
func (c *Charset) MultiByte() bool {
	if c == nil || c.Wide() {
		return false
	}
	_, singleByte := c.encoding.(*charmap.Charmap)
	return !singleByte
}

const (
	// invalid stands for input that is no character. Unlike U+FFFD, it is not valid UTF-8.
	invalid = 0xff
	// unassigned1252 are the control characters that Windows maps to the unassigned bytes of that code page.
	unassigned1252 = "\u0081\u008d\u008f\u0090\u009d"
)

// Decode appends text to dst as UTF-8. If text is not valid in c, the result is not valid UTF-8.
func (c *Charset) Decode(dst, text []byte) []byte {
	table, singleByte := c.encoding.(*charmap.Charmap)
	if !singleByte {
		decoded, _ := c.encoding.NewDecoder().Bytes(text) // it replaces what it cannot read
		return append(dst, bytes.ReplaceAll(decoded, []byte("\ufffd"), []byte{invalid})...)
	}
	for _, b := range text {
		if b < utf8.RuneSelf {
			dst = append(dst, b)
			continue
		}
		switch r := table.DecodeByte(b); {
		case r != utf8.RuneError:
			dst = utf8.AppendRune(dst, r)
		case c == Windows1252:
			dst = utf8.AppendRune(dst, rune(b))
		default:
			dst = append(dst, invalid)
		}
	}
	return dst
}

// Encode appends UTF-8 text to dst in the encoding c, and reports whether c has all its characters.
func (c *Charset) Encode(dst, text []byte) ([]byte, bool) {
	table, singleByte := c.encoding.(*charmap.Charmap)
	if !singleByte {
		encoded, err := c.encoding.NewEncoder().Bytes(text)
		return append(dst, encoded...), err == nil
	}
	for _, r := range string(text) {
		b, ok := table.EncodeRune(r)
		if !ok {
			if c != Windows1252 || !strings.ContainsRune(unassigned1252, r) {
				return dst, false
			}
			b = byte(r)
		}
		dst = append(dst, b)
	}
	return dst, true
}
