// SPDX-License-Identifier: Apache-2.0

package schemaregistry

import (
	"encoding/binary"
	"fmt"
	"strings"

	"github.com/google/uuid"
)

// IDHeader is the record header in which a serializer may name the schema, in place of a prefix.
const IDHeader = "__value_schema_id"

// KeyIDHeader is the same for the record's key.
const KeyIDHeader = "__key_schema_id"

const (
	prefixBytes     = 5
	guidHeaderBytes = 17
)

// schemaID names a schema by number or, if guid is not zero, by GUID.
type schemaID struct {
	number uint32
	guid   uuid.UUID
}

func (id schemaID) String() string {
	if id.guid != uuid.Nil {
		return id.guid.String()
	}
	return fmt.Sprint(id.number)
}

func (id schemaID) path() string {
	if id.guid != uuid.Nil {
		return "/schemas/guids/" + id.String()
	}
	return "/schemas/ids/" + id.String()
}

// cutID returns the id at the start of a record's header or, if that is nil, of its value, and the
// bytes after the id.
func cutID(header, value []byte) (id schemaID, rest []byte, ok bool) {
	if len(header) >= guidHeaderBytes && header[0] == 1 {
		return schemaID{guid: uuid.UUID(header[1:guidHeaderBytes])}, header[guidHeaderBytes:], true
	}
	if header != nil {
		value = header
	}
	if len(value) < prefixBytes || value[0] != 0 {
		return id, nil, false
	}
	return schemaID{number: binary.BigEndian.Uint32(value[1:])}, value[prefixBytes:], true
}

// TrimJSONPrefix removes the prefix of a JSON Schema serializer from a value, if it has one. JSON never
// starts with a zero byte, and is read without its schema. It reports false if no JSON can follow the prefix.
func TrimJSONPrefix(value []byte) (payload []byte, ok bool) {
	if len(value) <= prefixBytes || value[0] != 0 {
		return value, true
	}
	payload = value[prefixBytes:]
	return payload, strings.IndexByte(`{["-0123456789tfn `+"\t\r\n", payload[0]) >= 0
}
