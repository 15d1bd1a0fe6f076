// SPDX-License-Identifier: Apache-2.0

package types

import (
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/nervix-go/nervix/host/kernel/ident"
)

// MaxMembers is the most members that a declared type may have, at all levels together.
const MaxMembers = 1024

// A Member is a part of a STRUCT. Its value can always be null.
type Member struct {
	// Name is the exact name in payloads; see ValidMemberName.
	Name string
	Type Type
}

// String returns the declaration of the member, which is the same in NSPL and SQL.
func (m Member) String() string {
	if m.Name[0] > '9' && strings.Trim(m.Name, "abcdefghijklmnopqrstuvwxyz_0123456789") == "" {
		return m.Name + " " + m.Type.String()
	}
	return `"` + m.Name + `" ` + m.Type.String()
}

// ValidMemberName reports whether name has 1 to 255 bytes of printable text without a double quote.
func ValidMemberName(name string) bool {
	return name != "" && len(name) <= ident.MaxNameBytes && utf8.ValidString(name) &&
		!strings.ContainsFunc(name, func(r rune) bool { return r == '"' || !unicode.IsGraphic(r) })
}

// StructOf returns the STRUCT of one or more members, whose names must be valid and distinct.
func StructOf(members ...Member) Type { return Type{Scalar: Struct, Members: members} }

// MapOf returns MAP(STRING, value). Its values can be null, and its entries keep their order.
func MapOf(value Type) Type { return Type{Scalar: Map, Elem: &value} }

// ListOf returns LIST<item>, which is like a VEC whose elements can be null.
func ListOf(item Type) Type { return Type{Scalar: List, Elem: &item} }

// Entry returns the STRUCT of a key and a value of a MAP.
func (t Type) Entry() Type { return StructOf(Member{"key", Of(String)}, Member{"value", *t.Elem}) }

// IsNested reports whether t has elements or members.
func (t Type) IsNested() bool { return t.Elem != nil || t.Members != nil }

// IsComposite reports whether t is or contains a STRUCT, MAP or LIST. Only such values can hold nulls.
func (t Type) IsComposite() bool {
	return t.Scalar == Struct || t.Scalar == Map || t.Scalar == List || t.Elem != nil && t.Elem.IsComposite()
}

// Contains reports whether match is true for t or for any type inside it.
func (t Type) Contains(match func(Type) bool) bool {
	return match(t) || t.Elem != nil && t.Elem.Contains(match) ||
		slices.ContainsFunc(t.Members, func(m Member) bool { return m.Type.Contains(match) })
}

// Has reports whether t or any type inside it is of one of the given kinds.
func (t Type) Has(kinds ...Scalar) bool {
	return t.Contains(func(part Type) bool { return slices.Contains(kinds, part.Scalar) })
}

// Replace returns t with one scalar type in place of another, at every level.
func (t Type) Replace(from, to Scalar) Type {
	switch {
	case t.Scalar == from:
		return Of(to)
	case t.Elem != nil:
		elem := t.Elem.Replace(from, to)
		t.Elem = &elem
	}
	t.Members = slices.Clone(t.Members)
	for i, m := range t.Members {
		t.Members[i].Type = m.Type.Replace(from, to)
	}
	return t
}

// Narrowed returns t with a DATETIME for each WIDE_DATETIME.
func (t Type) Narrowed() Type { return t.Replace(WideDatetime, Datetime) }

// Widened returns t with a WIDE_DATETIME for each DATETIME.
func (t Type) Widened() Type { return t.Replace(Datetime, WideDatetime) }

// WithDatetimes returns t as it appears outside SQL, with a DATETIME for each DATE and WIDE_DATETIME.
func (t Type) WithDatetimes() Type { return t.Narrowed().Replace(Date, Datetime) }

// MemberCount returns the number of members at all levels.
func (t Type) MemberCount() int {
	if t.Elem != nil {
		return t.Elem.MemberCount()
	}
	count := len(t.Members)
	for _, m := range t.Members {
		count += m.Type.MemberCount()
	}
	return count
}

// MemberIndex returns the index of the member with a name, or else of the first whose name differs
// only in case, or -1.
func (t Type) MemberIndex(name string) int {
	if i := slices.IndexFunc(t.Members, func(m Member) bool { return m.Name == name }); i >= 0 {
		return i
	}
	return slices.IndexFunc(t.Members, func(m Member) bool { return strings.EqualFold(m.Name, name) })
}

// TupleMemberName returns the name under which a tuple of SQL stores a member. The index counts from 0.
func TupleMemberName(index int) string { return "element" + strconv.Itoa(index+1) }

// IsTuple reports whether t is a STRUCT whose members are named by TupleMemberName.
func (t Type) IsTuple() bool {
	for i, m := range t.Members {
		if m.Name != TupleMemberName(i) {
			return false
		}
	}
	return t.Scalar == Struct
}
