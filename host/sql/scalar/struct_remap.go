// SPDX-License-Identifier: Apache-2.0

package scalar

import (
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/sql/plan"
)

func init() {
	register("Structs", []function{
		{"remap_struct(s ANY, target ANY, sources ANY, defaults ANY)", remapStruct,
			"s with the type of target. Two struct literals give the old name or the default of each member.",
			"remap_struct({'a': 4}, NULL::STRUCT(b BIGINT, c BIGINT), {'b': 'a'}, {'c': 5}) = {'b': 4, 'c': 5}"},
	})
}

const remapHint = "write remap_struct(s, NULL::STRUCT(b BIGINT, c BIGINT), {'b': 'old_name'}, {'c': default})"

func remapStruct(b *Builder, args []*plan.Expr) *plan.Expr {
	return b.remap(args[0], args[1].Type, args[2], args[3])
}

// remap converts one level. A source is a name, or a tuple of a name and the sources of the next level.
// The elements of a list are named list, and the values of a map value.
func (b *Builder) remap(x *plan.Expr, to plan.Type, sources, defaults *plan.Expr) *plan.Expr {
	remapPart := func(name string, t plan.Type, read func(oldName *plan.Expr) *plan.Expr) *plan.Expr {
		source, fallback := literalMember(sources, name), literalMember(defaults, name)
		switch {
		case source == nil && fallback == nil:
			b.Fail(fault.SQLType, "the member `"+name+"` has no source and no default", remapHint)
		case source == nil:
			return b.Cast(fallback, t)
		case isCall(source, "sql_struct") && len(source.Args) == 3:
			return b.remap(read(source.Args[1]), t, source.Args[2], fallback)
		}
		return b.Cast(read(source), t)
	}
	remapElements := func(name string) *plan.Expr {
		return b.mapParts(x, func(element *plan.Expr, _ int) *plan.Expr {
			return remapPart(name, to.Element(), func(*plan.Expr) *plan.Expr { return element })
		})
	}
	switch {
	case isNull(x):
		return plan.Null(to)
	case isList(x) && to.IsList():
		return remapElements("list")
	case x.Is(types.Map) && to.Scalar == types.Map:
		return remapElements("value")
	case !x.Is(types.Struct) || to.Scalar != types.Struct:
		b.Fail(fault.SQLType, TypeName(x.Type)+" cannot be remapped to "+TypeName(to), remapHint)
	}
	return b.unlessNull(x, func(x *plan.Expr) *plan.Expr {
		read := func(oldName *plan.Expr) *plan.Expr { return b.index(x, oldName) }
		var members []*plan.Expr
		for i, m := range to.Members {
			members = append(members, remapPart(m.Name, to.Member(i), read))
		}
		return b.structOf(memberNames(to), members)
	})
}

// literalMember returns what a struct literal has for a member, or nil. x may be anything, also nil.
func literalMember(x *plan.Expr, name string) *plan.Expr {
	if x == nil || !isCall(x, "sql_struct") || x.Type.MemberIndex(name) < 0 {
		return nil
	}
	return x.Args[1+x.Type.MemberIndex(name)]
}
