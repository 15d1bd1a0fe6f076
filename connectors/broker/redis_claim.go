// SPDX-License-Identifier: Apache-2.0

package broker

import (
	"errors"

	"github.com/gomodule/redigo/redis"
)

// claimed is a reply of XAUTOCLAIM.
type claimed struct {
	next    string
	entries []redisEntry
	// deleted has the ids of pending entries that are no longer in the stream.
	deleted []string
}

// autoClaim claims up to count pending entries from an id on.
func (c *redisStreamConsumer) autoClaim(start string, count int64) (result claimed, err error) {
	reply, err := redis.Values(c.do("xautoclaim", c.key, c.group, redisConsumerName, 0, start, "count", count))
	if err != nil {
		return result, err
	}
	if len(reply) < 2 {
		return result, errors.New("the reply to XAUTOCLAIM is malformed")
	}
	result.next = redisText(reply[0])
	list, _ := reply[1].([]any)
	result.entries = parseRedisEntries(list)
	if len(reply) > 2 {
		result.deleted, _ = redis.Strings(reply[2], nil)
	} else if len(result.entries) < len(list) {
		result.deleted, err = c.releaseDeleted(start, count)
	}
	return result, err
}

// releaseDeleted does for Redis 6.2 what XAUTOCLAIM does since Redis 7: among count pending entries from an
// id on, it acknowledges those that are no longer in the stream, and returns their ids.
func (c *redisStreamConsumer) releaseDeleted(start string, count int64) (deleted []string, err error) {
	pending, err := redis.Values(c.do("xpending", c.key, c.group, start, "+", count))
	if err != nil {
		return nil, err
	}
	ids := make([]string, len(pending))
	lookups := make([][]any, len(pending))
	for i, entry := range pending {
		fields, _ := entry.([]any)
		if len(fields) == 0 {
			return nil, errors.New("the reply to XPENDING is malformed")
		}
		ids[i] = redisText(fields[0])
		lookups[i] = []any{"xrange", c.key, ids[i], ids[i]}
	}
	for i, reply := range c.pipeline(lookups...) {
		found, err := redis.Values(reply.value, reply.err)
		if err != nil {
			return nil, err
		}
		if len(found) == 0 {
			deleted = append(deleted, ids[i])
		}
	}
	if len(deleted) > 0 {
		_, err = c.do("xack", redis.Args{c.key, c.group}.AddFlat(deleted)...)
	}
	return deleted, err
}
