// SPDX-License-Identifier: Apache-2.0

package resultset

import (
	"slices"

	"github.com/nervix-go/nervix/host/kernel/types"
)

// HasTuples reports whether a column contains tuples, which only a Printer writes as arrays.
func (o Options) HasTuples() bool {
	return slices.ContainsFunc(o.Columns, func(c Column) bool { return c.Type.Contains(types.Type.IsTuple) })
}

// appendWithTuples appends a value with its tuples as arrays. The encoder has written them like other
// structs, as objects that omit nulls.
func appendWithTuples(dst, value []byte, t types.Type) []byte {
	if value[0] == 'n' || !t.IsNested() {
		return append(dst, value...)
	}
	if t.IsTuple() {
		return appendTuple(dst, value, t)
	}
	dst = append(dst, value[0])
	separator := ""
	for m := range members(value) {
		dst = append(dst, separator...)
		separator = ","
		if m.key != nil {
			dst = append(append(dst, m.key...), ':')
		}
		var part types.Type
		if t.Elem != nil {
			part = t.Item()
		} else if i := t.MemberIndex(string(unquote(m.key))); i >= 0 {
			part = t.Members[i].Type
		}
		dst = appendWithTuples(dst, m.value, part)
	}
	return append(dst, value[len(value)-1])
}

func appendTuple(dst, object []byte, t types.Type) []byte {
	values := map[string][]byte{}
	for m := range members(object) {
		values[string(unquote(m.key))] = m.value
	}
	separator := "["
	for _, member := range t.Members {
		dst = append(dst, separator...)
		separator = ","
		if value, ok := values[member.Name]; ok {
			dst = appendWithTuples(dst, value, member.Type)
		} else {
			dst = append(dst, "null"...)
		}
	}
	return append(dst, ']')
}
