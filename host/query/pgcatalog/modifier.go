// SPDX-License-Identifier: Apache-2.0

package pgcatalog

import "github.com/nervix-go/nervix/host/query/pgtypes"

// typeModifier returns the atttypmod of a column.
func (c Column) typeModifier() int32 {
	if c.Modifier != 0 || c.WholeSeconds {
		return c.Modifier
	}
	return pgtypes.Modifier(c.Type)
}
