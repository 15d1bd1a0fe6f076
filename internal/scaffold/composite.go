// SPDX-License-Identifier: Apache-2.0

package scaffold

import (
	"strings"

	"github.com/nervix-go/nervix/host/codec/avrocodec/avroschema"
	"github.com/nervix-go/nervix/host/kernel/decimal"
	"github.com/nervix-go/nervix/host/kernel/types"
)

// objectType returns a STRUCT for objects with a fixed set of keys, and otherwise a MAP.
func (s *shape) objectType(depth int) (_ types.Type, ok bool) {
	var members []types.Member
	fixed := !s.untracked && len(s.members) > 0
	for _, m := range s.members {
		t, ok := m.partType(depth - 1)
		if !ok {
			return t, false
		}
		members = append(members, types.Member{Name: m.key, Type: t})
		fixed = fixed && types.ValidMemberName(m.key)
	}
	value, uniform := s.commonType(members)
	if fixed && (len(members) <= maxNestedKeys || !uniform) {
		return types.StructOf(members...), true
	}
	return types.MapOf(value), uniform
}

// commonType returns a type that holds the values of all keys, given the type of each.
func (s *shape) commonType(members []types.Member) (common types.Type, ok bool) {
	same, texts, floats := true, true, true
	for i, m := range s.members {
		if m.values() == 0 {
			continue
		}
		same = same && (common.Scalar == types.Invalid || common.Equal(members[i].Type))
		texts = texts && m.strings > 0
		floats = floats && m.numbers > 0 && !m.notF64
		common = members[i].Type
	}
	switch {
	case same && common.Scalar != types.Invalid:
		return common, true
	case texts:
		return types.Of(types.String), true
	}
	return types.Of(types.F64), floats
}

// partType is sqlType for a member or element, where the codec itself reads local times.
func (s *shape) partType(depth int) (_ types.Type, ok bool) {
	if s.holdsLocalTimes() && !s.needsCast {
		return types.Of(types.Datetime), true
	}
	return s.sqlType(depth)
}

// chooseNesting keeps either each struct or its members. SQL gets whole composite columns. An NSPL
// program gets flat fields and VECs where those suffice.
func chooseNesting(columns []Column, forSQL bool) (chosen []Column) {
	for _, c := range columns {
		if forSQL && c.InComposite || !forSQL && strings.HasPrefix(c.Composite, "STRUCT") {
			continue
		}
		if c.Composite != "" && (forSQL || c.Type == "") {
			c.Type = c.Composite
		}
		if !forSQL {
			c.SQLType = ""
		}
		chosen = append(chosen, c)
	}
	return chosen
}

// avroComposite returns the type that keeps all parts of t and their nulls, if there is one within
// depth levels. It deducts the members from budget, which ends the expansion of named records.
func avroComposite(t *avroschema.Type, depth int, budget *int) (whole types.Type, ok bool) {
	t, _ = withoutNull(t)
	*budget -= len(t.Fields)
	switch {
	case depth < 0 || *budget < 0:
		return whole, false
	case t.Kind == avroschema.Array:
		whole, ok = avroComposite(t.Items, depth-1, budget)
		return types.ListOf(whole), ok
	case t.Kind == avroschema.Map:
		whole, ok = avroComposite(t.Items, depth-1, budget)
		return types.MapOf(whole), ok
	case t.Kind == avroschema.Record:
		var members []types.Member
		for _, f := range t.Fields {
			member, ok := avroComposite(f.Type, depth-1, budget)
			if !ok || !types.ValidMemberName(f.Name) {
				return whole, false
			}
			members = append(members, types.Member{Name: f.Name, Type: member})
		}
		return types.StructOf(members...), members != nil
	case t.Logical == "decimal" && t.Precision <= decimal.MaxPrecision:
		return types.DecimalOf(t.Precision, t.Scale), true
	}
	_, name := avroTypes(t)
	whole.Scalar, ok = types.ParseScalar(name)
	return whole, ok
}
