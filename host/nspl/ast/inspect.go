// SPDX-License-Identifier: Apache-2.0

package ast

import (
	"reflect"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/types"
)

// InspectSQL calls visit with a pointer to each struct in a part of a query, parents first. It may omit
// spans, and skips what is inside a struct for which visit returns false. root is a pointer or a slice, and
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
		indexes, known := queryFields[v.Type()]
		for _, i := range indexes {
			inspectSQL(v.Field(i), visit)
		}
		for i := 0; !known && i < v.NumField(); i++ {
			inspectSQL(v.Field(i), visit)
		}
	}
}

// queryFields has, for each struct in a query, the indexes of the fields in which InspectSQL can find
// something. Skipping the others matters because each statement is inspected several times.
var queryFields = fieldsWithNodes{}.add(reflect.TypeFor[Query]())

type fieldsWithNodes map[reflect.Type][]int

// add enters a struct and all those that it can contain.
func (all fieldsWithNodes) add(t reflect.Type) fieldsWithNodes {
	if _, known := all[t]; known {
		return all
	}
	all[t] = nil
	for i := range t.NumField() {
		field := t.Field(i).Type
		for field.Kind() == reflect.Pointer || field.Kind() == reflect.Slice {
			field = field.Elem()
		}
		isNode := field.Kind() == reflect.Struct && field != reflect.TypeFor[fault.Span]()
		if isNode {
			all.add(field)
		}
		if isNode || field.Kind() == reflect.Interface {
			all[t] = append(all[t], i)
		}
	}
	return all
}
