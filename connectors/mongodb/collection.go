// SPDX-License-Identifier: Apache-2.0

package main

import (
	"strings"

	"github.com/nervix-go/nervix/plugins/sdk"
)

// maxSurprises bounds collection.surprises.
const maxSurprises = 1000

// collection converts the documents of a followed collection into the rows of its table.
type collection struct {
	*sdk.Table
	// sourceTypes has the expected type of each column, which is empty unless a mirror has declared it.
	// foldedNames has their names in lower case.
	sourceTypes map[string]string
	foldedNames map[string]bool
	hasExtra    bool
	// hasOtherKey means that some table is not keyed by _id, which is all that a delete has.
	hasOtherKey bool
	// surprises has the fields and types that the columns did not expect. Each may lead to another column.
	surprises map[surprise]bool

	row, extra []byte
}

type surprise struct{ field, sourceType string }

func newCollection(t *sdk.Table) *collection {
	c := &collection{
		Table: t, sourceTypes: map[string]string{}, foldedNames: map[string]bool{}, surprises: map[surprise]bool{},
	}
	for _, column := range t.Columns() {
		c.hasOtherKey = c.hasOtherKey || column.Key && column.Name != idField
		if column.Name == extraColumn {
			c.hasExtra = true
			continue
		}
		c.sourceTypes[column.Name] = column.SourceType
		c.foldedNames[strings.ToLower(column.Name)] = true
	}
	return c
}

// rowOf returns the JSON of a document. It is valid until the next call.
func (c *collection) rowOf(document []byte) []byte {
	row, extra := append(c.row[:0], '{'), append(c.extra[:0], '{')
	for name, value := range fieldsOf(document) {
		expected, isColumn := c.sourceTypes[string(name)]
		if isColumn || c.foldedNames[strings.ToLower(string(name))] {
			row = appendColumn(appendName(row, name), value)
		}
		if !isColumn && c.hasExtra {
			extra = appendExtended(appendName(extra, name), value)
		}
		if actual := typeOf(value); actual != expected && actual != "" {
			c.noteSurprise(name, actual)
		}
	}
	if len(extra) > 1 {
		row = append(append(appendName(row, []byte(extraColumn)), extra...), '}')
	}
	c.row, c.extra = append(row, '}'), extra
	return c.row
}

func (c *collection) noteSurprise(field []byte, sourceType string) {
	if len(c.surprises) < maxSurprises && !c.surprises[surprise{string(field), sourceType}] {
		c.surprises[surprise{string(field), sourceType}] = true
	}
}
