// SPDX-License-Identifier: Apache-2.0

// Package avroschema parses Avro schemas and finds the end of a value in Avro's binary encoding.
// It is shared by the decoder and by the reader of container files.
package avroschema

import (
	"encoding/json"
	"fmt"
	"strings"

	"github.com/twmb/avro"
)

// MaxBytes is the size of the largest schema, as JSON.
const MaxBytes = 1 << 20

// maxNameBytes bounds the full names of a schema, each of which repeats its namespace.
const maxNameBytes = 64 << 20

// Kind is an Avro type without its attributes.
type Kind uint8

// The kinds.
const (
	Null Kind = iota
	Boolean
	Int
	Long
	Float
	Double
	Bytes
	String
	Record
	Enum
	Array
	Map
	Fixed
	Union
)

var kindNames = [...]string{
	"null", "boolean", "int", "long", "float", "double", "bytes", "string", "record", "enum", "array", "map", "fixed", "union",
}

// String returns the name that schemas use.
func (k Kind) String() string { return kindNames[k] }

// Type is an immutable node of a schema. Recursive records make cycles.
type Type struct {
	Kind Kind
	// Logical is the logical type, or empty if there is none or it is invalid.
	Logical string
	// ConnectName is the type's name in Kafka Connect, if it has one and no logical type of Avro.
	ConnectName string
	// Precision is the number of digits of a decimal, and Scale that of its fraction.
	Precision, Scale int
	// ConnectScale is the scale in the parameters of a Kafka Connect decimal, or empty. Such a type
	// need not have a valid logical type: its scale may be negative, or exceed its precision.
	ConnectScale string
	// Width is the size of every value in bytes, or -1 if it varies.
	Width int64

	Fields   []Field  // of a record
	Symbols  []string // of an enum
	Items    *Type    // of an array or map
	Branches []*Type  // of a union

	// runs is Fields with neighbors of constant width merged. Every run but the first then consumes
	// input, so skipping takes linear time even if a record has thousands of null fields.
	runs []*Type
}

// Field is a field of a record.
type Field struct {
	Name    string
	Aliases []string
	Type    *Type
}

// String describes the type for messages, for example "long (timestamp-millis)".
func (t *Type) String() string {
	if t.Logical != "" {
		return t.Kind.String() + " (" + t.Logical + ")"
	}
	return t.Kind.String()
}

// Parse parses a writer's schema in its JSON form. Names, defaults and aliases need not follow
// Avro's rules: several writers do not enforce them, and they do not affect the encoding.
func Parse(text []byte) (*Type, error) {
	if len(text) > MaxBytes {
		return nil, fmt.Errorf("it has %d bytes, and the limit is %d", len(text), MaxBytes)
	}
	var tree any
	if err := json.Unmarshal(text, &tree); err != nil {
		return nil, fmt.Errorf("it is not valid JSON: %w", err)
	}
	// The parser fills in the defaults of nested records, which can double at each level.
	deleteKey(tree, "default")
	if nameBytes(tree, 0) > maxNameBytes {
		return nil, fmt.Errorf("the full names of its types have more than %d MiB", maxNameBytes>>20)
	}
	schema, err := parseTree(tree)
	if err != nil {
		deleteKey(tree, "aliases")
		schema, err = parseTree(tree)
	}
	if err != nil {
		return nil, err
	}
	c := converter{named: map[string]*Type{}}
	t := c.convert(schema.Root(), "")
	return t, c.err
}

func parseTree(tree any) (*avro.Schema, error) {
	text, _ := json.Marshal(tree) // it was JSON
	return avro.Parse(string(text), avro.WithLaxNames(nil))
}

// nameBytes returns an upper bound of the length of the names in a decoded schema, after each has been
// qualified with its namespace. inherited bounds the length of the enclosing namespace.
func nameBytes(value any, inherited int) (total int64) {
	switch value := value.(type) {
	case string: // it may be a name, an alias or a reference
		return int64(inherited)
	case map[string]any:
		name, _ := value["name"].(string)
		namespace, _ := value["namespace"].(string)
		for _, member := range value {
			total += nameBytes(member, max(inherited, len(name)+len(namespace)))
		}
	case []any:
		for _, element := range value {
			total += nameBytes(element, inherited)
		}
	}
	return total
}

// deleteKey removes a key from all objects in a decoded JSON value.
func deleteKey(value any, key string) {
	switch value := value.(type) {
	case map[string]any:
		delete(value, key)
		for _, member := range value {
			deleteKey(member, key)
		}
	case []any:
		for _, element := range value {
			deleteKey(element, key)
		}
	}
}

