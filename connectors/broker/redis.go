// SPDX-License-Identifier: Apache-2.0

package broker

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/gomodule/redigo/redis"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/plugins/descriptor/bundled"
	"github.com/nervix-go/nervix/plugins/sdk"
)

const (
	// redisField is the field of a stream entry that holds the payload.
	redisField = "payload"
	// redisConsumerName is the same for all sources. A source claims every pending entry of its group
	// when it opens, so the name need not identify it, and no names pile up in the group.
	redisConsumerName = "nervix"
	// redisBlock is how long one XREADGROUP waits for entries.
	redisBlock = time.Second
)

var redisProtocol = protocol{name: "Redis", plain: "redis", secure: "rediss", plainPort: "6379", securePort: "6379"}

// Redis returns the connector for Redis streams and Pub/Sub.
func Redis() sdk.Connector {
	pools := &redisPools{byName: map[string]*redisPool{}}
	return (&kind{
		descriptor: bundled.Redis(),
		protocol:   redisProtocol,
		consumer: func(r sdk.SourceRequest) consumer {
			if r.Options["key"] != "" {
				return new(redisStreamConsumer)
			}
			return new(redisSubscriber)
		},
		producer: func() producer { return &redisProducer{pools: pools} },
	}).connector()
}

// redisSubscriber reads a Pub/Sub channel.
type redisSubscriber struct {
	redisClient
	subscription redis.PubSubConn
}

func (c *redisSubscriber) open(s *source) error {
	if s.request.Instances > 1 {
		return sdk.Definitive(errors.New("a Pub/Sub channel is read by one instance, since each would get every message"))
	}
	if err := c.connect(s.link, 1); err != nil {
		return err
	}
	conn, err := c.dial(responseTimeout)
	if err != nil {
		return redisError(err)
	}
	c.subscription.Conn = conn
	if _, err := conn.Do("subscribe", s.request.Options["channel"]); err != nil {
		return redisError(err)
	}
	s.link.run(func() error {
		for {
			switch received := c.subscription.Receive().(type) {
			case redis.Message:
				s.push(message{payload: received.Data})
			case error:
				if !isRedisError(received, "NOPERM") {
					return received
				}
			}
		}
	})
	return nil
}

func (c *redisSubscriber) acknowledge([]message) error { return nil }

// waiting pings the server, whose replies show the reader that an idle connection is alive.
func (c *redisSubscriber) waiting() (int64, error) { return -1, c.subscription.Ping("") }

// redisStreamConsumer reads a stream in a consumer group. A message's label and ref are its entry id.
type redisStreamConsumer struct {
	redisClient
	source     *source
	key, group string

	// Owned by the reader once it has started.
	unchecked bool  // the server cannot or may not show whether entries were trimmed
	trimmed   int64 // entries that were removed before they were read
}

func (c *redisStreamConsumer) open(s *source) error {
	c.source, c.key, c.group = s, s.request.Options["key"], s.request.Options["group"]
	if err := c.connect(s.link, 3); err != nil { // to read, to acknowledge and to poll the lag
		return err
	}
	existed := s.identify("group", strconv.Itoa(c.database), c.key, c.group)
	// A user who only reads an existing group need not be allowed to create one.
	_, err := c.do("xpending", c.key, c.group)
	if isRedisError(err, "NOGROUP") {
		err = c.createGroup(existed)
	}
	if err != nil && !isRedisError(err, "BUSYGROUP") {
		return redisError(fmt.Errorf("group %q of stream %q: %w", c.group, c.key, err))
	}
	s.link.run(c.read)
	return nil
}

// createGroup creates the group at the first entry, and the stream if that is missing too.
func (c *redisStreamConsumer) createGroup(existed bool) error {
	if _, err := c.do("xgroup", "create", c.key, c.group, "0", "mkstream"); err != nil {
		return err
	}
	if existed {
		c.source.gap(fmt.Sprintf("group %q or its stream %q was deleted, evicted or lost in a restart, so unread entries "+
			"may be lost; a new group reads the stream from its beginning", c.group, c.key), 0)
	}
	return c.skipRemoved()
}

