// SPDX-License-Identifier: Apache-2.0

package scalar

import (
	"fmt"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/sql/plan"
)

func init() {
	register("Structs", []function{
		{"struct_pack(member ANY...)", withoutNames("struct_pack"),
			"A struct of named arguments, also written `{'name': x, ..}`.", "struct_pack(a := 4) = {'a': 4}"},
		{"row(x ANY...)", makeTuple, "A tuple, also written `(x, y)`.", "row(4, 'a') = (4, 'a')"},
		{"struct_extract(s ANY, name ANY)", asOperator("index"),
			"`s.name`, or a member of a tuple by its position.", "struct_extract({'a': 4}, 'a') = 4"},
		{"struct_extract_at(s STRUCT, position BIGINT)", ofStruct(structExtractAt),
			"The member at a constant position.", "struct_extract_at({'a': 4, 'b': 5}, 2) = 5"},
		{"struct_insert(s STRUCT, member ANY...)", withoutNames("struct_insert"),
			"The struct with further members.", "struct_insert({'a': 4}, b := 5) = {'a': 4, 'b': 5}"},
		{"struct_update(s STRUCT, member ANY...)", withoutNames("struct_update"),
			"The struct with members replaced or added.", "struct_update({'a': 4}, a := 5) = {'a': 5}"},
		{"struct_concat(s STRUCT...)", structConcat,
			"The members of all structs, or of all tuples.", "struct_concat({'a': 4}, {'b': 5}) = {'a': 4, 'b': 5}"},
		{"struct_keys(s STRUCT)", ofStruct(structKeys), "The names of the members.", "struct_keys({'a': 4}) = ['a']"},
		{"struct_values(s STRUCT)", ofStruct(structValues),
			"The members as a tuple.", "struct_values({'a': 4, 'b': 5}) = (4, 5)"},
		{"struct_contains|struct_has|contains(tuple STRUCT, x ANY)", ofStruct(structContains),
			"Whether a member equals x.", "struct_contains((4, 5), 5)"},
		{"struct_position|struct_indexof(tuple STRUCT, x ANY)", ofStruct(structPosition),
			"The position of the first x, or null.", "struct_position((4, 5), 5) = 2"},
	})
}

// NamedFunction is Function for a call in which names[i], unless it is empty, names args[i].
func (b *Builder) NamedFunction(name string, names []string, args []*plan.Expr) *plan.Expr {
	switch {
	case name == "struct_pack" && len(args) > 0:
		return b.structOf(b.argumentNames(names, args), args)
	case (name == "struct_insert" || name == "struct_update") && len(args) > 1 && args[0].Is(types.Struct):
		return b.extendStruct(args[0], b.argumentNames(names[1:], args[1:]), args[1:], name == "struct_update")
	}
	for i, written := range names {
		inPlace := func(o *Overload) bool { return o.takes(len(args)) && strings.HasPrefix(o.parameter(i).Name, written) }
		if written != "" && name != "row" && !slices.ContainsFunc(overloadsByName[name], inPlace) {
			b.Fail(fault.SQLUnsupported, "the named argument `"+written+"` of "+name+" is not supported",
				"pass the arguments by position")
		}
	}
	return b.Function(name, args...)
}

func withoutNames(name string) buildFunc {
	return func(b *Builder, args []*plan.Expr) *plan.Expr {
		if name != "struct_pack" && isNull(args[0]) {
			return args[0]
		}
		return b.NamedFunction(name, make([]string, len(args)), args)
	}
}

// argumentNames completes the names of members: a column without one supplies its own.
func (b *Builder) argumentNames(written []string, args []*plan.Expr) []string {
	names := slices.Clone(written)
	for i, arg := range args {
		if names[i] != "" {
			continue
		}
		if arg.Op != plan.OpColumn {
			b.FailAt(arg.Span, fault.SQLType, "this member has no name", "write name := value")
		}
		names[i] = arg.Column.Name
	}
	return names
}

// structOf returns a struct with one or more members.
func (b *Builder) structOf(names []string, values []*plan.Expr) *plan.Expr {
	var members []plan.Type
	seen := map[string]bool{}
	for i, name := range names {
		b.Spend()
		if !types.ValidMemberName(name) {
			b.Fail(fault.SQLUnsupported, fmt.Sprintf("%q is not supported as the name of a member", name),
				"a name has 1 to 255 bytes, without double quotes or control characters; a MAP takes any key")
		}
		if seen[name] {
			b.Fail(fault.SQLName, "the STRUCT has two members named `"+name+"`", "remove or rename one")
		}
		seen[name] = true
		members = append(members, typedLiteral(values[i]).Type)
	}
	t := plan.StructOf(names, members)
	b.requireWithinLimits(t)
	return b.keepingElements("sql_struct", append([]*plan.Expr{plan.Null(t)}, values...)...)
}

// requireWithinLimits rejects a computed type that could not be declared.
func (b *Builder) requireWithinLimits(t plan.Type) {
	if t.MemberCount() > types.MaxMembers || t.Depth() > types.MaxDepth {
		b.Fail(fault.SQLLimit,
			fmt.Sprintf("the type has more than %d members or %d levels", types.MaxMembers, types.MaxDepth),
			"keep a part of the value as JSON")
	}
}

func makeTuple(b *Builder, values []*plan.Expr) *plan.Expr {
	names := make([]string, len(values))
	for i := range names {
		names[i] = types.TupleMemberName(i)
	}
	return b.structOf(names, values)
}

