// SPDX-License-Identifier: Apache-2.0

package wire

import (
	"slices"

	"github.com/apache/arrow-go/v18/arrow/memory"
)

// Block is pooled memory in which a sender builds the longest part of a body, its payloads. It has room around them for the other parts, so
// that over a Pipe it becomes the receiver's body. The zero value has no memory.
type Block struct {
	buf   []byte
	front int
}

// NewBlock lends at least size bytes, with room for front bytes before them. The size has to include the parts that will follow the payloads.
// Too little room costs a copy and is no error.
func NewBlock(front, size int) Block {
	front = (front + 63) &^ 63 // bodies keep the alignment of their parts
	buf := bodies.take(front + size)
	return Block{buf[:cap(buf)], front}
}

// Bytes is empty and has the room of the block as its capacity: the payloads are appended to it.
func (b Block) Bytes() []byte { return b.buf[b.front:b.front] }

// Release gives the memory back; nothing of it may be used afterwards.
func (b Block) Release() { bodies.Free(b.buf) }

// WriteBlock is Write for parts of which one was built in b. It takes b over, also when it fails.
func (c *Conn) WriteBlock(h Header, b Block, parts ...[]byte) error {
	if c.local != nil {
		if body := b.complete(parts); body != nil {
			return c.local.send(h, body)
		}
	}
	defer b.Release()
	return c.Write(h, parts...)
}

// complete copies the other parts around the one that lies in the block; nil if there is none, or no room.
func (b Block) complete(parts [][]byte) *memory.Buffer {
	own := slices.IndexFunc(parts, func(p []byte) bool { return len(p) > 0 && b.front < len(b.buf) && &p[0] == &b.buf[b.front] })
	if own < 0 {
		return nil
	}
	from, size := b.front-sizeOf(parts[:own]), sizeOf(parts)
	if from < 0 || from+size > len(b.buf) {
		return nil
	}
	join(b.buf[from:], parts[:own])
	join(b.buf[b.front+len(parts[own]):], parts[own+1:])
	whole := memory.NewBufferWithAllocator(b.buf, &bodies)
	defer whole.Release()
	return memory.SliceBuffer(whole, from, size)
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
