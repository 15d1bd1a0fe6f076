// SPDX-License-Identifier: Apache-2.0

package scaffold

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/nervix-go/nervix/host/codec/jsonpath"
	"github.com/nervix-go/nervix/host/expr/scan"
	"github.com/nervix-go/nervix/host/kernel/decimal"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/nspl/print"
)

const (
	sqlDate      = "DATE"
	sqlTimestamp = "TIMESTAMP"
)

var (
	// typeWord matches a word of a type, or the quoted name of a member.
	typeWord     = lazyRegexp(`"[^"]*"|\w+`)
	sqlTypeNames = map[string]string{
		"STRING": "VARCHAR", "BYTES": "BLOB", "BOOL": "BOOLEAN", "DATETIME": sqlTimestamp, "F32": "REAL", "F64": "DOUBLE",
		"I8": "TINYINT", "I16": "SMALLINT", "I32": "INTEGER", "I64": "BIGINT",
	}
)

// A SQLColumn describes a column of an inferred table.
type SQLColumn struct {
	Name string `json:"column_name"`
	Type string `json:"column_type"`
}

// Columns returns the columns in order. Empty input has none.
func (t *Table) Columns() (columns []SQLColumn) {
	if t.empty {
		return nil
	}
	sqlName := func(word string) string { return cmp.Or(sqlTypeNames[word], word) }
	for _, f := range t.program.fields {
		columns = append(columns, SQLColumn{f.columnName(), typeWord().ReplaceAllStringFunc(f.columnType(), sqlName)})
	}
	return columns
}

// AddColumn adds a column if the input is empty and so could have any. It reports whether it did.
func (t *Table) AddColumn(name string) bool {
	exists := slices.ContainsFunc(t.program.fields, func(f field) bool { return strings.EqualFold(f.key(), name) })
	if !t.empty || exists || !isColumnName(name) {
		return false
	}
	t.merge([]field{{path: child(jsonpath.Path{}, name), shape: &shape{}}})
	for i := range t.program.fields {
		t.program.fields[i].name = ""
	}
	assignNames(t.program.fields)
	return true
}

// TryNextType assigns another type to a column that has only nulls. It reports false if there is no such
// column, or if all types have been tried.
func (t *Table) TryNextType(column string) bool {
	next := map[string]string{"": "DOUBLE", "DOUBLE": sqlTimestamp, sqlTimestamp: "BOOLEAN"}
	for i, f := range t.program.fields {
		if f.untyped() && strings.EqualFold(f.columnName(), column) && next[f.castTo] != "" {
			t.program.fields[i].castTo = next[f.castTo]
			return true
		}
	}
	return false
}

// untyped reports whether the sample has no value of the field.
func (f field) untyped() bool { return f.shape != nil && f.shape.values() == 0 }

// mixed reports whether the values have several JSON types.
func (s *shape) mixed() bool {
	return s.values() > max(s.booleans, s.numbers, s.strings, s.arrays, s.objects)
}

// columnType returns the type that the table declares, and to which it casts the decoded value.
func (f field) columnType() string {
	if f.shape != nil && f.shape.holdsLocalTimes() {
		return sqlTimestamp
	}
	_, decoded := f.sqlTypes()
	return cmp.Or(f.castTo, decoded)
}

// columnDefinition declares a field in CREATE TABLE. Strings among other scalars lose their JSON quotes.
func (p *program) columnDefinition(f field) string {
	name := print.SQLName(f.columnName())
	// An expression would read such a column instead of the decoded field.
	shadows := func(other field) bool {
		return other.name != f.name && strings.EqualFold(other.columnName(), f.columnName())
	}
	if s := f.shape; s != nil && s.mixed() && s.arrays+s.objects == 0 && !slices.ContainsFunc(p.fields, shadows) {
		return fmt.Sprintf(`%s VARCHAR AS if(%[1]s LIKE '"%%', json_extract_string(%[1]s, '$'), %[1]s)`, name)
	}
	return name + " " + f.columnType()
}

// isISOTime reports whether a cast reads text as a TIMESTAMP. It excludes a date with an offset, such as
// 2026-01-31-01, which is more often a serial number or an hour.
func isISOTime(text []byte) bool {
	_, ok := scan.LenientDatetime(text)
	return ok && (len(text) == len(time.DateOnly) || slices.Contains(text, ':'))
}

// timeTypeOf returns DATE or TIMESTAMP if text is one, and otherwise "".
func timeTypeOf(text string) string {
	switch {
	case !isISOTime([]byte(text)):
		return ""
	case len(text) == len(time.DateOnly):
		return sqlDate
	}
	return sqlTimestamp
}

// widerDecimal returns a type with the digits of two DECIMAL types. If either is another type, it returns a.
func widerDecimal(a, b string) string {
	whole, fraction := 0, 0
	for _, text := range []string{a, b} {
		var precision, scale int
		if _, err := fmt.Sscanf(text, "DECIMAL(%d,%d)", &precision, &scale); err != nil {
			return a
		}
		whole, fraction = max(whole, precision-scale), max(fraction, scale)
	}
	return types.DecimalOf(min(whole+fraction, decimal.MaxPrecision), fraction).String()
}
