// SPDX-License-Identifier: Apache-2.0

package link_test

import (
	"context"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"

	"github.com/nervix-go/nervix/host/cluster/link"
	"github.com/nervix-go/nervix/host/cluster/link/linktest"
	"github.com/nervix-go/nervix/host/cluster/peer"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/operator/nodetest"
	"github.com/nervix-go/nervix/test/kit/require"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

var at = linktest.Address

// simulate runs on virtual time, with two nodes listed that are a millisecond apart.
func simulate(t *testing.T, f func(*testing.T, *linktest.Cluster)) {
	synctest.Test(t, func(t *testing.T) {
		c := linktest.NewCluster(t, 1, 2)
		c.Shape(at(1), at(2), linktest.Path{Delay: time.Millisecond})
		c.Shape(at(2), at(1), linktest.Path{Delay: time.Millisecond})
		f(t, c)
	})
}

type echoed struct {
	From peer.Caller
	Text string
}

func echo(class peer.Class) peer.Request[string, echoed] {
	return peer.Request[string, echoed]{Operation: peer.Operation{Name: "echo." + class.String(), Class: class}}
}

var allClasses = []peer.Class{peer.Control, peer.Relay, peer.Bulk}

func echoing(e *link.Endpoint) *link.Endpoint {
	for _, class := range allClasses {
		echo(class).Serve(e, func(_ context.Context, from peer.Caller, text string) (echoed, error) { return echoed{from, text}, nil })
	}
	return e
}

// reaches calls over every class, and gives whom the other side saw.
func reaches(t *testing.T, e *link.Endpoint, to ident.Node) (seen peer.Caller) {
	t.Helper()
	for _, class := range allClasses {
		got, err := echo(class).Call(t.Context(), e, to, "hello")
		if err != nil || got.Text != "hello" {
			t.Fatalf("%s to %s: %v, %v", class, to, got, err)
		}
		seen = got.From
	}
	return seen
}

// deaf serves an operation without reading. The channel gets a token for each handler whose context ended.
func deaf(e *link.Endpoint, op peer.Operation) chan struct{} {
	ended := make(chan struct{}, 1000)
	e.Handle(op, func(ctx context.Context, _ peer.Caller, _ peer.Stream) {
		<-ctx.Done()
		ended <- struct{}{}
	})
	return ended
}

func open(t testing.TB, e *link.Endpoint, to ident.Node, op peer.Operation) peer.Stream {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	defer time.AfterFunc(time.Minute, cancel).Stop() // keep-alives would let virtual time run for ever
	s, err := e.Open(ctx, to, op)
	require.NoError(t, err)
	return s
}

func fails(t *testing.T, err error, code fault.Code, text string) {
	t.Helper()
	if fault.CodeOf(err) != code || !strings.Contains(err.Error(), text) {
		t.Errorf("got %v, want %s with %q", err, code, text)
	}
}

// lasts measures virtual time.
func lasts(t *testing.T, least, most time.Duration, f func()) {
	t.Helper()
	began := time.Now()
	f()
	if took := time.Since(began); took < least || took > most {
		t.Errorf("took %v, want %v to %v", took, least, most)
	}
}

type journal struct{ nodetest.Logs }

func (j *journal) attach(cfg *link.Config) { cfg.Log = slog.New(slog.NewTextHandler(j, nil)) }
