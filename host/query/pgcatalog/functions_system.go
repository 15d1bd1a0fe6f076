// SPDX-License-Identifier: Apache-2.0

package pgcatalog

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/expr/pgfunc"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/query/pgtypes"
	"github.com/nervix-go/nervix/host/sql/sqlapi"
)

var processStart = currentTime()

func currentTime() time.Time { return time.Unix(0, osclock.UTC().NS()).Truncate(time.Microsecond) }

func addSessionFunctions(t *functionTable) {
	t.add("version() text", func(c *call) value {
		number, _, _ := strings.Cut(c.setting("server_version"), " ")
		return "PostgreSQL " + number + " (Nervix)"
	})
	t.add("current_user|current_role|user() name", func(c *call) value { return c.session.User })
	t.add("session_user() name", func(c *call) value { return cmp.Or(c.session.SessionUser, c.session.User) })
	t.add("current_database|current_catalog() name", func(c *call) value { return c.session.Database })
	t.add("current_schema() name", func(c *call) value {
		first := cmp.Or(c.searchPath()...)
		return valueIf(first != "", first)
	})
	t.add("current_schemas(bool) name[]", func(c *call) value {
		path := c.searchPath()
		if c.bool(0) {
			path = c.catalog().implicitPath()
		}
		return textList(path)
	})
	t.add("obj_description(oid, name?) text", func(c *call) value { return c.catalog().byOID[c.int(0)].comment(0) })
	t.add("col_description(oid, int4) text", func(c *call) value { return c.catalog().byOID[c.int(0)].comment(c.int(1)) })
	t.add("pg_my_temp_schema() oid", func(c *call) value { return c.catalog().schemaOID(c.catalog().TemporarySchema) })
	t.add("pg_backend_pid() int4", func(c *call) value { return int64(int32(c.session.ProcessID)) })
	t.add("pg_postmaster_start_time() timestamptz", always(processStart))
	t.add("getdatabaseencoding|pg_client_encoding() name", always("UTF8"))
	t.add("pg_encoding_to_char(int4) name", always("UTF8"))
	t.add("pg_char_to_encoding(name) int4", always(int64(6)))
	t.add("current_setting(text, bool?) text", func(c *call) value {
		setting, err := c.session.Settings.Get(c.text(0))
		if !c.bool(1) {
			abortOn(err)
		}
		return valueIf(err == nil, setting)
	})
	t.addEffect("set_config(text, text, bool) text", func(c *call) value {
		abortOn(c.session.Settings.Set(c.text(0), c.text(1), c.bool(2)))
		return c.setting(c.text(0))
	})
	t.addEffect("pg_sleep(float8) void", func(c *call) value {
		seconds, _ := strconv.ParseFloat(c.text(0), 64) // it is the text of a float8
		seconds = max(0, min(seconds, 1e9))
		ctx, cancel := osclock.WithTimeout(c.ctx, time.Duration(seconds*float64(time.Second)))
		defer cancel()
		<-ctx.Done()
		return ""
	})
	t.add("pg_get_keywords() (word text, catcode char)", func(*call) value {
		return listOf(pgfunc.Reserved, func(word string) value { return list{word, "R"} })
	})
}

func (x *Reader) setting(name string) string {
	setting, err := x.session.Settings.Get(name)
	abortOn(err)
	return setting
}

