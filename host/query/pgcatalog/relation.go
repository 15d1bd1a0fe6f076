// SPDX-License-Identifier: Apache-2.0

package pgcatalog

import (
	"cmp"
	"context"
	_ "embed"
	"slices"
	"strings"
	"sync"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/sql/sqlapi"
)

// A systemRelation is a table or view of pg_catalog, information_schema or nervix. It is immutable.
type systemRelation struct {
	schema, name, relkind string
	oid                   int64
	attributes            []attribute
	// positions and defaults also cover the hidden columns.
	positions map[string]int
	defaults  []value
	described *sqlapi.Relation
}

//go:embed relations.txt
var relationList string

var systemRelations = sync.OnceValue(func() []*systemRelation {
	return mapSlice(strings.Split(relationList, "\n\n")[1:], parseRelation)
})

func parseRelation(paragraph string) *systemRelation {
	words := strings.Fields(paragraph)
	r := &systemRelation{schema: words[0], name: words[1], oid: mustInt(words[2]), relkind: words[3]}
	r.positions = map[string]int{}
	var fields []types.Field
	layout := &ast.Layout{Logical: map[string]string{}}
	hidden := []string{sqlapi.TableOIDField + ":oid=" + words[2], sqlapi.RowNumberField + ":int8"}
	if r.relkind == "r" {
		hidden = slices.Insert(hidden, 0, sqlapi.VersionField+":xid=1")
	}
	for i, column := range slices.Concat(words[4:], hidden) {
		declaration, initial, _ := strings.Cut(column, "=")
		name, typeName, _ := strings.Cut(declaration, ":")
		t := typesByName[typeName]
		r.positions[name] = i
		r.attributes = append(r.attributes, attribute{field: field{name, t}, modifier: -1, position: int64(i + 1)})
		r.defaults = append(r.defaults, r.parseDefault(initial, t))
		fields = append(fields, types.Field{Name: ident.Name(name), Type: t.stored(), Optional: true})
		layout.Logical[name] = t.logical()
	}
	r.attributes = r.attributes[:len(words[4:])]
	r.described = &sqlapi.Relation{
		Schema: types.NewSchema(ident.Name(r.name), fields), Layout: layout, Supplied: true, System: true,
	}
	return r
}

// parseDefault reads the default of a column in relations.txt, which may be empty.
func (r *systemRelation) parseDefault(text string, t *pgType) value {
	switch scalar := t.stored().Scalar; {
	case scalar == types.Bool:
		return text == "t"
	case text == "" && t.name != "char" && (r.relkind != "r" || !scalar.Numeric()):
		return nil
	case scalar.Integer():
		return mustInt(cmp.Or(text, "0"))
	case scalar.Float():
		return float64(mustInt(cmp.Or(text, "0")))
	}
	return text
}

// findRelation returns the relation with a name such as pg_class or shop.information_schema.columns, or nil.
func findRelation(name string) *systemRelation {
	schema, bare, qualified := strings.CutLast(name, ".")
	if !qualified {
		schema, bare = catalogSchema, name
	} else if _, inDatabase, ok := strings.Cut(schema, "."); ok && isSystemSchema(inDatabase) {
		schema = inDatabase
	}
	if schema == catalogSchema && !strings.HasPrefix(bare, "pg_") {
		return nil
	}
	for _, r := range systemRelations() {
		if r.name == bare && r.schema == schema {
			return r
		}
	}
	return nil
}

// Describe returns the system relation with a name, or nil. The name must start with its schema, unless
// that is pg_catalog. The result must not be changed.
func Describe(name string) *sqlapi.Relation {
	if r := findRelation(name); r != nil {
		return r.described
	}
	return nil
}

// ShowsDefinitions reports whether a name is that of a system relation that shows no status.
func ShowsDefinitions(name string) bool {
	r := findRelation(name)
	return r != nil && !r.showsStatus()
}

// IsAbsent reports whether a name has the schema pg_catalog or information_schema, which lacks that relation.
func IsAbsent(name string) bool {
	schema, _, qualified := strings.CutLast(name, ".")
	return qualified && (schema == catalogSchema || schema == informationSchema) && findRelation(name) == nil
}

