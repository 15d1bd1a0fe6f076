// SPDX-License-Identifier: Apache-2.0

package mysql

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/connectors/database/sinkrows"
	"github.com/nervix-go/nervix/plugins/descriptor"
	"github.com/nervix-go/nervix/plugins/sdk"
)

// target is the table of a sink.
type target struct {
	*sinkrows.Schema
	config          config
	name            tableName
	names, keyNames []string
	// wanted is nil without CREATE IF MISSING.
	wanted *descriptor.TargetTable
	// copies has the tables of descriptor.CopiesOption.
	copies []tableName

	// inspect sets the fields below. columns has an element for each name.
	columns []*catalogColumn
	// generatedID is the result of exhaustibleID.
	generatedID *catalogColumn
	// insertHead starts an INSERT of columns, and updateHead one that also has generatedID.
	// upsertTail makes either an upsert, and is empty without a key.
	insertHead, updateHead, upsertTail string
	// cascades has the foreign keys by which a delete would change one of the copies.
	cascades []cascade
}

func newTarget(c config, r sdk.SinkRequest) (target, error) {
	schema, err := sinkrows.SchemaOf(r)
	if err != nil {
		return target{}, err
	}
	t := target{Schema: schema, config: c, name: c.resolve(r.Options["table"]), wanted: r.Target}
	for _, column := range t.Columns {
		t.names = append(t.names, column.Name)
	}
	for _, i := range t.Key {
		t.keyNames = append(t.keyNames, t.names[i])
	}
	var copies []string
	_ = json.Unmarshal([]byte(r.Options[descriptor.CopiesOption]), &copies) // it may be absent
	for _, name := range copies {
		t.copies = append(t.copies, c.resolve(name))
	}
	return t, nil
}

// inspect validates the table and prepares the statements. Only its first call creates anything: a column
// or table that vanishes later makes the sink fail.
func (t *target) inspect(c *session) error {
	found, err := c.readTable(t.name)
	if err == nil && t.wanted != nil && t.columns == nil {
		found, err = t.createMissing(c, found)
	}
	switch {
	case err != nil:
		return err
	case found == nil:
		return fmt.Errorf("the table %s does not exist, or the user has no privilege on it; "+
			"create it, or add CREATE IF MISSING", t.name)
	case found.engine != "InnoDB":
		return fmt.Errorf("%s is not an InnoDB table, so a failed statement could not be rolled back", t.name)
	}

	// Find the column of each value.
	t.columns = nil
	for i, name := range t.names {
		column := found.column(name)
		if column == nil {
			return fmt.Errorf("the table %s has no column %s, or the user has no privilege on it; "+
				"add it, or leave it out of VALUES", t.name, quote(name))
		}
		if column.dataType == "decimal" || strings.HasSuffix(column.dataType, "int") {
			if err := t.Columns[i].CheckScale(t.name.String(), column.scale); err != nil {
				return err
			}
		}
		column.takesTimeText = sinkrows.IsTimeText(t.wanted, i)
		column.takesExactJSON = column.dataType == "json" && t.Columns[i].Inferred
		t.columns = append(t.columns, column)
	}

	t.insertHead = fmt.Sprintf("INSERT INTO %s (%s) VALUES ", t.name, quoteAll(t.names))
	t.generatedID = t.exhaustibleID(found)
	if t.generatedID != nil {
		t.updateHead = fmt.Sprintf("INSERT INTO %s (%s, %s) VALUES ", t.name, quoteAll(t.names), quote(t.generatedID.name))
	}
	if len(t.keyNames) == 0 {
		return nil
	}
	t.upsertTail = t.upsertClause()
	if err := t.checkKeys(found); err != nil {
		return cmp.Or(t.checkIndexesListed(c), err)
	}
	return t.findCascades(c)
}

