// SPDX-License-Identifier: Apache-2.0

package write

import (
	"fmt"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/query"
	"github.com/nervix-go/nervix/host/query/pgtypes"
)

// maxQuotedRunes limits each value in the error for a duplicate key.
const maxQuotedRunes = 100

// errDuplicate reports that one of some whole rows repeats a primary key.
func (x *execution) errDuplicate(columns []arrow.Array, row int) error {
	key := x.table.key
	return query.NewError(fault.WriteDuplicate, x.describeDuplicate(key, pick(columns, key), row),
		"use another key, or INSERT with ON CONFLICT")
}

// errDuplicateValue reports that a row violates a UNIQUE constraint. values has the columns of the
// constraint, or is nil if the row is not known.
func (x *execution) errDuplicateValue(number int, values []arrow.Array, row int) error {
	definition := x.table.definition
	u := definition.Uniques[number]
	message := x.describeDuplicate(definition.ColumnIndexes(u.Columns), values, row)
	return query.NewError(fault.WriteDuplicate,
		fmt.Sprintf("%s, which violates the unique constraint %q", message, definition.UniqueName(u)),
		"make the values distinct, or INSERT with ON CONFLICT")
}

// describeDuplicate names the columns of a key, its values unless they are sensitive, and the line of a COPY.
func (x *execution) describeDuplicate(key []int, values []arrow.Array, row int) string {
	message := fmt.Sprintf("duplicate key: %s would have two rows with the same (%s)", x.table, x.table.list(key))
	if values == nil {
		return message
	}
	texts := make([]string, len(key))
	for i, f := range pick(x.table.fields, key) {
		if f.Sensitive {
			texts[i] = "<masked>"
			continue
		}
		encode := pgtypes.Style{}.NewEncoder(f.Type, pgtypes.OID(f.Type), pgtypes.Text)
		text := encode(nil, values[i], row)
		texts[i] = fmt.Sprintf("%.*s", maxQuotedRunes, text)
		if len(texts[i]) < len(text) {
			texts[i] += "..."
		}
	}
	message += "=(" + strings.Join(texts, ", ") + ")"
	if x.lines == nil {
		return message
	}
	// COPY skips no rows, so those that it has counted are all before the duplicate.
	return fmt.Sprintf("COPY, %s: %s", x.lines.Locate(int(x.affected)), message)
}
