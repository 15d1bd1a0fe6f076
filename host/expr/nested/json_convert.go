// SPDX-License-Identifier: Apache-2.0

package nested

import (
	"bytes"
	"math"
	"strconv"

	"github.com/apache/arrow-go/v18/arrow"

	"github.com/nervix-go/nervix/host/expr/builtin"
	"github.com/nervix-go/nervix/host/kernel/decimal"
	"github.com/nervix-go/nervix/host/kernel/types"
)

// Like textFunctions, these convert one level of a nested value. Its parts are JSON text.
var jsonConversions = []Function{
	{Name: "sql_cast_to_json", Parameters: "STRING", Result: "STRING", Run: validate((*Call).parse)},
	{Name: "sql_try_cast_to_json", Parameters: "STRING", Result: "STRING?", Run: validate((*Call).tryParse)},
	{Name: "sql_string_to_json", Parameters: "STRING", Result: "STRING", Run: stringToJSON},
	{Name: "sql_double_to_json", Parameters: "F64", Result: "STRING", Run: doubleToJSON},
	{Name: "sql_decimal_to_json", Parameters: "DECIMAL", Result: "STRING", Run: decimalToJSON},
	{Name: "sql_nested_to_json", Parameters: "_", Result: "_", Run: nestedToJSON, Type: composedType},
	{Name: "sql_json_object", Parameters: "[STRING] [STRING]", Result: "STRING", Run: jsonObject},
	{Name: "sql_cast_from_json", Parameters: "STRING _? I64", Result: "_?", Run: fromJSON, Type: decomposedType},
	{Name: "sql_json_to_scalar", Parameters: "STRING _? I64", Result: "STRING?", Run: scalarFromJSON},
}

// Strictness is a set of rules for a conversion from JSON. Stored plans contain its numbers.
type Strictness int

// The rules.
const (
	// RejectMismatch fails the row for a value of the wrong kind, or a missing or repeated member.
	RejectMismatch Strictness = 1 << iota
	// RejectUnknown fails it for a member that the struct lacks.
	RejectUnknown
	// StrictSpelling does not convert strings such as "+1" or "01" to a number, "1.5" to an integer,
	// or "y" to a boolean.
	StrictSpelling
)

var (
	wrongKind     = &builtin.Defect{Unparsable: true, Text: "a JSON value is not of the kind that the type needs"}
	missingMember = &builtin.Defect{Unparsable: true, Text: "an object lacks a member; json_transform allows that"}
	unknownMember = &builtin.Defect{Unparsable: true, Text: "an object has an unknown key; json_transform allows that"}
)

func validate(parse func(*Call, Value) json) func(*Call) {
	return func(c *Call) {
		if parse(c, c.Args[0]) != nil {
			c.Out.Append(c.Args[0])
		}
	}
}

func stringToJSON(c *Call) {
	c.writeJSONString(c.Args[0].bytes())
	c.flush(c.Out)
}

func doubleToJSON(c *Call) {
	c.writeFloat(arrow.GetData[float64](c.Args[0].bytes())[0])
	c.flush(c.Out)
}

func decimalToJSON(c *Call) {
	c.Out.appendBytes(decimal.Load(c.Args[0].bytes()).Append(nil, int(c.Types[0].Scale)))
}

// writeOrNull writes a string that holds JSON.
func (c *Call) writeOrNull(part Value) {
	if part.IsNull() {
		c.writeString("null")
	} else {
		c.write(part.bytes()...)
	}
}

func nestedToJSON(c *Call) {
	brackets := "{}"
	if t := c.Args[0].column.typ; t.IsList() || t.IsTuple() {
		brackets = "[]"
	}
	c.write(brackets[0])
	c.Args[0].eachPart(func(_ int, key []byte, part Value) {
		if brackets == "{}" {
			c.beginMember(key)
		} else {
			c.separate()
		}
		c.writeOrNull(part)
	})
	c.write(brackets[1])
	c.flush(c.Out)
}

