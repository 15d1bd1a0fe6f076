// SPDX-License-Identifier: Apache-2.0

package pgcatalog

import (
	"slices"
	"strings"
)

func languageRows(c *catalog, emit func(columns)) {
	for _, o := range c.byKind[languageObject] {
		emit(columns{"oid": o.oid, "lanname": o.name})
	}
}

// schemaRows shows that everyone may use the schema public. Otherwise pg_dump would revoke that.
func schemaRows(c *catalog, emit func(columns)) {
	owner := c.x.session.User
	for _, o := range c.byKind[schemaObject] {
		privileges := list{owner + "=UC/" + owner, "=U/" + owner}
		emit(columns{"oid": o.oid, "nspname": o.name, "nspacl": valueIf(o.name == publicSchema, privileges)})
	}
}

func accessMethodRows(_ *catalog, emit func(columns)) {
	emit(columns{"oid": heapOID, "amname": "heap", "amtype": "t"})
	emit(columns{"oid": btreeOID, "amname": "btree"})
}

func collationRows(_ *catalog, emit func(columns)) {
	emit(columns{"oid": defaultCollationOID, "collname": "default", "collprovider": "d"})
	emit(columns{"oid": cCollationOID, "collname": "C", "collprovider": "c", "collcollate": "C", "collctype": "C"})
}

func tablespaceRows(_ *catalog, emit func(columns)) {
	emit(columns{"oid": tablespaceOID, "spcname": "pg_default"})
}

func classRows(c *catalog, emit func(columns)) {
	accessMethods := map[string]int{"r": heapOID, "m": heapOID, indexRelkind: btreeOID}
	for _, o := range c.byKind[classObject] {
		r := columns{
			"oid": o.oid, "relname": o.name, "relnamespace": c.schemaOID(o.schema), "relkind": o.relkind,
			"relam": accessMethods[o.relkind], "relnatts": len(o.attributes), "relhasindex": o.hasIndex(),
			"relhasrules": o.relkind == "v" || o.relkind == "m", "relhastriggers": o.hasForeignKeys,
		}
		if o.schema == c.TemporarySchema {
			r["relpersistence"] = "t"
		}
		if o.relation != nil {
			r["relacl"] = c.relationACL(o)
		}
		if o.relation != nil && o.relation.Kind != View {
			r["relchecks"] = len(o.relation.Checks)
			r["relreplident"] = "d"
		}
		emit(r)
	}
}

func (t *pgType) passedByValue() bool { return slices.Contains([]int64{1, 2, 4, 8}, t.length) }

func attributeRows(c *catalog, emit func(columns)) {
	for _, o := range c.byKind[classObject] {
		for i, a := range o.attributes {
			identity, _ := a.generation()
			emit(columns{
				"attrelid": o.oid, "attname": a.name, "attnum": i + 1, "atttypid": a.typ.oid, "atttypmod": a.modifier,
				"attnotnull": a.notNull && o.relkind != indexRelkind, "attndims": asInt(a.typ.isArray()),
				"attlen": a.typ.length, "attbyval": a.typ.passedByValue(), "attalign": a.typ.align,
				"attstorage": a.typ.storage, "attcollation": a.typ.collation(), "attidentity": identity,
				"attgenerated": map[bool]string{true: "s"}[a.generated && o.relkind != indexRelkind],
				"atthasdef":    c.defaultOf(a) != "" && o.relkind != indexRelkind,
			})
		}
	}
}

// defaultOID returns the OID of a column's row in pg_attrdef.
func defaultOID(table *object, a attribute) int64 {
	_, oid := objectKey{"default", table.qualifiedName(), a.name}.hashedOID(0)
	return oid
}

// defaultRows has SQL in adbin, which pg_get_expr returns unchanged.
func defaultRows(c *catalog, emit func(columns)) {
	for _, o := range c.classes("r") {
		for _, a := range o.attributes {
			if c.defaultOf(a) != "" {
				emit(columns{"oid": defaultOID(o, a), "adrelid": o.oid, "adnum": a.position, "adbin": c.defaultOf(a)})
			}
		}
	}
}

func typeRows(c *catalog, emit func(columns)) {
	preferred := strings.Fields("bool text oid float8 inet timestamptz interval")
	enums := mapSlice(c.byKind[typeObject], func(o *object) *pgType { return o.typ })
	for _, t := range slices.Concat(allTypes, enums) {
		function := func(suffix string) int64 { return c.oidOf(functionObject, catalogSchema, t.ioPrefix+suffix) }
		r := columns{
			"oid": t.oid, "typname": t.name, "typtype": "b", "typcategory": t.category, "typlen": t.length,
			"typbyval": t.passedByValue(), "typalign": t.align, "typstorage": t.storage, "typcollation": t.collation(),
			"typinput": function("in"), "typoutput": function("out"), "typreceive": function("recv"),
			"typsend": function("send"), "typispreferred": slices.Contains(preferred, t.name),
		}
		if t.category == "P" || t.name == "unknown" {
			r["typtype"] = "p"
		}
		if t.category == "E" {
			r["typtype"] = "e"
		}
		if t.schema != "" {
			r["typnamespace"] = c.schemaOID(t.schema)
		}
		if t.element != nil {
			r["typelem"] = t.element.oid
		}
		if t.array != nil {
			r["typarray"] = t.array.oid
		}
		emit(r)
	}
}

