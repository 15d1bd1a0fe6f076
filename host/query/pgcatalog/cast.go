// SPDX-License-Identifier: Apache-2.0

package pgcatalog

import (
	"errors"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/nervix-go/nervix/host/expr/pgfunc"
	"github.com/nervix-go/nervix/host/kernel/fault"
)

const (
	timeLayout = "2006-01-02 15:04:05.999999-07"
	whiteSpace = " \t\n\r\v\f"
)

func castable(from, to *pgType) bool {
	if from.class == arrayClass && to.class == arrayClass {
		return castable(from.element, to.element)
	}
	return commonType(from, to) != nil || from.class == textClass || to.class == textClass ||
		from == boolType && to == int4Type || from == int4Type && to == boolType
}

// cast converts a value between castable types.
func (x *execution) cast(v value, from, to *pgType) value {
	switch {
	case v == nil, from == to:
		return v
	case from == boolType && to.class == textClass:
		return strconv.FormatBool(v.(bool))
	case from == unknownType && to.class == timeClass && x.session.Dialect.Postgres:
		return parseInstant(v.(string), x.session.Dialect.LiteralZone)
	case from.class == textClass, to.class == textClass:
		return x.computed(x.parseValue(x.formatValue(v, from), to))
	case to.class == arrayClass:
		result := newList(mapSlice(v.(*list).items, func(item value) value { return x.cast(item, from.element, to.element) }))
		result.first = v.(*list).first
		return x.computed(result)
	case to.class == recordClass:
		return x.computed(newList(x.castRow(v.(*list).items, from.fields, to.fields)))
	case to.class == floatClass:
		return x.castToFraction(v, from, to)
	case to == boolType:
		return v.(int64) != 0
	case from == boolType:
		return asInt(v.(bool))
	case from.class == intClass:
		return checkRange(v.(int64), to)
	}
	rounded := math.RoundToEven(v.(float64))
	if from == numericType {
		rounded = math.Round(v.(float64))
	}
	if math.IsNaN(rounded) || math.Abs(rounded) >= math.MaxInt64 {
		failRange(to)
	}
	return checkRange(int64(rounded), to)
}

func (x *execution) castRow(r row, from, to []field) row {
	converted := make(row, len(to))
	for i, f := range to {
		converted[i] = x.cast(r[i], from[i].typ, f.typ)
	}
	return converted
}

func failRange(t *pgType) { fail(fault.ValueRange, "%s out of range", t) }

// checkRange returns n as a value of an integer type. A negative OID wraps around.
func checkRange(n int64, t *pgType) int64 {
	switch {
	case t == int8Type, t == wholeNumericType:
		return n
	case t == int4Type && n == int64(int32(n)), t.length == 2 && n == int64(int16(n)):
		return n
	case t == int4Type, t.length == 2, n < math.MinInt32, n > math.MaxUint32:
		failRange(t)
	}
	return int64(uint32(n))
}

// parseValue reads the text format of a type.
func (x *execution) parseValue(text string, t *pgType) value {
	trimmed := strings.Trim(text, whiteSpace)
	switch t.class {
	case textClass:
		if t.name == "char" {
			return substring(text, 1, 2)
		}
		return text
	case boolClass:
		switch strings.ToLower(trimmed) {
		case "t", "true", "y", "yes", "on", "1":
			return true
		case "f", "false", "n", "no", "off", "0":
			return false
		}
	case intClass:
		n, err := strconv.ParseInt(trimmed, 10, 64)
		switch {
		case err == nil:
			return checkRange(n, t)
		case errors.Is(err, strconv.ErrRange):
			failRange(t)
		case t.isAlias():
			return x.mustFindObject(trimmed, t)
		}
	case floatClass:
		if f, err := strconv.ParseFloat(trimmed, 64); err == nil {
			return x.fraction(f, trimmed, t)
		}
	case timeClass:
		if x.session.Dialect.Postgres {
			return parseInstant(trimmed, x.session.Dialect.Zone)
		}
		for _, layout := range []string{timeLayout, time.RFC3339, time.DateTime, time.DateOnly} {
			if instant, err := time.Parse(layout, trimmed); err == nil && time.Unix(0, instant.UnixNano()).Equal(instant) {
				return instant
			}
		}
	case arrayClass:
		if array := x.parseArray(trimmed, t); array != nil {
			return array
		}
	default:
		fail(fault.SQLUnsupported, "catalog queries do not support values of type %s", t)
	}
	fail(fault.ValueSyntax, "invalid input syntax for type %s", t)
	return nil
}

