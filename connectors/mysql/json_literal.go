// SPDX-License-Identifier: Apache-2.0

package mysql

import (
	"bytes"
	"encoding/json"
	"regexp"
	"strconv"
	"strings"

	"github.com/nervix-go/nervix/connectors/mysql/binlog"
)

// MySQL's JSON can hold decimals, but its parser makes a double of each number with a fraction, and
// can be wrong in the last digit of that. The parser of SQL is exact.

var (
	// inexactNumber matches part of each number that the JSON parser may change: one with many digits,
	// an exponent, or a needless zero at its end.
	inexactNumber  = regexp.MustCompile(`(?:^|[ ,:\[])-?(?:[\d.]{16}|[\d.]+[eE]|\d+\.\d+0\b)`)
	decimalLiteral = regexp.MustCompile(`^-?\d{1,65}(?:\.\d{1,30})?$`)
)

// appendExactJSON appends an expression for a JSON text that keeps the digits of its numbers.
func appendExactJSON(dst []byte, text string) []byte {
	if !inexactNumber.MatchString(text) || !json.Valid([]byte(text)) {
		return appendQuoted(dst, text)
	}
	var document any
	decoder := json.NewDecoder(strings.NewReader(text))
	decoder.UseNumber()
	_ = decoder.Decode(&document) // it is valid
	if _, isString := document.(string); isString {
		return appendQuoted(dst, text)
	}
	return append(appendJSONArgument(append(dst, "CAST("...), document), " AS JSON)"...)
}

// appendJSONArgument appends a decoded value as an argument of JSON_ARRAY.
func appendJSONArgument(dst []byte, value any) []byte {
	switch v := value.(type) {
	case nil:
		return append(dst, "NULL"...)
	case bool:
		return strconv.AppendBool(dst, v)
	case string:
		return appendQuoted(dst, v)
	case json.Number:
		return append(dst, numberLiteral(v)...)
	case []any:
		dst = append(dst, "JSON_ARRAY("...)
		for _, element := range v {
			dst = append(appendJSONArgument(dst, element), ',')
		}
	case map[string]any:
		dst = append(dst, "JSON_OBJECT("...)
		for name, member := range v { // the server sorts them
			dst = append(appendQuoted(dst, name), ',')
			dst = append(appendJSONArgument(dst, member), ',')
		}
	}
	return append(bytes.TrimSuffix(dst, []byte(",")), ')')
}

// numberLiteral spells a number as a double if the server prints one that way, and otherwise as an
// integer or a decimal if it can.
func numberLiteral(n json.Number) string {
	text := n.String()
	x, err := n.Float64()
	if err != nil { // the server then rejects the row, whereas a literal would fail the statement
		return "CAST('" + text + "' AS JSON)"
	}
	isDouble := strings.Contains(text, ".") && string(binlog.AppendFloat(nil, x, 64)) == strings.TrimSuffix(text, ".0")
	if decimalLiteral.MatchString(text) && !isDouble {
		return text
	}
	return strconv.FormatFloat(x, 'e', -1, 64)
}
