// SPDX-License-Identifier: Apache-2.0

package postgres

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"slices"
	"sync"
	"testing"
	"time"
)

// rawSocketPair returns both ends of a TCP connection. The server's end makes raw calls.
func rawSocketPair(t *testing.T) (server, client net.Conn) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	client, err = net.Dial("tcp", listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = client.Close() })
	server, err = listener.Accept()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = server.Close() })
	return withRawCalls(server), client
}

func TestRawSocketEchoesUntilEOF(t *testing.T) {
	server, client := rawSocketPair(t)
	sent := make([]byte, 16<<20)
	_, _ = rand.NewChaCha8([32]byte{}).Read(sent)
	var group sync.WaitGroup
	defer group.Wait()
	group.Go(func() {
		_, _ = client.Write(sent)
		_ = client.(*net.TCPConn).CloseWrite()
	})
	group.Go(func() {
		defer server.Close()
		received, err := io.ReadAll(server)
		if err != nil {
			t.Error(err)
		}
		for part := range slices.Chunk(received, 10_007) {
			if _, err := server.Write(part); err != nil {
				t.Error(err)
				return
			}
		}
	})
	echoed, err := io.ReadAll(client)
	if err != nil || !bytes.Equal(echoed, sent) {
		t.Errorf("got %d of %d bytes back, or changed ones; error: %v", len(echoed), len(sent), err)
	}
}

func TestRawSocketKeepsDeadlines(t *testing.T) {
	server, client := rawSocketPair(t)
	_ = server.SetReadDeadline(deadline(time.Millisecond))
	if _, err := server.Read(make([]byte, 1)); !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Fatalf("a read without input returned %v", err)
	}

	// The client reads nothing, so a write blocks in the end. Its count must include a partial write.
	_ = server.SetWriteDeadline(deadline(100 * time.Millisecond))
	var written int64
	var err error
	for err == nil {
		var count int
		count, err = server.Write(make([]byte, 10_007))
		written += int64(count)
	}
	if !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Fatalf("a blocked write returned %v", err)
	}
	_ = server.Close()
	received, err := io.Copy(io.Discard, client)
	if err != nil || received != written {
		t.Errorf("received %d of %d bytes; error: %v", received, written, err)
	}
}
