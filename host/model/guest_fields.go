// SPDX-License-Identifier: Apache-2.0

package model

import (
	"cmp"
	"reflect"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/model/astutil"
)

// A module is built for certain fields, and the guest ABI tells a guest to reject state that was saved
// under other schemas. So after fields are renamed, reordered or added as OPTIONAL, a processor keeps
// showing its guest the previous fields, and translates the rows. That lasts as long as the module's
// bytes do, even if its state is reset.

// guestFields lists the fields that a guest knows, in its order. Its JSON form is part of the stored format.
type guestFields struct {
	Input []guestField `json:"input"`
	// Outputs has a list for each route.
	Outputs [][]guestField `json:"outputs"`
	Key     []guestField   `json:"key,omitempty"`
}

type guestField struct {
	Name ident.Name `json:"name"`
	// KnownAs is the name that the guest knows. It is empty if it equals Name.
	KnownAs ident.Name `json:"known_as,omitempty"`
	// Dropped is set if the schema no longer has the field. The guest sees it again if it returns.
	Dropped bool `json:"dropped,omitempty"`
}

func newGuestField(name, knownAs ident.Name) guestField {
	if name == knownAs {
		return guestField{Name: name}
	}
	return guestField{Name: name, KnownAs: knownAs}
}

func (f guestField) knownName() ident.Name { return cmp.Or(f.KnownAs, f.Name) }

// GuestSchema is a schema as a guest knows it, which includes a DATETIME for each DATE and WIDE_DATETIME.
type GuestSchema struct {
	*types.Schema
	// Actual is the schema of the rows outside the guest.
	Actual *types.Schema
	// Columns has the index in Actual of each field of Schema. It is nil if the two have the same fields.
	Columns []int

	recorded []guestField // empty if the guest has only known the actual fields
}

// guestSchema returns the given fields of actual under the names that the guest knows. It returns all of
// actual if fields is empty or was recorded for another schema.
func guestSchema(actual *types.Schema, fields []guestField) GuestSchema {
	s := GuestSchema{Schema: actual.WithDatetimes(), Actual: actual}
	var known []types.Field
	var columns []int
	differs := false
	for _, f := range fields {
		if f.Dropped {
			continue
		}
		column, ok := actual.Index(f.Name)
		if !ok {
			return s
		}
		differs = differs || column != len(columns) || f.KnownAs != ""
		field := s.Field(column)
		field.Name, field.StorageName = f.knownName(), ""
		known, columns = append(known, field), append(columns, column)
	}
	s.recorded = fields
	if differs || len(known) > 0 && len(known) < actual.Len() {
		s.Schema, s.Columns = types.NewSchema(actual.Name(), known), columns
	}
	return s
}

// actualFields lists the fields of a schema for a guest that knows them as they are.
func actualFields(s *types.Schema) []guestField {
	fields := make([]guestField, s.Len())
	for i, f := range s.Fields() {
		fields[i].Name = f.Name
	}
	return fields
}

// Column returns the index in Actual of field i.
func (s GuestSchema) Column(i int) int {
	if s.Columns == nil {
		return i
	}
	return s.Columns[i]
}

// Hides reports whether the guest does not know a column of Actual.
func (s GuestSchema) Hides(column int) bool {
	return s.Columns != nil && !slices.Contains(s.Columns, column)
}

// match returns the guest's fields under their names in a changed schema, and the fields of that schema
// that the guest does not know.
func (s GuestSchema) match(next *types.Schema) (fields []guestField, unknown []types.Field) {
	fields = slices.Clone(s.recorded)
	if len(fields) == 0 {
		fields = actualFields(s.Actual)
	}
	identity := fieldIdentity(s.Actual, next)
	names := make(map[ident.Name]ident.Name, next.Len()) // by identity
	for _, f := range next.Fields() {
		names[identity(f)] = f.Name
	}
	matched := make(map[ident.Name]bool, next.Len())
	for i, f := range fields {
		if f.Dropped {
			continue
		}
		column, _ := s.Actual.Index(f.Name)
		name, found := names[identity(s.Actual.Field(column))]
		if found {
			fields[i], matched[name] = newGuestField(name, f.knownName()), true
		}
		fields[i].Dropped = !found
	}

	// Only the remaining fields can take the place of a dropped one, under either of its names.
	for i, f := range fields {
		for _, name := range []ident.Name{f.knownName(), f.Name} {
			if _, exists := next.Index(name); exists && fields[i].Dropped && !matched[name] {
				fields[i], matched[name] = newGuestField(name, f.knownName()), true
			}
		}
	}
	unknown = slices.DeleteFunc(slices.Clone(next.Fields()), func(f types.Field) bool { return matched[f.Name] })
	return fields, unknown
}

// follow returns what the guest sees of a changed schema: the fields that it knows, in its order, and
// then the other required ones.
func (s GuestSchema) follow(next *types.Schema) []guestField {
	fields, unknown := s.match(next)
	dropsAny := slices.ContainsFunc(fields, func(f guestField) bool { return f.Dropped })
	unrelated := len(unknown) == next.Len() || dropsAny && s.Actual.Name() != next.Name()
	if unrelated {
		return s.followNames(next)
	}
	return appendFields(fields, slices.DeleteFunc(unknown, func(f types.Field) bool { return f.Optional }))
}

