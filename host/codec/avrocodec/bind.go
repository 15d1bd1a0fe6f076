// SPDX-License-Identifier: Apache-2.0

// Package avrocodec converts between Avro's binary encoding and Arrow columns.
//
// A payload is one datum, without a container or a registry prefix. The wire schema acts as the
// reader's schema. The decoder resolves each writer's schema against it once, into a list of
// operations that append straight to the columns.
package avrocodec

import (
	"strconv"

	"github.com/nervix-go/nervix/host/codec"
	"github.com/nervix-go/nervix/host/codec/avrocodec/avroschema"
	"github.com/nervix-go/nervix/host/codec/binding"
	"github.com/nervix-go/nervix/host/codec/column"
	"github.com/nervix-go/nervix/host/codec/framing"
	"github.com/nervix-go/nervix/host/codec/jsonpath"
	"github.com/nervix-go/nervix/host/codec/timeformat"
	"github.com/nervix-go/nervix/host/kernel/types"
)

// days is the unit of the logical type date.
const days = 24 * 60 * 60 * binding.Seconds

// Plan is a validated binding of a wire schema to a schema. It is immutable.
type Plan struct {
	schema *types.Schema
	strict bool
	root   *node
	layout []byte // the schema that the encoder writes
	// invalidName and invalidMember are names of a field and a member that Avro does not allow, or empty.
	invalidName, invalidMember string
}

// node is a position in the tree of the wire schema's paths: a record, or the value of a field.
type node struct {
	key, path string
	children  []*node
	byKey     map[string]*node
	// owner is the wire field whose path created the node. leaf reports whether it ends here.
	owner string
	leaf  bool
	field *field
}

// field is a bound wire field.
type field struct {
	value
	column   int
	optional bool
}

// value describes how the values of a field, or the elements of a list, are represented.
type value struct {
	name  string // for messages
	wire  avroschema.Kind
	inner types.Type
	// unit is what the encoder counts a DATETIME in. If declared, it was given in ENCODE and also
	// applies to a writer's integer without a logical type.
	unit     binding.Unit
	declared bool
	format   *timeformat.Format // of a DATETIME that is a string on the wire
	elem     *value             // of a list or MAP
	members  []value
	nullable bool // of a part of a composite value
	derived  bool // wire follows from inner, as for the elements of a list
}

var wireKinds = map[string]avroschema.Kind{
	"INT": avroschema.Int, "LONG": avroschema.Long, "FLOAT": avroschema.Float, "DOUBLE": avroschema.Double,
	"BOOLEAN": avroschema.Boolean, "STRING": avroschema.String, "BYTES": avroschema.Bytes, "ARRAY": avroschema.Array,
	"RECORD": avroschema.Record, "MAP": avroschema.Map,
}

// Bind binds the wire schema called name to a schema. It returns either the plan or all mismatches.
// A strict plan rejects payloads whose writer's schema has a field that the wire schema lacks.
func Bind(
	name string, strict bool, wire []binding.Field, schema *types.Schema, times []binding.Time,
) (*Plan, []binding.Mismatch) {
	return bindWith(bindValue, name, strict, wire, schema, times)
}

func bindWith(
	bindField func(binding.Pair) (_ value, problem string),
	name string, strict bool, wire []binding.Field, schema *types.Schema, times []binding.Time,
) (*Plan, []binding.Mismatch) {
	root, leaves, bad := arrange(wire)
	if len(bad) > 0 {
		return nil, bad
	}
	_, bad = binding.Match(wire, schema, times, func(pair binding.Pair) string {
		v, problem := bindField(pair)
		leaves[pair.Position].field = &field{v, pair.Column, pair.Field.Optional}
		return problem
	})
	if len(bad) > 0 {
		return nil, bad
	}
	p := &Plan{schema: schema, strict: strict, root: root}
	p.layout = p.writerSchema(name)
	return p, nil
}

// CheckPaths returns the fields of a wire schema whose paths are invalid for Avro or overlap.
func CheckPaths(wire []binding.Field) []binding.Mismatch {
	_, _, bad := arrange(wire)
	return bad
}

// arrange builds the tree of paths. leaves is parallel to wire.
func arrange(wire []binding.Field) (root *node, leaves []*node, bad []binding.Mismatch) {
	root = &node{}
	for _, w := range wire {
		steps := []jsonpath.Step{{Key: w.Name}}
		if w.Path != nil {
			steps = w.Path.Steps
		}
		leaf, problem := root.insert(w.Name, steps)
		if problem != "" {
			bad = append(bad, binding.Mismatch{Field: w.Name, Text: problem})
		}
		leaves = append(leaves, leaf)
	}
	return root, leaves, bad
}

func (n *node) insert(name string, steps []jsonpath.Step) (_ *node, problem string) {
	for i, step := range steps {
		if step.Indexed {
			return nil, "has an index in its PATH; an Avro path names only fields of nested records"
		}
		if n.leaf {
			break
		}
		if n.byKey == nil {
			n.byKey, n.owner = map[string]*node{}, name
		}
		if n.byKey[step.Key] == nil {
			child := &node{key: step.Key, path: jsonpath.Path{Steps: steps[:i+1]}.String()}
			n.byKey[step.Key], n.children = child, append(n.children, child)
		}
		n = n.byKey[step.Key]
	}
	if n.owner != "" {
		return nil, "has a path that overlaps that of field " + n.owner
	}
	n.owner, n.leaf = name, true
	return n, ""
}

