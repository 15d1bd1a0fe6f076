// SPDX-License-Identifier: Apache-2.0

package pgcatalog

import (
	"cmp"
	"fmt"
	"hash/crc32"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/nervix-go/nervix/host/expr/pgfunc"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

const (
	catalogSchema     = "pg_catalog"
	informationSchema = "information_schema"
	publicSchema      = "public"

	indexRelkind = "i"
)

// OIDs that are the same as in PostgreSQL. relations.txt uses some as defaults.
const (
	heapOID = 2
	// ownerOID is the current user. Objects have no owners, so the catalog shows that user for all.
	ownerOID            = 10
	defaultCollationOID = 100
	btreeOID            = 403
	cCollationOID       = 950
	tablespaceOID       = 1663
	firstUserOID        = 16384
)

var schemaOIDs = map[string]int64{catalogSchema: 11, publicSchema: 2200, informationSchema: 13000}

func isSystemSchema(name string) bool { return name == catalogSchema || name == informationSchema }

// An objectKind is a namespace of objects.
type objectKind string

const (
	classObject      objectKind = "relation" // a row of pg_class: a table, view or index
	constraintObject objectKind = "constraint"
	databaseObject   objectKind = "database"
	functionObject   objectKind = "function"
	languageObject   objectKind = "language"
	roleObject       objectKind = "role"
	ruleObject       objectKind = "rule"
	schemaObject     objectKind = "schema"
	typeObject       objectKind = "type"
)

type objectKey struct {
	kind         objectKind
	schema, name string
}

// An object is anything with an OID, except for a built-in type.
type object struct {
	objectKey
	oid int64
	// parent is the table of an index, sequence or CHECK, the index of another constraint,
	// or the view of a rule.
	parent *object

	relkind         string
	attributes      []attribute
	primary, unique bool
	labels          ast.Labels
	// condition is set for a CHECK.
	condition string
	// reference is set for a foreign key. hasForeignKeys is set for the tables on both sides.
	reference      *reference
	hasForeignKeys bool
	// typ is set for an enum and its array.
	typ *pgType
	// relation is set for the tables and views of users.
	relation *Relation
	function *Function
	// role is zero for any other kind of object.
	role Role
}

type attribute struct {
	field
	modifier   int64
	notNull    bool
	defaultSQL string
	generated  bool
	// identity and sequence are set for a SERIAL or identity column of a table.
	identity *ast.Identity
	sequence *object
	// position counts from 1. In an index, it is that in the table.
	position int64
}

// A catalog has the objects that one Reader sees.
type catalog struct {
	*Definitions
	x      *Reader
	path   []string
	byKind map[objectKind][]*object
	byKey  map[objectKey]*object
	byOID  map[int64]*object
	// enums is by the names of the definitions, and tables by the lower-case names with their schemas.
	enums  map[ident.Name]*pgType
	tables map[string]*object
}

// catalog loads the definitions on first use.
func (x *Reader) catalog() *catalog {
	if x.loaded != nil {
		return x.loaded
	}
	definitions, err := x.session.Definitions(x.ctx)
	abortOn(err)
	x.reserveDefinitions(definitions)
	c := &catalog{
		Definitions: definitions, x: x, byKind: map[objectKind][]*object{}, byKey: map[objectKey]*object{},
		byOID: map[int64]*object{}, path: x.searchPath(),
	}
	c.addSystemObjects()
	c.addUserObjects()
	x.loaded = c
	return c
}

// add returns the object with the given key, and creates it if there is none. If oid is 0, it is derived
// from the key, so that all nodes and statements agree on it without storing it. It stays below 2^31,
// because some clients read it as a signed integer.
func (c *catalog) add(kind objectKind, schema, name string, oid int64) *object {
	key := objectKey{kind, schema, name}
	if o := c.byKey[key]; o != nil {
		return o
	}
	for hash := uint32(0); oid == 0 || c.byOID[oid] != nil; hash++ {
		hash, oid = key.hashedOID(hash)
	}
	o := &object{objectKey: key, oid: oid}
	c.byKey[key], c.byOID[oid] = o, o
	c.byKind[kind] = append(c.byKind[kind], o)
	return o
}

func (k objectKey) hashedOID(seed uint32) (hash uint32, oid int64) {
	hash = crc32.Update(seed, crc32.IEEETable, []byte(string(k.kind)+"."+k.schema+"."+k.name))
	return hash, firstUserOID + int64(hash)%(math.MaxInt32-firstUserOID)
}

// TableOID returns the OID that a table has unless its hash collides with another object's. It
// returns 0 for an empty name.
func TableOID(name string) uint32 {
	if name == "" {
		return 0
	}
	_, oid := objectKey{classObject, publicSchema, name}.hashedOID(0)
	return uint32(oid)
}

// oidOf returns 0 if there is no such object.
func (c *catalog) oidOf(kind objectKind, schema, name string) int64 {
	if o := c.byKey[objectKey{kind, schema, name}]; o != nil {
		return o.oid
	}
	return 0
}

func (c *catalog) addSystemObjects() {
	for _, name := range []string{catalogSchema, publicSchema, informationSchema} {
		c.add(schemaObject, "", name, schemaOIDs[name])
	}
	for _, r := range systemRelations() {
		if r.schema == nervixSchema { // tools would take its relations for those of the user
			continue
		}
		o := c.add(classObject, r.schema, r.name, r.oid)
		o.relkind, o.attributes = r.relkind, r.attributes
	}
	// Drivers recognize types by the names of their input and output functions.
	internal := &Function{Language: "internal"}
	c.add(languageObject, "", internal.Language, 0)
	for _, t := range allTypes {
		suffixes := []string{"in", "out", "recv", "send"}
		if slices.Contains([]string{"aclitem", "any", "anyelement", "internal", "trigger"}, t.name) {
			suffixes = suffixes[:2] // they have no binary format
		}
		for _, suffix := range suffixes {
			c.add(functionObject, catalogSchema, t.ioPrefix+suffix, 0).function = internal
		}
	}
}

func (c *catalog) addUserObjects() {
	for _, name := range c.Databases {
		c.add(databaseObject, "", name, 0)
	}
	for _, name := range append(slices.Clip(c.Schemas), cmp.Or(c.TemporarySchema, publicSchema)) {
		c.add(schemaObject, "", name, 0)
	}
	c.add(roleObject, "", c.x.session.User, ownerOID)
	for _, role := range c.Roles {
		c.add(roleObject, "", role.Name, 0).role = role
	}
	c.addEnums()
	for _, f := range c.Functions {
		c.add(languageObject, "", f.Language, 0)
		schema, name := c.splitName(f.Name)
		o := c.add(functionObject, schema, name, 0)
		o.function = &f
		if f.Routine != nil {
			o.labels = f.Routine.Labels
		}
	}
	c.tables = map[string]*object{}
	tables := mapSlice(c.Relations, func(r Relation) *object {
		schema, name := c.splitName(r.Name)
		o := c.add(classObject, schema, name, int64(TableOID(strings.ToLower(r.Name))))
		o.relkind, o.relation, o.labels = string(r.Kind), &r, r.Labels
		for i, column := range r.Columns {
			o.attributes = append(o.attributes, attribute{
				field: field{column.Name, c.typeOf(column)}, defaultSQL: column.Default, generated: column.Generated,
				modifier: int64(column.typeModifier()),
				notNull:  column.NotNull, position: int64(i + 1),
			})
		}
		if r.Kind == Table {
			c.tables[strings.ToLower(schema+"."+name)] = o
		}
		return o
	})
	for _, table := range tables {
		if table.relation.Kind == View || table.relation.Kind == MaterializedView {
			c.add(ruleObject, table.schema, table.name, 0).parent = table
		}
		for _, index := range table.relation.Indexes {
			c.addIndex(table, index)
		}
	}
	// The names of primary keys come last, so that they are the ones to change in a conflict.
	for _, table := range tables {
		if len(table.relation.Key) > 0 {
			name := cmp.Or(table.relation.KeyName, table.name+"_pkey")
			c.addIndex(table, Index{Name: name, Columns: table.relation.Key, Unique: true, Constraint: true}).primary = true
		}
		c.addSequences(table)
		c.addChecks(table)
		c.addForeignKeys(table)
	}
}

func (c *catalog) addIndex(table *object, index Index) *object {
	_, name := c.splitName(index.Name)
	o := c.addPart(table, name, indexRelkind)
	o.unique, o.labels = index.Unique, index.Labels
	o.attributes = mapSlice(index.Columns, func(i int) attribute { return table.attributes[i] })
	if index.Constraint {
		constraint := c.add(constraintObject, o.schema, o.name, 0)
		constraint.parent, constraint.attributes = o, o.attributes
	}
	return o
}

// addPart adds an index or sequence of a table. It appends a number if the name is taken.
func (c *catalog) addPart(table *object, stem, relkind string) *object {
	name := stem
	for n := 1; c.oidOf(classObject, table.schema, name) != 0; n++ {
		name = stem + strconv.Itoa(n)
	}
	o := c.add(classObject, table.schema, name, 0)
	o.relkind, o.parent = relkind, table
	return o
}

// classes returns the rows of pg_class whose relkind is one of the given letters.
func (c *catalog) classes(relkinds string) []*object {
	unwanted := func(o *object) bool { return !strings.Contains(relkinds, o.relkind) }
	return slices.DeleteFunc(slices.Clone(c.byKind[classObject]), unwanted)
}

func (o *object) writable() bool { return o.relation != nil && o.relation.Writable }

func (o *object) hasIndex() bool {
	return o.relation != nil && len(o.relation.Key)+len(o.relation.Indexes) > 0
}

func (o *object) columnList() string {
	return strings.Join(mapSlice(o.attributes, func(a attribute) string { return pgfunc.QuoteName(a.name) }), ", ")
}

func (o *object) indexDefinition(qualified bool) string {
	kind, table := "INDEX", pgfunc.QuoteName(o.parent.name)
	if o.unique {
		kind = "UNIQUE INDEX"
	}
	if qualified {
		table = o.parent.qualifiedName()
	}
	return fmt.Sprintf("CREATE %s %s ON %s USING btree (%s)", kind, pgfunc.QuoteName(o.name), table, o.columnList())
}
