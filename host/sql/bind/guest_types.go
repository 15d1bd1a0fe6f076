// SPDX-License-Identifier: Apache-2.0

package bind

import (
	"slices"

	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/sql/plan"
)

// The guest ABI has scalars and vectors without null elements. Other SQL types are converted around the call:
// a struct is a field for each member, a map is two vectors, and the rest is text.

// losslessOption is the named argument that sets guestTypes.lossless.
const losslessOption = "_lossless"

// guestTypes converts the values of one call.
type guestTypes struct {
	*Binder
	// lossless selects forms that hold every value: a struct also has a field that says whether it is null,
	// and the other types are as in losslessType.
	lossless bool
}

func (b guestTypes) plain() guestTypes { return guestTypes{Binder: b.Binder} }

// losslessType returns a scalar or list type in which each date is text, and each element that can be null is
// a list of at most one value.
func losslessType(t plan.Type) plan.Type {
	switch {
	case t.Scalar == types.Date:
		t.Type, t.Logical = types.Of(types.String), plan.Plain
	case needsLosslessElements(t):
		t.Type = types.ListOf(types.ListOf(losslessType(t.Element()).Type))
	}
	return t
}

func needsLosslessElements(t plan.Type) bool {
	return t.IsList() && (t.IsComposite() || t.Leaf() == types.Date)
}

// toLossless converts a value to its losslessType.
func (b guestTypes) toLossless(value *plan.Expr) *plan.Expr {
	switch {
	case value.Is(types.Date):
		return b.Cast(value, losslessType(value.Type))
	case needsLosslessElements(value.Type):
		return b.withLambda("list_transform", value, func(element *plan.Expr) *plan.Expr {
			return b.withLambda("list_filter", b.Function("list_value", b.toLossless(element)), plan.IsNotNull)
		})
	}
	return value
}

// fromLossless is the inverse of toLossless for the type t.
func (b guestTypes) fromLossless(value *plan.Expr, t plan.Type) *plan.Expr {
	if needsLosslessElements(t) {
		value = b.withLambda("list_transform", value, func(element *plan.Expr) *plan.Expr {
			return b.fromLossless(b.Function("list_extract", element, plan.Integer(1)), t.Element())
		})
	}
	return b.Cast(value, t)
}

// withLambda calls a function of a list and a lambda of its elements.
func (b *Binder) withLambda(function string, list *plan.Expr, body func(*plan.Expr) *plan.Expr) *plan.Expr {
	lambda := b.Lambda(function, []*plan.Expr{list}, 1, func(args []*plan.Expr) *plan.Expr { return body(args[0]) })
	return b.Function(function, list, lambda)
}

// guestType returns the type in which a guest sees a scalar or list. A struct or map in a list is JSON.
func guestType(t plan.Type) plan.Type {
	switch {
	case !t.IsComposite() && slices.Contains(types.Scalars, t.WithDatetimes().Leaf()):
		t.Type = t.Narrowed()
	case t.IsList():
		element := guestType(t.Element())
		t.Type, t.Logical = types.Type{Scalar: types.Vec, Elem: &element.Type}, element.Logical
	case t.IsComposite():
		t.Type, t.Logical = types.Of(types.String), plan.JSON
	default:
		t.Type, t.Logical = types.Of(types.String), plan.Plain
	}
	return plan.Type{Type: t.Type, Logical: t.Logical, Optional: t.Optional, Sensitive: t.Sensitive}
}

// toGuest calls add for each field that stands for a value.
func (b guestTypes) toGuest(name string, value *plan.Expr, add func(name string, value *plan.Expr)) {
	switch t := guestType(value.Type); {
	case value.Is(types.Struct):
		if b.lossless {
			add(name, plan.OnlyIf(plan.IsNotNull(value), plan.Bool(true)))
		}
		for i, member := range value.Type.Members {
			selector := plan.String(member.Name)
			if value.Type.IsTuple() {
				selector = plan.Integer(int64(i + 1))
			}
			b.toGuest(name+"_"+member.Name, b.Operator("index", value, selector), add)
		}
	case value.Is(types.Map):
		b.plain().toGuest(name+"_keys", b.Function("map_keys", value), add)
		b.toGuest(name+"_values", b.Function("map_values", value), add)
	case b.lossless:
		b.plain().toGuest(name, b.toLossless(value), add)
	case t.Equal(value.Type.Type):
		add(name, value)
	default:
		add(name, b.Cast(value, t))
	}
}

// fromGuest returns a result of type t. It calls read for each field that stands for it, as in toGuest.
func (b guestTypes) fromGuest(name string, t plan.Type, read func(name string, t plan.Type) *plan.Expr) *plan.Expr {
	part := func(b guestTypes, suffix string, of plan.Type, optional bool) *plan.Expr {
		of.Optional, of.Sensitive = optional, t.Sensitive
		return b.fromGuest(name+"_"+suffix, of, read)
	}
	switch passed := guestType(t); {
	case t.Scalar == types.Struct:
		var present *plan.Expr
		if b.lossless {
			present = read(name, plan.Type{Type: types.Of(types.Bool), Optional: true, Sensitive: t.Sensitive})
		}
		var names []string
		var members []*plan.Expr
		for i, member := range t.Members {
			names = append(names, member.Name)
			members = append(members, part(b, member.Name, t.Member(i), true))
		}
		packed := b.NamedFunction("struct_pack", names, members)
		if b.lossless && t.Optional {
			return plan.OnlyIf(present, packed)
		}
		return packed
	case t.Scalar == types.Map:
		keys := part(b.plain(), "keys", plan.ListOf(plan.TypeOf(types.String)), t.Optional)
		return b.Function("map", keys, part(b, "values", plan.ListOf(t.Element()), t.Optional))
	case b.lossless && !losslessType(t).Equal(t.Type):
		return b.fromLossless(b.plain().fromGuest(name, losslessType(t), read), t)
	case passed.Equal(t.Type):
		return read(name, t)
	default:
		unchecked := passed // a guest may write any text, so JSON is validated first
		if passed.Logical == plan.JSON {
			unchecked.Logical = plan.Plain
		}
		return b.Cast(b.Cast(read(name, unchecked), passed), t)
	}
}
