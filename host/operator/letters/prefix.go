// SPDX-License-Identifier: Apache-2.0

package letters

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"

	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/operator/ingestor"
	"github.com/nervix-go/nervix/host/operator/runtime"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

// prefixBytes is the length of a schema registry's prefix: a zero byte and the schema's id.
const prefixBytes = 5

// unwrap sets the prefix and layout with which the source of an ingestor would deliver a payload. needs is
// Outcome.Needs.
func unwrap(
	plan *model.Ingestor, c *ingestor.RecordContext, payload []byte, schemas map[string]Schema,
) (_ *runtime.Failure, needs string) {
	former := c.Prefix
	c.Prefix = nil
	if _, removesPrefix := plan.Source.Metadata.Index(descriptor.ValuePrefix); !removesPrefix {
		return nil, ""
	}
	format, prefixed := plan.Codec.Payloads.Name, len(payload) >= prefixBytes && payload[0] == 0
	usesRegistry := (format == "avro" || format == "protobuf") && plan.Client.Config["schema.registry.url"] != ""
	switch {
	case format == "json" && prefixed:
		c.Prefix = payload[:prefixBytes]
	case format == "json":
		c.Prefix = payload[:len(payload)-len(bytes.TrimPrefix(payload, []byte("\uFEFF")))]
	case !usesRegistry:
		c.Layout = nil
	case format == "avro" && !c.Invalid && len(c.Layout) > 0 && bytes.HasPrefix(payload, former):
		c.Prefix = former // it is empty if a header has named the schema
	case format == "protobuf" && !c.Invalid && len(former) == 0 && !prefixed:
	case !prefixed:
		return invalid("the record does not start with a zero byte and a schema id"), ""
	default:
		c.Prefix = payload[:prefixLength(format, payload)]
		key := hex.EncodeToString(c.Prefix)
		schema, known := schemas[key]
		if !known {
			return nil, key
		}
		if schema.Problem != "" {
			return invalid(schema.Problem), ""
		}
		c.Layout = schema.Layout
	}
	return nil, ""
}

// prefixLength includes the indexes that name a Protobuf message, as far as they are well-formed.
func prefixLength(format string, payload []byte) int {
	const maxIndexes = 100
	count, size := binary.Varint(payload[prefixBytes:])
	if format != "protobuf" || size <= 0 {
		return prefixBytes
	}
	end := prefixBytes + size
	for range min(count, maxIndexes) {
		_, size = binary.Varint(payload[end:])
		end += max(size, 0)
	}
	return end
}
