// SPDX-License-Identifier: Apache-2.0

package scalar

import (
	"slices"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/sql/plan"
)

func init() {
	const both = " for json jsonb"
	registerPostgres([]pgFunction{
		{"->(T, text) T" + both, pgKernel("json_member")},
		{"->(T, int4) T" + both, pgJSONElement},
		{"#>(T, text[]) T" + both, pgKernel("json_path")},
		{"->>(T, text) text" + both, unquoted(pgKernel("json_member"))},
		{"->>(T, int4) text" + both, unquoted(pgJSONElement)},
		{"#>>(T, text[]) text" + both, unquoted(pgKernel("json_path"))},
		{"T_extract_path(T, text, ...) T" + both, withRestAsArray(pgKernel("json_path"))},
		{"T_extract_path_text(T, text, ...) text" + both, unquoted(withRestAsArray(pgKernel("json_path")))},
		{"T_typeof(T) text" + both, pgKernel("json_typeof")},
		{"T_array_length(T) int4" + both, pgJSONArrayLength},
		{"T_array_elements(T) T[]" + both, pgKernel("json_values", "array")},
		{"T_array_elements_text(T) text[]" + both, unquoted(pgKernel("json_values", "array"))},
		{"T_object_keys(T) text[]" + both, pgKernel("json_keys")},
		{"T_each(T)" + both, pgJSONMembers(pgJSONValues)},
		{"T_each_text(T)" + both, pgJSONMembers(unquoted(pgJSONValues))},

		// Only jsonb can be searched and changed.
		{"@> jsonb_contains(jsonb, jsonb) bool", pgKernel("jsonb_contains")},
		{"<@ jsonb_contained(jsonb, jsonb) bool", swapped(pgKernel("jsonb_contains"))},
		{"? jsonb_exists(jsonb, text) bool", pgJSONHas("list_contains")},
		{"?| jsonb_exists_any(jsonb, text[]) bool", pgJSONHas("list_has_any")},
		{"?& jsonb_exists_all(jsonb, text[]) bool", pgJSONHas("list_has_all")},
		{"|| jsonb_concat(jsonb, jsonb) jsonb", pgKernel("jsonb_concat")},
		{"- jsonb_delete(jsonb, text) jsonb", computedOnce(pgJSONDeleteKey)},
		{"- jsonb_delete(jsonb, int4) jsonb", computedOnce(pgJSONDeleteElement)},
		{"-(jsonb, text[]) jsonb", pgKernel("jsonb_delete")},
		{"#- jsonb_delete_path(jsonb, text[]) jsonb", pgKernel("jsonb_edit", "null", "delete")},
		{"jsonb_set(jsonb, text[], jsonb) jsonb", pgKernel("jsonb_edit", "true")},
		{"jsonb_set(jsonb, text[], jsonb, bool) jsonb", pgKernel("jsonb_edit")},
		{"jsonb_set_lax(jsonb, text[], jsonb, bool=t, text=use_json_null) jsonb", computedOnce(pgJSONSetLax)},
		{"jsonb_insert(jsonb, text[], jsonb, bool=f) jsonb", computedOnce(pgJSONInsert)},
		{"jsonb_pretty(jsonb) text", pgKernel("jsonb_pretty")},
		{"jsonb_strip_nulls(jsonb) jsonb", pgKernel("jsonb_strip_nulls")},

		// A jsonb is built as json, and then made canonical.
		{"to_json(any) json", pgJSONOf},
		{"row_to_json(any) json", pgJSONOf},
		{"array_to_json(array) json", pgJSONOf},
		{"json_build_array(...) json", pgBuildArray},
		{"json_build_object(...) json", pgBuildObject},
		{"json_strip_nulls(json) json", pgKernel("json_strip_nulls")},
		{"json_object(text[]) json", pgKernel("json_object", "")},
		{"json_object(text[], text[]) json", pgKernel("json_object")},
		{"jsonb_object(text[])", asJSONB(pgKernel("json_object", ""))},
		{"jsonb_object(text[], text[])", asJSONB(pgKernel("json_object"))},
		{"to_jsonb(any)", asJSONB(pgJSONOf)},
		{"jsonb_build_array(...)", asJSONB(pgBuildArray)},
		{"jsonb_build_object(...)", asJSONB(pgBuildObject)},
	})
}