// converter resolves the references by name in a parsed schema.
type converter struct {
	named map[string]*Type
	err   error
}

func fullName(n *avro.SchemaNode) string {
	if n.Namespace == "" || strings.Contains(n.Name, ".") {
		return strings.TrimPrefix(n.Name, ".")
	}
	return n.Namespace + "." + n.Name
}

func kindOf(n *avro.SchemaNode) (_ Kind, ok bool) {
	if n.Type == "error" {
		return Record, n.Name != ""
	}
	for k, name := range kindNames {
		if name != n.Type {
			continue
		}
		// A type may be named after a complex kind; a reference to it has no attributes.
		switch k := Kind(k); k {
		case Record, Enum, Fixed:
			return k, n.Name != ""
		case Array:
			return k, n.Items != nil
		case Map:
			return k, n.Values != nil
		case Union:
			return k, n.Branches != nil
		default:
			return k, true
		}
	}
	return 0, false
}

func (c *converter) lookup(name, namespace string) *Type {
	if t := c.named[namespace+"."+name]; t != nil && !strings.Contains(name, ".") {
		return t
	}
	if t := c.named[strings.TrimPrefix(name, ".")]; t != nil {
		return t
	}
	c.err = fmt.Errorf("the type %.64q is used before it is defined", name)
	return &Type{}
}

// connectTypes maps the names that Kafka Connect and Debezium give to integers to the logical types
// with the same meaning.
var connectTypes = map[string]string{
	"io.debezium.time.Date":                   "date",
	"io.debezium.time.Timestamp":              "local-timestamp-millis",
	"io.debezium.time.MicroTimestamp":         "local-timestamp-micros",
	"io.debezium.time.NanoTimestamp":          "local-timestamp-nanos",
	"org.apache.kafka.connect.data.Date":      "date",
	"org.apache.kafka.connect.data.Timestamp": "timestamp-millis",
}

// tooWide exceeds every payload. Widths saturate there, because nesting can double them repeatedly.
const tooWide = 1 << 40

func (c *converter) convert(n *avro.SchemaNode, namespace string) *Type {
	kind, ok := kindOf(n)
	if !ok {
		return c.lookup(n.Type, namespace)
	}
	t := &Type{Kind: kind, Width: -1}
	if kind == Record || kind == Enum || kind == Fixed {
		// Until a record is complete its width counts as variable, which is true if it is recursive.
		name := fullName(n)
		c.named[name], namespace = t, name[:max(0, strings.LastIndexByte(name, '.'))]
	}
	if n.LogicalType != "" && n.OkLogicalType() {
		t.Logical, t.Precision, t.Scale = n.LogicalType, n.Precision, n.Scale
	} else if kind == Int || kind == Long {
		name, _ := n.Props["connect.name"].(string)
		t.Logical = connectTypes[name]
		t.ConnectName = name
	}
	if parameters, ok := n.Props["connect.parameters"].(map[string]any); ok && kind == Bytes {
		t.ConnectScale, _ = parameters["scale"].(string)
	}
	switch kind {
	case Null:
		t.Width = 0
	case Boolean:
		t.Width = 1
	case Float:
		t.Width = 4
	case Double:
		t.Width = 8
	case Fixed:
		t.Width = min(int64(n.Size), tooWide)
	case Enum:
		t.Symbols = n.Symbols
	case Array:
		t.Items = c.convert(n.Items, namespace)
	case Map:
		t.Items = c.convert(n.Values, namespace)
	case Union:
		for i := range n.Branches {
			t.Branches = append(t.Branches, c.convert(&n.Branches[i], namespace))
		}
	case Record:
		for i := range n.Fields {
			f := &n.Fields[i]
			t.Fields = append(t.Fields, Field{f.Name, f.Aliases, c.convert(&f.Type, namespace)})
		}
		t.mergeRuns()
	}
	return t
}

func (t *Type) mergeRuns() {
	var width int64
	for _, f := range t.Fields {
		if f.Type.Width >= 0 {
			width = min(width+f.Type.Width, tooWide)
			continue
		}
		if width > 0 {
			t.runs = append(t.runs, &Type{Kind: Fixed, Width: width})
		}
		t.runs, width = append(t.runs, f.Type), 0
	}
	if t.runs == nil {
		t.Width = width
	} else if width > 0 {
		t.runs = append(t.runs, &Type{Kind: Fixed, Width: width})
	}
}
