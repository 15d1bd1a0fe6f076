// SPDX-License-Identifier: Apache-2.0

package iceberg

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/apache/iceberg-go"
	"github.com/apache/iceberg-go/table"
)

// withAvroPartitionNames returns a view of m whose partition fields have names that Avro allows. The
// library uses them in the schema of a manifest unchanged, and fails on a name such as "Sales Region".
// Readers find the fields by id, and the catalog's table does not change.
func withAvroPartitionNames(m table.Metadata) (table.Metadata, error) {
	if !slices.ContainsFunc(m.PartitionSpecs(), needsRenaming) {
		return m, nil
	}
	encoded, err := json.Marshal(m)
	if err != nil {
		return nil, err
	}
	var members map[string]json.RawMessage
	if err := json.Unmarshal(encoded, &members); err != nil {
		return nil, err
	}
	var specs []struct {
		ID     int              `json:"spec-id"`
		Fields []map[string]any `json:"fields"`
	}
	if err := json.Unmarshal(members["partition-specs"], &specs); err != nil {
		return nil, err
	}
	for _, spec := range specs {
		for _, field := range spec.Fields {
			name, _ := field["name"].(string)
			field["name"] = avroName(name)
		}
	}
	members["partition-specs"], err = json.Marshal(specs)
	if err != nil {
		return nil, err
	}
	encoded, err = json.Marshal(members)
	if err != nil {
		return nil, err
	}
	return table.ParseMetadataBytes(encoded)
}

func needsRenaming(spec iceberg.PartitionSpec) bool {
	for _, field := range spec.Fields() {
		if avroName(field.Name) != field.Name {
			return true
		}
	}
	return false
}

// avroName escapes a name as other Iceberg writers do: "2nd shift" becomes _2nd_x20shift.
func avroName(name string) string {
	var b strings.Builder
	for i, c := range name {
		switch {
		case c == '_', 'a' <= c && c <= 'z', 'A' <= c && c <= 'Z':
			b.WriteRune(c)
		case '0' <= c && c <= '9':
			if i == 0 {
				b.WriteByte('_')
			}
			b.WriteRune(c)
		default:
			fmt.Fprintf(&b, "_x%X", c)
		}
	}
	return b.String()
}