// fields appends the fields at and below n, in the order of the writer's schema.
func (n *node) fields(list []*field) []*field {
	if n.leaf {
		return append(list, n.field)
	}
	for _, child := range n.children {
		list = child.fields(list)
	}
	return list
}

func bindValue(p binding.Pair) (v value, problem string) {
	v = derive("field "+p.Wire.Name, p.Field.Type)
	natural := v.wire
	v.wire, v.derived = wireKinds[p.Wire.Type], false
	switch s := p.Field.Type.Scalar; {
	case p.Field.Type.Has(types.Date, types.Time, types.Interval, types.WideDatetime):
		return v, "is " + p.Field.Type.String() + ", which this codec cannot carry; declare a STRING, and convert it with CAST"
	case s == types.Datetime:
		return v, v.bindTime(p)
	case p.Time != nil:
		return v, "is named in ENCODE, which needs an internal DATETIME, not " + p.Field.Type.String()
	case s == types.Decimal && v.wire == avroschema.String:
		return v, ""
	case v.wire == natural, s.Integer() && (v.wire == avroschema.Long || v.wire == avroschema.Int && s.Bits() <= 32):
		return v, ""
	}
	return v, p.Sides() + "; " + p.Field.Type.String() + " needs " + wireWord(natural)
}

func (v *value) bindTime(p binding.Pair) (problem string) {
	integer := v.wire == avroschema.Int || v.wire == avroschema.Long
	switch {
	case v.wire == avroschema.String && p.Time == nil:
		return p.Sides() + ": add ENCODE " + string(p.Field.Name) + " AS RFC3339"
	case v.wire == avroschema.String:
		var err error
		if v.format, err = timeformat.Compile(*p.Time); err != nil {
			return "has an invalid ENCODE: " + err.Error()
		}
	case !integer:
		return p.Sides() + "; DATETIME needs LONG, INT or STRING"
	case p.Time == nil && v.wire == avroschema.Int:
		v.unit = days
	case p.Time == nil:
	case p.Time.Epoch == 0:
		return p.Sides() + "; remove its ENCODE, or write AS EPOCH and a unit"
	case v.wire == avroschema.Int && p.Time.Epoch != binding.Seconds:
		return p.Sides() + "; an EPOCH finer than SECONDS needs LONG"
	default:
		v.unit, v.declared = p.Time.Epoch, true
	}
	return ""
}

// derive returns the representation that follows from an internal type.
func derive(name string, t types.Type) value {
	v := value{name: name, inner: t, derived: true}
	switch s := t.Scalar; s {
	case types.Struct:
		v.wire = avroschema.Record
		for i, m := range t.Members {
			v.members = append(v.members, derive("member "+m.Name+" of "+name, m.Type))
			v.members[i].nullable = true
		}
	case types.Map:
		v.wire, v.elem = avroschema.Map, new(derive("a value of "+name, t.Item()))
		v.elem.nullable = true
	case types.Vec, types.Array, types.List:
		elem, _ := column.Element(t)
		v.wire, v.elem = avroschema.Array, new(derive("an element of "+name, elem))
		v.elem.nullable = s == types.List
	case types.Datetime:
		v.wire, v.unit = avroschema.Long, binding.Microseconds
	case types.U32, types.I64, types.U64:
		v.wire = avroschema.Long
	case types.F32:
		v.wire = avroschema.Float
	case types.F64:
		v.wire = avroschema.Double
	case types.Bool:
		v.wire = avroschema.Boolean
	case types.String:
		v.wire = avroschema.String
	case types.Bytes, types.Decimal:
		v.wire = avroschema.Bytes
	default:
		v.wire = avroschema.Int
	}
	return v
}

// wireWord returns the wire type for a kind, or "" if there is none.
func wireWord(kind avroschema.Kind) string {
	for word, k := range wireKinds {
		if k == kind {
			return word
		}
	}
	return ""
}

// Format describes the payloads to connectors. Its layout is the schema that the encoder writes.
func (p *Plan) Format() codec.Format {
	return codec.Format{Name: "avro", Framing: framing.Avro, Layout: p.layout}
}

// DecodeOnly returns why NewEncoder must not be called, or "" if it may.
func (p *Plan) DecodeOnly() string {
	if p.invalidMember != "" {
		return p.invalidMember + " is not a valid Avro name; name the members of a STRUCT with letters, digits and underscores"
	}
	if p.invalidName == "" {
		return ""
	}
	return p.invalidName + " is not a valid Avro name; give the field a PATH of letters, digits and underscores"
}

func quote(name string) string {
	const longest = 64
	if len(name) > longest {
		name = name[:longest] + "..."
	}
	return strconv.Quote(name)
}