// columns has the values of a row that differ from their defaults. An int stands for an int64. A
// func() value is called only if the query reads its column.
type columns map[string]value

// Read returns some fields of all rows of a relation that Describe knows, or nil if it is empty. The caller
// reserves their memory. It fails like Call.
func (x *Reader) Read(ctx context.Context, name ident.Name, fields []ident.Name) (_ arrow.RecordBatch, err error) {
	defer recoverAbort(&err)
	x.ctx = ctx
	relation, c := findRelation(string(name)), x.catalog() // loading checks the privileges
	generate := rowGenerators[relation.name]
	if generate == nil {
		return nil, nil
	}
	positions := mapSlice(fields, func(name ident.Name) int { return relation.positions[string(name)] })
	described := mapSlice(positions, func(i int) arrow.Field {
		f := relation.described.Schema.Field(i)
		return arrow.Field{Name: string(f.Name), Type: f.Type.Arrow(), Nullable: true}
	})
	builders := mapSlice(described, func(f arrow.Field) array.Builder {
		return array.NewBuilder(memory.DefaultAllocator, f.Type)
	})

	var count, bytes int64
	generate(c, func(values columns) {
		for i, name := range fields {
			v, isSet := values[string(name)]
			if compute, isLazy := v.(func() value); isLazy {
				v = compute()
			} else if n, isInt := v.(int); isInt {
				v = int64(n)
			} else if name == sqlapi.RowNumberField {
				v = count
			} else if !isSet {
				v = relation.defaults[positions[i]]
			}
			appendValue(builders[i], v)
			bytes += int64(valueSize(v))
		}
		count++
		x.checkLimit(bytes)
	})
	if count == 0 {
		return nil, nil
	}
	return array.NewRecordBatch(arrow.NewSchema(described, nil), mapSlice(builders, array.Builder.NewArray), count), nil
}

// rowGenerators has the relations with rows. All others are empty.
var rowGenerators = map[string]func(c *catalog, emit func(columns)){
	"pg_am":              accessMethodRows,
	"pg_auth_members":    membershipRows,
	"pg_default_acl":     defaultPrivilegeRows,
	"pg_attrdef":         defaultRows,
	"pg_attribute":       attributeRows,
	"pg_class":           classRows,
	"pg_collation":       collationRows,
	"pg_constraint":      constraintRows,
	"pg_database":        databaseRows,
	"pg_db_role_setting": roleSettingRows,
	"pg_depend":          dependencyRows,
	"pg_enum":            enumRows,
	"pg_index":           indexRows,
	"pg_indexes":         indexDefinitionRows,
	"pg_language":        languageRows,
	"pg_matviews":        materializedViewRows,
	"pg_namespace":       schemaRows,
	"pg_description":     descriptionRows,
	"pg_sequence":        sequenceRows,
	"pg_sequences":       sequenceStateRows,
	"pg_opclass":         operatorClassRows,
	"pg_proc":            functionRows,
	"pg_rewrite":         ruleRows,
	"pg_roles":           roleRows,
	"pg_settings":        settingRows,
	"pg_tables":          tableRows,
	"pg_tablespace":      tablespaceRows,
	"pg_timezone_names":  zoneRows,
	"pg_type":            typeRows,
	"pg_user":            userRows,
	"pg_views":           viewRows,

	"character_sets":          standardCharacterSetRows,
	"columns":                 standardColumnRows,
	"constraint_column_usage": standardConstraintColumnRows,
	"key_column_usage":        standardKeyColumnRows,
	"role_table_grants":       standardGrantRows,
	"table_privileges":        standardGrantRows,
	"routines":                standardRoutineRows,
	"schemata":                standardSchemaRows,
	"sequences":               standardSequenceRows,
	"table_constraints":       standardConstraintRows,
	"tables":                  standardTableRows,
	"views":                   standardViewRows,

	activityRelation:         activityRows,
	"relations":              relationStatusRows,
	"restore_points":         restorePointRows(false),
	"dropped_restore_points": restorePointRows(true),
	"sinks":                  sinkStatusRows,
	"sources":                sourceStatusRows,
}