// upsertClause returns the ON DUPLICATE KEY clause.
//
// The server updates whichever row conflicts in any unique index. Despite checkKeys, that is the row
// of another key if an index is hidden or was added since, or if MySQL repeats the last value of an
// exhausted AUTO_INCREMENT column. The first assignment then fails with codeSeveralRows, by evaluating
// a subquery with two rows. That happens in an inner IF, so that it cannot affect the assigned type.
func (t *target) upsertClause() string {
	var sameKey, assignments []string
	for _, i := range t.Key {
		name := quote(t.names[i])
		value := "VALUES(" + name + ")"
		sameKey = append(sameKey, name+" <=> "+value+t.columns[i].sameSpelling(value))
	}
	for _, name := range t.names {
		assignments = append(assignments, fmt.Sprintf("%s = VALUES(%[1]s)", quote(name)))
	}
	return fmt.Sprintf(" ON DUPLICATE KEY UPDATE %s = IF(IF(%s, 1, (SELECT 1 UNION ALL SELECT 2)), VALUES(%[1]s), NULL), %[3]s",
		quote(t.keyNames[0]), strings.Join(sameKey, " AND "), strings.Join(assignments, ", "))
}

// checkIndexesListed fails if the catalog may omit indexes of the table. MariaDB's does so for a user
// with privileges only on columns, to whom it also denies the table's definition.
func (t *target) checkIndexesListed(c *session) error {
	if !c.mariaDB {
		return nil
	}
	err := c.exec("SHOW CREATE TABLE " + t.name.String())
	if isDenied(err) {
		return hiddenDefinition("unique indexes", t.name)
	}
	return err
}

func hiddenDefinition(what string, name tableName) error {
	return fmt.Errorf("the user may not see the %s of %s; run GRANT SHOW VIEW ON %[2]s TO the user", what, name)
}

// checkKeys ensures that ON DUPLICATE KEY matches a row exactly if it has the same key.
func (t *target) checkKeys(found *catalogTable) error {
	matched := false
	for _, k := range found.keys {
		first := found.column(k.columns[0])
		switch {
		case containsAll(k.columns, t.keyNames) && !k.prefixed:
			matched = matched || len(k.columns) == len(t.keyNames)
		case first != nil && first.autoIncrement && !containsAll(t.names, k.columns[:1]): // see upsertClause
		case first == nil && k.columns[0] != "":
			return fmt.Errorf("the unique index %s of %s starts with a column that the user may not see; "+
				"run GRANT SELECT ON %[2]s TO the user", quote(k.name), t.name)
		default:
			return fmt.Errorf("the table %s has the unique index %s beside the key (%s), so an upsert could overwrite "+
				"another row; make that index non-unique", t.name, quote(k.name), quoteAll(t.keyNames))
		}
	}
	if !matched {
		return fmt.Errorf("the table has no unique index on the key; run ALTER TABLE %s ADD UNIQUE (%s)",
			t.name, quoteAll(t.keyNames))
	}
	for _, i := range t.Key {
		if c := t.columns[i]; c.isInsensitive() && !t.keepsKeyCollation() {
			return fmt.Errorf("the collation %s of the key column %s of %s treats different keys as equal; "+
				"use a binary collation, such as utf8mb4_bin", c.collation, quote(c.name), t.name)
		}
	}
	return nil
}

// findCascades sets t.cascades.
func (t *target) findCascades(c *session) error {
	t.cascades = nil
	if len(t.copies) == 0 {
		return nil
	}
	// Each product lists the foreign keys in these for any privilege on their table.
	listing := "referential_constraints WHERE constraint_schema"
	if c.mariaDB {
		listing = "key_column_usage WHERE table_schema"
	}
	children, err := c.query(1, "SELECT DISTINCT table_name FROM information_schema."+listing+
		" = ? AND referenced_table_name = ?", t.name.schema, t.name.name)
	if err != nil {
		return err
	}
	for _, row := range children {
		child := c.fold(tableName{t.name.schema, row[0]})
		if !slices.ContainsFunc(t.copies, func(n tableName) bool { return c.fold(n) == child }) {
			continue
		}
		all, err := c.readCascades(child)
		if isDenied(err) {
			return hiddenDefinition("foreign keys", child)
		}
		if err != nil {
			return err
		}
		harmless := func(k cascade) bool { return !k.onDelete || k.parent != c.fold(t.name) }
		t.cascades = append(t.cascades, slices.DeleteFunc(all, harmless)...)
	}
	return nil
}
