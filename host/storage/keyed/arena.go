// SPDX-License-Identifier: Apache-2.0

package keyed

import (
	"math"

	"github.com/nervix-go/nervix/internal/simd"
)

const (
	chunkBits  = 16
	chunkBytes = 1 << chunkBits
	// A record of more than largeBytes gets a chunk of its own.
	largeBytes = chunkBytes / 4
	// minChunkBytes is the size of the first chunks. They grow with the arena, because most states are small.
	minChunkBytes = 4 << 10
	// maxSpare bounds the empty buffers that are kept for reuse.
	maxSpare = 8
)

// ref locates a record: a chunk number, which is never 0, and an offset.
type ref uint64

func (r ref) chunk() uint32 { return uint32(r >> chunkBits) }
func (r ref) offset() int   { return int(r & (chunkBytes - 1)) }

type chunk struct {
	data []byte // nil if the chunk number is unused
	// Records below sealed have been committed. They change only through arena.kill and arena.rewrite.
	sealed int
	live   int // bytes of indexed records other than tombstones
	tombs  int // number of indexed tombstones
	// delta is the number of the newest delta that has a record of this chunk.
	delta uint64
	born  uint64 // orders chunks by age
	// due is the earliest cutoff for which Expire needs to read the chunk.
	due     int64
	holes   bool // a record above sealed is dead
	pending bool // such a record has flagPending
	open    bool // records are still being appended
	sparse  bool // listed in arena.sparse
	// unindexed means that the index does not have its records yet; see ascending.
	unindexed bool
}

// tail selects one of the chunks that records are appended to.
type tail int

const (
	tailChanged   tail = iota // records of the next delta
	tailTransient             // those that will probably be deleted soon; see tailFor
	tailAscending             // those of an ascending run
	tailPending               // pending tombstones of postponed commits, whose chunks cannot be withheld
	tailMoved                 // committed records that were moved out of sparse chunks
	tailMerged                // records that the Log can return, and that can be spilled at any time
	tails
)

// tailFor returns the tail for a changed entry. The large entries of shared branches are results and
// marks, which are soon deleted. Among other records they would leave holes that only copying can free.
func tailFor(key []byte, valueLen int) tail {
	const minTransientBytes = 256
	if valueLen >= minTransientBytes && idOf(key) == 0 {
		return tailTransient
	}
	return tailChanged
}

// arena holds the records. A chunk's buffer is reused only during a commit, so slices into records stay
// readable until then, whatever happens to their entries.
type arena struct {
	chunks []chunk
	tails  [tails]uint32
	dirty  []uint32 // the chunks with records of the next delta, in the order of their first one
	sparse []uint32 // chunks that are less than half live
	unused []uint32
	spare  [][]byte
	births uint64
	bytes  int64
	due    int64 // at most the least due of all chunks
	// allocated is the size of all chunks so far, including released ones.
	allocated int64
	// rewritten lists the records with flagRewritten, and rewrittenBytes is their size.
	rewritten      []ref
	rewrittenBytes int
	// walks may include closed ones.
	walks []*Walk
}

func (a *arena) record(r ref) []byte { return a.chunks[r.chunk()].data[r.offset():] }

func (a *arena) isDirty(r ref) bool { return r.offset() >= a.chunks[r.chunk()].sealed }

// rewrite adds a committed record to the next delta, so that its value may be changed in place.
func (a *arena) rewrite(r ref, size int) {
	if rec := a.record(r); rec[0]&flagRewritten == 0 {
		rec[0] |= flagRewritten
		a.rewritten = append(a.rewritten, r)
		a.rewrittenBytes += size
	}
}

// changed reports whether there are records for the next delta.
func (a *arena) changed() bool { return len(a.dirty) > 0 || len(a.rewritten) > 0 }

// add appends a record, and returns its value for the caller to fill.
func (a *arena) add(to tail, flags byte, key []byte, valueLen int) (ref, []byte) {
	size := recordSize(len(key), valueLen)
	n := a.tails[to]
	c := &a.chunks[n]
	if cap(c.data)-len(c.data) < size {
		n = a.newChunk(to, size)
		c = &a.chunks[n]
	}
	at := len(c.data)
	if at == c.sealed {
		a.dirty = append(a.dirty, n)
	}
	c.data = appendHead(c.data, flags, key, valueLen)[:at+size]
	switch {
	case flags&flagDead != 0:
		c.holes, c.pending = true, true
	case flags&flagDeleted != 0:
		c.tombs++
	default:
		c.live += size
	}
	c.due, a.due = math.MinInt64, math.MinInt64
	return ref(n)<<chunkBits | ref(at), c.data[at+size-valueLen : at+size : at+size]
}