func jsonObject(c *Call) {
	c.write('{')
	for i, key := range c.Args[0].elements {
		if key.IsNull() {
			c.Defect = nullKey
			return
		}
		c.beginMember(key.bytes())
		c.writeOrNull(c.Args[1].At(i))
	}
	c.write('}')
	c.flush(c.Out)
}

// follows reports whether a conversion has a rule. Its third argument is the Strictness.
func (c *Call) follows(rule Strictness) bool { return Strictness(c.Args[2].int())&rule != 0 }

// violate fails the row if the conversion has a rule.
func (c *Call) violate(rule Strictness, defect *builtin.Defect) {
	if c.follows(rule) && c.Defect == nil {
		c.Defect = defect
	}
}

// appendRaw appends the text of a value, or SQL's null for JSON's.
func (b *Builder) appendRaw(v json) {
	if v.IsNull() {
		b.AppendNull()
	} else {
		b.appendBytes(v)
	}
}

func fromJSON(c *Call) {
	switch doc, kind := c.parse(c.Args[0]), c.Out.typ.Scalar; {
	case doc.IsNull():
		return
	case kind == types.Struct:
		c.structFromJSON(doc)
	case kind == types.List && doc.IsArray():
		for _, element := range c.parts(doc) {
			c.Out.Elements().appendRaw(element)
		}
	case kind == types.Map && doc.IsObject():
		seen := map[string]bool{}
		for key, value := range c.parts(doc) {
			name := c.content(key)
			c.requireUnique(seen, name)
			c.Out.appendKey(name).appendRaw(value)
		}
	default:
		c.violate(RejectMismatch, wrongKind)
		return
	}
	c.Out.End()
}

func (c *Call) structFromJSON(doc json) {
	if !doc.IsObject() {
		c.violate(RejectMismatch, wrongKind)
		doc = nil
	}
	for key, value := range c.parts(doc) {
		switch member := c.Out.memberNamed(c.content(key)); {
		case member == nil:
			c.violate(RejectUnknown, unknownMember)
		case member.length > c.Out.length:
			c.violate(RejectMismatch, duplicateKey)
		default:
			member.appendRaw(value)
		}
	}
	if c.Out.padMembers() {
		c.violate(RejectMismatch, missingMember)
	}
}

// scalarFromJSON returns the text whose cast to the type of the second argument is the value of a document.
func scalarFromJSON(c *Call) {
	doc, to := c.parse(c.Args[0]), c.Types[1].Scalar
	x, isFloat := finiteFloat(doc)
	switch {
	case doc.IsNull():
	case doc.IsString() && c.follows(StrictSpelling) && !isStrictSpelling(c.content(doc), to):
		c.violate(RejectMismatch, wrongKind)
	case doc.IsString():
		c.Out.appendBytes(c.content(doc))
	case doc.IsObject(), doc.IsArray(), !to.Numeric() && to != types.Decimal && to != types.Bool:
		c.violate(RejectMismatch, wrongKind)
	case string(doc) == "false", string(doc) == "0", string(doc) == "-0", to == types.Bool && isFloat && x == 0:
		c.Out.appendBytes([]byte("0"))
	case string(doc) == "true", to == types.Bool && (isFloat || jsonType(doc) != "DOUBLE"):
		c.Out.appendBytes([]byte("1"))
	case isFloat && to.Integer():
		c.Out.appendBytes(strconv.AppendFloat(nil, math.RoundToEven(x), 'f', 0, 64))
	default:
		c.Out.appendBytes(doc)
	}
}

// isStrictSpelling reports whether a string may be cast to a type under the rule StrictSpelling.
func isStrictSpelling(text []byte, to types.Scalar) bool {
	if to == types.Bool {
		return len(text) != 1 || bytes.ContainsAny(text, "tTfF")
	}
	text = bytes.TrimLeft(text, whitespace)
	switch {
	case !to.Numeric(), len(text) < 2:
		return true
	case text[0] == '0' && bytes.ContainsAny(text[1:2], "xXbB"):
		return true
	case text[0] == '+', text[0] == '0' && isInteger(text[1:2]):
		return false
	case to.Float():
		return !bytes.ContainsAny(text, "_"+whitespace)
	}
	return !bytes.ContainsAny(text, "_.eE")
}
