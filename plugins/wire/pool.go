// SPDX-License-Identifier: Apache-2.0

package wire

import (
	"math/bits"
	"sync"
	"unsafe"

	"github.com/apache/arrow-go/v18/arrow/memory"
)

// Size classes of pooled bodies are powers of two.
const (
	smallestClass = 12 // 4 KiB
	largestClass  = 25 // 32 MiB, which holds the largest attempt of several payloads; larger bodies are left to the collector
)

// pool keeps bodies for reuse until the collector finds them idle. It is safe for concurrent use: buffers come home from wherever their
// batch was released.
type pool struct {
	free [largestClass - smallestClass + 1]sync.Pool
}

// bodies serves all connections of the process.
var bodies pool

func class(n int) int {
	return max(bits.Len(uint(max(n, 1)-1)), smallestClass) - smallestClass
}

// recycled lends n bytes that were in use before; nil if there are none.
func (p *pool) recycled(n int) []byte {
	if c := class(n); c < len(p.free) {
		if first, ok := p.free[c].Get().(*byte); ok {
			return unsafe.Slice(first, 1<<(c+smallestClass))[:n]
		}
	}
	return nil
}

// take lends n bytes, which are not cleared.
func (p *pool) take(n int) []byte {
	if b := p.recycled(n); b != nil {
		return b
	}
	if n > 1<<largestClass {
		return make([]byte, n)
	}
	return make([]byte, n, 1<<(class(n)+smallestClass))
}

// Free brings a body home; it makes the pool the allocator of memory.Buffer.
func (p *pool) Free(b []byte) {
	if n := cap(b); n >= 1<<smallestClass && n <= 1<<largestClass && n&(n-1) == 0 {
		p.free[class(n)].Put(unsafe.SliceData(b))
	}
}

// Allocate and Reallocate complete memory.Allocator; bodies are never resized.
func (p *pool) Allocate(n int) []byte { return make([]byte, n) }

// Reallocate copies.
func (p *pool) Reallocate(n int, b []byte) []byte {
	out := make([]byte, n)
	copy(out, b)
	return out
}

var _ memory.Allocator = (*pool)(nil)
