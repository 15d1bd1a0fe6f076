// SPDX-License-Identifier: Apache-2.0

package pgfunc

import (
	"bytes"
	"encoding/hex"
	"regexp"
	"strconv"
	"strings"
)

const (
	whitespace  = " \t\n\r\v\f"
	punctuation = "!\"#$%&'()*+,-./:;<=>?@[\\]^_`{|}~"
)

var (
	integerSyntax = regexp.MustCompile(`^[+-]?\d+$`)
	numberSyntax  = regexp.MustCompile(`^[+-]?(?:\d+\.?\d*|\.\d+)(?:[eE][+-]?\d{1,3})?$`)
	specialFloat  = regexp.MustCompile(`^(?i:nan|[+-]?inf(?:inity)?)$`)
	uuidSyntax    = regexp.MustCompile(`^(?:[[:xdigit:]]{4}-?){7}[[:xdigit:]]{4}$`)
)

func input(c *Call) (string, error) { return Normalize(c.Args[0], c.Args[1], c.Args[2]) }

// Normalize reads text by the input syntax of a type, which is named as in pg_type. It returns a
// spelling that both dialects read alike; a bytea becomes hexadecimal digits. zone is a result of
// FindZone, and applies to a timestamptz without an offset. Empty means UTC.
func Normalize(text, typeName, zone string) (string, error) {
	trimmed := strings.Trim(text, whitespace)
	switch typeName {
	case "bool":
		return normalizeBool(strings.ToLower(trimmed))
	case "int2", "int4", "int8":
		if integerSyntax.MatchString(trimmed) {
			return trimmed, nil
		}
	case "oid":
		return normalizeOID(trimmed)
	case "char":
		return normalizeChar(text), nil
	case "name":
		return truncateName(text), nil
	case "numeric":
		return PlainNumber(trimmed)
	case "float4":
		return normalizeFloat(trimmed, 32)
	case "float8":
		return normalizeFloat(trimmed, 64)
	case "date", "timestamp", "timestamptz":
		return normalizeTimestamp(trimmed, typeName, zone)
	case "time":
		return normalizeTime(trimmed)
	case "interval":
		v, err := ParseInterval(trimmed)
		return string(v.Append(nil)), err
	case "bytea":
		value, err := ParseBytea([]byte(text))
		return hex.EncodeToString(value), err
	case "enum": // the caller has tested for its values
		return "", unparsable("the text is not a value of the enum")
	case "uuid":
		return normalizeUUID(text)
	case "json", "jsonb":
		doc, err := parseJSON(text)
		if err != nil || typeName == "json" {
			return text, err
		}
		return doc.canonical()
	}
	return "", unparsable("the text is not a valid number")
}

func normalizeBool(word string) (string, error) {
	switch word {
	case "t", "tr", "tru", "true", "y", "ye", "yes", "on", "1":
		return "true", nil
	case "f", "fa", "fal", "fals", "false", "n", "no", "of", "off", "0":
		return "false", nil
	}
	return "", unparsable("the text is not true or false")
}

func normalizeFloat(text string, bits int) (string, error) {
	if !numberSyntax.MatchString(text) && !specialFloat.MatchString(text) {
		return "", errNumber
	}
	x, err := strconv.ParseFloat(text, bits)
	mantissa, _, _ := strings.Cut(strings.ToLower(text), "e")
	if err != nil || x == 0 && strings.ContainsAny(mantissa, "123456789") {
		return "", errRange
	}
	return string(AppendFloat(nil, x, bits)), nil
}

func normalizeUUID(text string) (string, error) {
	if strings.HasPrefix(text, "{") && strings.HasSuffix(text, "}") {
		text = text[1 : len(text)-1]
	}
	if !uuidSyntax.MatchString(text) {
		return "", unparsable("the text is not a UUID of 32 hexadecimal digits")
	}
	d := strings.ToLower(strings.ReplaceAll(text, "-", ""))
	return strings.Join([]string{d[:8], d[8:12], d[12:16], d[16:20], d[20:]}, "-"), nil
}

var errBytea = unparsable(`the text is not a bytea such as \x00ff`)

// ParseBytea reads the hexadecimal format, or the older one with octal escapes.
func ParseBytea(text []byte) (value []byte, err error) {
	if digits, ok := bytes.CutPrefix(text, []byte(`\x`)); ok {
		for group := range bytes.FieldsSeq(digits) {
			value, err = hex.AppendDecode(value, group)
			if err != nil {
				return nil, errBytea
			}
		}
		return value, nil
	}
	for len(text) > 0 {
		switch {
		case text[0] != '\\':
			value, text = append(value, text[0]), text[1:]
		case bytes.HasPrefix(text, []byte(`\\`)):
			value, text = append(value, '\\'), text[2:]
		case len(text) < 4:
			return nil, errBytea
		default: // a backslash and three octal digits
			octet, err := strconv.ParseUint(string(text[1:4]), 8, 8)
			if err != nil {
				return nil, errBytea
			}
			value, text = append(value, byte(octet)), text[4:]
		}
	}
	return value, nil
}

var (
	errArray = unparsable(`the text is not an array of one dimension, such as {1,2} or {"a b",c}`)
	// arrayElement matches a quoted or a bare element, and the comma after it.
	arrayElement     = regexp.MustCompile(`(?s)^[\s\v]*(?:"((?:[^"\\]|\\.)*)"|([^"\\{},\s\v][^"\\{},]*?))[\s\v]*,`)
	escapedCharacter = regexp.MustCompile(`(?s)\\(.)`)
)

func arrayInput(c *Call) ([]*string, error) { return ParseArray(c.Args[0]) }

// ParseArray returns the texts of the elements of an array, with nil for a null.
func ParseArray(text string) (elements []*string, _ error) {
	text, opens := strings.CutPrefix(strings.Trim(text, whitespace), "{")
	text, closes := strings.CutSuffix(text, "}")
	if !opens || !closes {
		return nil, errArray
	}
	if strings.Trim(text, whitespace) == "" {
		return nil, nil
	}
	for rest := text + ","; rest != ""; {
		match := arrayElement.FindStringSubmatch(rest)
		switch {
		case match == nil:
			return nil, errArray
		case strings.EqualFold(match[2], "NULL"):
			elements = append(elements, nil)
		default:
			elements = append(elements, new(escapedCharacter.ReplaceAllString(match[1], "$1")+match[2]))
		}
		rest = rest[len(match[0]):]
	}
	return elements, nil
}
