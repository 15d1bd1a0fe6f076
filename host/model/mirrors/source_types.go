// SPDX-License-Identifier: Apache-2.0

package mirrors

import (
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/model/infer"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

// withConvertedTexts adds the missing text column for each number or time that INCLUDING TYPES converts from text.
// Targets and verification then get the same values as without the clause. A target also needs the text of a timestamp,
// since the table holds more years than a sink takes.
func withConvertedTexts(t descriptor.SourceTable, s sides) descriptor.SourceTable {
	for i, c := range t.Columns {
		isTimestamp := c.Type == "TIMESTAMP" || s.copiesTypes && c.Type == "TIMESTAMP[]"
		exceedsSink := s.hasTarget && c.HasPostgresType && isTimestamp && c.ID != droppedID && !slices.Contains(t.Key, c.Name)
		if c.CopyOf == "" && (infer.ConvertsText(c) || exceedsSink) && !t.Columns[t.ValueIndex(i)].AsText {
			t = withText(t, c.Name)
		}
	}
	return t
}

// typeName returns the type of a column in its mirror's table.
func typeName(c descriptor.SourceColumn) string {
	if c.HasPostgresType {
		return c.PostgresType
	}
	return c.Type
}

// togglesIntegerType reports whether the Type of a column differs only because its mirror has gained or lost
// INCLUDING TYPES, and its copy has the source's type either way.
func togglesIntegerType(s sides, was, is descriptor.SourceColumn) bool {
	return s.copiesTypes && is.SourceType == was.SourceType && is.HasPostgresType != was.HasPostgresType &&
		isInteger(was.Type) && isInteger(is.Type)
}

func isInteger(sqlType string) bool {
	switch strings.TrimSuffix(sqlType, "[]") {
	case "SMALLINT", "INTEGER", "BIGINT":
		return true
	}
	return false
}

// warnOfTypes warns if a new mirror should have INCLUDING TYPES.
func (r *refresh) warnOfTypes() {
	if r.mirror.Mirror != nil || r.mirror.IncludingTypes {
		return
	}
	if warning := infer.TypeWarning(Tables(r.After, r.mirror.DefName())...); warning != "" {
		r.warn(warning)
	}
}
