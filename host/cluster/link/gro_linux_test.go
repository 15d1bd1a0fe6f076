// SPDX-License-Identifier: Apache-2.0

package link

import (
	"net"
	"slices"
	"strings"
	"testing"

	"golang.org/x/net/ipv4"
	"golang.org/x/sys/unix"

	"github.com/nervix-go/nervix/test/kit/require"
)

func TestCoalescedPacketsAreSplit(t *testing.T) {
	socket, err := net.ListenPacket("udp", "127.0.0.1:0")
	require.NoError(t, err)
	defer socket.Close()
	c, ok := withGRO(socket).(*groConn)
	if !ok {
		t.Skip("the kernel has no UDP receive offload")
	}
	raw, _ := c.SyscallConn()
	_ = raw.Control(func(fd uintptr) { err = unix.SetsockoptInt(int(fd), unix.IPPROTO_UDP, unix.UDP_SEGMENT, 3) })
	if err != nil {
		t.Skip("the kernel has no UDP segmentation offload:", err)
	}
	for _, sent := range []string{"aaabbbcccdddee", "f", "", "ggghhh", "ii", "."} {
		if _, err := c.WriteTo([]byte(sent), c.LocalAddr()); err != nil {
			t.Fatal(err)
		}
	}
	packets := make([]ipv4.Message, 2)
	for i := range packets {
		packets[i] = ipv4.Message{Buffers: [][]byte{make([]byte, 64)}, OOB: make([]byte, 128)}
	}
	var got []string
	for !slices.Contains(got, ".") {
		n, err := c.ReadBatch(packets, 0)
		require.NoError(t, err)
		for _, p := range packets[:n] {
			got = append(got, string(p.Buffers[0][:p.N]))
			if p.Addr.String() != c.LocalAddr().String() {
				t.Errorf("a packet came from %s", p.Addr)
			}
		}
	}
	if want := "aaa,bbb,ccc,ddd,ee,f,,ggg,hhh,ii,."; strings.Join(got, ",") != want {
		t.Errorf("got %q, want %s", got, want)
	}
}
