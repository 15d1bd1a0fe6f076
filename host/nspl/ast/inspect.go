// SPDX-License-Identifier: Apache-2.0

package ast

import (
	"reflect"
	"sync"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/types"
)

// InspectSQL calls visit with a pointer to each struct in a part of a query, parents first, except for
// spans. It skips what is inside a struct for which visit returns false. root is a pointer or a slice, and
// may be nil.
func InspectSQL(root any, visit func(node any) bool) { inspectSQL(reflect.ValueOf(root), visit) }

func inspectSQL(v reflect.Value, visit func(node any) bool) {
	switch v.Kind() {
	case reflect.Pointer, reflect.Interface:
		if !v.IsNil() {
			inspectSQL(v.Elem(), visit)
		}
	case reflect.Slice:
		for i := range v.Len() {
			inspectSQL(v.Index(i), visit)
		}
	case reflect.Struct:
		node := v.Addr().Interface()
		if _, isType := node.(*types.Type); !visit(node) || isType {
			return
		}
		for _, i := range inspectedFields(v.Type()) {
			inspectSQL(v.Field(i), visit)
		}
	}
}

// fieldsByType caches the results of inspectedFields, since each statement is inspected several times.
var fieldsByType sync.Map

// inspectedFields returns the indexes of the fields of a struct in which InspectSQL can find something.
func inspectedFields(t reflect.Type) []int {
	if cached, ok := fieldsByType.Load(t); ok {
		return cached.([]int)
	}
	var indexes []int
	for i := range t.NumField() {
		field := t.Field(i).Type
		for field.Kind() == reflect.Pointer || field.Kind() == reflect.Slice {
			field = field.Elem()
		}
		if field.Kind() == reflect.Interface || field.Kind() == reflect.Struct && field != reflect.TypeFor[fault.Span]() {
			indexes = append(indexes, i)
		}
	}
	fieldsByType.Store(t, indexes)
	return indexes
}