func parseInstant(text, zone string) time.Time {
	utc, err := pgfunc.Normalize(text, "timestamptz", zone)
	instant, parseErr := time.Parse(time.DateTime, utc)
	if err != nil || parseErr != nil || !time.Unix(0, instant.UnixNano()).Equal(instant) {
		fail(fault.ValueSyntax, "invalid input syntax for type timestamp with time zone")
	}
	return instant
}

// parseArray returns nil if text is not an array of one dimension.
func (x *execution) parseArray(text string, t *pgType) *list {
	var items []value
	if t.isVector() {
		for item := range strings.FieldsSeq(text) {
			items = append(items, x.computed(x.parseValue(item, t.element)))
		}
		return newVector(items)
	}
	rest, opened := strings.CutPrefix(text, "{")
	if opened && strings.TrimLeft(rest, whiteSpace) == "}" {
		return newList(nil)
	}
	for more := opened; more; rest, more = strings.CutPrefix(rest, ",") {
		item, quoted, after := cutArrayItem(rest)
		switch {
		case !quoted && item == "":
			return nil
		case !quoted && strings.EqualFold(item, "null"):
			items = append(items, x.computed(nil))
		default:
			items = append(items, x.computed(x.parseValue(item, t.element)))
		}
		if after == "}" {
			return newList(items)
		}
		rest = after
	}
	return nil
}

// cutArrayItem reads up to the first comma or brace outside quotes.
func cutArrayItem(text string) (item string, quoted bool, rest string) {
	text = strings.TrimLeft(text, whiteSpace)
	var content []byte
	inQuotes := false
	length := 0 // without trailing space
	for i := 0; i < len(text); i++ {
		switch c := text[i]; {
		case c == '"':
			inQuotes, quoted = !inQuotes, true
		case c == '\\' && i+1 < len(text):
			i++
			content = append(content, text[i])
			length, quoted = len(content), true
		case !inQuotes && (c == ',' || c == '{' || c == '}'):
			return string(content[:length]), quoted, text[i:]
		default:
			content = append(content, c)
			if inQuotes || c > ' ' {
				length = len(content)
			}
		}
	}
	return "", false, ""
}

// formatValue returns the text format of a value, or "" for NULL.
func (x *execution) formatValue(v value, t *pgType) string {
	switch v := v.(type) {
	case string:
		return v
	case bool:
		return strconv.FormatBool(v)[:1]
	case int64:
		if t.isAlias() {
			return x.objectName(v, t)
		}
		return strconv.FormatInt(v, 10)
	case float64:
		return x.formatFraction(v, t)
	case time.Time:
		if zone := x.session.Dialect.Zone; zone != "" {
			return string(pgfunc.AppendInstant(nil, v, pgfunc.LoadZone(zone), false))
		}
		return v.UTC().Format(timeLayout)
	case *list:
		x.checkRoom(2 * v.bytes)
		if t.class == recordClass {
			return x.formatRecord(v, t)
		}
		return x.formatArray(v, t)
	}
	return ""
}

var (
	arrayEscaper  = strings.NewReplacer(`"`, `\"`, `\`, `\\`)
	recordEscaper = strings.NewReplacer(`"`, `""`, `\`, `\\`)
)

func (x *execution) formatArray(array *list, t *pgType) string {
	items := mapSlice(array.items, func(item value) string {
		text := x.formatValue(item, t.element)
		switch {
		case item == nil:
			return "NULL"
		case text == "", strings.EqualFold(text, "null"), strings.ContainsAny(text, `{},"\`+whiteSpace):
			return `"` + arrayEscaper.Replace(text) + `"`
		}
		return text
	})
	if t.isVector() {
		return strings.Join(items, " ")
	}
	return "{" + strings.Join(items, ",") + "}"
}

func (x *execution) formatRecord(record *list, t *pgType) string {
	items := make([]string, len(record.items))
	for i, item := range record.items {
		items[i] = x.formatValue(item, t.fields[i].typ)
		if item == "" || strings.ContainsAny(items[i], `(),"\`+whiteSpace) {
			items[i] = `"` + recordEscaper.Replace(items[i]) + `"`
		}
	}
	return "(" + strings.Join(items, ",") + ")"
}