// operatorClassRows lists for each type a default operator class with the OID of the type.
func operatorClassRows(_ *catalog, emit func(columns)) {
	for _, t := range allTypes {
		emit(columns{"oid": t.oid, "opcname": t.name + "_ops", "opcintype": t.oid})
	}
}

func attributePosition(a attribute) value { return a.position }

func indexRows(c *catalog, emit func(columns)) {
	for _, o := range c.classes(indexRelkind) {
		vector := func(property func(attribute) value) list { return listOf(o.attributes, property) }
		emit(columns{
			"indexrelid": o.oid, "indrelid": o.parent.oid, "indisunique": o.unique, "indisprimary": o.primary,
			"indnatts": len(o.attributes), "indnkeyatts": len(o.attributes), "indkey": vector(attributePosition),
			"indcollation": vector(func(a attribute) value { return a.typ.collation() }),
			"indclass":     vector(func(a attribute) value { return a.typ.oid }),
			"indoption":    vector(func(attribute) value { return int64(0) }),
		})
	}
}

func indexDefinitionRows(c *catalog, emit func(columns)) {
	for _, o := range c.classes(indexRelkind) {
		emit(columns{
			"schemaname": o.schema, "tablename": o.parent.name, "indexname": o.name, "indexdef": o.indexDefinition(true),
		})
	}
}

func ruleRows(c *catalog, emit func(columns)) {
	for _, o := range c.byKind[ruleObject] {
		emit(columns{"oid": o.oid, "ev_class": o.parent.oid})
	}
}

// dependencyRows links the rule of each view to the view itself, and to the relations that it reads.
// It links each sequence to its owner, and the default of a SERIAL to its sequence.
func dependencyRows(c *catalog, emit func(columns)) {
	rules, classes := c.oidOf(classObject, catalogSchema, "pg_rewrite"), c.oidOf(classObject, catalogSchema, "pg_class")
	for a := range c.identityColumns {
		r := columns{
			"classid": classes, "objid": a.sequence.oid, "refclassid": classes, "refobjid": a.sequence.parent.oid,
			"refobjsubid": a.position, "deptype": "i",
		}
		if a.identity.Serial {
			r["deptype"] = "a"
			emit(columns{
				"classid": c.oidOf(classObject, catalogSchema, "pg_attrdef"), "objid": defaultOID(a.sequence.parent, a),
				"refclassid": classes, "refobjid": a.sequence.oid, "deptype": "n",
			})
		}
		if !a.identity.Unowned {
			emit(r)
		}
	}
	for _, rule := range c.byKind[ruleObject] {
		link := func(full, kind string) {
			schema, name := c.splitName(full)
			if oid := c.oidOf(classObject, schema, name); oid != 0 {
				emit(columns{"classid": rules, "objid": rule.oid, "refclassid": classes, "refobjid": oid, "deptype": kind})
			}
		}
		link(rule.parent.relation.Name, "i")
		for _, name := range rule.parent.relation.Reads {
			link(name, "n")
		}
	}
}

func functionRows(c *catalog, emit func(columns)) {
	for _, o := range c.byKind[functionObject] {
		f := o.function
		names := mapSlice(f.Parameters, func(p Column) value { return p.Name })
		r := columns{
			"oid": o.oid, "proname": o.name, "pronamespace": c.schemaOID(o.schema), "prosrc": o.name,
			"prolang": c.oidOf(languageObject, "", f.Language), "proretset": f.ReturnsTable,
			"prorettype": c.resultType(f).oid, "pronargs": len(names), "proargnames": valueIf(len(names) > 0, list(names)),
			"proargtypes": listOf(f.Parameters, func(p Column) value { return c.typeOf(p).oid }),
		}
		if f.Routine != nil {
			r["prosrc"], r["proisstrict"] = "SELECT "+f.Routine.BodyText, f.Routine.Strict
			r["provolatile"], r["proparallel"], r["procost"] = strings.ToLower(f.Routine.Volatility[:1]), "u", 100.0
		}
		emit(r)
	}
}

func settingRows(c *catalog, emit func(columns)) {
	for _, name := range c.x.session.Settings.Names() {
		emit(columns{"name": name, "setting": c.x.setting(name)})
	}
}

func tableRows(c *catalog, emit func(columns)) {
	for _, o := range c.classes("r") {
		emit(columns{"schemaname": o.schema, "tablename": o.name, "tableowner": c.x.session.User, "hasindexes": o.hasIndex()})
	}
}

func viewRows(c *catalog, emit func(columns)) {
	for _, o := range c.classes("v") {
		emit(columns{
			"schemaname": o.schema, "viewname": o.name, "viewowner": c.x.session.User, "definition": c.viewDefinition(o),
		})
	}
}

func materializedViewRows(c *catalog, emit func(columns)) {
	for _, o := range c.classes("m") {
		emit(columns{
			"schemaname": o.schema, "matviewname": o.name, "matviewowner": c.x.session.User, "hasindexes": o.hasIndex(),
			"definition": c.viewDefinition(o),
		})
	}
}
