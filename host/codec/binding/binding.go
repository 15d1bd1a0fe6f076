// SPDX-License-Identifier: Apache-2.0

// Package binding matches the fields of a wire schema with those of an internal schema. The rules
// for names, optionality and ENCODE are the same for all formats; each format adds its type rule.
package binding

import (
	"strings"

	"github.com/nervix-go/nervix/host/codec/jsonpath"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/types"
)

// Field is a field of a wire schema.
type Field struct {
	// Name keeps its spelling. It binds to the internal field that equals it in lower case.
	Name string
	// Type is the upper-case wire type.
	Type     string
	Optional bool
	// Path locates the value in a nested payload. If it is nil, the value is the top-level field Name.
	Path *jsonpath.Path
}

// Unit is the length of one tick of an epoch time, in nanoseconds.
type Unit uint64

// The units of EPOCH.
const (
	Nanoseconds  Unit = 1
	Microseconds Unit = 1e3
	Milliseconds Unit = 1e6
	Seconds      Unit = 1e9
)

// Time is an entry of ENCODE: the wire form of a DATETIME field. Without Epoch and Format it is
// RFC 3339.
type Time struct {
	Field ident.Name
	Epoch Unit
	// Format is the pattern of AS FORMAT. Zone is its TIME ZONE, or empty.
	Format, Zone string
}

// Mismatch is one reason why a codec cannot be created. Text continues "field <Field> ".
type Mismatch struct {
	Field string
	Text  string
}

// Pair is a wire field and the internal field that it binds to.
type Pair struct {
	Wire  Field
	Field types.Field
	// Position is the index of Wire in the wire schema, and Column that of Field in the schema.
	Position, Column int
	// Time is the field's entry of ENCODE, or nil.
	Time *Time
}

// Sides returns the usual beginning of a type mismatch, which names both types.
func (p Pair) Sides() string {
	return "is " + p.Wire.Type + " on the wire and " + p.Field.Type.String() + " inside"
}

// Match returns either the pairs in wire order or all mismatches. Every field must exist on both
// sides with the same optionality. fit is called for each pair that meets these rules, and returns
// why its types do not agree, or "".
func Match(wire []Field, schema *types.Schema, times []Time, fit func(Pair) string) ([]Pair, []Mismatch) {
	var bad []Mismatch
	if len(wire) == 0 {
		bad = append(bad, Mismatch{"", "the wire schema has no fields"})
	}
	timeOf := make(map[ident.Name]*Time, len(times))
	for _, t := range times {
		name := fold(string(t.Field))
		if timeOf[name] != nil {
			bad = append(bad, Mismatch{string(t.Field), "is named twice in ENCODE"})
		}
		timeOf[name] = &t
		if _, ok := schema.Index(name); !ok {
			bad = append(bad, Mismatch{
				string(t.Field), "is named in ENCODE but is not a field of SCHEMA " + string(schema.Name()),
			})
		}
	}
	var pairs []Pair
	boundBy := make(map[int]string, len(wire))
	for position, w := range wire {
		name := fold(w.Name)
		column, ok := schema.Index(name)
		if !ok {
			bad = append(bad, Mismatch{
				w.Name, "is in the wire schema but SCHEMA " + string(schema.Name()) + " has no field " + string(name),
			})
			continue
		}
		if other, twice := boundBy[column]; twice {
			bad = append(bad, Mismatch{w.Name, "binds to the same internal field as wire field " + other})
			continue
		}
		boundBy[column] = w.Name
		pair := Pair{Wire: w, Field: schema.Field(column), Position: position, Column: column, Time: timeOf[name]}
		if text := pair.problem(fit); text != "" {
			bad = append(bad, Mismatch{w.Name, text})
		}
		pairs = append(pairs, pair)
	}
	for i, f := range schema.Fields() {
		if _, ok := boundBy[i]; !ok {
			bad = append(bad, Mismatch{
				string(f.Name), "is a field of SCHEMA " + string(schema.Name()) + " but not of the wire schema",
			})
		}
	}
	if len(bad) > 0 {
		return nil, bad
	}
	return pairs, nil
}

func (p Pair) problem(fit func(Pair) string) string {
	switch {
	case p.Wire.Optional && !p.Field.Optional:
		return "is OPTIONAL in the wire schema but required in the internal schema"
	case !p.Wire.Optional && p.Field.Optional:
		return "is required in the wire schema but OPTIONAL in the internal schema"
	}
	return fit(p)
}

func fold(name string) ident.Name { return ident.Name(strings.ToLower(name)) }