func (a *arena) newChunk(to tail, size int) uint32 {
	a.births++
	c := chunk{born: a.births, open: size <= largeBytes}
	if to >= tailMoved {
		c.sealed = math.MaxInt
	}
	switch last := len(a.spare) - 1; {
	case !c.open:
		c.data = make([]byte, 0, size)
	case last >= 0:
		c.data, a.spare = a.spare[last], a.spare[:last]
	default:
		c.data = make([]byte, 0, min(max(int(a.bytes), 4*size, minChunkBytes), chunkBytes))
	}
	a.bytes += int64(cap(c.data))
	a.allocated += int64(cap(c.data))
	n := uint32(len(a.chunks))
	if last := len(a.unused) - 1; last >= 0 {
		n, a.unused = a.unused[last], a.unused[:last]
		c.sparse = a.chunks[n].sparse
		a.chunks[n] = c
	} else {
		a.chunks = append(a.chunks, c)
	}
	if old := a.tails[to]; c.open {
		a.tails[to] = n
		if old != 0 {
			a.chunks[old].open = false
			a.noteIfSparse(old)
		}
	}
	return n
}

// kill marks an indexed record as dead.
func (a *arena) kill(r ref) {
	if len(a.walks) > 0 {
		a.displaceRecord(r)
	}
	c := &a.chunks[r.chunk()]
	rec := c.data[r.offset():]
	if rec[0] |= flagDead; rec[0]&flagDeleted != 0 {
		c.tombs--
	} else {
		_, _, size := splitRecord(rec)
		c.live -= size
	}
	c.holes = c.holes || r.offset() >= c.sealed
	a.noteIfSparse(r.chunk())
}

func (c *chunk) isSparse() bool { return !c.open && 2*c.live < len(c.data) }

func (a *arena) noteIfSparse(n uint32) {
	if c := &a.chunks[n]; !c.sparse && c.isSparse() {
		c.sparse = true
		a.sparse = append(a.sparse, n)
	}
}

// each calls visit for the indexed records of a chunk until it returns false. visit may add records.
func (a *arena) each(n uint32, visit func(r ref, flags byte, key, value []byte) bool) {
	data := a.chunks[n].data
	for at := 0; at < len(data); {
		key, value, size := splitRecord(data[at:])
		if data[at]&flagDead == 0 && !visit(ref(n)<<chunkBits|ref(at), data[at], key, value) {
			return
		}
		at += size
	}
}

// release frees a chunk that the index no longer refers to.
func (a *arena) release(n uint32, reuse bool) {
	a.displaceChunk(n)
	c := &a.chunks[n]
	a.bytes -= int64(cap(c.data))
	if reuse && cap(c.data) == chunkBytes && len(a.spare) < maxSpare {
		a.spare = append(a.spare, c.data[:0])
	}
	for i, t := range a.tails {
		if t == n {
			a.tails[i] = 0
		}
	}
	*c = chunk{sparse: c.sparse}
	a.unused = append(a.unused, n)
}

// seal commits the dirty records as the delta with the given number, which it returns if encode is set.
//
// The order of two records of one key matters only for a pending tombstone and a later record. A large
// record can overtake the tombstone, or be overtaken, so the tombstones of all chunks come first.
func (a *arena) seal(number uint64, encode bool) (delta []byte) {
	if encode {
		size := 1 + a.rewrittenBytes
		for _, n := range a.dirty {
			size += len(a.chunks[n].data) - a.chunks[n].sealed
		}
		delta = append(make([]byte, 0, size), deltaVersion)
		for _, pending := range [...]bool{true, false} {
			for _, n := range a.dirty {
				delta = a.chunks[n].appendChanges(delta, pending)
			}
		}
	}
	for _, n := range a.dirty {
		c := &a.chunks[n]
		c.sealed, c.delta = len(c.data), number
		c.holes, c.pending = false, false
		a.noteIfSparse(n)
	}
	a.dirty = a.dirty[:0]
	return a.sealRewritten(delta, number)
}

// sealRewritten commits the rewritten records, and appends them to delta unless that is nil. A dead one
// has been replaced by a dirty record. A live one is the only record of its key in this delta.
func (a *arena) sealRewritten(delta []byte, number uint64) []byte {
	const prefetchDistance = 8
	for i, r := range a.rewritten {
		if i+prefetchDistance < len(a.rewritten) {
			ahead := a.record(a.rewritten[i+prefetchDistance])
			simd.Prefetch(ahead[:min(len(ahead), cacheLine+1)])
		}
		rec := a.record(r)
		rec[0] &^= flagRewritten | flagFresh
		if rec[0]&flagDead == 0 && delta != nil {
			_, _, size := splitRecord(rec)
			delta = append(delta, rec[:size]...)
		}
		a.chunks[r.chunk()].delta = number
	}
	a.rewritten, a.rewrittenBytes = a.rewritten[:0], 0
	return delta
}

// appendChanges appends the chunk's pending tombstones, or else its other uncommitted records.
func (c *chunk) appendChanges(delta []byte, pending bool) []byte {
	rest := c.data[c.sealed:]
	if pending && !c.pending {
		return delta
	}
	if !c.holes {
		return append(delta, rest...)
	}
	for len(rest) > 0 {
		_, _, size := splitRecord(rest)
		if pending && rest[0]&flagPending != 0 || !pending && rest[0]&flagDead == 0 {
			delta = append(delta, rest[:size]...)
			delta[len(delta)-size] &= storedFlags
		}
		rest = rest[size:]
	}
	return delta
}