// unquoted converts the document, or the list of documents, that build returns to text as ->> does.
func unquoted(build buildFunc) buildFunc {
	return func(b *Builder, args []*plan.Expr) *plan.Expr {
		return b.pgEach(build(b, args), func(doc *plan.Expr) *plan.Expr { return b.Call("sql_pg_json_text", doc) })
	}
}

func asJSONB(build buildFunc) buildFunc {
	return func(b *Builder, args []*plan.Expr) *plan.Expr { return b.pgCoerce(build(b, args), "jsonb") }
}

// withRestAsArray puts the arguments after the first into an array.
func withRestAsArray(build buildFunc) buildFunc {
	return func(b *Builder, args []*plan.Expr) *plan.Expr {
		return build(b, []*plan.Expr{args[0], b.pgArray(args[1:])})
	}
}

// pgJSONElement treats a scalar of jsonb, but not one of json, as an array with one element.
func pgJSONElement(b *Builder, args []*plan.Expr) *plan.Expr {
	return pgKernel("json_element", string(pgTypeOf(args[0].Type)))(b, args)
}

func pgJSONArrayLength(b *Builder, args []*plan.Expr) *plan.Expr {
	return b.Function("len", pgKernel("json_values", "array")(b, args))
}

func pgJSONValues(b *Builder, args []*plan.Expr) *plan.Expr {
	return refined(pgKernel("json_values", "object")(b, args), args[0].Type)
}

// pgJSONMembers builds a list of structs with a key and a value.
func pgJSONMembers(values buildFunc) buildFunc {
	return computedOnce(func(b *Builder, args []*plan.Expr) *plan.Expr {
		pairs := b.Function("list_zip", pgKernel("json_keys")(b, args), values(b, args))
		return b.transform(pairs, func(pair *plan.Expr) *plan.Expr {
			return b.structOf([]string{"key", "value"}, b.members(pair))
		})
	})
}

func pgJSONHas(test string) buildFunc {
	return func(b *Builder, args []*plan.Expr) *plan.Expr {
		found := b.Function(test, b.Call("sql_pg_jsonb_names", args[0]), args[1])
		return plan.OnlyIf(plan.IsNotNull(args[1]), found) // also if the document has no names
	}
}

func pgJSONDeleteKey(b *Builder, args []*plan.Expr) *plan.Expr {
	return plan.OnlyIf(plan.IsNotNull(args[1]), withRestAsArray(pgKernel("jsonb_delete"))(b, args))
}

func pgJSONDeleteElement(b *Builder, args []*plan.Expr) *plan.Expr {
	path := b.pgCoerce(b.Operator("||", plan.String("{"), args[1], plan.String("}")), "text[]")
	isObject := b.Function("starts_with", args[0], plan.String("{"))
	return b.pgFailIf(isObject, "a JSON object has no positions", b.PostgresFunction("#-", args[0], path))
}

func pgJSONInsert(b *Builder, args []*plan.Expr) *plan.Expr {
	mode := plan.OnlyIf(plan.IsNotNull(args[3]), plan.Case(args[3], plan.String("after"), plan.String("before")))
	return pgKernel("jsonb_edit")(b, append(args[:3:3], mode))
}

// pgJSONSetLax is jsonb_set, except that its last argument says what a new value of null means.
func pgJSONSetLax(b *Builder, args []*plan.Expr) *plan.Expr {
	set := func(value *plan.Expr) *plan.Expr {
		return b.PostgresFunction("jsonb_set", args[0], args[1], value, args[3])
	}
	var withoutValue *plan.Expr
	switch b.pgOption(args[4], "use_json_null delete_key return_target") {
	case "use_json_null":
		return set(b.PostgresFunction("coalesce", args[2], b.String("null")))
	case "delete_key":
		withoutValue = b.PostgresFunction("#-", args[0], args[1])
	default:
		withoutValue = args[0]
	}
	given := plan.And(plan.IsNotNull(args[1]), plan.IsNotNull(args[3]))
	return plan.OnlyIf(given, plan.Case(plan.IsNull(args[2]), withoutValue, set(args[2])))
}

// PostgresSingleDocument returns a list whose one element is a document of the type "json" or "jsonb".
func (b *Builder) PostgresSingleDocument(typeName string, document *plan.Expr) *plan.Expr {
	if given := pgTypeOf(document.Type); !given.coercesTo(pgType(typeName)) {
		b.Fail(fault.SQLType, "expected "+typeName+", found "+string(given), castHint)
	}
	return b.pgArray([]*plan.Expr{b.pgCoerce(document, pgType(typeName))})
}

