// SPDX-License-Identifier: Apache-2.0

package astutil

import (
	"reflect"

	"github.com/nervix-go/nervix/host/nspl/ast"
)

// Clone returns a deep copy of a syntax tree.
func Clone[T any](tree T) T {
	detach(reflect.ValueOf(&tree).Elem(), true)
	return tree
}

// CloneWithoutSpans returns a deep copy of a syntax tree with empty spans. After an ALTER, every
// nonempty span therefore points into the text of that ALTER.
func CloneWithoutSpans[T any](tree T) T {
	detach(reflect.ValueOf(&tree).Elem(), false)
	return tree
}

// WithParallelism returns a deep copy of def, with another PARALLELISM if its kind has the clause.
func WithParallelism[D ast.Definition](def D, parallelism ast.Parallelism) D {
	clone := Clone(def)
	EachStruct(clone, func(node any) {
		if clause, ok := node.(*ast.Parallelism); ok {
			*clause = parallelism
		}
	})
	return clone
}

// detach replaces everything that v refers to with a copy, except descriptors.
func detach(v reflect.Value, keepSpans bool) {
	if !v.CanSet() || v.Type() == termsType || v.Kind() != reflect.Struct && v.IsZero() {
		return
	}
	switch v.Kind() {
	case reflect.Pointer, reflect.Interface:
		clone := reflect.New(v.Elem().Type())
		clone.Elem().Set(v.Elem())
		detach(clone.Elem(), keepSpans)
		if v.Kind() == reflect.Interface {
			clone = clone.Elem()
		}
		v.Set(clone)
	case reflect.Slice:
		v.Set(reflect.AppendSlice(reflect.Zero(v.Type()), v))
		for i := range v.Len() {
			detach(v.Index(i), keepSpans)
		}
	case reflect.Struct:
		if v.Type() == spanType && !keepSpans {
			v.SetZero()
		}
		for i := range v.NumField() {
			detach(v.Field(i), keepSpans)
		}
	}
}

// EachStruct calls visit with a pointer to each struct in a syntax tree.
func EachStruct(tree any, visit func(pointer any)) { visitStructs(reflect.ValueOf(tree), visit) }

func visitStructs(v reflect.Value, visit func(pointer any)) {
	switch v.Kind() {
	case reflect.Pointer, reflect.Interface:
		if v.Type() != termsType {
			visitStructs(v.Elem(), visit)
		}
	case reflect.Slice:
		for i := range v.Len() {
			visitStructs(v.Index(i), visit)
		}
	case reflect.Struct:
		if !v.CanSet() {
			return
		}
		visit(v.Addr().Interface())
		for i := range v.NumField() {
			visitStructs(v.Field(i), visit)
		}
	}
}
