// SPDX-License-Identifier: Apache-2.0

package pgfunc

import (
	"cmp"
	"crypto/sha256"
	"crypto/sha512"
	"encoding/hex"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"github.com/nervix-go/nervix/host/expr/builtin"
)

// TextTooLong is why a row fails if a value exceeds the length of its varchar column.
var TextTooLong = &builtin.Defect{Text: "the value is longer than the declared length of its column"}

// cutCharacters splits s after n characters.
func cutCharacters(s string, n int64) (before, after string) {
	for offset := range s {
		if n <= 0 {
			return s[:offset], s[offset:]
		}
		n--
	}
	return s, ""
}

// fitVarchar shortens a value for a column, which may lose only spaces.
func fitVarchar(c *Call) (string, error) {
	kept, excess := cutCharacters(c.Args[0], c.Ints[1])
	if strings.Trim(excess, " ") != "" {
		return "", Error{TextTooLong}
	}
	return kept, nil
}

// substring counts the positions before the first character toward the length.
func substring(c *Call) (string, error) {
	skipped, length := c.Ints[1]-1, c.Ints[2]
	if length < 0 {
		return "", invalid("the length of a substring cannot be negative")
	}
	_, rest := cutCharacters(c.Args[0], skipped)
	part, _ := cutCharacters(rest, length+min(skipped, 0))
	return part, nil
}

func split(c *Call) ([]*string, error) {
	switch {
	case c.Args[0] == "":
		return nil, nil
	case c.Args[1] == "":
		return listOf(c.Args[:1]), nil
	}
	return listOf(strings.Split(c.Args[0], c.Args[1])), nil
}

func splitPart(c *Call) (string, error) {
	parts, _ := split(c)
	switch n, count := c.Ints[2], int64(len(parts)); {
	case n == 0:
		return "", invalid("the position of a part cannot be zero")
	case n > count || n < -count:
		return "", nil
	case n < 0:
		return *parts[count+n], nil
	default:
		return *parts[n-1], nil
	}
}

func upper(c *Call) (string, error) { return strings.ToUpper(c.Args[0]), nil }

func initcap(c *Call) (string, error) {
	inWord := false
	return strings.Map(func(r rune) rune {
		mapped := unicode.ToUpper(r)
		if inWord {
			mapped = unicode.ToLower(r)
		}
		inWord = unicode.In(r, unicode.L, unicode.Nd, unicode.Nl, unicode.Other_Alphabetic)
		return mapped
	}, c.Args[0]), nil
}

func reverse(c *Call) (string, error) {
	characters := []rune(c.Args[0])
	slices.Reverse(characters)
	return string(characters), nil
}

func quoteLiteral(c *Call) (string, error) { return quoted(c.Args[0]), nil }

func quoted(text string) string {
	literal := "'" + strings.ReplaceAll(text, "'", "''") + "'"
	if strings.Contains(text, `\`) {
		return "E" + strings.ReplaceAll(literal, `\`, `\\`)
	}
	return literal
}

// formatPart matches plain text, or a placeholder with its position, minus, width, the position of
// a width that is written as *, and type.
var formatPart = regexp.MustCompile(
	`^(?:[^%]+|%%|%(?:([1-9]\d?)\$)?(-?)([1-9]\d{0,2}|\*(?:([1-9]\d?)\$)?)?([sIL]))`)

// formatWidth reads the value for a width that is written as *. A null counts as 0.
func formatWidth(values []*string, position int) (int, error) {
	const maxWidth = 999
	if position > len(values) {
		return 0, errTooFewValues
	}
	width, err := strconv.Atoi(*cmp.Or(values[position-1], new("0")))
	if err != nil || width < -maxWidth || width > maxWidth {
		return 0, invalid("a width must be an integer from -999 to 999")
	}
	return width, nil
}

var errTooFewValues = invalid("there are more placeholders than values")

// format fills a template with the elements of an array.
func format(c *Call) (string, error) {
	values, err := ParseArray(c.Args[1])
	if err != nil {
		return "", err
	}
	position := 0
	for rest := c.Args[0]; rest != "" && c.Defect == nil; {
		part := formatPart.FindStringSubmatch(rest)
		if part == nil {
			return "", invalid("the supported placeholders are %s, %I and %L, with a position and a width")
		}
		rest = rest[len(part[0]):]
		kind := part[5]
		if kind == "" {
			c.Write([]byte(strings.TrimPrefix(part[0], "%")))
			continue
		}

		// A width or a value without a position follows the previous one.
		width := digitsValue(part[3])
		if strings.HasPrefix(part[3], "*") {
			position = cmp.Or(digitsValue(part[4]), position+1)
			width, err = formatWidth(values, position)
			if err != nil {
				return "", err
			}
		}
		if part[2] == "-" {
			width = min(width, -width)
		}
		position = cmp.Or(digitsValue(part[1]), position+1)
		text := ""
		switch {
		case position > len(values):
			return "", errTooFewValues
		case values[position-1] != nil && kind == "L":
			text = quoted(*values[position-1])
		case values[position-1] != nil && kind == "I":
			text = QuoteName(*values[position-1])
		case kind == "I":
			return "", invalid("an identifier cannot be null")
		case values[position-1] != nil:
			text = *values[position-1]
		case kind == "L":
			text = "NULL"
		}
		c.Write(fmt.Appendf(nil, "%*s", width, text))
	}
	return "", nil
}

// digest returns a hash of SHA-2 with some bits. Its input and result are hexadecimal.
func digest(c *Call) (string, error) {
	value, _ := hex.DecodeString(c.Args[0])
	switch c.Args[1] {
	case "224":
		return fmt.Sprintf("%x", sha256.Sum224(value)), nil
	case "384":
		return fmt.Sprintf("%x", sha512.Sum384(value)), nil
	}
	return fmt.Sprintf("%x", sha512.Sum512(value)), nil
}

// escapeBytes converts hexadecimal digits to the format escape of encode.
func escapeBytes(c *Call) (string, error) {
	value, _ := hex.DecodeString(c.Args[0])
	var text []byte
	for _, b := range value {
		switch {
		case b == '\\':
			text = append(text, b, b)
		case b == 0 || b > unicode.MaxASCII:
			text = fmt.Appendf(text, `\%03o`, b)
		default:
			text = append(text, b)
		}
	}
	return string(text), nil
}
