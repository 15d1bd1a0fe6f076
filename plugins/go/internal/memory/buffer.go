// SPDX-License-Identifier: Apache-2.0

// Package memory has the reference-counted buffer of the Arrow package of the same name, as far as the SDK
// uses it.
package memory

import "sync/atomic"

// Allocator owns the bytes of a Buffer.
type Allocator interface {
	// Free takes back bytes that are no longer used.
	Free(b []byte)
}

// Buffer is a range of bytes that returns to its allocator once it and all slices of it are released.
// Any goroutine may release it.
type Buffer struct {
	bytes []byte
	whole *allocation
}

type allocation struct {
	bytes     []byte
	allocator Allocator
	buffers   atomic.Int32 // those that are not released
}

// NewBufferWithAllocator takes ownership of b.
func NewBufferWithAllocator(b []byte, allocator Allocator) *Buffer {
	whole := &allocation{bytes: b, allocator: allocator}
	whole.buffers.Store(1)
	return &Buffer{b, whole}
}

// SliceBuffer returns a part of b, which must be released too.
func SliceBuffer(b *Buffer, offset, length int) *Buffer {
	b.whole.buffers.Add(1)
	return &Buffer{b.bytes[offset : offset+length], b.whole}
}

// Bytes returns the contents, which are valid until Release.
func (b *Buffer) Bytes() []byte { return b.bytes }

// Len returns the number of bytes.
func (b *Buffer) Len() int { return len(b.bytes) }

// Release must be called exactly once.
func (b *Buffer) Release() {
	if b.whole.buffers.Add(-1) == 0 {
		b.whole.allocator.Free(b.whole.bytes)
	}
}
