// SPDX-License-Identifier: Apache-2.0

package ast

// Construct builds the output of a route: `[INHERIT ..] [SET ..] [WHERE ..]`.
type Construct struct {
	Inherit *Inherit
	Set     []Assignment
	Where   Expr
}

// Inherit copies fields of the same name: All but Except, or a list of Fields.
type Inherit struct {
	Node
	All    bool
	Except []Ident
	Fields []InheritField
	// Implied marks an INHERIT ALL that was filled in as a default. It is validated more strictly,
	// and is otherwise the same as a written one.
	Implied bool
}

// InheritField is one listed field; Leak is LEAK SENSITIVE.
type InheritField struct {
	Field Ident
	Leak  bool
}

// Assignment is `field = value`. A NULL is a Literal of kind LiteralNull.
type Assignment struct {
	Node
	Field Ident
	Value Expr
}
