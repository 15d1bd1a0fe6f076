// SPDX-License-Identifier: Apache-2.0

package client

import (
	"context"
	"crypto/rand"
	"io"
	"net"
	"runtime"

	"github.com/nervix-go/nervix/host/wire/backupfmt"
)

// archiveSocket is the client's end of a backupfmt.Socket, for one attempt at a transfer.
type archiveSocket struct {
	ctx      context.Context // closes the listener and its connections when it ends
	guard    Guard
	offer    *backupfmt.Socket
	listener net.Listener
}

// offerSocket listens until ctx ends. The offer is nil if this system has no abstract sockets.
func offerSocket(ctx context.Context, guard Guard) archiveSocket {
	if runtime.GOOS != "linux" {
		return archiveSocket{}
	}
	offer := &backupfmt.Socket{Name: rand.Text(), NodeKey: rand.Text(), ClientKey: rand.Text()}
	listener, err := net.Listen("unix", offer.Address())
	if err != nil {
		return archiveSocket{}
	}
	guard.after(ctx, func() { _ = listener.Close() })
	return archiveSocket{ctx, guard, offer, listener}
}

// carrier returns what carries the archive that follows a reply: the node's connection to the socket,
// or else the stream.
func (s archiveSocket) carrier(r backupfmt.Reply, stream io.ReadWriteCloser) (io.ReadWriteCloser, *Error) {
	if !r.Socket {
		return stream, nil
	}
	if s.offer == nil {
		return nil, failure(ErrProtocol, "the node chose a socket that was not offered", nil)
	}
	// The node has connected and sent its key. Connections of other processes may be ahead of it and
	// stay silent, so each is checked concurrently.
	found := make(chan net.Conn, 1)
	for {
		conn, err := s.listener.Accept()
		if err != nil {
			select {
			case conn := <-found:
				return conn, nil
			default:
				return nil, interrupted(err)
			}
		}
		s.guard.after(s.ctx, func() { _ = conn.Close() })
		go s.guard.run(func() {
			if !backupfmt.ReadKey(conn, s.offer.NodeKey) {
				_ = conn.Close()
				return
			}
			_, _ = io.WriteString(conn, s.offer.ClientKey) // the transfer reports a broken connection
			select {
			case found <- conn:
			default:
			}
			_ = s.listener.Close()
		})
	}
}
