// SPDX-License-Identifier: Apache-2.0

//go:build !race

package postgres

import (
	"io"
	"net"
	"os"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// maxRawBytes is the most that one raw system call copies. The Go scheduler cannot preempt such a call.
const maxRawBytes = 32 << 10

// A rawSocket reads and writes without telling the Go scheduler that a system call might block. These calls never
// do: the socket is non-blocking, and the network poller waits for it.
//
// An ordinary system call in an idle process wakes the runtime's monitor thread. For a client that sends one
// short statement at a time, that happens with every statement, and takes a tenth of its CPU time.
//
// Deadlines work as for the embedded connection. Only one Read and one Write may run at a time. The race
// detector learns from ordinary calls that a write precedes the read of its data, so its builds keep those.
type rawSocket struct {
	net.Conn
	raw         syscall.RawConn
	read, write rawCall
}

// A rawCall has the arguments and results of a system call. It is reused, so that a call allocates nothing.
type rawCall struct {
	number uintptr
	data   []byte
	count  int
	errno  syscall.Errno
	// callback is the method attempt, bound once.
	callback func(fd uintptr) bool
}

// withRawCalls returns a rawSocket for a TCP connection, and any other connection unchanged.
func withRawCalls(socket net.Conn) net.Conn {
	tcp, ok := socket.(*net.TCPConn)
	if !ok {
		return socket
	}
	raw, err := tcp.SyscallConn()
	if err != nil {
		return socket
	}
	s := &rawSocket{Conn: socket, raw: raw}
	s.read = rawCall{number: unix.SYS_READ, callback: s.read.attempt}
	s.write = rawCall{number: unix.SYS_WRITE, callback: s.write.attempt}
	return s
}

// attempt makes the call. It returns false if the socket is not ready.
func (c *rawCall) attempt(fd uintptr) bool {
	for {
		count, _, errno := unix.RawSyscall(c.number, fd, uintptr(unsafe.Pointer(&c.data[0])), uintptr(len(c.data)))
		c.count, c.errno = int(count), errno
		if errno != unix.EINTR {
			return errno != unix.EAGAIN
		}
	}
}

// run transfers some of data, which must not be empty. poll repeats the call whenever the socket becomes ready.
func (c *rawCall) run(name string, poll func(func(uintptr) bool) error, data []byte) (int, error) {
	c.data = data
	err := poll(c.callback)
	c.data = nil
	switch {
	case err != nil:
		return 0, err
	case c.errno != 0:
		return 0, os.NewSyscallError(name, c.errno)
	}
	return c.count, nil
}

// Read implements net.Conn.
func (s *rawSocket) Read(data []byte) (int, error) {
	if len(data) == 0 {
		return 0, nil
	}
	count, err := s.read.run("read", s.raw.Read, data[:min(len(data), maxRawBytes)])
	if count == 0 && err == nil {
		return 0, io.EOF
	}
	return count, err
}

// Write implements net.Conn.
func (s *rawSocket) Write(data []byte) (written int, _ error) {
	if len(data) > maxRawBytes {
		return s.Conn.Write(data)
	}
	for written < len(data) {
		count, err := s.write.run("write", s.raw.Write, data[written:])
		if err != nil {
			return written, err
		}
		written += count
	}
	return written, nil
}