// PostgresRecordField returns the text from which json_to_record reads a column of some type.
func (b *Builder) PostgresRecordField(object *plan.Expr, key string, column plan.Type) *plan.Expr {
	category := "scalar"
	switch t := pgTypeOf(column); {
	case t == pgRecord, t.isArray() && t.element().isJSON():
		b.RejectInPostgres("a column definition of type "+string(t), "write jsonb")
	case t.isArray():
		category = "array"
	case t.isJSON():
		category = "json"
	}
	return pgKernel("record_field", key, category)(b, []*plan.Expr{object})
}

func pgJSONOf(b *Builder, args []*plan.Expr) *plan.Expr { return b.pgToJSON(args[0]) }

// pgToJSON returns the text of to_json(x), which is null if x is.
func (b *Builder) pgToJSON(x *plan.Expr) *plan.Expr {
	var content *plan.Expr
	switch t := pgTypeOf(x.Type); {
	case isList(x):
		return b.pgJoin("[", ",", "]", x, b.pgJSONValue)
	case x.Is(types.Struct):
		return b.unlessNull(x, b.pgRowToJSON)
	case t.isFloat(): // NaN and the infinities become strings
		return b.let(x, func(x *plan.Expr) *plan.Expr {
			return plan.Case(b.Function("isfinite", x), b.pgText(x), b.pgFormat(b.pgText(x), "json string"))
		})
	case isPadded(x):
		b.RejectInPostgres("JSON with a numeric without fixed decimal places", "cast it to numeric(p,s) or float8, or round it")
	case b.MayOverflow(x):
		return b.fullText(x)
	case t.isJSON(), t.isNumber(), t == "bool":
		return b.plainText(x)
	case t == "timestamptz", x.Is(types.WideDatetime):
		content = b.pgFormat(x, "json "+string(t))
	case t == "timestamp":
		content = b.Function("replace", b.pgText(x), plan.String(" "), plan.String("T"))
	default:
		content = b.pgOutput(x)
	}
	return b.pgFormat(content, "json string")
}

// pgJSONValue is pgToJSON for a part of a document, where SQL's null becomes that of JSON.
func (b *Builder) pgJSONValue(x *plan.Expr) *plan.Expr {
	return plan.Coalesce(b.pgToJSON(x), plan.String("null"))
}

// pgJSONMember returns `"key" : value`. A row fails if the key is null.
func (b *Builder) pgJSONMember(key, value *plan.Expr) *plan.Expr {
	if t := pgTypeOf(key.Type); t.isJSON() || isChar(key) || key.Type.IsNested() || isTimestamp(key) {
		b.RejectInPostgres("a JSON key of type "+string(t), "cast it to text")
	}
	name := b.Call("not_null", b.pgFormat(b.pgText(key), "json string"))
	return b.Operator("||", name, plan.String(" : "), b.pgJSONValue(value))
}

// enclosed joins texts between two brackets.
func (b *Builder) enclosed(brackets, separator string, texts []*plan.Expr) *plan.Expr {
	if len(texts) == 0 {
		return plan.String(brackets)
	}
	joined := b.SafeCall("concat_ws", slices.Insert(texts, 0, plan.String(separator))...)
	return b.Operator("||", plan.String(brackets[:1]), joined, plan.String(brackets[1:]))
}

func (b *Builder) pgRowToJSON(row *plan.Expr) *plan.Expr {
	var members []*plan.Expr
	for i, value := range b.members(row) {
		key := b.pgToJSON(plan.String(row.Type.Members[i].Name))
		members = append(members, b.Operator("||", key, plan.String(":"), b.pgJSONValue(value)))
	}
	return b.enclosed("{}", ",", members)
}

func pgBuildArray(b *Builder, args []*plan.Expr) *plan.Expr {
	for i, x := range args {
		args[i] = b.pgJSONValue(x)
	}
	return b.enclosed("[]", ", ", args)
}

func pgBuildObject(b *Builder, args []*plan.Expr) *plan.Expr {
	if len(args)%2 != 0 {
		b.Fail(fault.SQLType, "a key of the object has no value", "pass keys and values in turn")
	}
	var members []*plan.Expr
	for pair := range slices.Chunk(args, 2) {
		members = append(members, b.pgJSONMember(pair[0], pair[1]))
	}
	return b.enclosed("{}", ", ", members)
}