// followNames returns all fields of a changed schema in their actual order, under the names that the
// guest knows.
func (s GuestSchema) followNames(next *types.Schema) []guestField {
	fields, unknown := s.match(next)
	fields = slices.DeleteFunc(fields, func(f guestField) bool { return f.Dropped })
	ordered := make([]guestField, next.Len())
	for _, f := range appendFields(fields, unknown) {
		column, _ := next.Index(f.Name)
		ordered[column] = f
	}
	return ordered
}

// appendFields shows a guest further fields. One whose name the guest uses for another field gets a suffix.
func appendFields(fields []guestField, added []types.Field) []guestField {
	taken := make(map[ident.Name]bool, len(fields))
	for _, f := range fields {
		taken[f.knownName()] = true
	}
	for _, f := range added {
		knownAs := astutil.FreeName(f.Name, func(name ident.Name) bool { return taken[name] })
		taken[knownAs] = true
		fields = append(fields, newGuestField(f.Name, knownAs))
	}
	return fields
}

// GuestInput returns the input schema that the guest knows.
func (p *WASM) GuestInput() GuestSchema { return guestSchema(p.InputSchema, p.fields.Input) }

// GuestOutput returns the schema of a route's relay that the guest knows.
func (p *WASM) GuestOutput(route int) GuestSchema {
	var fields []guestField
	if route < len(p.fields.Outputs) {
		fields = p.fields.Outputs[route]
	}
	return guestSchema(p.Routes[route].Relay.Schema, fields)
}

// GuestKey returns the schema of the branch key that the guest knows. The processor must be branched.
func (p *WASM) GuestKey() GuestSchema { return guestSchema(p.Branch.Schema, p.fields.Key) }

// SameGuestView reports whether two plans with the same relays show their guests the same fields and
// output names.
func (p *WASM) SameGuestView(o *WASM) bool {
	return reflect.DeepEqual(p.fields, o.fields) && slices.Equal(p.OutputNames(), o.OutputNames())
}

// GuestDifferences describes where the fields and names that the guest knows differ from the actual
// ones, or returns "".
func (p *WASM) GuestDifferences() string {
	var list []string
	add := func(where string, s GuestSchema) {
		if s.Columns == nil {
			return
		}
		for i, known := range s.Fields() {
			if name := s.Actual.Field(s.Columns[i]).Name; name != known.Name {
				list = append(list, where+"."+string(name)+" as "+string(known.Name))
			}
		}
		for column, f := range s.Actual.Fields() {
			if s.Hides(column) {
				list = append(list, where+"."+string(f.Name)+" is hidden")
			}
		}
		if !slices.IsSorted(s.Columns) {
			list = append(list, where+" in its previous order")
		}
	}
	addName := func(kind string, name, known ident.Name) {
		if name != known {
			list = append(list, kind+" "+string(name)+" as "+string(known))
		}
	}
	addName("schema", p.InputSchema.Name(), p.InputName())
	add("input", p.GuestInput())
	outputNames := p.OutputNames()
	for i, r := range p.Routes {
		addName("relay", r.Relay.Ref.Name, outputNames[i])
		add(string(r.Relay.Ref.Name), p.GuestOutput(i))
	}
	if p.Branch != nil {
		add("branch", p.GuestKey())
	}
	return strings.Join(list, ", ")
}

// followGuestFields returns the fields that the module of old sees in next. The result is zero if it
// knows exactly the actual ones.
func followGuestFields(old, next *WASM) guestFields {
	differs := false
	record := func(fields []guestField, actual *types.Schema) []guestField {
		differs = differs || !slices.Equal(fields, actualFields(actual))
		return fields
	}
	all := guestFields{Input: record(old.GuestInput().follow(next.InputSchema), next.InputSchema)}
	for i, r := range next.Routes {
		known := old.formerOutput(next, i)
		all.Outputs = append(all.Outputs, record(known.follow(r.Relay.Schema), r.Relay.Schema))
	}
	if next.Branch != nil && old.Branch != nil { // a guest sees every field of its key
		all.Key = record(old.GuestKey().followNames(next.Branch.Schema), next.Branch.Schema)
	}
	if !differs {
		return guestFields{}
	}
	return all
}

// formerOutput returns the schema that the guest of p knows for a route of next. That is the first of: the
// output to the same relay, an output or the input with the same schema, and the output that the route
// replaces. Otherwise it is the route's actual schema.
func (p *WASM) formerOutput(next *WASM, route int) GuestSchema {
	relay := next.Routes[route].Relay
	if i := p.routeTo(relay); i >= 0 {
		return p.GuestOutput(i)
	}
	for i, r := range p.Routes {
		if r.Relay.Schema.Name() == relay.Schema.Name() {
			return p.GuestOutput(i)
		}
	}
	switch {
	case p.InputSchema.Name() == relay.Schema.Name():
		return p.GuestInput()
	case route < len(p.Routes) && next.routeTo(p.Routes[route].Relay) < 0:
		return p.GuestOutput(route)
	}
	return guestSchema(relay.Schema, nil)
}

// routeTo returns the index of the route to a relay, or -1.
func (p *WASM) routeTo(relay *Relay) int {
	return slices.IndexFunc(p.Routes, func(r Route) bool { return r.Relay.StorageName() == relay.StorageName() })
}
