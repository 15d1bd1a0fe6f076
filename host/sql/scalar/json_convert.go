// SPDX-License-Identifier: Apache-2.0

package scalar

import (
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/expr/builtin"
	"github.com/nervix-go/nervix/host/expr/nested"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/nspl/parse"
	"github.com/nervix-go/nervix/host/sql/plan"
)

func init() {
	register("JSON", []function{
		{"to_json|json_quote|array_to_json|row_to_json(x ANY)", valueToJSON,
			"Any value as JSON. A string is quoted, not parsed.", `to_json({'a': [4]}) = '{"a":[4]}'`},
		{"json_array([x ANY]...)", makeJSONArray, "An array of values of any types.", `json_array(4, 'a') = '[4,"a"]'`},
		{"json_object([x ANY]...)", makeJSONObject,
			"An object from pairs of a key and a value.", `json_object('a', 4) = '{"a":4}'`},
		{"json_transform|from_json(doc ANY, structure VARCHAR)", jsonTransform(0),
			"The document as a value of the given structure. Parts that do not fit are null.",
			`json_transform('{"a": "4"}', '{"a": "BIGINT"}') = {'a': 4}`},
		{"json_transform_strict|from_json_strict(doc ANY, structure VARCHAR)",
			jsonTransform(nested.RejectMismatch | nested.StrictSpelling),
			"Like json_transform, but a part that does not fit is an error.",
			`json_transform_strict('[4]', '["BIGINT"]') = [4]`},
	})
}

// maxDoubleDigits is the greatest precision of a decimal that is written to JSON as a double.
const maxDoubleDigits = 15

// toJSON returns any value as compact JSON.
func (b *Builder) toJSON(x *plan.Expr) *plan.Expr {
	switch t := x.Type; {
	case isNull(x):
		return plan.Null(jsonType)
	case isJSON(t):
		x = b.SafeCall("sql_json_extract", x, plan.String("$"))
	case t.IsNested():
		x = b.SafeCall("sql_nested_to_json", b.mapParts(x, b.partToJSON))
	case t.Scalar.Float(), x.Is(types.Decimal) && t.Precision <= maxDoubleDigits:
		x = b.SafeCall("sql_double_to_json", b.Coerce(x, doubleType))
	case x.Is(types.Decimal): // SQL's cast would omit the zero before the point
		x = b.SafeCall("sql_decimal_to_json", x)
	case isNumber(x), x.Is(types.Bool):
		x = b.Cast(x, plan.TypeOf(types.String))
	default:
		x = b.SafeCall("sql_string_to_json", b.Cast(x, plan.TypeOf(types.String)))
	}
	return asJSON(x)
}

func (b *Builder) partToJSON(part *plan.Expr, _ int) *plan.Expr { return b.toJSON(part) }

func valueToJSON(b *Builder, args []*plan.Expr) *plan.Expr { return b.toJSON(args[0]) }

// jsonList returns a list with the JSON of each value.
func (b *Builder) jsonList(values []*plan.Expr) *plan.Expr {
	return b.castElements(b.list(mapIndexed(values, b.partToJSON)...), jsonType)
}

func makeJSONArray(b *Builder, args []*plan.Expr) *plan.Expr {
	return asJSON(b.SafeCall("sql_nested_to_json", b.jsonList(args)))
}

func makeJSONObject(b *Builder, args []*plan.Expr) *plan.Expr {
	if len(args)%2 != 0 {
		b.Fail(fault.SQLType, "the last key of json_object has no value", "write json_object('a', x, 'b', y)")
	}
	var keys, values []*plan.Expr
	for pair := range slices.Chunk(args, 2) {
		keys = append(keys, withLogical(b.Coerce(pair[0], stringType), plan.Plain))
		values = append(values, pair[1])
	}
	return asJSON(b.Call("sql_json_object", b.coerceElements(b.list(keys...), types.String), b.jsonList(values)))
}

// fromJSON converts a document to a type, one level at a time.
func (b *Builder) fromJSON(doc *plan.Expr, to plan.Type, rules nested.Strictness) *plan.Expr {
	try, flags := rules&nested.RejectMismatch == 0, plan.Integer(int64(rules))
	switch {
	case isNullType(to):
		return b.Null()
	case isJSON(to):
		return asJSON(b.Call("sql_json_extract", doc, plan.String("$")))
	case to.Scalar == types.String, to.Scalar == types.Bytes:
		return b.convert(b.Call("sql_json_extract_string", doc, plan.String("$")), to, try)
	case to.IsScalar():
		return b.convert(b.Call("sql_json_to_scalar", doc, plan.Null(to), flags), to, try)
	}
	parts := b.Call("sql_cast_from_json", doc, plan.Null(withStringParts(to)), flags)
	convertPart := func(part *plan.Expr, i int) *plan.Expr { return b.fromJSON(part, partType(to, i), rules) }
	return b.withListKind(b.mapParts(parts, convertPart), to, try)
}

func jsonTransform(rules nested.Strictness) buildFunc {
	return func(b *Builder, args []*plan.Expr) *plan.Expr {
		if args[1].Op == plan.OpNull {
			return b.Null()
		}
		structure, _ := builtin.ParseJSON([]byte(b.literalText(args[1])))
		return b.fromJSON(b.document(args[0]), b.structureType(structure), rules)
	}
}

// structureType returns the type that the second argument of json_transform describes.
func (b *Builder) structureType(structure builtin.JSON) (t plan.Type) {
	var names []string
	var parts []*plan.Expr
	for key, part := range structure.Parts {
		if key != nil {
			names = append(names, string(builtin.AppendJSONString(nil, key)))
		}
		b.Spend()
		parts = append(parts, plan.Null(b.structureType(part)))
	}
	switch {
	case structure.IsString():
		t = b.namedType(string(builtin.AppendJSONString(nil, structure)))
	case len(names) > 0:
		t = b.structOf(names, parts).Type
	case len(parts) == 1:
		t = plan.ListOf(parts[0].Type)
	default:
		b.Fail(fault.SQLType, "this is not a valid structure for "+b.function,
			`write JSON such as '{"id": "BIGINT", "tags": ["VARCHAR"]}'`)
	}
	b.requireWithinLimits(t)
	return t
}

var logicalTypes = map[string]plan.Logical{
	"JSON": plan.JSON, "UUID": plan.UUID, "TIMESTAMP": plan.LocalTime, "DATETIME": plan.LocalTime,
	"TIMESTAMPTZ": plan.Instant,
}

func (b *Builder) namedType(name string) plan.Type {
	if strings.EqualFold(name, "NULL") {
		return b.Null().Type
	}
	t, errs := parse.SQLType(name)
	if len(errs) > 0 {
		b.Fail(fault.SQLUnsupported, "the type `"+name+"` is not supported", errs[0].Hint)
	}
	return plan.Type{Type: t, Logical: logicalTypes[strings.ToUpper(strings.Trim(name, "[] "))]}
}
