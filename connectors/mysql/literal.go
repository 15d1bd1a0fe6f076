// SPDX-License-Identifier: Apache-2.0

package mysql

import (
	"bytes"
	"encoding/hex"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"

	"github.com/nervix-go/nervix/connectors/database/sinkrows"
	"github.com/nervix-go/nervix/host/codec/jsontext"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

// validate records the values that cannot be sent, or that the server would change without an error.
func (w *writer) validate() {
	isCopy := w.target.Changes && w.target.wanted != nil
	for i, c := range w.target.columns {
		values := w.payloads.Value(i)
		// No later change would find a row whose key the server has generated.
		generates := c.autoIncrement && !(w.target.Changes && w.target.Columns[i].InKey)
		for row := range values.Len() {
			var problem string
			switch {
			case values.IsNull(row) && !c.nullable && !generates: // a TIMESTAMP might become the current time
				problem = "is null, and the column is NOT NULL"
			case values.IsNull(row):
			case !isFinite(values, row):
				problem = "is NaN or an infinity"
			case c.isEnumError(values, row):
				problem = "is empty, which is not a label of the enum"
			case c.isInvalidTime(values, row):
				problem = sinkrows.NoSuchTime
			case w.target.Columns[i].InKey:
				problem = c.checkKey(values, row)
			case isCopy && c.cutsText(values, row) && !w.target.Deleted(w.payloads, row):
				// The source's column may have become wider, so the change stays pending.
				w.outcomes.Reject(row, "a text is too long for the column "+quote(c.name))
			}
			if problem != "" {
				w.outcomes.Invalid(row, i, c.nullable, problem)
			}
		}
	}
}

// lacksUniqueKey reports whether a payload cannot be upserted, because no unique index would find its
// row: its key is empty or has a null.
func (w *writer) lacksUniqueKey(row int) bool {
	t := &w.target
	isNull := func(i int) bool { return w.payloads.Value(i).IsNull(row) }
	return t.Changes && len(t.Key) == 0 || slices.ContainsFunc(t.Key, isNull)
}

// appendRow adds a payload to the next statements.
func (w *writer) appendRow(row int) {
	if w.outcomes.Omitted(row) {
		return
	}
	t := &w.target
	before := len(w.deletes) + len(w.inserts)
	deleted := t.Deleted(w.payloads, row)
	if deleted || t.Changes && len(t.Key) == 0 {
		w.deletes = w.appendKey(append(w.deletes, " OR "...), row)
	}
	switch {
	case deleted:
	case t.generatedID != nil, len(t.Key) > 0 && w.lacksUniqueKey(row):
		const syntaxBytes = 32 // an id, or the keywords of the lookup
		u := w.newUpsert(row)
		w.upserts = append(w.upserts, u)
		w.size += max(2*len(u.key), len(u.values)) + syntaxBytes
	default:
		w.inserts = append(w.appendValues(append(w.inserts, ",("...), row), ')')
	}
	w.size += len(w.deletes) + len(w.inserts) - before
}

// appendKey appends a condition that selects the row with the key of a payload.
func (w *writer) appendKey(dst []byte, row int) []byte {
	t := &w.target
	dst = append(dst, "TRUE"...)
	for _, i := range t.Key {
		dst = append(dst, " AND "+quote(t.columns[i].name)+" <=> "...)
		start := len(dst)
		dst = t.columns[i].appendLiteral(dst, w.payloads.Value(i), row)
		dst = append(dst, t.columns[i].sameSpelling(string(dst[start:]))...)
	}
	return dst
}

// appendValues appends the literals of a payload, with commas between them.
func (w *writer) appendValues(dst []byte, row int) []byte {
	for i, c := range w.target.columns {
		dst = append(c.appendLiteral(dst, w.payloads.Value(i), row), ',')
	}
	return dst[:len(dst)-1]
}

func isFinite(values arrow.Array, row int) bool {
	switch a := values.(type) {
	case *array.Float32:
		return math.Abs(float64(a.Value(row))) <= math.MaxFloat32
	case *array.Float64:
		return math.Abs(a.Value(row)) <= math.MaxFloat64
	}
	return true
}

// isEnumError reports whether a value is the empty text that a server without strict mode stores for an
// unknown label. A source can have it, but strict mode cannot write it.
func (c *catalogColumn) isEnumError(values arrow.Array, row int) bool {
	texts, ok := values.(*array.String)
	return ok && c.dataType == "enum" && texts.Value(row) == "" &&
		!strings.Contains(c.fullType, "(''") && !strings.Contains(c.fullType, ",''")
}

// isInvalidTime reports whether a value is the text of a time that the server lacks. It does have
// a year, month or day of zero.
func (c *catalogColumn) isInvalidTime(values arrow.Array, row int) bool {
	if !c.takesTimeText {
		return false
	}
	text := values.ValueStr(row)
	_, ok := sinkrows.ParseTime(text)
	return !ok && !strings.Contains(text, "-00") && !strings.HasPrefix(text, "0000-")
}

// checkKey explains why the column would take a value for another one, even in strict mode, or returns "".
func (c *catalogColumn) checkKey(values arrow.Array, row int) (problem string) {
	rounds := false
	switch a := values.(type) {
	case *array.String:
		keepsSpaces := strings.Contains(c.collation, "_nopad_") || strings.Contains(c.collation, "_0900_") ||
			c.collation == "" || c.isInsensitive() // see sameSpelling
		if strings.HasSuffix(a.Value(row), " ") && (!keepsSpaces || c.dataType == "char") {
			return "ends with a space, which the key would ignore; use VARCHAR with a NO PAD collation"
		}
		isTime := c.form() == descriptor.FormTime || c.dataType == "time"
		rounds = c.cutsText(a, row) || c.pads(a.ValueLen(row)) ||
			isTime && sinkrows.ExceedsSecondsScale(a.Value(row), c.scale)
	case *array.Binary:
		rounds = c.pads(a.ValueLen(row))
	case *array.Timestamp:
		unit := int64(math.Pow10(9 - c.scale))
		if c.dataType == "date" {
			unit = int64(24 * time.Hour)
		}
		rounds = c.form() == descriptor.FormTime && int64(a.Value(row))%unit != 0
	}
	if rounds || c.roundsNumber(values, row) {
		return sinkrows.Inexact
	}
	return ""
}

// cutsText reports whether the column would remove the excess whitespace of a text without an error.
func (c *catalogColumn) cutsText(values arrow.Array, row int) bool {
	texts, ok := values.(*array.String)
	return ok && (c.dataType == "varchar" || c.dataType == "char") && sinkrows.CutsWhitespace(texts.Value(row), c.length())
}

// pads reports whether the column would append zeros to a value with that many bytes.
func (c *catalogColumn) pads(size int) bool { return c.dataType == "binary" && size < c.length() }

// length returns the n of CHAR(n), VARCHAR(n) or BINARY(n).
func (c *catalogColumn) length() int {
	_, rest, _ := strings.Cut(c.fullType, "(")
	digits, _, _ := strings.Cut(rest, ")")
	return int(parseUint(digits))
}

// parsedKeyWarning returns a warning if a key column converts text to another type, or else "". The
// columns of a created table have the types of their source, which spells each value in one way.
func (t *target) parsedKeyWarning() string {
	for _, i := range t.Key {
		c := t.columns[i]
		keepsText := c.collation != "" || c.form() == descriptor.FormBytes
		// A UUID or TIME of the host arrives as text, so a cast would not help.
		expectsText := c.dataType == "uuid" || c.dataType == "time"
		if t.Columns[i].Type.Scalar == types.String && !keepsText && !expectsText && t.wanted == nil {
			return sinkrows.ParsedKeyWarning(t.name.String(), quote(c.name), c.fullType)
		}
	}
	return ""
}

// roundsNumber reports whether a numeric column could round a value to that of another key.
func (c *catalogColumn) roundsNumber(values arrow.Array, row int) bool {
	id := values.DataType().ID()
	isFloat := c.dataType == "float" || c.dataType == "double"
	if c.form() != descriptor.FormNumber || arrow.IsInteger(id) && !isFloat && c.dataType != "year" {
		return false
	}
	text, _ := scalarText(values, row)
	x, err := strconv.ParseFloat(text, 64)
	whole, decimals, _ := strings.Cut(text, ".")
	decimals = strings.TrimRight(decimals, "0")
	switch {
	case err != nil: // the server rejects it
		return false
	case c.dataType == "year" && x > 0 && x < 100: // 24 becomes 2024
		return true
	case !isFloat:
		return sinkrows.ExceedsScale(text, c.scale)
	case c.dataType == "float" && float64(float32(x)) != x:
		return true
	case arrow.IsFloating(id):
		return false
	}
	// Of all the numbers that round to one double, only its shortest spelling may have it.
	return strconv.FormatFloat(x, 'f', -1, 64) != strings.TrimSuffix(whole+"."+decimals, ".")
}

// appendLiteral appends a value as SQL. A number is quoted for a column of text, which would otherwise be
// compared as a number.
func (c *catalogColumn) appendLiteral(dst []byte, values arrow.Array, row int) []byte {
	if values.IsNull(row) || !isFinite(values, row) || c.isEnumError(values, row) || c.isInvalidTime(values, row) {
		return append(dst, "NULL"...)
	}
	if a, ok := values.(*array.Binary); ok {
		return append(hex.AppendEncode(append(dst, "X'"...), a.Value(row)), '\'')
	}
	text, isNumber := scalarText(values, row)
	if c.takesTimeText {
		text = strings.TrimSuffix(text, "+00")
		if t, ok := sinkrows.ParseTime(text); ok && len(text) > len(time.DateOnly) { // the server rejects most zones
			text = t.Format("2006-01-02 15:04:05.999999")
		}
	}
	if c.dataType == "decimal" && !isNumber { // a string might be compared as a DOUBLE
		n, _ := jsontext.Number([]byte(text))
		isNumber = n > 0 && n == len(text)
	}
	if isNumber && c.form() == descriptor.FormNumber {
		return append(dst, text...)
	}
	if c.takesExactJSON {
		return appendExactJSON(dst, text)
	}
	return appendQuoted(dst, text)
}

func appendQuoted(dst []byte, text string) []byte {
	dst = append(dst, '\'')
	for i := range len(text) {
		if text[i] == '\'' || text[i] == '\\' {
			dst = append(dst, text[i])
		}
		dst = append(dst, text[i])
	}
	return append(dst, '\'')
}

// scalarText returns the text of a value that is not null. That of a nested value is JSON.
func scalarText(values arrow.Array, row int) (text string, isNumber bool) {
	switch a := values.(type) {
	case *array.Boolean:
		if a.Value(row) {
			return "1", true
		}
		return "0", true
	case *array.Float32:
		return strconv.FormatFloat(float64(a.Value(row)), 'g', -1, 64), true
	case *array.Decimal128:
		return decimalText(a.Value(row).BigInt().String(), int(a.DataType().(*arrow.Decimal128Type).Scale)), true
	case *array.Timestamp:
		return time.Unix(0, int64(a.Value(row))).UTC().Format("2006-01-02 15:04:05.999999"), false
	case array.ListLike, *array.Struct:
		return string(appendJSON(nil, values, row)), false
	}
	id := values.DataType().ID()
	return values.ValueStr(row), arrow.IsInteger(id) || arrow.IsFloating(id)
}

func decimalText(unscaled string, scale int) string {
	digits := strings.TrimPrefix(unscaled, "-")
	text := unscaled[:len(unscaled)-len(digits)] + strings.Repeat("0", max(scale+1-len(digits), 0)) + digits
	return strings.TrimSuffix(text[:len(text)-scale]+"."+text[len(text)-scale:], ".")
}

// appendJSON appends a value of any type. What JSON lacks becomes a string.
func appendJSON(dst []byte, values arrow.Array, row int) []byte {
	if values.IsNull(row) {
		return append(dst, "null"...)
	}
	end := byte('}')
	switch a := values.(type) {
	case *array.Boolean:
		return strconv.AppendBool(dst, a.Value(row))
	case *array.Struct:
		dst = append(dst, '{')
		for i, field := range a.DataType().(*arrow.StructType).Fields() {
			dst = append(jsontext.AppendString(dst, field.Name), ':')
			dst = append(appendJSON(dst, a.Field(i), row), ',')
		}
	case *array.Map:
		dst = append(dst, '{')
		for i, last := a.ValueOffsets(row); i < last; i++ {
			key, _ := scalarText(a.Keys(), int(i))
			dst = append(jsontext.AppendString(dst, key), ':')
			dst = append(appendJSON(dst, a.Items(), int(i)), ',')
		}
	case array.ListLike:
		dst, end = append(dst, '['), ']'
		for i, last := a.ValueOffsets(row); i < last; i++ {
			dst = append(appendJSON(dst, a.ListValues(), int(i)), ',')
		}
	default:
		text, isNumber := scalarText(values, row)
		if isNumber && isFinite(values, row) {
			return append(dst, text...)
		}
		return jsontext.AppendString(dst, text)
	}
	return append(bytes.TrimSuffix(dst, []byte(",")), end)
}
