// SPDX-License-Identifier: Apache-2.0

package avrocodec

import (
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/codec"
	"github.com/nervix-go/nervix/host/codec/avrocodec/avroschema"
	"github.com/nervix-go/nervix/host/kernel/types"
)

var mapKeyType = &avroschema.Type{Kind: avroschema.String, Width: -1}

// entries resolves a map, which is encoded like an array of keys and values.
func (r *resolver) entries(t *avroschema.Type, to target) ([]op, *codec.Reject) {
	entries := to.column.Elem()
	key := op{code: opText, column: entries.Members()[0], writer: mapKeyType, value: to.value}
	values, bad := r.resolve(t.Items, target{value: to.value.elem, column: entries.Members()[1]})
	entry := slices.Concat([]op{key}, values, []op{{code: opEndStruct, column: entries}})
	return []op{{code: opArray, column: to.column, writer: t, value: to.value, nested: [][]op{entry}}}, bad
}

// structure resolves a record that is read as a STRUCT. Members that it lacks are null.
func (r *resolver) structure(t *avroschema.Type, to target) (ops []op, bad *codec.Reject) {
	builders := to.column.Members()
	r.visits += len(builders)
	memberOf, found := matchMembers(t, to.value.inner)
	for i, f := range t.Fields {
		switch m := memberOf[i]; {
		case m >= 0:
			more, bad := r.resolve(f.Type, target{value: &to.value.members[m], column: builders[m]})
			if bad != nil {
				return nil, bad
			}
			ops = append(ops, more...)
		case r.strict:
			return nil, reject(codec.UnknownField, "the writer's schema has the field "+quote(f.Name)+" in "+to.value.name+
				", and the STRUCT does not; add it or use MODE LOOSE")
		case f.Type.Width != 0:
			ops = append(ops, op{code: opSkip, writer: f.Type})
		}
	}
	for m := range builders {
		if !found[m] {
			ops = append(ops, op{code: opAbsent, nulls: builders[m : m+1]})
		}
	}
	return append(ops, op{code: opEndStruct, column: to.column}), nil
}

// matchMembers returns the member for each field of a writer's record, or -1, and which members have
// a field. Exact names take precedence over aliases and over names in lower case.
func matchMembers(t *avroschema.Type, to types.Type) (memberOf []int, found []bool) {
	memberOf, found = slices.Repeat([]int{-1}, len(t.Fields)), make([]bool, len(to.Members))
	byName := make(map[string]int, len(to.Members))
	for m, member := range to.Members {
		byName[member.Name] = m
	}
	match := func(i int, name string) {
		if m, ok := byName[name]; ok && memberOf[i] < 0 && !found[m] {
			memberOf[i], found[m] = m, true
		}
	}
	for i, f := range t.Fields {
		match(i, f.Name)
	}
	for i, f := range t.Fields {
		for _, alias := range f.Aliases {
			match(i, alias)
		}
		match(i, strings.ToLower(f.Name))
	}
	return memberOf, found
}
