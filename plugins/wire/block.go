// SPDX-License-Identifier: Apache-2.0

package wire

import (
	"slices"

	"github.com/apache/arrow-go/v18/arrow/memory"
)

// Block is memory in which a sender builds the payloads of a body. It has room around them for the
// other parts, so that it can become the receiver's body without a copy. The zero value has no memory.
type Block struct {
	buf   []byte
	front int
	slot  slot // zero if buf is from the pool
}

// NewBlock returns a block of at least size bytes, with room for front bytes before them. The size must
// include the parts that follow the payloads. Too little room costs a copy and is not an error.
func NewBlock(front, size int) Block {
	front = aligned(front)
	buf := bodies.take(front + size)
	return Block{buf: buf[:cap(buf)], front: front}
}

// NewBlock is like the function NewBlock, but prefers the memory that c shares with the other side.
// The block must be released, or written to c.
func (c *Conn) NewBlock(front, size int) Block {
	if c.shared != nil {
		if s, buf := c.shared.claim(aligned(front) + size); buf != nil {
			return Block{buf, aligned(front), s}
		}
	}
	return NewBlock(front, size)
}

// aligned rounds up, so that bodies keep the alignment of their parts.
func aligned(n int) int { return (n + 63) &^ 63 }

// Bytes returns an empty slice to append the payloads to.
func (b Block) Bytes() []byte { return b.buf[b.front:b.front] }

// Release frees the block. Its bytes must not be used afterwards.
func (b Block) Release() {
	if b.slot.end != nil {
		b.slot.Free(nil)
	} else {
		bodies.Free(b.buf)
	}
}

// WriteBlock is Write for parts of which one was built in b. It takes ownership of b, even if it fails.
func (c *Conn) WriteBlock(h Header, b Block, parts ...[]byte) error {
	if c.local != nil || b.slot.end != nil {
		from, size, ok := b.complete(parts)
		if ok && c.local == nil {
			return c.writeShared(h, b.slot, from, size)
		}
		if ok {
			whole := memory.NewBufferWithAllocator(b.buf, &bodies)
			body := memory.SliceBuffer(whole, from, size)
			whole.Release()
			return c.local.send(h, body)
		}
	}
	defer b.Release()
	return c.Write(h, parts...)
}

// WriteShared is Write, but copies a long body to the shared memory if a slot is free. That saves one
// of the two copies that the socket makes.
func (c *Conn) WriteShared(h Header, parts ...[]byte) error {
	if c.shared != nil {
		size := sizeOf(parts)
		if s, buf := c.shared.claim(size); buf != nil {
			join(buf, parts)
			return c.writeShared(h, s, 0, size)
		}
	}
	return c.Write(h, parts...)
}

// complete copies the other parts around the one that is in the block, and returns the range of the
// body. ok is false if no part is in the block, or if the others do not fit.
func (b Block) complete(parts [][]byte) (from, size int, ok bool) {
	own := slices.IndexFunc(parts, func(p []byte) bool {
		return len(p) > 0 && b.front < len(b.buf) && &p[0] == &b.buf[b.front]
	})
	if own < 0 {
		return 0, 0, false
	}
	from, size = b.front-sizeOf(parts[:own]), sizeOf(parts)
	if from < 0 || from+size > len(b.buf) {
		return 0, 0, false
	}
	join(b.buf[from:], parts[:own])
	join(b.buf[b.front+len(parts[own]):], parts[own+1:])
	return from, size, true
}

// joined copies parts into one body; nil if they are empty.
func joined(parts [][]byte) *memory.Buffer {
	size := sizeOf(parts)
	if size == 0 {
		return nil
	}
	body := bodies.take(size)
	join(body, parts)
	return memory.NewBufferWithAllocator(body, &bodies)
}

func join(to []byte, parts [][]byte) {
	for _, p := range parts {
		to = to[copy(to, p):]
	}
}

func sizeOf(parts [][]byte) (size int) {
	for _, p := range parts {
		size += len(p)
	}
	return size
}
