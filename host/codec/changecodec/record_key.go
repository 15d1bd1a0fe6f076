// SPDX-License-Identifier: Apache-2.0

package changecodec

import (
	"bytes"
	"encoding/hex"
	"encoding/json"
	"slices"
	"strings"
)

// registryPrefixBytes is the length of a zero byte and the schema id that follows it.
const registryPrefixBytes = 5

// A KeyNormalizer removes from record keys what changes in a migration of the source, as when its key
// becomes a BIGINT. A later tombstone then still has the record key of its row. The results are stored.
type KeyNormalizer struct {
	// TrimSchemaID allows removing a registry's prefix. That merges the equal keys of different schemas.
	TrimSchemaID bool

	// head is the last key with a schema, up to its payload. schemaName is the name of that schema.
	head       string
	schemaName []byte
	normalized []byte
}

// Normalize returns the stable form of a key, which is valid until the next call, or nil if the key has
// no other form. Of a schema it keeps the name, because that tells apart tables that share a topic.
func (n *KeyNormalizer) Normalize(key string) []byte {
	if n.TrimSchemaID {
		if text := cutSchemaID(key); text != nil {
			return text
		}
	}
	if (n.head == "" || !strings.HasPrefix(key, n.head)) && !n.parseHead(key) {
		return nil
	}
	n.normalized = append(n.normalized[:0], n.schemaName...)
	n.normalized = append(n.normalized, 0)
	n.normalized = append(n.normalized, key[len(n.head):]...)
	return n.normalized
}

// parseHead sets head and schemaName if the key has a schema, as Kafka Connect's JSON converter writes it.
func (n *KeyNormalizer) parseHead(key string) bool {
	if !strings.HasPrefix(key, `{"schema"`) {
		return false
	}
	text := []byte(key)
	var wrapper, schema object
	if !json.Valid(text) || !wrapper.parse(text) || len(wrapper.members) != 2 {
		return false
	}
	payload := wrapper.members[1]
	if string(payload.name) != "payload" || !schema.parse(wrapper.members[0].value) {
		return false
	}
	end := len(bytes.TrimSpace(text[:bytes.LastIndexByte(text, '}')]))
	n.head = strings.Clone(key[:end-len(payload.value)])
	n.schemaName = schema.get("name")
	return true
}

// cutSchemaID returns the JSON object that follows the prefix of a schema registry, or nil. The Kafka
// source writes a key that is not UTF-8 in hexadecimal.
func cutSchemaID(key string) []byte {
	var raw []byte
	switch {
	case strings.HasPrefix(key, "\x00"):
		raw = []byte(key)
	case strings.HasPrefix(key, `\x00`):
		raw, _ = hex.DecodeString(key[len(`\x`):]) // a part of the key is not valid JSON
	}
	text := raw[min(registryPrefixBytes, len(raw)):]
	if !isObject(text) || !json.Valid(text) {
		return nil
	}
	return text
}

// KeyColumns returns the sorted names in a record key of Debezium, in lower case. It returns nil
// unless the key is a JSON object with only columns.
func KeyColumns(recordKey []byte) (names []string) {
	if text := cutSchemaID(string(recordKey)); text != nil {
		recordKey = text
	}
	var key object
	if !json.Valid(recordKey) || !key.parse(recordKey) {
		return nil
	}
	if payload := key.get("payload"); isObject(payload) || payload != nil && key.get("schema") != nil {
		key.parse(payload)
	}
	// Debezium adds this member when it routes several tables to one topic. Whether their keys collide
	// shows only in the rows.
	if key.get("__dbz__physicalTableIdentifier") != nil {
		return nil
	}
	for _, m := range key.members {
		names = append(names, strings.ToLower(string(m.name)))
	}
	slices.Sort(names)
	return names
}