// read delivers the group's pending entries, and then new ones.
//
// A predecessor whose connection is half open may still be blocked in XREADGROUP. The entries that the
// server delivers to it stay pending, so they are claimed once more after that command must have ended.
func (c *redisStreamConsumer) read() error {
	err := c.claimPending()
	for again := osclock.After(2 * redisBlock); err == nil && again.Left() > 0; {
		err = c.readNew()
	}
	if err == nil {
		err = c.claimPending()
	}
	for err == nil {
		err = c.readNew()
	}
	return err
}

// request waits for room in the window, and then calls f with the number of entries that fit.
func (c *redisStreamConsumer) request(f func(room int64) error) error {
	room := c.source.awaitRoom()
	if room == 0 {
		return errClosed
	}
	return c.link.within(context.Background(), responseTimeout, func() error { return f(int64(room)) })
}

// readNew delivers new entries. Two queries around the read, in the same round trip, show whether it
// has passed over trimmed ones.
func (c *redisStreamConsumer) readNew() error {
	return c.request(func(room int64) error {
		read := []any{
			"xreadgroup", "group", c.group, redisConsumerName, "count", room, "block", redisBlock.Milliseconds(),
			"streams", c.key, ">",
		}
		if c.unchecked {
			reply := c.pipeline(read)[0]
			c.push(parseRedisRead(reply.value))
			return reply.err
		}
		replies := c.pipeline([]any{"xinfo", "groups", c.key}, read, []any{"xinfo", "stream", c.key})
		if err := replies[1].err; err != nil {
			return err
		}
		entries := parseRedisRead(replies[1].value)
		c.push(entries)
		return c.checkTrimmed(replies[0], replies[2], entries)
	})
}

// claimPending delivers the group's pending entries, except those that the source already holds.
func (c *redisStreamConsumer) claimPending() (err error) {
	// The held ids are listed first: an entry may be claimed and then acknowledged before the reply is read.
	held := map[string]bool{}
	for _, id := range c.source.refs(math.MaxUint64) {
		held[id] = true
	}
	for cursor, more := "0-0", true; more && err == nil; more = cursor != "0-0" {
		err = c.request(func(room int64) error {
			reply, err := c.autoClaim(cursor, room)
			deleted := slices.DeleteFunc(reply.deleted, func(id string) bool { return held[id] })
			if len(deleted) > 0 {
				c.source.skip(len(deleted))
				c.source.gap(fmt.Sprintf("stream %s: pending entries were deleted or trimmed before they were acknowledged, "+
					"the first being %s", c.key, deleted[0]), int64(len(deleted)))
			}
			c.push(slices.DeleteFunc(reply.entries, func(e redisEntry) bool { return held[e.id] }))
			cursor = reply.next
			return err
		})
	}
	return err
}

func (c *redisStreamConsumer) push(entries []redisEntry) {
	for _, e := range entries {
		m := message{payload: e.payload, label: e.id, ref: e.id, tag: 1}
		if e.payload == nil {
			m.problem = fmt.Sprintf("entry %s has no field named %s", e.id, redisField)
			fields, _ := redis.StringMap(e.fields, nil)
			m.payload, _ = json.Marshal(fields)
		}
		c.source.push(m)
	}
}

func (c *redisStreamConsumer) acknowledge(messages []message) error {
	args := append(make([]any, 0, 2+len(messages)), c.key, c.group)
	for i := range messages {
		args = append(args, messages[i].label)
	}
	_, err := c.do("xack", args...)
	return err
}

func (c *redisStreamConsumer) waiting() (int64, error) {
	groups, err := c.do("xinfo", "groups", c.key)
	group := c.findGroup(groups)
	// The lag is null after entries were deleted. Redis 6.2 omits it, which counts as 0.
	value, reported := group["lag"]
	lag, known := value.(int64)
	if group != nil && (known || !reported) && lag >= 0 {
		pending, _ := group["pending"].(int64)
		return c.source.undelivered(lag, pending), nil
	}
	if isRedisError(err, "NOPERM") {
		err = nil
	}
	return -1, err
}

