// SPDX-License-Identifier: Apache-2.0

package sql

import "github.com/nervix-go/nervix/host/kernel/fault"

// firstDimension is array_length(list, 1).
func firstDimension(c *compiler, args []*value) *value {
	if args[1].op != opInteger || args[1].integer != 1 {
		c.failIn(args[1], fault.SQLUnsupported, "this dimension is not supported", "write len(list[1]) for the second")
	}
	return length(c, args[:1])
}

// listOfNull returns a list with one null of the element type of list.
func (c *compiler) listOfNull(list *value) *value { return c.call("list_of", c.null(list.typ.Item())) }

// listContains is false for an empty list, even if the value is null.
func listContains(c *compiler, args []*value) *value {
	list, x := args[0], args[1]
	if !list.typ.IsList() {
		return c.call("contains", args...)
	}
	if !x.optional {
		return c.hasElement(list, x)
	}
	return c.apply("(count(@1) > 0 AND @2)", list, c.hasElement(list, x))
}

func (c *compiler) hasElement(list, x *value) *value {
	item := c.null(list.typ.Item())
	if !x.isNumber() || !item.isNumber() || x.isUntyped() || x.typ.Equal(item.typ) {
		return c.call("contains", list, c.coerce(x, item.typ))
	}
	// A number that changes when it is converted to the type of the elements equals none of them.
	converted := c.convert(x, item.typ, "TRY_CAST")
	found := c.apply("coalesce(contains(@1, @2) AND @3, FALSE)", list, converted, c.compare("=", converted, x))
	return c.nullIfAnyIs(found, list, x)
}

// listConcat treats a null list as empty, unlike ||.
func listConcat(c *compiler, args []*value) *value {
	lists := c.unify(args...)
	for i, list := range lists {
		if list.optional && list.typ.IsList() {
			empty := c.apply("slice(@1, 0, 0)", c.listOfNull(list))
			lists[i] = coalesce(c, []*value{list, empty})
		}
	}
	return c.call("concat", lists...)
}

// listJoin is null for a list that has only nulls, and the empty string for an empty one.
func listJoin(c *compiler, args []*value) *value {
	joined := c.call("join", args...)
	return c.onlyIf(c.apply("(count(@1) = 0 OR NOT is_null(min(@1)))", args[0]), joined)
}

// slice is x[from:to] of a list or string. Both bounds are included. They count from 1, or from the end if
// they are negative.
func slice(c *compiler, args []*value) *value {
	x, size := args[0], length(c, args[:1])
	position := func(bound *value) *value {
		return c.apply("CASE WHEN @1 < 0 THEN @2 + @1 + 1 ELSE @1 END", bound, size)
	}
	first := c.apply("greatest(@1, 1)", position(args[1]))
	count := c.apply("greatest(@1 - @2 + 1, 0)", position(args[2]), first)
	if x.typ.IsList() {
		return c.nullIfAnyIs(c.apply("slice(@1, @2 - 1, @3)", x, first, count), args[1:]...)
	}
	return c.nullIfAnyIs(c.call("substr", x, first, count), args[1:]...)
}
