// SPDX-License-Identifier: Apache-2.0

package postgres

import (
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"

	"github.com/nervix-go/nervix/connectors/database/sinkrows"
)

// keyFit classifies how a column changes a key. A greater value is worse.
type keyFit int

const (
	keyExact keyFit = iota
	// keyRespelled means that the column keeps the key's value, but not its spelling. That is harmless
	// unless the view has two spellings of one value, so the sink only warns.
	keyRespelled
	// keyNormalized means that the column's type changes the key in the same way in every statement.
	// The copy is right unless two keys become equal, so the row is written and the emitter is marked.
	keyNormalized
	// keyRounded means that the column's length or scale changes the key. Its delete would miss the
	// row or remove that of another key, so the change is rejected.
	keyRounded
)

// maxNameBytes is the capacity of the type name.
const maxNameBytes = 63

// fit returns what the type makes of the value in a row. A list has the worst fit of its elements.
func (typ *pgType) fit(values arrow.Array, row int) keyFit {
	if values.IsNull(row) {
		return keyExact
	}
	rounded, normalized := false, false
	switch a := values.(type) {
	case array.ListLike:
		worst := keyExact
		for i, end := a.ValueOffsets(row); i < end && typ.element != nil; i++ {
			element := typ.element
			if _, isNested := a.ListValues().(array.ListLike); isNested {
				element = typ // one array type has any number of dimensions
			}
			worst = max(worst, element.fit(a.ListValues(), int(i)))
		}
		return worst
	case *array.String:
		text := a.Value(row)
		rounded = typ.roundsText(text)
		if typ.oid == oidUUID && !isCanonicalUUID(text) || typ.oid == oidChar && strings.HasSuffix(text, " ") {
			return keyRespelled
		}
	case *array.Timestamp:
		unit := time.Microsecond
		if typ.oid == oidDate {
			unit = 24 * time.Hour
		}
		if typ.category == categoryTime {
			rounded = typ.hasModifier && microseconds(a.Value(row))%int64(math.Pow10(6-typ.modifier)) != 0
			normalized = time.Duration(a.Value(row))%unit != 0
		}
	default:
		// Integer columns reject what they cannot hold, so only these round a number.
		switch {
		case typ.oid == oidNumeric && typ.hasModifier:
			rounded = typ.roundsText(string(textValue(a, true)(nil, row)))
		case typ.oid == oidFloat4:
			normalized = !isShortestFloat(string(textValue(a, true)(nil, row)), 32)
		case typ.oid == oidFloat8:
			normalized = !isShortestFloat(string(textValue(a, true)(nil, row)), 64)
		}
	}
	switch {
	case rounded:
		return keyRounded
	case normalized:
		return keyNormalized
	}
	return keyExact
}

// roundsText reports whether the length or scale of the type changes a value without an error.
func (typ *pgType) roundsText(text string) bool {
	const headerBytes = 4 // the modifiers of strings and numerics include it
	switch {
	case typ.oid == oidName:
		return len(text) > maxNameBytes
	case !typ.hasModifier:
		return false
	case typ.oid == oidVarchar:
		return sinkrows.CutsWhitespace(text, typ.modifier-headerBytes)
	case typ.oid == oidNumeric:
		scale := int16(typ.modifier-headerBytes) << 5 >> 5 // the low 11 bits, with a sign
		return sinkrows.ExceedsScale(text, int(scale))
	}
	return typ.category == categoryTime && sinkrows.ExceedsSecondsScale(text, typ.modifier)
}

// isCanonicalUUID reports whether a valid UUID is spelled as the server prints it.
func isCanonicalUUID(text string) bool {
	return len(text) == 36 && text[8] == '-' && text[13] == '-' && text[18] == '-' && text[23] == '-' &&
		!strings.ContainsAny(text, "ABCDEF")
}

// isShortestFloat reports whether a number is the shortest of all that round to the same float.
func isShortestFloat(number string, bits int) bool {
	x, _ := strconv.ParseFloat(number, bits) // an overflow gives an infinity, which differs
	if strings.Contains(number, ".") && !strings.Contains(number, "e") {
		number = strings.TrimSuffix(strings.TrimRight(number, "0"), ".")
	}
	return number == string(appendFloat(nil, x, bits)) || number == strconv.FormatFloat(x, 'f', -1, bits)
}

// validateKey calls reject for the rows whose value i is keyRounded, and reports other inexact keys.
func (t *transaction) validateKey(i int, reject func(row int, reason string)) {
	c, values := &t.plan.columns[i], t.payloads.Value(i)
	warned, doubted := false, false
	for row := t.end; row < values.Len(); row++ {
		fit := c.typ.fit(values, row)
		switch {
		case fit == keyRounded:
			reject(row, "the value of column "+quote(c.name)+" "+sinkrows.Inexact)
		case fit == keyRespelled && !warned && !t.target.createsTable:
			warned = true
			t.warnings.Set("key spelling", sinkrows.ParsedKeyWarning(t.target.table, quote(c.name), c.typ.name))
		case fit == keyNormalized && !doubted && t.answerTo(row) == "":
			doubted = true
			t.doubt(int32(row), "the type "+c.typ.name+" of column "+quote(c.name)+" has changed a key, "+
				"so two keys may share a row; cast or truncate the key in the view")
		}
	}
}

// rejectCutTexts keeps the rows pending whose value i would lose its trailing spaces in a varchar.
func (t *transaction) rejectCutTexts(i int) {
	c, values := &t.plan.columns[i], t.payloads.Value(i)
	if c.typ.oid != oidVarchar || !c.typ.hasModifier {
		return
	}
	for row := t.end; row < values.Len(); row++ {
		if c.typ.fit(values, row) == keyRounded && !t.deleted(row) {
			t.reject(row, "a text is too long for its column (SQLSTATE 22001), column "+quote(c.name))
		}
	}
}

// parsedKeyWarning returns a warning if the key has text whose fit only the server knows, or else "".
// The columns of a created table have the types of their source, which spells each value in one way.
func (t *target) parsedKeyWarning(p *plan) string {
	for _, i := range p.viewKey {
		c := &p.columns[i]
		typ := &c.typ
		if typ.element != nil {
			typ = typ.element
		}
		source, _ := t.values[i].Base()
		keepsText := slices.Contains([]string{categoryString, categoryEnum}, typ.category)
		// A UUID or TIME of the host arrives as text, so a cast would not help.
		expectsText := typ.oid == oidUUID || typ.oid == oidTime
		if strings.Contains(source, "STRING") && !keepsText && !expectsText && !c.json && !t.createsTable {
			return sinkrows.ParsedKeyWarning(t.table, quote(c.name), c.typ.name)
		}
	}
	return ""
}
