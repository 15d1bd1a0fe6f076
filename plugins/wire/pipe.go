// SPDX-License-Identifier: Apache-2.0

package wire

import (
	"io"
	"net"
	"sync"

	"github.com/apache/arrow-go/v18/arrow/memory"
)

// Pipe makes a connection within one process. Both ends are for New; a frame then changes its owner and is not copied. Write waits until the
// other side reads, and closing either end closes both.
func Pipe() (net.Conn, net.Conn) {
	a, b := net.Pipe()
	forth, back, closed := make(chan handed), make(chan handed), make(chan struct{})
	shut := sync.OnceFunc(func() { close(closed) })
	return &pipeEnd{Conn: a, in: back, out: forth, closed: closed, shut: shut}, &pipeEnd{Conn: b, in: forth, out: back, closed: closed, shut: shut}
}

// pipeEnd is a net.Conn so that it can stand wherever a socket does; frames go through its channels.
type pipeEnd struct {
	net.Conn
	in, out chan handed
	closed  chan struct{}
	shut    func()
}

// handed is a frame on its way; body is nil when it is empty.
type handed struct {
	h    Header
	body *memory.Buffer
}

func (f handed) release() {
	if f.body != nil {
		f.body.Release()
	}
}

// Close implements net.Conn.
func (p *pipeEnd) Close() error {
	p.shut()
	return p.Conn.Close()
}

// send takes the body over.
func (p *pipeEnd) send(h Header, body *memory.Buffer) error {
	h.Length = 0
	if body != nil {
		h.Length = uint32(body.Len())
	}
	f := handed{h, body}
	select {
	case <-p.closed: // first: nothing that is written after Close arrives
	default:
		select {
		case p.out <- f:
			return nil
		case <-p.closed:
		}
	}
	f.release()
	return io.ErrClosedPipe
}

func (c *Conn) readLocal(accept func(Header) error) (Header, *memory.Buffer, error) {
	select {
	case f := <-c.local.in:
		if err := c.judge(f.h, accept); err != nil {
			f.release()
			return f.h, nil, err
		}
		return f.h, f.body, nil
	case <-c.local.closed:
		return Header{}, nil, io.EOF
	}
}