// redisPools holds the pools that the sinks of a client with POOL SIZE share.
type redisPools struct {
	mu     sync.Mutex // also guards the users and idle connections of each pool
	byName map[string]*redisPool
}

// redisPool lends a connection for one flight. A sink connects only while it holds a slot and none is
// idle, so there are never more connections than slots.
type redisPool struct {
	slots chan struct{}
	users int
	idle  []*redisClient // each with a link of its own
}

// redisProducer appends to a stream or publishes to a channel.
type redisProducer struct {
	pools   *redisPools
	pool    *redisPool
	link    *link
	request sdk.SinkRequest
}

func (p *redisProducer) open(l *link, r sdk.SinkRequest) error {
	p.link, p.request = l, r
	p.pools.mu.Lock()
	if p.pool = p.pools.byName[r.Pool.Name]; p.pool == nil {
		p.pool = &redisPool{slots: make(chan struct{}, min(max(r.Pool.Max, 1), math.MaxInt32))}
	}
	p.pool.users++
	if r.Pool.Name != "" {
		p.pools.byName[r.Pool.Name] = p.pool
	}
	p.pools.mu.Unlock()
	return p.borrow(func(*redisClient) error { return nil })
}

// borrow calls use with a connection that is under the sink's lease and ends with the sink's link.
func (p *redisProducer) borrow(use func(*redisClient) error) (err error) {
	select {
	case p.pool.slots <- struct{}{}:
		defer func() { <-p.pool.slots }()
	case <-p.link.life.Done():
		return errClosed
	}
	c, lease := new(redisClient), p.request.Environment.Lease
	p.pools.mu.Lock()
	if n := len(p.pool.idle); n > 0 {
		c, p.pool.idle = p.pool.idle[n-1], p.pool.idle[:n-1]
	}
	p.pools.mu.Unlock()
	if c.link == nil {
		if c.link, err = newLink(redisProtocol, p.request.Client, lease); err != nil {
			return err
		}
	}
	own := c.link
	own.lease.Store(lease)
	release := context.AfterFunc(p.link.life, func() { own.abort(errClosed) })
	if c.conns == nil {
		err = c.connect(own, 1)
	}
	if err == nil {
		err = use(c)
	}
	if !release() || err != nil {
		own.close(c.close)
		return err
	}
	p.pools.mu.Lock()
	defer p.pools.mu.Unlock()
	p.pool.idle = append(p.pool.idle, c)
	return nil
}

func (p *redisProducer) send(f *flight) error {
	command := []any{"XADD", p.request.Options["key"], "*", redisField}
	if channel := p.request.Options["channel"]; channel != "" {
		command = []any{"PUBLISH", channel}
	}
	return p.borrow(func(client *redisClient) error {
		commands := make([][]any, f.len())
		for i := range commands {
			commands[i] = append(slices.Clip(command), f.payload(i))
		}
		var err error
		for i, reply := range client.pipeline(commands...) {
			err = cmp.Or(err, reply.err)
			if reply.err == nil && reply.value != nil {
				f.confirm(i)
			}
		}
		if err != nil {
			return fmt.Errorf("%s %q: %w", command[0], command[1], err)
		}
		return nil
	})
}

// close closes the idle connections that the remaining sinks cannot need.
func (p *redisProducer) close() {
	p.pools.mu.Lock()
	defer p.pools.mu.Unlock()
	if p.pool.users--; p.pool.users == 0 {
		delete(p.pools.byName, p.request.Pool.Name)
	}
	for ; len(p.pool.idle) > p.pool.users; p.pool.idle = p.pool.idle[1:] {
		c := p.pool.idle[0]
		c.link.close(c.close)
	}
}
