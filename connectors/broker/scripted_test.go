// SPDX-License-Identifier: Apache-2.0

package broker

import (
	"bufio"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"net/url"
	"slices"
	"strings"
	"testing"

	amqp "github.com/rabbitmq/amqp091-go"
)

// scriptedLink returns a link to a server that runs a script on its first connection.
func scriptedLink(t *testing.T, p protocol, script func(net.Conn)) *link {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	done := make(chan struct{})
	go func() {
		defer close(done)
		if conn, err := listener.Accept(); err == nil {
			defer conn.Close()
			script(conn)
		}
	}()
	l, err := newLink(p, map[string]string{"addr": p.plain + "://" + listener.Addr().String()}, nil)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		l.close(func() {})
		listener.Close()
		<-done
	})
	return l
}

// Redis 6.2 has a null in place of a pending entry that was trimmed, and keeps that entry pending.
func TestRedis6ClaimsTrimmedEntry(t *testing.T) {
	bulk := func(s string) string { return fmt.Sprintf("$%d\r\n%s\r\n", len(s), s) }
	list := func(items ...string) string { return fmt.Sprintf("*%d\r\n%s", len(items), strings.Join(items, "")) }
	pending := func(id string) string { return list(bulk(id), bulk("nervix"), ":0\r\n", ":2\r\n") }
	entry := list(bulk("2-0"), list(bulk("payload"), bulk("two")))
	replies := map[string]string{
		"auth secret":                         "+OK\r\n", // the server lacks HELLO
		"select 3":                            "+OK\r\n",
		"ping":                                "-NOPERM no ping\r\n",
		"xautoclaim s g nervix 0 0-0 count 5": list(bulk("0-0"), list("$-1\r\n", entry)),
		"xpending s g 0-0 + 5":                list(pending("1-0"), pending("2-0")),
		"xrange s 1-0 1-0":                    list(),
		"xrange s 2-0 2-0":                    list(entry),
		"xack s g 1-0":                        ":1\r\n",
	}
	l := scriptedLink(t, redisProtocol, func(conn net.Conn) {
		for in := bufio.NewReader(conn); ; {
			var count, size int
			if _, err := fmt.Fscanf(in, "*%d\n", &count); err != nil {
				return
			}
			words := make([]string, count)
			for i := range words {
				fmt.Fscanf(in, "$%d\n", &size)
				word := make([]byte, size+2)
				io.ReadFull(in, word)
				words[i] = string(word[:size])
			}
			reply, known := replies[strings.Join(words, " ")]
			if !known {
				reply = "-ERR unknown command\r\n"
			}
			io.WriteString(conn, reply)
		}
	})
	c := &redisStreamConsumer{key: "s", group: "g"}
	l.urls[0].User = url.UserPassword("", "secret")
	l.urls[0].Path = "/3"
	if err := c.connect(l, 1); err != nil {
		t.Fatal(err)
	}
	defer c.close()
	got, err := c.autoClaim("0-0", 5)
	if err != nil || len(got.entries) != 1 || string(got.entries[0].payload) != "two" ||
		!slices.Equal(got.deleted, []string{"1-0"}) {
		t.Fatalf("got %+v, %v", got, err)
	}
}

// A sink confirms exactly the commands that got a reply before the connection failed.
func TestRedisPipelineKeepsEarlierReplies(t *testing.T) {
	const ping = "*1\r\n$4\r\nping\r\n"
	l := scriptedLink(t, redisProtocol, func(conn net.Conn) {
		io.ReadFull(conn, make([]byte, len(ping)))
		io.WriteString(conn, "+PONG\r\n")
		io.ReadFull(conn, make([]byte, 4*len(ping)))
		io.WriteString(conn, "-OOM full\r\n+PONG\r\n")
	})
	var c redisClient
	if err := c.connect(l, 1); err != nil {
		t.Fatal(err)
	}
	defer c.close()
	got := c.pipeline(slices.Repeat([][]any{{"ping"}}, 4)...)
	if !isRedisError(got[0].err, "OOM") || !slices.Equal(got[1:], []redisReply{{"PONG", nil}, {nil, io.EOF}, {nil, io.EOF}}) {
		t.Fatalf("got %v", got)
	}
}

func TestFailureOmitsTheLocalPort(t *testing.T) {
	l := scriptedLink(t, redisProtocol, func(conn net.Conn) {
		conn.Read(make([]byte, 1))
		conn.(*net.TCPConn).SetLinger(0)
	})
	var c redisClient
	defer c.close()
	err := l.within(t.Context(), responseTimeout, func() error { return c.connect(l, 1) })
	if want := l.name + ": read: connection reset by peer"; err == nil || err.Error() != want {
		t.Fatalf("got %v, want %s", err, want)
	}
}

// Some versions of RabbitMQ refuse a passive declaration to a user who may only read.
func TestRefusedLagQueryKeepsTheConnection(t *testing.T) {
	const (
		startOK, open, closeConnection     = 10<<16 | 11, 10<<16 | 40, 10<<16 | 50
		openChannel, closeChannel, declare = 20<<16 | 10, 20<<16 | 40, 50<<16 | 10
	)
	p := protocol{name: "RabbitMQ", plain: "amqp"}
	l := scriptedLink(t, p, func(conn net.Conn) {
		send := func(channel uint16, method uint32, arguments string) {
			frame := binary.BigEndian.AppendUint16([]byte{1}, channel)
			frame = binary.BigEndian.AppendUint32(frame, uint32(4+len(arguments)))
			frame = binary.BigEndian.AppendUint32(frame, method)
			conn.Write(append(frame, arguments+"\xce"...))
		}
		io.ReadFull(conn, make([]byte, 8))
		send(0, startOK-1, "\x00\x09\x00\x00\x00\x00\x00\x00\x00\x05PLAIN\x00\x00\x00\x05en_US")
		for header := make([]byte, 7); ; {
			if _, err := io.ReadFull(conn, header); err != nil {
				return
			}
			channel := binary.BigEndian.Uint16(header[1:])
			body := make([]byte, binary.BigEndian.Uint32(header[3:])+1)
			if _, err := io.ReadFull(conn, body); err != nil || header[0] != 1 {
				continue
			}
			switch method := binary.BigEndian.Uint32(body); method {
			case startOK:
				send(0, 10<<16|30, "\x00\x10\x00\x02\x00\x00\x00\x00") // tune
			case open:
				send(0, method+1, "\x00")
			case openChannel:
				send(channel, method+1, "\x00\x00\x00\x00")
			case closeChannel, closeConnection:
				send(channel, method+1, "")
			case declare:
				code := string(binary.BigEndian.AppendUint16(nil, amqp.AccessRefused))
				send(channel, closeChannel, code+"\x07refused\x00\x32\x00\x0a")
			}
		}
	})
	c := &rabbitConsumer{source: new(source)}
	if err := c.connect(l, "q"); err != nil {
		t.Fatal(err)
	}
	defer c.close()
	for range 3 {
		if waiting, err := c.waiting(); waiting != -1 || err != nil || c.channel.IsClosed() {
			t.Fatalf("got %d, %v; the channel is closed: %v", waiting, err, c.channel.IsClosed())
		}
	}
}
