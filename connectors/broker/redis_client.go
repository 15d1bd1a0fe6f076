// SPDX-License-Identifier: Apache-2.0

package broker

import (
	"bufio"
	"cmp"
	"errors"
	"net"
	"strconv"
	"strings"
	"time"

	"github.com/gomodule/redigo/redis"

	"github.com/nervix-go/nervix/plugins/sdk"
)

// redisIdleTimeout is how long a connection may be unused before it is replaced.
const redisIdleTimeout = 30 * time.Minute

// redisClient is a client that never retries: a repeated XADD would be a duplicate, and a repeated
// XREADGROUP would skip the entries of the lost reply. It is safe for concurrent use once connected.
type redisClient struct {
	link     *link
	database int
	conns    *redis.Pool
}

// connect opens the first connection. The others, up to the given number, are opened on demand.
func (c *redisClient) connect(l *link, connections int) error {
	database, err := strconv.ParseUint(cmp.Or(strings.TrimPrefix(l.urls[0].Path, "/"), "0"), 10, 31)
	if err != nil {
		return sdk.Definitive(errors.New("the path of 'addr' must be the number of a database, such as /0"))
	}
	c.link = l
	c.database = int(database)
	c.conns = &redis.Pool{
		Dial:    func() (redis.Conn, error) { return c.dial(0) }, // the link has the timeouts
		MaxIdle: connections, MaxActive: connections, Wait: true, IdleTimeout: redisIdleTimeout,
	}
	if _, err := c.do("ping"); !isRedisError(err, "NOPERM") { // a user need not be allowed to ping
		return redisError(err)
	}
	return nil
}

// dial returns a connection that has logged in and selected the database. It ends with the link.
// A readTimeout of 0 means none.
func (c *redisClient) dial(readTimeout time.Duration) (redis.Conn, error) {
	raw, err := c.link.dial()
	if err != nil {
		return nil, err
	}
	socket := &batchedConn{Conn: readBufferedConn{raw, bufio.NewReaderSize(raw, bufferBytes)}}
	conn := redisConn{redis.NewConn(socket, readTimeout, 0), socket}
	err = c.logIn(conn)
	if err == nil && c.database != 0 {
		_, err = conn.Do("select", c.database)
	}
	if err != nil {
		conn.Close()
		return nil, err
	}
	return conn, nil
}

// logIn tries HELLO first, which also succeeds if the server needs no password. AUTH is the
// fallback for proxies and servers without HELLO.
func (c *redisClient) logIn(conn redis.Conn) error {
	user := c.link.urls[0].User
	password, _ := user.Password()
	if password == "" {
		return nil
	}
	_, err := conn.Do("hello", 2, "auth", cmp.Or(user.Username(), "default"), password)
	if !isRedisError(err, "") {
		return err
	}
	if user.Username() == "" {
		_, err = conn.Do("auth", password)
	} else {
		_, err = conn.Do("auth", user.Username(), password)
	}
	return err
}

// do runs one command and returns its reply.
func (c *redisClient) do(command string, args ...any) (any, error) {
	conn := c.conns.Get()
	defer conn.Close()
	return conn.Do(command, args...)
}

// redisReply is the result of one command of a pipeline.
type redisReply struct {
	value any
	err   error
}

// pipeline runs commands, each a name and its arguments, in one round trip. It returns a reply for
// each. If the connection fails, the commands without a response get that error.
func (c *redisClient) pipeline(commands ...[]any) []redisReply {
	conn := c.conns.Get()
	defer conn.Close()
	var failure error
	for i := 0; i < len(commands) && failure == nil; i++ {
		failure = conn.Send(commands[i][0].(string), commands[i][1:]...)
	}
	if failure == nil {
		failure = conn.Flush()
	}
	replies := make([]redisReply, len(commands))
	for i := range replies {
		if failure != nil {
			replies[i].err = failure
			continue
		}
		replies[i].value, replies[i].err = conn.Receive()
		failure = conn.Err() // nil after an error reply
	}
	return replies
}

func (c *redisClient) close() {
	if c.conns != nil {
		_ = c.conns.Close()
	}
}

// isRedisError reports whether err is an error reply that starts with prefix, after an optional ERR.
func isRedisError(err error, prefix string) bool {
	reply, ok := errors.AsType[redis.Error](err)
	return ok && strings.HasPrefix(strings.TrimPrefix(string(reply), "ERR "), prefix)
}

// redisError marks the replies that only a change of configuration can fix as definitive.
func redisError(err error) error {
	for _, prefix := range []string{"WRONGPASS", "NOAUTH", "NOPERM", "WRONGTYPE", "MOVED", "DB index", "AUTH"} {
		if isRedisError(err, prefix) {
			return sdk.Definitive(err)
		}
	}
	return err
}

// redisConn joins the writes from Send to Flush, because the library's buffers hold only 4 KiB.
type redisConn struct {
	redis.Conn
	socket *batchedConn
}

func (c redisConn) Send(command string, args ...any) error {
	c.socket.hold()
	return c.Conn.Send(command, args...)
}

func (c redisConn) Flush() error {
	err := c.Conn.Flush()
	if err == nil {
		err = c.socket.flush()
	}
	if err != nil {
		c.Close() // or the pool would wait for replies to commands that were never sent
	}
	return err
}

// readBufferedConn reads a connection through a buffer.
type readBufferedConn struct {
	net.Conn
	reader *bufio.Reader
}

func (c readBufferedConn) Read(p []byte) (int, error) { return c.reader.Read(p) }
