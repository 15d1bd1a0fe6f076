// SPDX-License-Identifier: Apache-2.0

package broker

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/redis/go-redis/v9/logging"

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
	logging.Disable() // it logs the errors that it also returns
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

// redisClient is a client that never retries: a repeated XADD would be a duplicate, and a repeated
// XREADGROUP would skip the entries of the lost reply.
type redisClient struct {
	link   *link
	client *redis.Client
}

func (c *redisClient) connect(l *link, connections int) error {
	u := l.urls[0]
	database, err := strconv.ParseUint(cmp.Or(strings.TrimPrefix(u.Path, "/"), "0"), 10, 31)
	if err != nil {
		return sdk.Definitive(errors.New("the path of 'addr' must be the number of a database, such as /0"))
	}
	password, _ := u.User.Password()
	c.link, c.client = l, redis.NewClient(&redis.Options{
		Addr: u.Host, Username: u.User.Username(), Password: password, DB: int(database),
		Dialer:   func(context.Context, string, string) (net.Conn, error) { return l.dial() },
		Protocol: 2, DisableIdentity: true, PoolSize: connections, MaxRetries: -1, DialerRetries: 1,
		ReadTimeout: -1, WriteTimeout: -1, // the link has the timeouts
		ReadBufferSize: bufferBytes, WriteBufferSize: bufferBytes,
	})
	if err := c.client.Ping(l.life).Err(); !redis.IsPermissionError(err) { // a user need not be allowed to ping
		return redisError(err)
	}
	return nil
}

// redisError marks the replies that only a change of configuration can fix as definitive.
func redisError(err error) error {
	for _, prefix := range []string{"WRONGPASS", "NOAUTH", "NOPERM", "WRONGTYPE", "MOVED", "DB index", "AUTH"} {
		if redis.HasErrorPrefix(err, prefix) {
			return sdk.Definitive(err)
		}
	}
	return err
}

func (c *redisClient) close() {
	if c.client != nil {
		_ = c.client.Close()
	}
}

// redisSubscriber reads a Pub/Sub channel.
type redisSubscriber struct {
	redisClient
	subscription *redis.PubSub
}

func (c *redisSubscriber) open(s *source) error {
	if s.request.Instances > 1 {
		return sdk.Definitive(errors.New("a Pub/Sub channel is read by one instance, since each would get every message"))
	}
	if err := c.connect(s.link, 1); err != nil {
		return err
	}
	c.subscription = c.client.Subscribe(s.link.life, s.request.Options["channel"])
	if _, err := c.subscription.Receive(s.link.life); err != nil {
		return redisError(err)
	}
	s.link.run(func() error {
		for {
			received, err := c.subscription.ReceiveTimeout(s.link.life, responseTimeout)
			if err != nil && !redis.IsPermissionError(err) {
				return err
			} else if m, ok := received.(*redis.Message); ok {
				s.push(message{payload: []byte(m.Payload)})
			}
		}
	})
	return nil
}

func (c *redisSubscriber) acknowledge([]message) error { return nil }

// waiting pings the server, whose replies show the reader that an idle connection is alive.
func (c *redisSubscriber) waiting() (int64, error) { return -1, c.subscription.Ping(c.link.life) }

// redisStreamConsumer reads a stream in a consumer group. A message's label and ref are its entry id.
type redisStreamConsumer struct {
	redisClient
	source     *source
	key, group string
	ids        []string // scratch space of acknowledge

	// Owned by the reader once it has started.
	unchecked bool  // the server cannot or may not show whether entries were trimmed
	trimmed   int64 // entries that were removed before they were read
}

func (c *redisStreamConsumer) open(s *source) error {
	c.source, c.key, c.group = s, s.request.Options["key"], s.request.Options["group"]
	if err := c.connect(s.link, 3); err != nil { // to read, to acknowledge and to poll the lag
		return err
	}
	existed := s.identify("group", strconv.Itoa(c.client.Options().DB), c.key, c.group)
	// A user who only reads an existing group need not be allowed to create one.
	err := c.client.XPending(s.link.life, c.key, c.group).Err()
	if redis.HasErrorPrefix(err, "NOGROUP") {
		err = c.createGroup(existed)
	}
	if err != nil && !redis.HasErrorPrefix(err, "BUSYGROUP") {
		return redisError(fmt.Errorf("group %q of stream %q: %w", c.group, c.key, err))
	}
	s.link.run(c.read)
	return nil
}