func addObjectFunctions(t *functionTable) {
	t.add("format_type(oid, int4) text", formatType).acceptsNull = true
	t.add("oidvectortypes(any) text", func(c *call) value {
		oids := strings.FieldsFunc(c.text(0), func(r rune) bool { return r < '0' || r > '9' })
		name := func(digits string) string {
			oid, _ := strconv.ParseInt(digits, 10, 64) // one that is too large is no type either
			return c.objectName(oid, typeObject)
		}
		return strings.Join(mapSlice(oids, name), ", ")
	})
	t.add("pg_get_userbyid(oid) name", func(c *call) value {
		if role := c.catalog().byOID[c.int(0)]; role != nil && role.kind == roleObject {
			return role.name
		}
		return fmt.Sprintf("unknown (OID=%d)", c.int(0))
	})
	for _, kind := range strings.Fields("collation conversion opclass operator opfamily statistics_obj") {
		t.add("pg_"+kind+"_is_visible(oid) bool", always(true))
	}

	// ofObject defines a function that returns NULL unless its first argument is an object of the kind.
	ofObject := func(signature string, kind objectKind, describe func(*call, *object) value) {
		t.add(signature, func(c *call) value {
			if o := c.catalog().byOID[c.int(0)]; o != nil && o.kind == kind {
				return describe(c, o)
			}
			return nil
		})
	}
	visible := func(c *call, o *object) value { return c.catalog().isVisible(o) }
	ofObject("pg_table_is_visible(oid) bool", classObject, visible)
	t.add("pg_type_is_visible(oid) bool", func(c *call) value {
		o := c.catalog().byOID[c.int(0)]
		return o == nil || o.kind != typeObject || c.catalog().isVisible(o)
	})
	ofObject("pg_function_is_visible(oid) bool", functionObject, visible)
	ofObject("pg_get_viewdef(regclass, any?) text", classObject, func(c *call, o *object) value {
		return c.catalog().viewDefinition(o)
	})
	t.add("pg_indexam_has_property(oid, text) bool", func(c *call) value {
		return valueIf(c.int(0) == btreeOID, slices.Contains([]string{"can_order", "can_unique", "can_multi_col"}, c.text(1)))
	})
	t.add("pg_get_serial_sequence(text, text) text", serialSequence)
	t.add(sqlapi.CheckedPattern+"(text, text) text", func(c *call) value {
		if err := pgfunc.CheckPattern(c.text(0), c.text(1)); err != nil {
			fail(fault.QueryOption, "%v", err)
		}
		return c.args[0]
	})
	t.add(sqlapi.RejectValue+"(text) text", func(c *call) value {
		fail(fault.SQLUnsupported, "values of the type %s are not supported", c.text(0))
		return nil
	})
	t.add("pg_get_expr(text, oid, bool?) text", func(c *call) value { return c.args[0] })
	ofObject("pg_get_constraintdef(oid, bool?) text", constraintObject, func(c *call, o *object) value {
		if o.reference != nil {
			return c.catalog().foreignKeyDefinition(o)
		}
		return o.constraintType() + " (" + cmp.Or(o.condition, o.columnList()) + ")"
	})
	ofObject("pg_get_indexdef(oid, int4?, bool?) text", classObject, func(c *call, o *object) value {
		switch column := int(c.int(1)); {
		case o.relkind != indexRelkind:
			return nil
		case column == 0:
			return o.indexDefinition(!c.bool(2))
		case column > 0 && column <= len(o.attributes):
			return pgfunc.QuoteName(o.attributes[column-1].name)
		}
		return ""
	})
	ofObject("pg_get_function_arguments(oid) text", functionObject,
		func(c *call, o *object) value { return c.catalog().declareColumns(o.function.Parameters, true) })
	ofObject("pg_get_function_identity_arguments(oid) text", functionObject,
		func(c *call, o *object) value { return c.catalog().declareColumns(o.function.Parameters, false) })
	ofObject("pg_get_function_result(oid) text", functionObject, func(c *call, o *object) value {
		if o.function.ReturnsTable {
			return "TABLE(" + c.catalog().declareColumns(o.function.Results, false) + ")"
		}
		return c.catalog().resultType(o.function).sqlName
	})
}

func formatType(c *call) value {
	modifier := c.int(1)
	if c.args[1] == nil {
		modifier = -1
	}
	switch t := c.typeWithOID(c.int(0)); {
	case t == typesByName["bpchar"] && c.args[1] != nil && modifier < 0: // "character" would have the length 1
		return "bpchar"
	case t != nil:
		return t.format(modifier)
	case c.int(0) != 0:
		return "???"
	}
	return valueIf(c.args[0] != nil, "-")
}

// columnTypes has a replacement for each type of the catalog that a table cannot have.
var columnTypes = map[string]string{
	"char": "text", "_char": "text[]", "xid": "bigint", "int2vector": "smallint[]", "oidvector": "oid[]",
}

// TypeName returns the SQL for a column that holds a type of package pgtypes. modifier is -1 for none.
func TypeName(oid uint32, modifier int32) string {
	if name := columnTypes[typesByOID[int64(oid)].name]; name != "" {
		return name
	}
	if oid == pgtypes.BPCharOID && modifier < 0 { // "character" would have the length 1
		return "bpchar"
	}
	return typesByOID[int64(oid)].format(int64(modifier))
}

func (c Column) pgType() *pgType { return typesByOID[int64(cmp.Or(c.OID, pgtypes.OID(c.Type)))] }

func (c *catalog) resultType(f *Function) *pgType {
	if f.ReturnsTable || f.Results == nil {
		return typesByName["record"]
	}
	return c.typeOf(f.Results[0])
}

func (c *catalog) declareColumns(columns []Column, withDefaults bool) string {
	declare := func(column Column) string {
		text := c.typeOf(column).sqlName
		if column.Name != "" {
			text = pgfunc.QuoteName(column.Name) + " " + text
		}
		if withDefaults && column.Default != "" {
			text += " DEFAULT " + column.Default
		}
		return text
	}
	return strings.Join(mapSlice(columns, declare), ", ")
}

// addAbsentFeatures defines the functions that describe what no database here has, such as
// triggers and partitions. Sizes are null because the catalog does not know them.
func addAbsentFeatures(t *functionTable) {
	for _, signature := range []string{
		"shobj_description(oid, name?) text",
		"pg_get_triggerdef|pg_get_ruledef(oid, bool?) text",
		"pg_get_partkeydef|pg_get_partition_constraintdef|pg_get_statisticsobjdef_columns(oid) text",
		"pg_get_function_sqlbody|pg_get_functiondef|pg_tablespace_location(oid) text",
		"pg_table_size|pg_relation_size|pg_total_relation_size|pg_indexes_size(regclass) int8",
		"pg_database_size|pg_tablespace_size(any) int8",
		"pg_stat_get_numscans(oid) int8",
		"pg_available_extension_versions() (name name, version text)",
		"pg_partition_ancestors(regclass) (relid regclass)",
		"pg_options_to_table(text[]) (option_name text, option_value text)",
		"aclexplode(text[]) (grantor oid, grantee oid, privilege_type text, is_grantable bool)",
	} {
		t.add(signature, always(nil))
	}
	t.add("pg_is_in_recovery() bool", always(false))
	t.add("pg_is_other_temp_schema|pg_relation_is_publishable(oid) bool", always(false))
}
