// SPDX-License-Identifier: Apache-2.0

package scaffold

import (
	"cmp"
	"strconv"
	"strings"

	"golang.org/x/text/unicode/norm"

	"github.com/nervix-go/nervix/host/codec/jsoncodec"
	"github.com/nervix-go/nervix/host/codec/jsonpath"
	"github.com/nervix-go/nervix/host/kernel/types"
)

const (
	// A nested object that is deeper or has more keys than this stays one JSON field.
	maxNesting    = 8
	maxNestedKeys = 128
	maxNameBytes  = 100
)

// field is one field of the generated schema.
type field struct {
	name     string
	path     jsonpath.Path
	shape    *shape  // nil if column is set
	column   *Column // if the input states its schema
	optional bool
	format   string // of dates; empty for RFC 3339
	repeated bool   // some key on the path appears twice in an object

	// castTo is the type of the SQL column, if the table converts the decoded value.
	castTo string
	// textReason explains why a SQL column that resembles numbers or dates is a VARCHAR.
	// It applies if the spellings of its values give no better explanation.
	textReason string
	spellings  spellings
	// padded reports that every value of a CSV column has spaces around it.
	padded bool
	// serialDates reports that the name and values of a CSV column suggest the day numbers of a spreadsheet.
	serialDates bool
}

// isoDay is the format of a day that DECODE JSON and CSV read without a codec.
const isoDay = "%Y-%m-%d"

// isDate reports whether the values are days without a time of day, which a program keeps as DATE.
func (f field) isDate() bool {
	if f.column != nil {
		return f.column.Type == "DATETIME" && f.column.TimeType == sqlDate
	}
	return f.format != "" && !strings.Contains(f.format, "%M")
}

// key returns the field's key if it is a top-level one, and "" otherwise.
func (f field) key() string {
	if len(f.path.Steps) != 1 {
		return ""
	}
	return f.path.Steps[0].Key
}

// fieldTypes returns the types that keep every value. JSON holds the text of anything.
func (s *shape) fieldTypes() (jsoncodec.WireType, types.Scalar) {
	switch n := s.values(); {
	case n == s.strings && (s.notTime || n == 0):
		return jsoncodec.String, types.String
	case n == s.strings:
		return jsoncodec.String, types.Datetime
	case n == s.booleans:
		return jsoncodec.Boolean, types.Bool
	case n != s.numbers:
	case !s.notI64:
		return jsoncodec.Integer, types.I64
	case !s.notU64:
		return jsoncodec.Integer, types.U64
	case !s.notF64:
		return jsoncodec.Number, types.F64
	}
	return jsoncodec.JSON, types.String
}

// fieldsOf returns the fields for rows of a shape. Rows that are not objects with a known set of
// keys become one field with an empty path.
func fieldsOf(rows *shape) (fields []field) {
	if !rows.mostlyObjects() || rows.untracked || len(rows.members) == 0 {
		return []field{{name: "value", shape: rows, optional: rows.nulls > 0}}
	}
	for depth := maxNesting; fields == nil || len(fields) > maxFields; depth-- {
		fields = flatten(nil, field{shape: rows}, depth)
	}
	assignNames(fields)
	return fields
}

// flatten appends a field for each value within depth levels of an object.
func flatten(fields []field, object field, depth int) []field {
	for _, m := range object.shape.members {
		f := field{
			path: child(object.path, m.key), shape: &m.shape, repeated: object.repeated || m.repeated,
			optional: object.optional || m.nulls > 0 || m.present < object.shape.objects,
		}
		// The encoder omits an object without values, so one that is ever empty stays JSON.
		regular := m.objects > 0 && m.objects == m.values() && !m.empty && !m.untracked
		if regular && depth > 1 && len(m.members) <= maxNestedKeys {
			fields = flatten(fields, f, depth-1)
		} else {
			fields = append(fields, f)
		}
	}
	return fields
}

// assignNames assigns each field a unique name. Keys that are valid names are used unchanged.
func assignNames(fields []field) {
	taken := map[string]bool{}
	for i, f := range fields {
		if key := f.key(); key == identifier(key, "field") {
			fields[i].name, taken[key] = key, true
		}
	}
	for i, f := range fields {
		if f.name != "" {
			continue
		}
		var keys []string
		for _, step := range f.path.Steps {
			keys = append(keys, step.Key)
		}
		base := identifier(strings.Join(keys, " "), "field")
		name := base
		for n := 2; taken[name]; n++ {
			name = base + "_" + strconv.Itoa(n)
		}
		fields[i].name, taken[name] = name, true
	}
}

var (
	accents   = lazyRegexp(`\p{Mn}`)
	nameParts = lazyRegexp(`\w+`)
)

// identifier turns any text into a lower-case NSPL name. It uses fallback if nothing is left.
func identifier(text, fallback string) string {
	text = accents().ReplaceAllString(norm.NFD.String(text), "")
	name := cmp.Or(strings.ToLower(strings.Join(nameParts().FindAllString(text, -1), "_")), fallback)
	if name[0] <= '9' {
		name = fallback + "_" + name
	}
	return name[:min(len(name), maxNameBytes)]
}
