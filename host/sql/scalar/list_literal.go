// SPDX-License-Identifier: Apache-2.0

package scalar

import (
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/sql/plan"
)

// ParseListLiterals returns the arguments of a function with lists in place of string literals such as '[1, 2]'.
// It returns args itself if the function takes them as they are, or would not take the lists either.
func (b *Builder) ParseListLiterals(function string, args []*plan.Expr) []*plan.Expr {
	if !slices.ContainsFunc(args, isListText) || b.chooseOverload(function, args) != nil {
		return args
	}
	for _, o := range overloadsByName[function] {
		if !o.takes(len(args)) {
			continue
		}
		parsed := slices.Clone(args)
		for i, arg := range args {
			if o.parameter(i).Type == "LIST" && isListText(arg) {
				parsed[i] = b.Cast(arg, plan.ListOf(expectedElement(o, i, args)))
			}
		}
		if b.chooseOverload(function, parsed) != nil {
			return parsed
		}
	}
	return args
}

func isListText(x *plan.Expr) bool {
	return isStringLiteral(x) && strings.HasPrefix(strings.TrimSpace(x.Text), "[")
}

// expectedElement returns the element type for the list parameter at an index. Unless the function fixes it, it
// is the type of what the elements are compared or combined with, and otherwise VARCHAR.
func expectedElement(o *Overload, at int, args []*plan.Expr) plan.Type {
	function := o.Names[0]
	switch name := o.parameter(at).Name; {
	case name == "positions":
		return plan.Type{Type: integerType}
	case name == "mask":
		return plan.Type{Type: boolType}
	case strings.HasSuffix(function, "_distance"), strings.HasSuffix(function, "_product"),
		strings.HasSuffix(function, "_similarity"):
		return plan.Type{Type: doubleType}
	}
	for i, arg := range args {
		switch name := o.parameter(i).Name; {
		case arg.Type.Logical == plan.Untyped:
		case name == "x":
			return arg.Type
		case arg.Type.IsList() && (name == "a" || name == "b" || name == "list"):
			return arg.Type.Element()
		}
	}
	return plan.Type{Type: stringType}
}