// createGroup creates the group at the first entry, and the stream if that is missing too.
func (c *redisStreamConsumer) createGroup(existed bool) error {
	if err := c.client.XGroupCreateMkStream(c.link.life, c.key, c.group, "0").Err(); err != nil {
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
		ctx, pipeline := c.link.life, c.client.Pipeline()
		var groups, stream *redis.Cmd
		if !c.unchecked {
			groups = pipeline.Do(ctx, "xinfo", "groups", c.key)
		}
		read := pipeline.XReadGroup(ctx, &redis.XReadGroupArgs{
			Streams: []string{c.key, ">"}, Group: c.group, Consumer: redisConsumerName, Count: room, Block: redisBlock,
		})
		if !c.unchecked {
			stream = pipeline.Do(ctx, "xinfo", "stream", c.key)
		}
		_, _ = pipeline.Exec(ctx) // each command has its own error
		var entries []redis.XMessage
		if streams, err := read.Result(); len(streams) > 0 {
			entries = streams[0].Messages
		} else if !errors.Is(err, redis.Nil) {
			return err
		}
		if c.push(entries); c.unchecked {
			return nil
		}
		return c.checkTrimmed(groups, stream, entries)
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
			c.push(slices.DeleteFunc(reply.entries, func(e redis.XMessage) bool { return held[e.ID] }))
			cursor = reply.next
			return err
		})
	}
	return err
}

func (c *redisStreamConsumer) push(entries []redis.XMessage) {
	for _, e := range entries {
		payload, ok := e.Values[redisField].(string)
		m := message{payload: []byte(payload), label: e.ID, ref: e.ID, tag: 1}
		if !ok {
			m.problem = fmt.Sprintf("entry %s has no field named %s", e.ID, redisField)
			m.payload, _ = json.Marshal(e.Values) // they are strings
		}
		c.source.push(m)
	}
}

func (c *redisStreamConsumer) acknowledge(messages []message) error {
	c.ids = c.ids[:0]
	for i := range messages {
		c.ids = append(c.ids, messages[i].label)
	}
	return c.client.XAck(c.link.life, c.key, c.group, c.ids...).Err()
}

func (c *redisStreamConsumer) waiting() (int64, error) {
	groups, err := c.client.XInfoGroups(c.link.life, c.key).Result()
	for _, g := range groups {
		if g.Name == c.group && g.Lag >= 0 { // unknown after entries were deleted
			return c.source.undelivered(g.Lag, g.Pending), nil
		}
	}
	if redis.IsPermissionError(err) {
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
	if p.pool.users++; r.Pool.Name != "" {
		p.pools.byName[r.Pool.Name] = p.pool
	}
	p.pools.mu.Unlock()
	return p.borrow(func(*redis.Client) error { return nil })
}

// borrow calls use with a connection that is under the sink's lease and ends with the sink's link.
func (p *redisProducer) borrow(use func(*redis.Client) error) (err error) {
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
	if c.client == nil {
		err = c.connect(own, 1)
	}
	if err == nil {
		err = use(c.client)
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
	ctx, command := p.link.life, []any{"xadd", p.request.Options["key"], "*", redisField}
	if channel := p.request.Options["channel"]; channel != "" {
		command = []any{"publish", channel}
	}
	return p.borrow(func(client *redis.Client) error {
		pipeline := client.Pipeline()
		for i := range f.len() {
			pipeline.Do(ctx, append(command[:len(command):len(command)], f.payload(i))...)
		}
		replies, err := pipeline.Exec(ctx)
		for i, reply := range replies {
			if reply.Err() == nil && reply.(*redis.Cmd).Val() != nil {
				f.confirm(i)
			}
		}
		if err != nil {
			return fmt.Errorf("%s %q: %w", strings.ToUpper(command[0].(string)), command[1], err)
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
