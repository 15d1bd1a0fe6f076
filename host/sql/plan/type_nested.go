// SPDX-License-Identifier: Apache-2.0

package plan

import "github.com/nervix-go/nervix/host/kernel/types"

// The functions in this file compose and decompose types without losing the logical types of their parts.

// ListOf returns the type of a list whose elements can be null.
func ListOf(element Type) Type {
	element.Type = types.ListOf(element.Type)
	element.Optional = false
	return element
}

// MapOf returns the type of a map with the given values.
func MapOf(value Type) Type {
	value.Type = types.MapOf(value.Type)
	value.Optional = false
	return value
}

// StructOf returns the type of a struct. It keeps members.
func StructOf(names []string, members []Type) Type {
	t := Type{Type: types.StructOf(), memberTypes: members}
	for i, member := range members {
		t.Members = append(t.Members, types.Member{Name: names[i], Type: member.Type})
		t.Sensitive = t.Sensitive || member.Sensitive
	}
	return t
}

// Element returns the type of the elements of a list, or of the values of a map.
func (t Type) Element() Type {
	t.Optional = t.Scalar == types.List || t.Scalar == types.Map
	t.Type = t.Item()
	t.Bounds = FromOne
	return t
}

// Member returns the type of a member of a struct.
func (t Type) Member(index int) (member Type) {
	if index < len(t.memberTypes) {
		member = t.memberTypes[index]
	}
	member.Type = t.Members[index].Type
	member.Optional = true
	member.Sensitive = t.Sensitive
	return member
}

// Identical reports whether two types and all their logical types are equal. It ignores Optional and
// Sensitive.
func (t Type) Identical(other Type) bool {
	if !t.Equal(other.Type) || t.Logical != other.Logical || t.Bounds != other.Bounds {
		return false
	}
	for i := range t.Members {
		if !t.Member(i).Identical(other.Member(i)) {
			return false
		}
	}
	return t.Elem == nil || t.Element().Identical(other.Element())
}
