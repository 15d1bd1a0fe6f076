// SPDX-License-Identifier: Apache-2.0

package scaffold

import (
	"bytes"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// looseFraction matches the numbers .5, 5. and +1.5, which the codec reads but does not write.
var looseFraction = regexp.MustCompile(
	`^(?:[-+]?\.[0-9]+|[-+]?(?:0|[1-9][0-9]*)\.|\+(?:0|[1-9][0-9]*)\.[0-9]+)(?:[eE][-+]?[0-9]+)?$`)

// addForSQL adds a value of row as the option TRIM reads it. Unlike a copy, a query needs the type of a
// value more than its spelling.
func (c *column) addForSQL(value, row []byte) {
	trimmed := bytes.Trim(value, " \t") // nil, and so null, if the value is all padding
	if len(trimmed) < len(value) && !bytes.Contains(row, slices.Concat([]byte{'"'}, value, []byte{'"'})) {
		value, c.padded = trimmed, true
	}
	if c.isoTimes == c.values && isISOTime(value) {
		c.isoTimes++
	}
	if !c.notNumber && bytes.IndexByte(value, '.') >= 0 && looseFraction.Match(value) {
		value = []byte("0.5") // any fraction gives the same type
	}
	c.add(value)
}

// refineForSQL adjusts the field that typeField has chosen for a column.
func (c *csvPlan) refineForSQL(f *field, values *column) {
	f.shape.times = values.isoTimes
	if f.format != "" && !strings.Contains(f.format, "%M") {
		f.castTo = sqlDate
	}
	isText := values.values > 0 && f.shape.notTime && !f.shape.holdsLocalTimes()
	switch format, other := values.date(); {
	case !isText:
		c.trim = c.trim || values.padded
	case other != "":
		f.textReason = fmt.Sprintf("day and month could be in either order; use strptime with '%s' or '%s'", format, other)
	case values.numeric():
		f.textReason = fmt.Sprintf("its %q may not be a decimal separator; replace and CAST convert it", values.point)
	case 2*values.numberLike >= min(values.values, probedValues):
		f.textReason = "not all of its values are plain, finite numbers; TRY_CAST converts them"
	}
}
