// SPDX-License-Identifier: Apache-2.0

package pgcatalog

import (
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
)

// A value is nil for NULL, or else a bool, an int64, a float64, a string, a time.Time or a list.
type value = any

// A list is an array, or a row of a function's result.
type list []value

// valueSize estimates the memory of a value in an Arrow column, in bytes.
func valueSize(v value) int {
	size := 8
	switch v := v.(type) {
	case string:
		size += len(v)
	case list:
		for _, item := range v {
			size += valueSize(item)
		}
	}
	return size
}

func appendValue(builder array.Builder, v value) {
	if v == nil {
		builder.AppendNull()
		return
	}
	switch builder := builder.(type) {
	case *array.BooleanBuilder:
		builder.Append(v.(bool))
	case *array.Int16Builder:
		builder.Append(int16(v.(int64)))
	case *array.Int32Builder:
		builder.Append(int32(v.(int64)))
	case *array.Int64Builder:
		builder.Append(v.(int64))
	case *array.Float32Builder:
		builder.Append(float32(v.(float64)))
	case *array.Float64Builder:
		builder.Append(v.(float64))
	case *array.StringBuilder:
		builder.Append(v.(string))
	case *array.TimestampBuilder:
		builder.Append(arrow.Timestamp(v.(time.Time).UnixNano()))
	case *array.ListBuilder:
		builder.Append(true)
		for _, item := range v.(list) {
			appendValue(builder.ValueBuilder(), item)
		}
	case *array.StructBuilder:
		builder.Append(true)
		for i, member := range v.(list) {
			appendValue(builder.FieldBuilder(i), member)
		}
	}
}

func asInt(b bool) int64 {
	if b {
		return 1
	}
	return 0
}

func mapSlice[A, B any](in []A, convert func(A) B) []B {
	out := make([]B, len(in))
	for i, element := range in {
		out[i] = convert(element)
	}
	return out
}

// listOf returns the array of the results of convert.
func listOf[A any](in []A, convert func(A) value) list { return mapSlice(in, convert) }

func textList(texts []string) list { return listOf(texts, func(s string) value { return s }) }

// valueIf returns v if the condition holds, and otherwise NULL.
func valueIf(condition bool, v value) value {
	if condition {
		return v
	}
	return nil
}
