// SPDX-License-Identifier: Apache-2.0

package link

import (
	"cmp"
	"encoding/binary"
	"net"

	"golang.org/x/net/ipv4"
	"golang.org/x/sys/unix"
)

// groBatch is the number of coalesced messages that one system call reads.
const groBatch = 4

// groConn receives with UDP generic receive offload. The kernel delivers consecutive packets from
// one sender as a single message, which saves a pass through the network stack for each. quic-go
// does not do this itself, but reads through ReadBatch if a socket has that method.
//
// Only one goroutine may read, and only through ReadBatch.
type groConn struct {
	*net.UDPConn
	batch    *ipv4.PacketConn // also works for IPv6
	messages [groBatch]ipv4.Message
	unread   []ipv4.Message
	// The offset of the next packet in unread[0], and the size of all its packets but the last.
	offset, segment int
}

// withGRO enables receive offload, or returns the socket unchanged if it does not support that.
func withGRO(socket net.PacketConn) net.PacketConn {
	udp, ok := socket.(*net.UDPConn)
	if !ok {
		return socket
	}
	raw, err := udp.SyscallConn()
	if err != nil {
		return socket
	}
	enable := func(fd uintptr) { err = unix.SetsockoptInt(int(fd), unix.IPPROTO_UDP, unix.UDP_GRO, 1) }
	if closed := raw.Control(enable); closed != nil || err != nil {
		return socket
	}
	c := &groConn{UDPConn: udp, batch: ipv4.NewPacketConn(udp)}
	for i := range c.messages {
		c.messages[i] = ipv4.Message{Buffers: [][]byte{make([]byte, 64<<10)}, OOB: make([]byte, 128)}
	}
	return c
}

// ReadBatch blocks until packets are available, and stores one in each of the first n messages.
func (c *groConn) ReadBatch(packets []ipv4.Message, flags int) (n int, _ error) {
	if len(c.unread) == 0 {
		received, err := c.batch.ReadBatch(c.messages[:], flags)
		if err != nil {
			return 0, err
		}
		c.unread = c.messages[:received]
	}
	for ; n < len(packets) && len(c.unread) > 0; n++ {
		m, p := &c.unread[0], &packets[n]
		if c.offset == 0 {
			c.segment = cmp.Or(segmentSize(m.OOB[:m.NN]), m.N)
		}
		end := min(c.offset+c.segment, m.N)
		p.N, p.NN, p.Addr = copy(p.Buffers[0], m.Buffers[0][c.offset:end]), copy(p.OOB, m.OOB[:m.NN]), m.Addr
		c.offset = end
		if end == m.N {
			c.unread, c.offset = c.unread[1:], 0
		}
	}
	return n, nil
}

// segmentSize returns the packet size from a message's control data, or 0 if it was not coalesced.
func segmentSize(control []byte) int {
	for len(control) >= unix.SizeofCmsghdr {
		header, body, rest, err := unix.ParseOneSocketControlMessage(control)
		if err != nil {
			break
		}
		if header.Level == unix.IPPROTO_UDP && header.Type == unix.UDP_GRO && len(body) >= 4 {
			return int(binary.NativeEndian.Uint32(body))
		}
		control = rest
	}
	return 0
}
