// SPDX-License-Identifier: Apache-2.0

package clickhouse

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/types"
)

// columnType is a type as system.columns spells it, such as Decimal(9, 2).
type columnType struct {
	family    string
	arguments []string
}

// parseColumnType removes the outer wrappers that affect only how the server stores values.
func parseColumnType(text string) columnType {
	family, rest, _ := strings.Cut(text, "(")
	t := columnType{family, splitList(rest)}
	if (family == "LowCardinality" || family == "SimpleAggregateFunction") && len(t.arguments) > 0 {
		return parseColumnType(t.arguments[len(t.arguments)-1])
	}
	return t
}

func (t columnType) String() string {
	if len(t.arguments) == 0 {
		return t.family
	}
	return t.family + "(" + strings.Join(t.arguments, ", ") + ")"
}

// number returns argument i if it is an integer from 0 to limit, and otherwise -1.
func (t columnType) number(i, limit int) int {
	if i >= len(t.arguments) {
		return -1
	}
	n, err := strconv.Atoi(t.arguments[i])
	if err != nil || n < 0 || n > limit {
		return -1
	}
	return n
}

// splitList splits SQL text at the commas outside parentheses and quotes. It stops at an unmatched
// closing parenthesis.
func splitList(text string) (items []string) {
	start, depth := 0, 0
	text += ")"
	for i := 0; i < len(text) && depth >= 0; i++ {
		switch text[i] {
		case '\'', '`':
			_, rest := cutName(text[i:])
			i = len(text) - len(rest) - 1
			continue
		case '(':
			depth++
		case ')':
			depth--
		}
		if (depth < 0 || depth == 0 && text[i] == ',') && i > start {
			items = append(items, strings.TrimSpace(text[start:i]))
			start = i + 1
		}
	}
	return items
}

// cutName returns the unquoted name or string at the start of text, and what follows it.
func cutName(text string) (name, rest string) {
	if text == "" || text[0] != '`' && text[0] != '\'' {
		end := strings.IndexAny(text+" ", " (")
		return text[:end], text[end:]
	}
	var unquoted []byte
	for i := 1; i < len(text); i++ {
		c := text[i]
		if c == text[0] {
			return string(unquoted), text[i+1:]
		}
		if c == '\\' && i+1 < len(text) {
			i++
			c = text[i]
			if at := strings.IndexByte("0bfnrt", c); at >= 0 {
				c = "\x00\b\f\n\r\t"[at]
			}
		}
		unquoted = append(unquoted, c)
	}
	return string(unquoted), ""
}

var createdScalars = map[types.Scalar]string{
	types.I8: "Int8", types.I16: "Int16", types.I32: "Int32", types.I64: "Int64",
	types.U8: "UInt8", types.U16: "UInt16", types.U32: "UInt32", types.U64: "UInt64",
	types.F32: "Float32", types.F64: "Float64", types.Bool: "Bool",
	types.Date: "Date32", types.Datetime: "DateTime64(6, 'UTC')",
	types.String: "String", types.Bytes: "String", types.Time: "String", types.Interval: "String",
}

// createdType returns the type of a column that CREATE IF MISSING adds. Containers cannot be null.
func createdType(t types.Type, nullable bool) string {
	name := createdScalars[t.Scalar]
	switch t.Scalar {
	case types.List:
		return "Array(" + createdType(*t.Elem, true) + ")"
	case types.Map:
		return "Map(String, " + createdType(*t.Elem, true) + ")"
	case types.Struct:
		var members []string
		for _, m := range t.Members {
			members = append(members, quoteName(m.Name)+" "+createdType(m.Type, true))
		}
		return "Tuple(" + strings.Join(members, ", ") + ")"
	case types.Decimal:
		name = fmt.Sprintf("Decimal(%d, %d)", t.Precision, t.Scale)
	default: // in createdScalars
	}
	if nullable {
		return "Nullable(" + name + ")"
	}
	return name
}
