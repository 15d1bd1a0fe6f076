// SPDX-License-Identifier: Apache-2.0

package pgcatalog

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

const sequenceRelkind = "S"

// addChecks adds the CHECK constraints of a table. Their names are unique only within it.
func (c *catalog) addChecks(table *object) {
	for i, check := range table.relation.Checks {
		o := c.add(constraintObject, table.schema, fmt.Sprint(table.name, " ", i), 0)
		o.name, o.parent, o.condition = check.Name, table, check.Condition
	}
}

// constrainedTable returns the table of a constraint.
func (o *object) constrainedTable() *object { return cmp.Or(o.parent.parent, o.parent) }

// constraintType returns the keywords of a constraint.
func (o *object) constraintType() string {
	switch {
	case o.condition != "":
		return "CHECK"
	case o.reference != nil:
		return "FOREIGN KEY"
	case o.parent.primary:
		return "PRIMARY KEY"
	}
	return "UNIQUE"
}

func constraintRows(c *catalog, emit func(columns)) {
	for _, o := range c.byKind[constraintObject] {
		r := columns{
			"oid": o.oid, "conname": o.name, "conrelid": o.constrainedTable().oid, "connamespace": c.schemaOID(o.schema),
			"contype":     strings.ToLower(o.constraintType()[:1]),
			"confupdtype": " ", "confdeltype": " ", "confmatchtype": " ",
		}
		switch to := o.reference; {
		case to != nil:
			r["conkey"], r["confkey"] = listOf(o.attributes, attributePosition), listOf(to.attributes, attributePosition)
			r["confrelid"], r["confupdtype"], r["confdeltype"] = to.table.oid, to.action("UPDATE"), to.action("DELETE")
			r["confmatchtype"], r["convalidated"] = "s", false
		case o.condition == "":
			r["conindid"], r["conkey"] = o.parent.oid, listOf(o.attributes, attributePosition)
		default:
			r["conbin"], r["connoinherit"] = o.condition, false
		}
		emit(r)
	}
}

// addSequences adds the sequence of each identity column of a table.
func (c *catalog) addSequences(table *object) {
	for i, column := range table.relation.Columns {
		if column.Identity == nil {
			continue
		}
		a := &table.attributes[i]
		a.sequence, a.identity = table, column.Identity
		if table.relkind != sequenceRelkind {
			a.sequence = c.addPart(table, column.Sequence, sequenceRelkind)
		}
	}
}

// defaultOf returns the SQL of a column's default, or "".
func (c *catalog) defaultOf(a attribute) string {
	if a.identity != nil && a.identity.Serial {
		return "nextval('" + strings.ReplaceAll(c.shortName(a.sequence), "'", "''") + "'::regclass)"
	}
	return a.defaultSQL
}

// generation returns the values of attidentity and identity_generation. Both are empty for a SERIAL.
func (a attribute) generation() (letter, words string) {
	switch {
	case a.identity == nil, a.identity.Serial:
		return "", ""
	case a.identity.Always:
		return "a", "ALWAYS"
	}
	return "d", "BY DEFAULT"
}

// identityColumns yields the columns that have a sequence.
func (c *catalog) identityColumns(yield func(attribute) bool) {
	for _, table := range c.classes("r") {
		for _, a := range table.attributes {
			if a.sequence != nil && !yield(a) {
				return
			}
		}
	}
}

// sequences returns the column that declares each sequence.
func (c *catalog) sequences() []attribute {
	sequences := slices.Collect(c.identityColumns)
	for _, o := range c.classes(sequenceRelkind) {
		sequences = append(sequences, o.attributes...) // only one of CREATE SEQUENCE has any
	}
	return sequences
}

// greatestValue returns the maximum of the column's sequence.
func (a attribute) greatestValue() int64 { return a.identity.Greatest(8 * int(a.typ.length)) }

// sequenceType returns the type of the column's sequence.
func (a attribute) sequenceType() *pgType {
	if a.identity.Bits == 0 {
		return a.typ
	}
	return typesByName["int"+strconv.Itoa(a.identity.Bits/8)]
}

func sequenceRows(c *catalog, emit func(columns)) {
	for _, a := range c.sequences() {
		emit(columns{
			"seqrelid": a.sequence.oid, "seqtypid": a.sequenceType().oid, "seqstart": a.identity.Start,
			"seqincrement": a.identity.Increment, "seqmin": 1, "seqmax": a.greatestValue(), "seqcache": 1,
		})
	}
}

func sequenceStateRows(c *catalog, emit func(columns)) {
	for _, a := range c.sequences() {
		lastValue := func() value {
			last, known, err := c.x.session.LastValue(c.x.ctx, a.sequence.schema+"."+a.sequence.name)
			abortOn(err)
			return valueIf(known, last)
		}
		emit(columns{
			"schemaname": a.sequence.schema, "sequencename": a.sequence.name, "sequenceowner": c.x.session.User,
			"data_type": a.sequenceType().oid, "start_value": a.identity.Start, "min_value": 1, "max_value": a.greatestValue(),
			"increment_by": a.identity.Increment, "cache_size": 1, "last_value": lastValue,
		})
	}
}

// standardSequenceRows leaves out the sequences of identity columns, as PostgreSQL does.
func standardSequenceRows(c *catalog, emit func(columns)) {
	for _, a := range c.sequences() {
		if a.sequence.parent != nil && !a.identity.Serial {
			continue
		}
		t := a.sequenceType()
		emit(columns{
			"sequence_catalog": c.x.session.Database, "sequence_schema": a.sequence.schema, "sequence_name": a.sequence.name,
			"data_type": t.sqlName, "numeric_precision": 8 * t.length, "numeric_precision_radix": 2, "numeric_scale": 0,
			"start_value": strconv.FormatInt(a.identity.Start, 10), "increment": strconv.FormatInt(a.identity.Increment, 10),
			"minimum_value": "1", "maximum_value": strconv.FormatInt(a.greatestValue(), 10), "cycle_option": "NO",
		})
	}
}

// serialSequence is pg_get_serial_sequence.
func serialSequence(c *call) value {
	table := c.mustFindObject(c.text(0), classObject)
	for a := range c.catalog().identityColumns {
		if a.sequence.parent.oid == table && a.name == c.text(1) && !a.identity.Unowned {
			return a.sequence.qualifiedName()
		}
	}
	return nil
}
