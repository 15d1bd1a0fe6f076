// SPDX-License-Identifier: Apache-2.0

package client

import (
	"io"
	"net"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/host/wire/backupfmt"
	"github.com/nervix-go/nervix/test/kit/require"
)

// Any local process can connect to the socket, but only the one with the node's key gets the archive.
func TestArchiveSocketNeedsTheKey(t *testing.T) {
	s := offerSocket(t.Context(), nil)
	if s.offer == nil {
		t.Skip("this system has no abstract sockets")
	}
	connect := func(text string) net.Conn {
		conn, err := net.Dial("unix", s.offer.Address())
		if err == nil {
			t.Cleanup(func() { _ = conn.Close() })
			_, err = io.WriteString(conn, text)
		}
		require.NoError(t, err)
		return conn
	}
	connect("") // stays silent
	wrong := connect(strings.Repeat("?", len(s.offer.NodeKey)))
	chosen := make(chan io.ReadWriteCloser, 1)
	go func() {
		carrier, _ := s.carrier(backupfmt.Reply{Socket: true}, nil)
		chosen <- carrier
	}()
	if n, _ := wrong.Read(make([]byte, 1)); n > 0 {
		t.Fatal("a connection with a wrong key got a response")
	}
	node := connect(s.offer.NodeKey + "archive")
	if carrier := <-chosen; carrier == nil || !backupfmt.ReadKey(carrier, "archive") {
		t.Error("the carrier is not the node's connection")
	}
	if !backupfmt.ReadKey(node, s.offer.ClientKey) {
		t.Error("the node did not get the client's key")
	}
}
