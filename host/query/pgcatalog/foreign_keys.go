// SPDX-License-Identifier: Apache-2.0

package pgcatalog

import (
	"fmt"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/expr/pgfunc"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// A reference is what a foreign key has beyond its own columns.
type reference struct {
	table      *object
	attributes []attribute
	actions    string
}

// addForeignKeys adds those of a table. Nothing keeps their targets from being dropped or renamed, so it
// leaves out a key whose target is gone.
func (c *catalog) addForeignKeys(table *object) {
	for i, key := range table.relation.ForeignKeys {
		target := c.referencedTable(table.schema, string(key.Table))
		if target == nil {
			continue
		}
		own, referenced := table.attributesNamed(key.Columns), target.attributesNamed(key.Referenced)
		if key.Referenced == nil {
			referenced = mapSlice(target.relation.Key, func(i int) attribute { return target.attributes[i] })
		}
		if len(own) == 0 || len(own) != len(referenced) {
			continue
		}
		o := c.add(constraintObject, table.schema, fmt.Sprint(table.name, " references ", i), 0)
		o.name, o.parent, o.attributes = key.Name, table, own
		o.reference = &reference{target, referenced, key.Actions}
		table.hasForeignKeys, target.hasForeignKeys = true, true
	}
}

// referencedTable returns the table with a lower-case name, or nil. It looks first in the schema of the key.
func (c *catalog) referencedTable(schema, written string) *object {
	for _, name := range []string{schema + "." + written, written, publicSchema + "." + written} {
		if o := c.tables[name]; o != nil {
			return o
		}
	}
	return nil
}

// attributesNamed returns nil unless the table has all the columns.
func (o *object) attributesNamed(names []ast.SQLName) (found []attribute) {
	for _, name := range names {
		i := slices.IndexFunc(o.attributes, func(a attribute) bool { return a.name == name.Text })
		if i < 0 {
			return nil
		}
		found = append(found, o.attributes[i])
	}
	return found
}

// foreignKeyDefinition ends in NOT VALID. No row has been checked, and a dump must load all the same.
func (c *catalog) foreignKeyDefinition(o *object) string {
	names := mapSlice(o.reference.attributes, func(a attribute) string { return pgfunc.QuoteName(a.name) })
	return fmt.Sprintf("FOREIGN KEY (%s) REFERENCES %s(%s) %s", o.columnList(), c.shortName(o.reference.table),
		strings.Join(names, ", "), strings.TrimSpace(o.reference.actions+" NOT VALID"))
}

// action returns the letter of pg_constraint for what follows ON DELETE or ON UPDATE.
func (r *reference) action(event string) string {
	letters := map[string]string{"CASCADE": "c", "RESTRICT": "r", "SET NULL": "n", "SET DEFAULT": "d"}
	for words, letter := range letters {
		if strings.Contains(r.actions, "ON "+event+" "+words) {
			return letter
		}
	}
	return "a"
}
