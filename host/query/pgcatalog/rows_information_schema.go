// SPDX-License-Identifier: Apache-2.0

package pgcatalog

import (
	"maps"
	"strconv"
	"strings"
)

// standardClasses returns the relations of some kinds that information_schema lists. PostgreSQL leaves out
// materialized views, so its tools add them from pg_class. DuckDB's dialect lists them, as DuckDB does all views.
func (c *catalog) standardClasses(relkinds string) []*object {
	if c.x.session.PostgresDialect {
		relkinds = strings.ReplaceAll(relkinds, string(MaterializedView), "")
	}
	return c.accessibleClasses(relkinds)
}

func yesOrNo(condition bool) string {
	if condition {
		return "YES"
	}
	return "NO"
}

// withTable adds the name of a table to a row.
func (c *catalog) withTable(table *object, r columns) columns {
	r["table_catalog"], r["table_schema"], r["table_name"] = c.x.session.Database, table.schema, table.name
	return r
}

// withConstraint adds the names of a constraint and its table to a row.
func (c *catalog) withConstraint(o *object, r columns) columns {
	r["constraint_catalog"], r["constraint_schema"], r["constraint_name"] = c.x.session.Database, o.schema, o.name
	return c.withTable(o.constrainedTable(), r)
}

func standardSchemaRows(c *catalog, emit func(columns)) {
	for _, o := range c.byKind[schemaObject] {
		emit(columns{"catalog_name": c.x.session.Database, "schema_name": o.name, "schema_owner": c.x.session.User})
	}
}

func standardCharacterSetRows(_ *catalog, emit func(columns)) {
	emit(columns{"character_set_name": "UTF8", "character_repertoire": "UCS", "form_of_use": "UTF8"})
}

func standardRoutineRows(c *catalog, emit func(columns)) {
	for _, f := range c.Functions {
		schema, name := c.splitName(f.Name)
		emit(columns{
			"specific_catalog": c.x.session.Database, "specific_schema": schema, "specific_name": name,
			"routine_catalog": c.x.session.Database, "routine_schema": schema, "routine_name": name,
			"routine_type": "FUNCTION", "data_type": c.resultType(&f).sqlName, "udt_schema": nil,
		})
	}
}

func standardTableRows(c *catalog, emit func(columns)) {
	for _, o := range c.standardClasses("r") {
		kind := "BASE TABLE"
		if o.schema == c.TemporarySchema {
			kind = "LOCAL TEMPORARY"
		}
		emit(c.withTable(o, columns{"table_type": kind, "is_insertable_into": yesOrNo(o.writable())}))
	}
	for _, o := range c.standardClasses("vm") {
		emit(c.withTable(o, columns{"table_type": "VIEW"}))
	}
}

func standardViewRows(c *catalog, emit func(columns)) {
	for _, o := range c.standardClasses("vm") {
		emit(c.withTable(o, columns{"view_definition": c.viewDefinition(o)}))
	}
}

func standardColumnRows(c *catalog, emit func(columns)) {
	for _, o := range c.standardClasses("rvm") {
		for i, a := range o.attributes {
			r := columns{
				"column_name": a.name, "ordinal_position": a.position, "dtd_identifier": strconv.Itoa(i + 1),
				"is_nullable": yesOrNo(!a.notNull), "is_updatable": yesOrNo(o.writable()),
				"data_type": a.typ.sqlName, "udt_catalog": c.x.session.Database, "udt_name": a.typ.name,
			}
			maps.Copy(r, typeDetails(a))
			if a.typ.schema != "" {
				r["udt_schema"] = a.typ.schema
			}
			if a.generated {
				r["is_generated"], r["generation_expression"] = "ALWAYS", a.defaultSQL
			} else if c.defaultOf(a) != "" {
				r["column_default"] = c.defaultOf(a)
			}
			if _, words := a.generation(); words != "" {
				r["is_identity"], r["identity_generation"] = "YES", words
			}
			emit(c.withTable(o, r))
		}
	}
}

// typeDetails returns the values of information_schema.columns that only some types have.
func typeDetails(a attribute) columns {
	number := func(precision, radix, scale value) columns {
		return columns{"numeric_precision": precision, "numeric_precision_radix": radix, "numeric_scale": scale}
	}
	switch a.typ.name {
	case "int2", "int4", "int8":
		return number(8*a.typ.length, 2, 0)
	case "float4":
		return number(24, 2, nil)
	case "float8":
		return number(53, 2, nil)
	case "numeric":
		if a.modifier < 0 {
			return number(nil, 10, nil)
		}
		return number((a.modifier-4)>>16, 10, (a.modifier-4)&0xffff)
	case "text", "varchar", "bpchar":
		if length := a.modifier - 4; length > 0 {
			return columns{"character_maximum_length": length, "character_octet_length": 4 * length}
		}
		return columns{"character_octet_length": 1 << 30}
	case "date":
		return columns{"datetime_precision": 0}
	case "time", "timestamp", "timestamptz", "interval":
		return columns{"datetime_precision": 6}
	}
	if a.typ.category == "E" {
		return columns{"data_type": "USER-DEFINED"}
	}
	if a.typ.isArray() {
		return columns{"data_type": "ARRAY"}
	}
	return nil
}

func standardConstraintRows(c *catalog, emit func(columns)) {
	for _, o := range c.byKind[constraintObject] {
		emit(c.withConstraint(o, columns{"constraint_type": o.constraintType()}))
	}
}

func standardKeyColumnRows(c *catalog, emit func(columns)) {
	for _, o := range c.byKind[constraintObject] {
		for i, a := range o.attributes {
			emit(c.withConstraint(o, columns{"column_name": a.name, "ordinal_position": i + 1}))
		}
	}
}

func standardConstraintColumnRows(c *catalog, emit func(columns)) {
	for _, o := range c.byKind[constraintObject] {
		table, attributes := o.constrainedTable(), o.attributes
		if o.reference != nil {
			table, attributes = o.reference.table, o.reference.attributes
		}
		for _, a := range attributes {
			emit(c.withTable(table, c.withConstraint(o, columns{"column_name": a.name})))
		}
	}
}
