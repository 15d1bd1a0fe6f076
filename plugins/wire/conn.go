// SPDX-License-Identifier: Apache-2.0

package wire

import (
	"errors"
	"fmt"
	"io"
	"net"
	"sync"

	"github.com/apache/arrow-go/v18/arrow/memory"
)

// ErrViolation marks what the other side must never send. The connection is of no further use.
var ErrViolation = errors.New("data protocol violated")

func violation(format string, args ...any) error {
	return fmt.Errorf("%w: %s", ErrViolation, fmt.Sprintf(format, args...))
}

// DefaultMaxBody is the largest body a side accepts unless configured otherwise. The longest payload (32 MiB) fits with its columns.
const DefaultMaxBody = 64 << 20

// Conn frames one stream connection. Write is safe for concurrent use; Read belongs to one goroutine.
type Conn struct {
	c       net.Conn
	maxBody int
	in      *reader
	local   *pipeEnd   // nil unless c is from Pipe
	shared  *sharedEnd // nil unless the connection is from Share or JoinShared

	out struct {
		sync.Mutex
		head  [HeaderBytes]byte
		parts net.Buffers
	}
}

// New wraps c and takes it over. maxBody bounds what Read accepts.
func New(c net.Conn, maxBody int) *Conn {
	shared, ok := c.(*sharedEnd)
	if ok {
		c = shared.Conn // vectored I/O needs the socket itself
	}
	conn := &Conn{c: c, maxBody: maxBody, in: newReader(c), shared: shared}
	conn.local, _ = c.(*pipeEnd)
	return conn
}

// Close ends the connection; blocked calls of Read and Write return with an error.
func (c *Conn) Close() error {
	if c.shared != nil {
		return c.shared.Close()
	}
	return c.c.Close()
}

// Write sends one frame; h.Length is filled in. Frames of concurrent writers do not mix.
func (c *Conn) Write(h Header, parts ...[]byte) error {
	if c.local != nil {
		return c.local.send(h, joined(parts))
	}
	h.Length = uint32(sizeOf(parts))
	c.out.Lock()
	defer c.out.Unlock()
	h.put(c.out.head[:])
	bufs := append(c.out.parts[:0], c.out.head[:])
	bufs = append(bufs, parts...)
	c.out.parts = bufs // WriteTo moves its receiver along; keep the backing array
	_, err := bufs.WriteTo(c.c)
	clear(c.out.parts)
	return err
}

// Read takes the next frame. accept sees the header before the body is allocated or read and may refuse it; its error is returned.
// The body is nil when it is empty; otherwise the caller owns one reference.
func (c *Conn) Read(accept func(Header) error) (Header, *memory.Buffer, error) {
	if c.local != nil {
		return c.readLocal(accept)
	}
	head, err := c.in.header()
	if err != nil {
		return Header{}, nil, err
	}
	h, ok := parseHeader(head)
	shared := head[sharedAt] == 1
	if !ok || shared && c.shared == nil {
		return Header{}, nil, violation("a frame of kind %d with reserved bytes %d %d", head[4], head[6], head[7])
	}
	if err := c.judge(h, accept); err != nil {
		return h, nil, err
	}
	if shared {
		body, err := c.readShared(int(h.Length))
		return h, body, err
	}
	if h.Length == 0 {
		return h, nil, nil
	}
	body, err := c.body(int(h.Length))
	if err != nil {
		return h, nil, err
	}
	return h, memory.NewBufferWithAllocator(body, &bodies), nil
}

func (c *Conn) judge(h Header, accept func(Header) error) error {
	if int64(h.Length) > int64(c.maxBody) {
		return violation("a frame of %d bytes, the limit is %d", h.Length, c.maxBody)
	}
	return accept(h)
}

const (
	// trustedBytes is how much fresh memory a header alone can claim.
	trustedBytes = 1 << 20
	// growth is how many times the bytes that have arrived a body may take.
	growth = 8
)

// body reads n bytes. Unless the pool has a block for it, a long body grows as its bytes arrive.
func (c *Conn) body(n int) ([]byte, error) {
	b := bodies.recycled(n)
	if b == nil {
		b = bodies.take(min(n, trustedBytes))
	}
	for at := 0; ; {
		if err := c.in.full(b[at:], len(b) == n); err != nil {
			bodies.Free(b)
			return nil, err
		}
		if len(b) == n {
			return b, nil
		}
		grown := bodies.take(min(n, growth*len(b)))
		at = copy(grown, b)
		bodies.Free(b)
		b = grown
	}
}

// IsEnd says whether err is the orderly or forced end of the connection rather than a violation.
func IsEnd(err error) bool {
	return errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, net.ErrClosed) || !errors.Is(err, ErrViolation)
}
