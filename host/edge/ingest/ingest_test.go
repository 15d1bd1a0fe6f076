// SPDX-License-Identifier: Apache-2.0

package ingest

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nervix-go/nervix/host/cluster/peer"
	"github.com/nervix-go/nervix/host/cluster/peer/peertest"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/registry"
	"github.com/nervix-go/nervix/test/kit/require"
)

// stateWithOwner returns a state whose running domain has an acknowledged endpoint at h/in.
func stateWithOwner(owner ident.Node) *registry.State {
	d := &registry.Domain{Name: "d", Status: registry.Running, Ownership: registry.Ownership{Node: owner}}
	endpoint := registry.Key{Kind: ident.KindEndpoint, Name: "e"}
	d.Define(&registry.Definition{Key: registry.Key{Kind: ident.KindVhost, Name: "v"}, Text: "CREATE VHOST v 'h'"})
	d.Define(&registry.Definition{Key: endpoint, Text: "CREATE ENDPOINT e ON v PATH '/in' TYPE HTTP"})
	d.Define(&registry.Definition{
		Key: registry.Key{Kind: ident.KindIngestor, Name: "i"}, Dependencies: []registry.Key{endpoint},
		Text: "CREATE INGESTOR i FROM ENDPOINT e MODE ACK SEQUENTIAL DECODE JSON TO r",
	})
	state := registry.NewState()
	state.Domains[d.Name] = d
	return state
}

// slowIngestors accept a request after an hour. They report the cancelled ones.
type slowIngestors struct{ cancelled chan string }

func (s slowIngestors) Deliver(ctx context.Context, _ *Route, r Request) Response {
	select {
	case <-time.After(time.Hour):
		return Response{Status: http.StatusOK}
	case <-ctx.Done():
		s.cancelled <- string(r.Body)
		return Unavailable("cancelled")
	}
}

func (slowIngestors) Retain([]*Route) {}

// testNode is a router behind a listener in memory.
type testNode struct {
	*Router
	slowIngestors
	conns chan net.Conn
}

func startNode(t *testing.T, self, owner ident.Node, network peer.Network) *testNode {
	state := stateWithOwner(owner)
	n := &testNode{slowIngestors: slowIngestors{make(chan string, 1)}, conns: make(chan net.Conn)}
	n.Router = Start(Config{
		Self: self, State: func() *registry.State { return state }, Watch: func(func(*registry.State)) func() { return func() {} },
		Network: network, Ingestors: n.slowIngestors, Log: slog.New(slog.DiscardHandler),
	})
	server := n.Serve(pipeListener(n.conns))
	t.Cleanup(func() {
		n.Close()
		server.Close(context.Background())
	})
	return n
}

type pipeListener chan net.Conn

func (l pipeListener) Accept() (net.Conn, error) {
	if conn, ok := <-l; ok {
		return conn, nil
	}
	return nil, net.ErrClosed
}

func (l pipeListener) Close() error { close(l); return nil }

func (pipeListener) Addr() net.Addr { return &net.TCPAddr{} }

// post begins a request that declares length bytes and sends body.
func (n *testNode) post(t *testing.T, length int, body string) net.Conn {
	ours, theirs := net.Pipe()
	t.Cleanup(func() { _ = ours.Close() })
	n.conns <- theirs
	fmt.Fprintf(ours, "POST /in HTTP/1.1\r\nHost: h\r\nContent-Length: %d\r\n\r\n%s", length, body)
	return ours
}

func wantResponse(t *testing.T, conn net.Conn, status int, text string) {
	t.Helper()
	response, err := http.ReadResponse(bufio.NewReader(conn), nil)
	require.NoError(t, err)
	if body, _ := io.ReadAll(response.Body); response.StatusCode != status || !strings.Contains(string(body), text) {
		t.Errorf("the response is %s %q, want %d with %q", response.Status, body, status, text)
	}
}

func TestTimeoutsApplyOnlyToTheBody(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := startNode(t, 1, 1, nil)
		wantResponse(t, n.post(t, 2, "{}"), 200, "")
		wantResponse(t, n.post(t, 0, ""), 200, "")
		wantResponse(t, n.post(t, 2, "{"), 408, "")

		trickle := func(bytes int) net.Conn {
			conn := n.post(t, bytes, "")
			go func() {
				for range bytes {
					time.Sleep(idleTimeout - time.Second)
					_, _ = io.WriteString(conn, " ")
				}
			}()
			return conn
		}
		wantResponse(t, trickle(10), 200, "")
		wantResponse(t, trickle(11), 408, "")
		time.Sleep(time.Hour) // lets the writer end
	})
}

func TestForwarding(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mesh := peertest.New(t)
		edge, owner := startNode(t, 1, 2, mesh.Start(1)), startNode(t, 2, 2, mesh.Start(2))
		wantResponse(t, edge.post(t, 2, "{}"), 200, "")
		wantResponse(t, edge.post(t, 0, ""), 200, "")

		// The owner learns that the sender has gone.
		conn := edge.post(t, 4, "gone")
		synctest.Wait()
		if _ = conn.Close(); <-owner.cancelled != "gone" {
			t.Error("the owner received another body")
		}

		// A node with an outdated owner gets a refusal instead of a second hop.
		wantResponse(t, startNode(t, 3, 1, mesh.Start(3)).post(t, 2, "{}"), 503, "moving")

		conn = edge.post(t, 2, "{}")
		synctest.Wait()
		mesh.Cut(2)
		wantResponse(t, conn, 503, "did not respond")
		wantResponse(t, edge.post(t, 2, "{}"), 503, "cannot be reached")
	})
}

func TestCloseRespondsToRequestsInFlight(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := startNode(t, 1, 1, nil)
		conn := n.post(t, 2, "{}")
		synctest.Wait()
		n.Close()
		wantResponse(t, conn, 503, "cancelled")
	})
}
