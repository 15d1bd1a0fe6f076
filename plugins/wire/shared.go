// SPDX-License-Identifier: Apache-2.0

package wire

import (
	"encoding/binary"
	"errors"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"unsafe"

	"github.com/apache/arrow-go/v18/arrow/memory"
	"golang.org/x/sys/unix"
)

// A host and its connector process can share a memory file, which carries long bodies in place of
// the socket. The file has a page of control words and, for each direction, an area of equal slots.
// A sender claims a slot by setting its word, builds a body in it, and sends a frame with the body's
// offset. The receiver clears the word when it is done. If no slot is free or large enough, the body
// goes over the socket, so neither side ever waits for the other here.
//
// The connector can change any byte of the file at any time. The host therefore copies a body before
// it validates it, and never interprets what it has written itself. Seals keep the connector from
// shrinking the file, which would crash the host.

// SharedVariable is the environment variable that tells a connector process the descriptor number of
// the memory file.
const SharedVariable = "NERVIX_SHARED_FD"

// area is the part of the memory file that one side writes bodies to.
type area struct {
	firstWord, slots int // the control words of its slots
	start, slotBytes int
}

const (
	controlBytes = 4 << 10
	// mappedWord is set by a connector that has mapped the file. Older connectors never do.
	mappedWord = 0

	// A source's batch has about 256 KiB and a sink's attempt a few MiB. Only the pages that are
	// written take memory.
	sourceSlots, sourceSlotBytes = 16, 1 << 20
	sinkSlots, sinkSlotBytes     = 4, 8 << 20

	sinkStart   = controlBytes + sourceSlots*sourceSlotBytes
	sharedBytes = sinkStart + sinkSlots*sinkSlotBytes

	// leastShared is the size of the smallest block that takes a slot.
	leastShared = 32 << 10
)

var (
	sourceArea = area{firstWord: 16, slots: sourceSlots, start: controlBytes, slotBytes: sourceSlotBytes}
	sinkArea   = area{firstWord: 32, slots: sinkSlots, start: sinkStart, slotBytes: sinkSlotBytes}
)

// sharedEnd is a socket with one side's mapping of the memory file.
type sharedEnd struct {
	net.Conn
	mem     []byte
	host    bool
	out, in area

	// refs counts the open connection and the slots in use. The last release unmaps the file.
	refs   atomic.Int32
	closed sync.Once
}

// Share adds a new memory file to the host's end of a data socket. The returned connection is for New
// and owns c. The caller passes the file to the connector and closes it. After an error, c still
// works by itself.
func Share(c net.Conn) (net.Conn, *os.File, error) {
	fd, err := unix.MemfdCreate("nervix-data", unix.MFD_CLOEXEC|unix.MFD_ALLOW_SEALING)
	if err != nil {
		return nil, nil, os.NewSyscallError("memfd_create", err)
	}
	f := os.NewFile(uintptr(fd), "nervix-shared")
	if err = f.Truncate(sharedBytes); err == nil {
		_, err = unix.FcntlInt(f.Fd(), unix.F_ADD_SEALS, unix.F_SEAL_SHRINK|unix.F_SEAL_GROW|unix.F_SEAL_SEAL)
	}
	var s *sharedEnd
	if err == nil {
		s, err = mapShared(c, f, sinkArea, sourceArea)
	}
	if err != nil {
		return nil, nil, errors.Join(err, f.Close())
	}
	s.host = true
	return s, f, nil
}

// JoinShared is the connector's counterpart of Share. The caller closes f.
func JoinShared(c net.Conn, f *os.File) (net.Conn, error) {
	if info, err := f.Stat(); err != nil || info.Size() != sharedBytes {
		return nil, errors.Join(errors.New("the memory file has an unknown layout"), err)
	}
	s, err := mapShared(c, f, sourceArea, sinkArea)
	if err != nil {
		return nil, err
	}
	s.word(mappedWord).Store(1)
	return s, nil
}

