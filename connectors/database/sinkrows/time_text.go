// SPDX-License-Identifier: Apache-2.0

package sinkrows

import (
	"time"

	"github.com/nervix-go/nervix/host/expr/sqltime"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

// NoSuchTime is the reason for a text that ParseTime rejects.
const NoSuchTime = "is not a time of the years 1 to 9999"

// ParseTime reads a date or timestamp in any spelling that a table accepts, and returns it in UTC. ok
// is false for what only some servers have, such as infinity, a year BC or 0000-00-00.
func ParseTime(text string) (_ time.Time, ok bool) {
	t, err := sqltime.ParseFieldInstant([]byte(text))
	return t, err == nil && t.Year() > 0 && t.Year() <= 9999
}

// IsTimeText reports whether value i of a target, which may be nil, is the text of a date or timestamp.
func IsTimeText(target *descriptor.TargetTable, i int) bool {
	if target == nil || i >= len(target.Columns) {
		return false
	}
	c := target.Columns[i]
	return c.AsText && (c.Type == "TIMESTAMP" || c.Type == "DATE")
}

// textType returns the scalar type for which a column with AsText stands, or else that of a string.
func textType(c descriptor.TargetColumn) types.Type {
	if c.Type == "TIMESTAMP" {
		return types.Of(types.Datetime)
	}
	if t, ok := parseType(c.Type); ok {
		return t
	}
	return types.Of(types.String)
}
