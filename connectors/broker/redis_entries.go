// SPDX-License-Identifier: Apache-2.0

package broker

import "github.com/gomodule/redigo/redis"

// redisEntry is an entry of a stream.
type redisEntry struct {
	id      string
	payload []byte // nil if the entry lacks redisField
	fields  any    // the reply with all names and values
}

// parseRedisRead returns the entries in a reply to XREADGROUP for one stream. The reply is null if
// none arrived in time.
func parseRedisRead(reply any) []redisEntry {
	streams, _ := reply.([]any)
	if len(streams) == 0 {
		return nil
	}
	nameAndEntries, _ := streams[0].([]any)
	if len(nameAndEntries) != 2 {
		return nil
	}
	list, _ := nameAndEntries[1].([]any)
	return parseRedisEntries(list)
}

// parseRedisEntries converts pairs of an id and its fields. It skips the nulls that Redis 6.2 sends
// in place of deleted entries. If a field is repeated, the last value wins.
func parseRedisEntries(list []any) []redisEntry {
	entries := make([]redisEntry, 0, len(list))
	for _, item := range list {
		pair, _ := item.([]any)
		if len(pair) != 2 || pair[1] == nil {
			continue
		}
		entry := redisEntry{id: redisText(pair[0]), fields: pair[1]}
		for fields, _ := pair[1].([]any); len(fields) >= 2; fields = fields[2:] {
			if name, _ := redis.Bytes(fields[0], nil); string(name) == redisField {
				entry.payload, _ = redis.Bytes(fields[1], nil)
			}
		}
		entries = append(entries, entry)
	}
	return entries
}

// redisText returns a string reply, or "" for a reply of another type.
func redisText(reply any) string {
	text, _ := redis.String(reply, nil)
	return text
}