func memberNames(t plan.Type) (names []string) {
	for _, m := range t.Members {
		names = append(names, m.Name)
	}
	return names
}

func memberTypes(t plan.Type) (members []plan.Type) {
	for i := range t.Members {
		members = append(members, t.Member(i))
	}
	return members
}

// memberIndex resolves the constant name of a member, or its position in a tuple.
func (b *Builder) memberIndex(t plan.Type, key *plan.Expr) int {
	if t.IsTuple() && key.Type.Scalar.Integer() {
		return b.memberPosition(t, key)
	}
	name := b.literalText(key)
	i := t.MemberIndex(name)
	if i < 0 {
		b.FailName(fault.UnknownColumn, "there is no member `"+name+"`", Alternatives("members", name, memberNames(t)))
	}
	return i
}

func (b *Builder) memberPosition(t plan.Type, position *plan.Expr) int {
	n := int(b.literalInteger(position))
	if n < 1 || n > len(t.Members) {
		b.FailName(fault.UnknownColumn, fmt.Sprintf("there is no member %d", n),
			fmt.Sprintf("the positions are 1 to %d", len(t.Members)))
	}
	return n - 1
}

// member reads a member of a struct, counting from 0.
func (b *Builder) member(x *plan.Expr, i int) *plan.Expr {
	return refined(b.SafeCall("member", x, plan.String(x.Type.Members[i].Name)), x.Type.Member(i))
}

// members reads all members of a struct that is cheap to repeat.
func (b *Builder) members(x *plan.Expr) (values []*plan.Expr) {
	for i := range x.Type.Members {
		values = append(values, b.member(x, i))
	}
	return values
}

// withMembers computes a result from the members of a struct, or null if that is null. body must use
// each member at most once.
func (b *Builder) withMembers(x *plan.Expr, body func(members []*plan.Expr) *plan.Expr) *plan.Expr {
	if isCall(x, "sql_struct") {
		return body(mapIndexed(x.Args[1:], func(arg *plan.Expr, i int) *plan.Expr { return refined(arg, x.Type.Member(i)) }))
	}
	return b.unlessNull(x, func(x *plan.Expr) *plan.Expr { return body(b.members(x)) })
}

// ofStruct extends a function of a struct to the literal NULL.
func ofStruct(build buildFunc) buildFunc {
	return func(b *Builder, args []*plan.Expr) *plan.Expr {
		if isNull(args[0]) {
			return args[0]
		}
		return build(b, args)
	}
}

func structExtractAt(b *Builder, args []*plan.Expr) *plan.Expr {
	return b.member(args[0], b.memberPosition(args[0].Type, args[1]))
}

// extendStruct adds members to x, and may replace those with the same names. A null x has null members.
func (b *Builder) extendStruct(x *plan.Expr, added []string, values []*plan.Expr, replaces bool) *plan.Expr {
	return b.let(x, func(x *plan.Expr) *plan.Expr {
		names, members := memberNames(x.Type), b.members(x)
		for i, name := range added {
			if at := x.Type.MemberIndex(name); at >= 0 && replaces {
				names[at], members[at] = name, values[i]
				continue
			}
			names = append(names, name)
			members = append(members, values[i])
		}
		return b.structOf(names, members)
	})
}

func structConcat(b *Builder, args []*plan.Expr) *plan.Expr {
	tuples := args[0].Type.IsTuple()
	if slices.ContainsFunc(args, func(x *plan.Expr) bool { return isNull(x) || x.Type.IsTuple() != tuples }) {
		b.Fail(fault.SQLType, b.function+" cannot be called with "+typeList(args), "pass only structs, or only tuples")
	}
	return b.let(makeTuple(b, args), func(all *plan.Expr) *plan.Expr {
		var names []string
		var members []*plan.Expr
		for _, x := range b.members(all) {
			names = append(names, memberNames(x.Type)...)
			members = append(members, b.members(x)...)
		}
		if tuples {
			return makeTuple(b, members)
		}
		return b.structOf(names, members)
	})
}

func structKeys(b *Builder, args []*plan.Expr) *plan.Expr {
	return b.unlessNull(args[0], func(x *plan.Expr) *plan.Expr { return b.stringList(memberNames(x.Type)) })
}

func structValues(b *Builder, args []*plan.Expr) *plan.Expr {
	return b.withMembers(args[0], func(members []*plan.Expr) *plan.Expr { return makeTuple(b, members) })
}

// memberMatches returns a list that tells for each member whether it is x. One of another type is not.
func (b *Builder) memberMatches(tuple, x *plan.Expr) *plan.Expr {
	return b.withMembers(tuple, func(members []*plan.Expr) *plan.Expr {
		return b.list(mapIndexed(members, func(member *plan.Expr, _ int) *plan.Expr {
			if _, ok := b.CommonType(member.Type, x.Type); !ok {
				return plan.Bool(false)
			}
			return b.Operator("is not distinct from", member, x)
		})...)
	})
}

func structContains(b *Builder, args []*plan.Expr) *plan.Expr {
	return b.unlessNull(args[1], func(x *plan.Expr) *plan.Expr {
		return b.SafeCall("contains", b.memberMatches(args[0], x), plan.Bool(true))
	})
}

func structPosition(b *Builder, args []*plan.Expr) *plan.Expr {
	return b.let(args[1], func(x *plan.Expr) *plan.Expr {
		return b.SafeCall("sql_list_position", b.memberMatches(args[0], x), plan.Bool(true))
	})
}
