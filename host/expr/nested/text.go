// SPDX-License-Identifier: Apache-2.0

package nested

import (
	"bytes"
	"slices"

	"github.com/nervix-go/nervix/host/kernel/types"
)

// These functions convert one level of a nested value, whose parts are strings. The compiler converts
// the parts with ordinary casts.
var textFunctions = []Function{
	{Name: "sql_quote_part", Parameters: "STRING", Result: "STRING", Run: quotePart},
	{Name: "sql_nested_to_text", Parameters: "_", Result: "_", Run: toText, Type: composedType},
	{Name: "sql_cast_from_text", Parameters: "STRING _? BOOL", Result: "_?", Run: fromText, Type: decomposedType},
}

const whitespace = " \t\n\v\f\r"

// hasStringParts reports whether t is a list, map or struct of strings.
func hasStringParts(t types.Type) bool {
	if t.Elem != nil {
		return t.Item().Scalar == types.String
	}
	isOther := func(m types.Member) bool { return m.Type.Scalar != types.String }
	return t.IsNested() && !slices.ContainsFunc(t.Members, isOther)
}

// composedType is the type of a function that joins the parts of its first argument.
func composedType(args []types.Type) types.Type {
	if !hasStringParts(args[0]) {
		return types.Type{}
	}
	return types.Of(types.String)
}

// decomposedType is the type of a function that splits text into a value like its second argument.
func decomposedType(args []types.Type) types.Type {
	if !hasStringParts(args[1]) || !args[1].IsComposite() {
		return types.Type{}
	}
	return args[1]
}

// eachPart visits the members, entries or elements of v. The key of an element is nil.
func (v Value) eachPart(visit func(i int, key []byte, part Value)) {
	switch t := &v.column.typ; t.Scalar {
	case types.Struct:
		for i, member := range t.Members {
			visit(i, []byte(member.Name), v.member(i))
		}
	case types.Map:
		for i, entry := range v.elements {
			visit(i, entry.member(0).bytes(), entry.member(1))
		}
	default:
		for i, element := range v.elements {
			visit(i, nil, element)
		}
	}
}

// toText writes [1, 2], {'a': 1}, (1, 2) or {k=1}.
func toText(c *Call) {
	t := c.Args[0].column.typ
	tuple, brackets := t.IsTuple(), "{}"
	switch {
	case t.IsList():
		brackets = "[]"
	case tuple && len(t.Members) == 1:
		brackets = "(,)"
	case tuple:
		brackets = "()"
	}
	c.write(brackets[0])
	c.Args[0].eachPart(func(i int, key []byte, part Value) {
		if i > 0 {
			c.writeString(", ")
		}
		if t.Scalar == types.Map {
			c.writePart(key)
			c.write('=')
		} else if t.Scalar == types.Struct && !tuple {
			c.writeQuoted(key)
			c.writeString(": ")
		}
		if part.IsNull() {
			c.writeString("NULL")
		} else {
			c.write(part.bytes()...)
		}
	})
	c.writeString(brackets[1:])
	c.flush(c.Out)
}

func quotePart(c *Call) {
	c.writePart(c.Args[0].bytes())
	c.flush(c.Out)
}

func spellsNull(text []byte) bool { return bytes.EqualFold(text, []byte("null")) }

// writePart quotes text only if it would not read back otherwise.
func (c *Call) writePart(text []byte) {
	padded := len(bytes.Trim(text, whitespace)) < len(text)
	if len(text) == 0 || padded || spellsNull(text) || bytes.ContainsAny(text, `"'(),:=[\]{}`) {
		c.writeQuoted(text)
	} else {
		c.write(text...)
	}
}

func (c *Call) writeQuoted(text []byte) {
	c.write('\'')
	for _, char := range text {
		if char == '\'' || char == '\\' {
			c.write('\\')
		}
		c.write(char)
	}
	c.write('\'')
}
