// SPDX-License-Identifier: Apache-2.0

package link

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/quic-go/quic-go"

	"github.com/nervix-go/nervix/test/kit/require"
)

func loopbackSocket(t *testing.T) net.PacketConn {
	socket, err := net.ListenPacket("udp", "127.0.0.1:0")
	require.NoError(t, err)
	t.Cleanup(func() { socket.Close() })
	return socket
}

// serveEcho starts a SeedService that returns each request, and counts them.
func serveEcho(t *testing.T, secret string) (address string, handled *atomic.Int32) {
	socket := loopbackSocket(t)
	handled = new(atomic.Int32)
	echo := func(_ context.Context, request []byte) []byte {
		handled.Add(1)
		return request
	}
	stop, err := ServeEmpty(socket, SeedService{Secret: []byte(secret), Handle: echo}, func(Search) {})
	require.NoError(t, err)
	t.Cleanup(stop)
	return socket.LocalAddr().String(), handled
}

func TestSeedNeedsTheSameSecret(t *testing.T) {
	for _, c := range []struct {
		server, client string
		want           error
	}{{"one", "one", nil}, {"one", "two", ErrWrongSecret}, {"", "", ErrWrongSecret}} {
		address, handled := serveEcho(t, c.server)
		response, err := AskSeed(t.Context(), address, []byte(c.client), []byte("hello"))
		accepted := c.want == nil
		if !errors.Is(err, c.want) || (handled.Load() == 1) != accepted || (string(response) == "hello") != accepted {
			t.Errorf("%+v: got %q, %v after %d requests", c, response, err, handled.Load())
		}
	}
}

func TestSeedProofIsBoundToConnectionAndDirection(t *testing.T) {
	// A server without the secret returns the client's own message.
	transport := &quic.Transport{Conn: loopbackSocket(t)}
	defer transport.Close()
	listener, err := listenAnonymously(transport, seedProtocol)
	require.NoError(t, err)
	var client sync.WaitGroup
	client.Go(func() {
		if _, err := AskSeed(t.Context(), listener.Addr().String(), []byte("one"), nil); !errors.Is(err, ErrWrongSecret) {
			t.Errorf("the client's own proof: got %v", err)
		}
	})
	conn, err := listener.Accept(t.Context())
	require.NoError(t, err)
	s, err := conn.AcceptStream(t.Context())
	require.NoError(t, err)
	message, err := io.ReadAll(s)
	require.NoError(t, err)
	_, err = s.Write(message)
	require.NoError(t, errors.Join(err, s.Close()))
	client.Wait()

	// It then sends that message to a real seed.
	address, handled := serveEcho(t, "one")
	config := &tls.Config{NextProtos: []string{seedProtocol}, InsecureSkipVerify: true}
	conn, err = quic.DialAddr(t.Context(), address, config, nil)
	require.NoError(t, err)
	defer conn.CloseWithError(departed, "")
	s, err = conn.OpenStream()
	require.NoError(t, err)
	_, err = s.Write(message)
	require.NoError(t, errors.Join(err, s.Close()))
	if response, _ := io.ReadAll(s); len(response) > 0 || handled.Load() > 0 {
		t.Error("the seed accepted the proof of another connection")
	}
}
