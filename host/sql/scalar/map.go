// SPDX-License-Identifier: Apache-2.0

package scalar

import (
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/sql/plan"
)

func init() {
	register("Maps", []function{
		{"map()", mapOfLists, "An empty map.", "cardinality(map()) = 0"},
		{"map(keys LIST, values LIST)", mapOfLists,
			"A map, also written `MAP {'key': x, ..}`. The keys are distinct strings.", "map(['a'], [4]) = MAP {'a': 4}"},
		{"map_from_entries(entries LIST)", mapFromEntries,
			"A map from pairs of a key and a value.", "map_from_entries([('a', 4)]) = MAP {'a': 4}"},
		{"map_entries(m MAP)", ofTextKeys(mapEntries),
			"A struct for each entry.", "map_entries(MAP {'a': 4}) = [{'key': 'a', 'value': 4}]"},
		{"map_keys(m MAP)", ofTextKeys(kernel("map_keys")), "The keys, in order.", "map_keys(MAP {'a': 4}) = ['a']"},
		{"map_values(m MAP)", valueKernel("map_values"), "The values, in order.", "map_values(MAP {'a': 4}) = [4]"},
		{"cardinality|length|len|char_length|character_length|array_length(m MAP)", ofMap(kernel("sql_cardinality")),
			"The number of entries.", "cardinality(MAP {'a': 4}) = 1"},
		{"map_extract_value(m MAP, key VARCHAR)", valueKernel("member"),
			"`m[key]`: the value of a key, or null.", "map_extract_value(MAP {'a': 4}, 'a') = 4"},
		{"map_extract|element_at(m MAP, key VARCHAR)", valueKernel("sql_map_extract"),
			"A list with the value of a key, or an empty list.", "map_extract(MAP {'a': 4}, 'a') = [4]"},
		{"map_contains|contains(m MAP, key VARCHAR)", mapContains("map_keys"),
			"Whether the map has a key.", "map_contains(MAP {'a': 4}, 'a')"},
		{"map_contains_value(m MAP, x ANY)", mapContains("map_values"),
			"Whether the map has a value.", "map_contains_value(MAP {'a': 4}, 4)"},
		{"map_contains_entry(m MAP, key VARCHAR, x ANY)", mapContainsEntry,
			"Whether a key has the value x.", "map_contains_entry(MAP {'a': 4}, 'a', 4)"},
		{"map_concat(m MAP...)", ofMap(mapConcat),
			"The entries of all maps. The last value of a key wins.",
			"map_concat(MAP {'a': 4}, MAP {'a': 5}) = MAP {'a': 5}"},
		{"switch(key VARCHAR, cases MAP, [otherwise ANY])", mapSwitch,
			"The value of a key, or a default.", "switch('b', MAP {'a': 4}, 0) = 0"},
	})
}

// ofMap turns a first argument of NULL into a null map.
func ofMap(build buildFunc) buildFunc {
	return func(b *Builder, args []*plan.Expr) *plan.Expr {
		if isNull(args[0]) {
			args[0] = plan.Null(plan.MapOf(b.Null().Type))
		}
		return build(b, args)
	}
}

// ofTextKeys is ofMap for a function that returns keys, which would be integers in DuckDB's histogram.
func ofTextKeys(build buildFunc) buildFunc {
	return ofMap(func(b *Builder, args []*plan.Expr) *plan.Expr {
		if args[0].Type.IntegerKeys {
			b.Fail(fault.SQLUnsupported, "reading the keys of a histogram of integers is not supported",
				"the keys of a MAP are text, so write histogram(x::VARCHAR), or GROUP BY x")
		}
		return build(b, args)
	})
}

// valueKernel builds a call whose result consists of the values of a map.
func valueKernel(name string) buildFunc {
	return ofMap(func(b *Builder, args []*plan.Expr) *plan.Expr { return b.keepingElements(name, args...) })
}

func (b *Builder) makeMap(keys, values *plan.Expr) *plan.Expr {
	if key := keys.Type.Element(); key.Scalar != types.String && !isNullType(key) {
		b.Fail(fault.SQLUnsupported, "a MAP with keys of type "+TypeName(key)+" is not supported",
			"cast the keys to VARCHAR, or use a list of structs")
	}
	return refined(b.Call("sql_map", b.castElements(keys, plan.TypeOf(types.String)), values), values.Type)
}

func mapOfLists(b *Builder, args []*plan.Expr) *plan.Expr {
	if len(args) == 0 {
		return b.makeMap(b.list(), b.list())
	}
	return b.makeMap(b.asList(args[0]), b.asList(args[1]))
}

func mapFromEntries(b *Builder, args []*plan.Expr) *plan.Expr {
	return b.let(b.asList(args[0]), func(entries *plan.Expr) *plan.Expr {
		if isNullType(entries.Type.Element()) {
			return b.makeMap(entries, entries)
		}
		if len(entries.Type.Item().Members) != 2 {
			b.Fail(fault.SQLType, b.function+" cannot be called with "+typeList(args), "pass a list such as [('key', 1)]")
		}
		column := func(i int) *plan.Expr {
			return b.transform(entries, func(entry *plan.Expr) *plan.Expr { return b.member(entry, i) })
		}
		return b.makeMap(column(0), column(1))
	})
}

func mapEntries(b *Builder, args []*plan.Expr) *plan.Expr {
	entry := plan.StructOf([]string{"key", "value"}, []plan.Type{plan.TypeOf(types.String), args[0].Type.Element()})
	return refined(b.SafeCall("sql_map_entries", args...), entry)
}

// mapContains searches the list that another function makes of a map.
func mapContains(part string) buildFunc {
	return func(b *Builder, args []*plan.Expr) *plan.Expr {
		return b.Function("list_contains", b.Function(part, args[0]), args[1])
	}
}

func mapContainsEntry(b *Builder, args []*plan.Expr) *plan.Expr {
	return b.Function("list_contains", b.Function("map_entries", args[0]), makeTuple(b, args[1:]))
}

func mapConcat(b *Builder, args []*plan.Expr) *plan.Expr {
	return b.keepingElements("sql_map_concat", b.Unify(args...)...)
}

func mapSwitch(b *Builder, args []*plan.Expr) *plan.Expr {
	candidates := b.Function("list_concat", b.Function("map_extract", args[1], args[0]), b.list(args[2:]...))
	return b.index(candidates, plan.Integer(1))
}