func mapShared(c net.Conn, f *os.File, out, in area) (*sharedEnd, error) {
	mem, err := unix.Mmap(int(f.Fd()), 0, sharedBytes, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_SHARED)
	if err != nil {
		return nil, os.NewSyscallError("mmap", err)
	}
	s := &sharedEnd{Conn: c, mem: mem, out: out, in: in}
	s.refs.Store(1)
	return s, nil
}

// Close implements net.Conn. Blocks and bodies stay valid until they are released.
func (s *sharedEnd) Close() error {
	s.closed.Do(s.release)
	return s.Conn.Close()
}

// retain keeps the file mapped until release. It reports false if the file is unmapped already.
func (s *sharedEnd) retain() bool {
	for {
		if n := s.refs.Load(); n == 0 || s.refs.CompareAndSwap(n, n+1) {
			return n > 0
		}
	}
}

func (s *sharedEnd) release() {
	if s.refs.Add(-1) == 0 {
		_ = unix.Munmap(s.mem)
	}
}

func (s *sharedEnd) word(i int) *atomic.Uint32 {
	return (*atomic.Uint32)(unsafe.Pointer(&s.mem[4*i]))
}

// slot is a part of the memory file that is in use. It holds a reference to the mapping.
type slot struct {
	end         *sharedEnd
	word, start int
}

// claim returns the first free slot, to touch as few pages as possible, and its memory. The memory is
// nil if the other side does not use the file, or if no slot can hold size bytes.
func (s *sharedEnd) claim(size int) (slot, []byte) {
	a := s.out
	if size < leastShared || size > a.slotBytes || !s.retain() {
		return slot{}, nil
	}
	for i := 0; i < a.slots && s.word(mappedWord).Load() == 1; i++ {
		if s.word(a.firstWord+i).CompareAndSwap(0, 1) {
			start := a.start + i*a.slotBytes
			return slot{s, a.firstWord + i, start}, s.mem[start : start+a.slotBytes : start+a.slotBytes]
		}
	}
	s.release()
	return slot{}, nil
}

// Free returns the slot to its sender. With Allocate and Reallocate, which are never called, it makes
// the slot the allocator of a received body.
func (s slot) Free([]byte) {
	s.end.word(s.word).Store(0)
	s.end.release()
}

// Allocate implements memory.Allocator.
func (slot) Allocate(n int) []byte { return bodies.Allocate(n) }

// Reallocate implements memory.Allocator.
func (slot) Reallocate(n int, b []byte) []byte { return bodies.Reallocate(n, b) }

// writeShared sends a frame whose body is size bytes at offset from of a slot. The receiver frees the
// slot.
func (c *Conn) writeShared(h Header, s slot, from, size int) error {
	defer s.end.release()
	var frame [HeaderBytes + 8]byte
	h.Length = uint32(size)
	h.put(frame[:])
	frame[sharedAt] = 1
	binary.LittleEndian.PutUint64(frame[HeaderBytes:], uint64(s.start+from))
	c.out.Lock()
	defer c.out.Unlock()
	_, err := c.c.Write(frame[:])
	return err
}

// readShared reads the offset that follows a header and returns the size bytes there.
func (c *Conn) readShared(size int) (*memory.Buffer, error) {
	var encoded [8]byte
	if err := c.in.full(encoded[:], true); err != nil {
		return nil, err
	}
	s, a := c.shared, c.shared.in
	offset := binary.LittleEndian.Uint64(encoded[:])
	within := offset - uint64(a.start) // an offset before the area wraps around and fails the first test
	i, from := within/uint64(a.slotBytes), int(within%uint64(a.slotBytes))
	if i >= uint64(a.slots) || size == 0 || size > a.slotBytes-from {
		return nil, violation("a shared body of %d bytes at offset %d, which is not within a slot", size, offset)
	}
	if !s.retain() {
		return nil, net.ErrClosed
	}
	used, body := slot{end: s, word: a.firstWord + int(i)}, s.mem[offset:][:size:size]
	if !s.host {
		return memory.NewBufferWithAllocator(body, used), nil
	}
	defer used.Free(nil)
	return joined([][]byte{body}), nil
}
