// SPDX-License-Identifier: Apache-2.0

package link

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"net"
	"sync/atomic"

	"github.com/quic-go/quic-go"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/kernel/ident"
)

// A node dials a missing peer at least once in betweenDials, but only when its connections to the former process have timed out.
const betweenDials = refusedPause + refusedPause/4

// Search is a cluster that looks for a member. Nothing of it is proven: who hears it has no authority to judge by.
type Search struct {
	For  ident.Node
	From net.Addr
}

// Sought listens whether some node expects a member at socket; nil when none does. That takes about a second if no packet comes at all.
// socket stays open.
func Sought(ctx context.Context, socket net.PacketConn) (*Search, error) {
	watched := &watchedSocket{PacketConn: socket}
	transport := &quic.Transport{Conn: watched}
	defer transport.Close()
	listener, err := listenAnonymously(transport, linkProtocol)
	if err != nil {
		return nil, err
	}
	listening, cancel := osclock.WithTimeout(ctx, 2*idleTimeout+betweenDials)
	defer cancel()
	defer osclock.AfterFunc(betweenDials, func() {
		if !watched.called.Load() {
			cancel()
		}
	}).Stop()
	for {
		conn, err := listener.Accept(listening)
		if err != nil {
			return nil, ctx.Err()
		}
		if node := soughtBy(listening, conn); node != 0 {
			return &Search{node, conn.RemoteAddr()}, nil
		}
	}
}

// listenAnonymously accepts connections with a self-signed certificate that names no node.
func listenAnonymously(transport *quic.Transport, protocols ...string) (*quic.Listener, error) {
	public, key, _ := ed25519.GenerateKey(nil)
	der, err := x509.CreateCertificate(rand.Reader, &x509.Certificate{}, &x509.Certificate{}, public, key)
	if err != nil {
		return nil, err
	}
	config := quicConfig()
	config.MaxIncomingStreams = 1
	return transport.Listen(&tls.Config{
		MinVersion: tls.VersionTLS13, NextProtos: protocols,
		Certificates: []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: key}},
	}, config)
}

func soughtBy(ctx context.Context, conn *quic.Conn) ident.Node {
	hangUp := func() { _ = conn.CloseWithError(departed, "") }
	defer hangUp()
	defer context.AfterFunc(ctx, hangUp)()
	s, err := conn.AcceptStream(ctx)
	if err != nil {
		return 0
	}
	g, _ := readGreeting(s)
	return ident.Node(g.Seeks)
}

type watchedSocket struct {
	net.PacketConn
	called atomic.Bool
}

func (s *watchedSocket) ReadFrom(b []byte) (int, net.Addr, error) {
	defer s.called.Store(true)
	return s.PacketConn.ReadFrom(b)
}

// Without these quic-go warns on standard error; a greeting needs no larger buffers.
func (*watchedSocket) SetReadBuffer(int) error  { return nil }
func (*watchedSocket) SetWriteBuffer(int) error { return nil }
