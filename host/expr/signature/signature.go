// SPDX-License-Identifier: Apache-2.0

// Package signature reads how a builtin function is declared:
//
//	name|alias(parameter TYPE, ...) TYPE RULE
//
// TYPE is a scalar type or a VEC of one, a class such as INTEGER, or `LIKE p` for the exact type of the first parameter p. A last `...` stands for any number
// of further arguments of the type of the first. ITEM is the element type of the first parameter; see also Derived.
// Without a Rule the result is optional and sensitive where an argument is.
package signature

import (
	"strings"

	"github.com/nervix-go/nervix/host/kernel/types"
)

// Rule is how a function departs from the defaults.
type Rule string

// The rules.
const (
	Optional      Rule = "OPTIONAL"        // may be null whatever the arguments are
	Required      Rule = "REQUIRED"        // is never null
	OptionalIfAll Rule = "OPTIONAL IF ALL" // is optional only if every argument is
	NotSensitive  Rule = "NOT SENSITIVE"   // is not sensitive whatever the arguments are
	Volatile      Rule = "VOLATILE"        // is not decided by the row alone
)

// Class is the types that a parameter takes.
type Class struct {
	// Words name it in messages.
	Words string
	Has   func(types.Type) bool
}

var classes = map[string]Class{
	"INTEGER":      {"an integer", func(t types.Type) bool { return t.Scalar.Integer() }},
	"NUMBER":       {"a number", func(t types.Type) bool { return t.Scalar.Numeric() }},
	"FLOAT":        {"F32 or F64", func(t types.Type) bool { return t.Scalar.Float() }},
	"DECIMAL":      {"a decimal", func(t types.Type) bool { return t.Scalar == types.Decimal }},
	"ORDERED":      {"a number, STRING or DATETIME", func(t types.Type) bool { return t.Scalar.Ordered() }},
	"LIST<STRING>": {"an ARRAY or VEC of STRING", IsTextList},
	"LIST":         {"an ARRAY or VEC", types.Type.IsList},
	"LIST<ITEM>":   {"an ARRAY or VEC", types.Type.IsList},
	"LIST<NUMBER>": {"an ARRAY or VEC of numbers", listOf(types.Scalar.Numeric)},
	"LIST<SCALAR>": {"an ARRAY or VEC of scalars", listOf(func(s types.Scalar) bool { return types.Of(s).IsScalar() })},
	"LIST<SIMPLE>": {"an ARRAY or VEC of numbers, BOOL, STRING or DATETIME",
		listOf(func(s types.Scalar) bool { return s.Ordered() || s == types.Bool })},
	"MOMENT": {"a DATE, DATETIME or TIME", func(t types.Type) bool {
		return t.Scalar == types.Date || t.Scalar.Timestamp() || t.Scalar == types.Time
	}},
	"MAP":    {"a MAP", func(t types.Type) bool { return t.Scalar == types.Map }},
	"OBJECT": {"a STRUCT or MAP", func(t types.Type) bool { return t.Scalar == types.Struct || t.Scalar == types.Map }},
	"ITEM":   {"a scalar", types.Type.IsScalar},
	"SCALAR": {"a scalar", types.Type.IsScalar},
	"ANY":    {"a value", func(types.Type) bool { return true }},
}

func listOf(item func(types.Scalar) bool) func(types.Type) bool {
	return func(t types.Type) bool { return t.IsList() && item(t.Item().Scalar) }
}

// Derived names a result type that follows from the elements of the arguments.
type Derived string

// The derived types.
const (
	Item  Derived = "ITEM"  // an element of the first argument
	Vec   Derived = "VEC"   // a VEC of such elements, or of the arguments of a constructor
	Array Derived = "ARRAY" // an ARRAY of the arguments
	List  Derived = "LIST"  // an ARRAY if all arguments are, otherwise a VEC
)

// IsTextList says whether t is a VEC, or an ARRAY with one axis, of STRING.
func IsTextList(t types.Type) bool {
	return t.IsList() && t.Elem.Scalar == types.String && len(t.Dims) <= 1
}

// Parameter is one place of a call.
type Parameter struct {
	Name string
	Class
	// LikeFirst demands the exact type of the first argument.
	LikeFirst bool
	// Item demands the element type of the first argument, and SameItems a list of that type.
	Item, SameItems bool
	// Literal requires the argument to be written as a literal. It is declared by LITERAL after the type.
	Literal bool
}

// Signature is one form of a function.
type Signature struct {
	Name       string
	Aliases    []string
	Parameters []Parameter
	Variadic   bool
	// Result is the zero Type where it is Derived, or else that of the first argument.
	Result  types.Type
	Derived Derived
	Rule    Rule
	// Text is the declaration without aliases.
	Text string
}

// MustParse reads a declaration of the program's own, and panics if it is none.
func MustParse(text string) Signature {
	head, rest, _ := strings.Cut(text, "(")
	names := strings.Split(head, "|")
	s := Signature{Name: names[0], Aliases: names[1:], Text: names[0] + "(" + rest}
	list, result, _ := strings.Cut(rest, ") ")
	list, s.Variadic = strings.CutSuffix(list, ", ...")
	for p := range strings.SplitSeq(list, ", ") {
		if p != "" {
			s.Parameters = append(s.Parameters, s.parameter(p))
		}
	}
	for _, rule := range []Rule{Optional, Required, OptionalIfAll, NotSensitive, Volatile} {
		if before, ok := strings.CutSuffix(result, " "+string(rule)); ok {
			result, s.Rule = before, rule
		}
	}
	if d := Derived(result); d == Item || d == Vec || d == Array || d == List {
		s.Derived = d
	} else if !s.likeFirst(result) {
		s.Result = s.exact(result)
	}
	return s
}

func (s *Signature) parameter(text string) Parameter {
	name, word, _ := strings.Cut(text, " ")
	if s.likeFirst(word) {
		return Parameter{Name: name, Class: s.Parameters[0].Class, LikeFirst: true}
	}
	word, literal := strings.CutSuffix(word, " LITERAL")
	class, ok := classes[word]
	if !ok {
		class = Class{word, s.exact(word).Equal}
	}
	return Parameter{Name: name, Class: class, Literal: literal, Item: word == "ITEM", SameItems: word == "LIST<ITEM>"}
}

func (s *Signature) likeFirst(word string) bool {
	return len(s.Parameters) > 0 && word == "LIKE "+s.Parameters[0].Name
}

func (s *Signature) exact(word string) types.Type {
	if item, ok := strings.CutPrefix(word, "VEC<"); ok {
		return types.Type{Scalar: types.Vec, Elem: new(s.exact(strings.TrimSuffix(item, ">")))}
	}
	if item, ok := strings.CutPrefix(word, "LIST<"); ok {
		return types.ListOf(s.exact(strings.TrimSuffix(item, ">")))
	}
	scalar, ok := types.ParseScalar(word)
	if !ok {
		panic("signature " + s.Text + ": no type `" + word + "`")
	}
	return types.Of(scalar)
}

// Takes says whether a call may have n arguments.
func (s *Signature) Takes(n int) bool {
	return n == len(s.Parameters) || s.Variadic && n > len(s.Parameters)
}

// At is the parameter for argument i of a call that the signature takes.
func (s *Signature) At(i int) Parameter {
	p := s.Parameters[min(i, len(s.Parameters)-1)]
	if i >= len(s.Parameters) {
		p.LikeFirst, p.SameItems = s.Derived != List, s.Derived == List
	}
	return p
}
