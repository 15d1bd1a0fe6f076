// SPDX-License-Identifier: Apache-2.0

package changecodec

import (
	"bytes"
	"cmp"
	"fmt"
	"strconv"

	"github.com/nervix-go/nervix/host/codec/avrocodec/avroschema"
)

// maxCachedSchemaBytes bounds the text of the writer's schemas that one decoder keeps.
const maxCachedSchemaBytes = 4 << 20

// avroWriter is a parsed writer's schema. If err is set, the other fields are not.
type avroWriter struct {
	root   *avroschema.Type
	schema *connectSchema
	err    error
}

// avroWriters caches the writer's schemas of a decoder.
type avroWriters struct {
	// current is nil if no layout is selected.
	current  *avroWriter
	layout   []byte
	byLayout map[string]*avroWriter
	size     int
}

func (a *avroWriters) selectLayout(layout []byte) {
	if bytes.Equal(layout, a.layout) {
		return
	}
	a.layout = layout
	a.current = a.byLayout[string(layout)]
	if a.current != nil || len(layout) == 0 {
		return
	}
	if a.byLayout == nil || a.size > maxCachedSchemaBytes {
		a.byLayout = map[string]*avroWriter{}
		a.size = 0
	}
	root, err := avroschema.Parse(layout)
	if err != nil {
		a.current = &avroWriter{err: fmt.Errorf("the writer's Avro schema is invalid: %.300s", err)}
	} else {
		a.current = &avroWriter{root: root, schema: connectSchemaOf(root, map[*avroschema.Type]*connectSchema{})}
	}
	a.byLayout[string(layout)] = a.current
	a.size += len(layout)
}

// connectSchemaOf describes the JSON that a type is converted to. seen has the types that were
// already described, which ends the cycles of recursive records.
func connectSchemaOf(t *avroschema.Type, seen map[*avroschema.Type]*connectSchema) *connectSchema {
	for _, branch := range t.Branches { // Kafka Connect uses unions only for optional values
		if branch.Kind != avroschema.Null {
			t = branch
		}
	}
	if s := seen[t]; s != nil {
		return s
	}
	s := &connectSchema{Type: t.Kind.String(), byField: map[string]*connectSchema{}}
	s.Name = cmp.Or(t.Logical, t.ConnectName)
	seen[t] = s
	if t.Logical == "decimal" || t.ConnectScale != "" {
		s.Name = decimalType
		s.Parameters.Scale = cmp.Or(t.ConnectScale, strconv.Itoa(t.Scale))
	}
	if t.Items != nil {
		s.Items = connectSchemaOf(t.Items, seen)
	}
	for _, f := range t.Fields {
		s.byField[f.Name] = connectSchemaOf(f.Type, seen)
	}
	return s
}
