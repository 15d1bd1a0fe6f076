// SPDX-License-Identifier: Apache-2.0

package avrocodec

import (
	"encoding/json"
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"github.com/nervix-go/nervix/host/codec/avrocodec/avroschema"
	"github.com/nervix-go/nervix/host/codec/binding"
	"github.com/nervix-go/nervix/host/kernel/types"
)

var (
	validName = regexp.MustCompile(`^[A-Za-z_]\w*$`)
	notInName = regexp.MustCompile(`\W`)

	timeTypes = map[binding.Unit]string{
		days: "date", binding.Milliseconds: "timestamp-millis", binding.Microseconds: "timestamp-micros",
		binding.Nanoseconds: "timestamp-nanos",
	}
)

// writerSchema returns the schema that the encoder writes, as JSON, and sets p.invalidName. Files
// and registries store the result, so it must not change between releases.
func (p *Plan) writerSchema(name string) []byte {
	var b strings.Builder
	name = identifier(name)
	for k := range avroschema.Union + 1 {
		if name == k.String() {
			name += "_record"
		}
	}
	p.writeNode(&b, p.root, name)
	return []byte(b.String())
}

func identifier(name string) string {
	if name = notInName.ReplaceAllString(name, "_"); !validName.MatchString(name) {
		return "_" + name
	}
	return name
}

func jsonString(s string) string {
	text, _ := json.Marshal(s) // strings always encode
	return string(text)
}

// writeNode writes the type of n. A nested record's namespace is the full name of its parent, which
// makes its own full name unique.
func (p *Plan) writeNode(b *strings.Builder, n *node, fullName string) {
	switch {
	case n.leaf && n.field.optional:
		b.WriteString(`["null",` + p.typeJSON(&n.field.value, fullName) + `]`)
		return
	case n.leaf:
		b.WriteString(p.typeJSON(&n.field.value, fullName))
		return
	}
	b.WriteString(`{"type":"record","name":"` + fullName + `","fields":[`)
	for i, child := range n.children {
		if i > 0 {
			b.WriteByte(',')
		}
		name := child.key + "_record"
		if !validName.MatchString(child.key) {
			// Only the decoder reads this schema, and it accepts any name that is not empty.
			p.invalidName, name = quote(child.key), "_"+strconv.Itoa(i)
		}
		b.WriteString(`{"name":` + jsonString(child.key) + `,"type":`)
		p.writeNode(b, child, fullName+"."+name)
		if value, ok := child.defaultJSON(); ok {
			b.WriteString(`,"default":` + value)
		}
		b.WriteByte('}')
	}
	b.WriteString("]}")
}

// defaultJSON returns the default of n. A record has one if all its fields are optional, so that
// adding such fields is backward compatible at any depth.
func (n *node) defaultJSON() (_ string, ok bool) {
	if n.leaf {
		return "null", n.field.optional
	}
	members := make([]string, len(n.children))
	for i, child := range n.children {
		value, ok := child.defaultJSON()
		if !ok {
			return "", false
		}
		members[i] = jsonString(child.key) + ":" + value
	}
	return "{" + strings.Join(members, ",") + "}", true
}

// partJSON is typeJSON for a member or element, which may be a union with null.
func (p *Plan) partJSON(v *value, fullName string) string {
	if v.nullable {
		return `["null",` + p.typeJSON(v, fullName) + `]`
	}
	return p.typeJSON(v, fullName)
}

func (p *Plan) structJSON(v *value, fullName string) string {
	var fields []string
	for i, m := range v.inner.Members {
		name := m.Name + "_record"
		if !validName.MatchString(m.Name) {
			p.invalidMember, name = quote(m.Name), "_"+strconv.Itoa(i)
		}
		typ := p.partJSON(&v.members[i], fullName+"."+name)
		fields = append(fields, `{"name":`+jsonString(m.Name)+`,"type":`+typ+`,"default":null}`)
	}
	return `{"type":"record","name":"` + fullName + `","fields":[` + strings.Join(fields, ",") + `]}`
}

// typeJSON returns the Avro type of v. fullName names the outermost record in it.
func (p *Plan) typeJSON(v *value, fullName string) string {
	switch logical := timeTypes[v.unit]; {
	case v.members != nil:
		return p.structJSON(v, fullName)
	case v.wire == avroschema.Map:
		return `{"type":"map","values":` + p.partJSON(v.elem, fullName) + `}`
	case v.elem != nil:
		return `{"type":"array","items":` + p.partJSON(v.elem, fullName) + `}`
	case v.inner.Scalar == types.Decimal && v.wire == avroschema.Bytes:
		precision, scale := v.inner.Digits()
		return fmt.Sprintf(`{"type":"bytes","logicalType":"decimal","precision":%d,"scale":%d}`, precision, scale)
	case v.inner.Scalar == types.Datetime && v.format == nil && logical != "":
		return `{"type":"` + v.wire.String() + `","logicalType":"` + logical + `"}`
	}
	return `"` + v.wire.String() + `"`
}
