// SPDX-License-Identifier: Apache-2.0

package sdk

// Split returns a Table for each SQL table that follows t. A reader needs them only if it builds a
// row differently for different columns, as when a source has no schema. Use them for Columns,
// Upsert and Delete, and t itself for all else.
func (t *Table) Split() (tables []*Table) {
	for _, f := range t.followers {
		tables = append(tables, &Table{out: t.out, name: t.name, followers: []*follower{f}})
	}
	return tables
}
