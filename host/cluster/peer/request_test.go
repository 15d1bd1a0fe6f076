// SPDX-License-Identifier: Apache-2.0

package peer_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nervix-go/nervix/host/cluster/link/linktest"
	"github.com/nervix-go/nervix/host/cluster/peer"
	"github.com/nervix-go/nervix/host/cluster/peer/peertest"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
)

var ask = peer.Request[string, string]{Operation: peer.Operation{Name: "ask", Class: peer.Control}, MaxBytes: 1000, Timeout: 2 * time.Second}

// onBoth holds the network in memory and the real link to the same behaviour. call goes from n1 to n2, where answer serves it.
func onBoth(t *testing.T, answer func(context.Context, peer.Caller, string) (string, error), f func(t *testing.T, call func(string) (string, error))) {
	for name, connect := range map[string]func(*testing.T) (a, b peer.Network){
		"memory": func(t *testing.T) (a, b peer.Network) { m := peertest.New(t); return m.Start(1), m.Start(2) },
		"link": func(t *testing.T) (a, b peer.Network) {
			c := linktest.NewCluster(t, 1, 2)
			return c.Start(1), c.Start(2)
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				a, b := connect(t)
				ask.Serve(b, answer)
				f(t, func(q string) (string, error) { return ask.Call(t.Context(), a, 2, q) })
			})
		})
	}
}

// req: N-040 half: remote outcomes; no transport fails
// req: N-039 half: failures carry the codes of the catalogue, not four classes
func TestErrorsKeepTextAndCodes(t *testing.T) {
	inner := fault.New(fault.ResourceMissing, "open", ident.Ref{Domain: "d", Kind: ident.KindResource, Name: "r"}, "no files", errors.New("gone"))
	sent := map[string]error{
		"none": nil, "plain": errors.New("plain"), "fault": inner, "wrapped": fmt.Errorf("preparing: %w", inner),
		"chain": fault.New(fault.ControlUnavailable, "outer", ident.Ref{}, "", inner),
	}
	onBoth(t, func(_ context.Context, from peer.Caller, q string) (string, error) {
		return from.Node.String(), sent[q]
	}, func(t *testing.T, call func(string) (string, error)) {
		for name, want := range sent {
			from, err := call(name)
			if from != "n1" || fmt.Sprint(err) != fmt.Sprint(want) || fault.CodeOf(err) != fault.CodeOf(want) || fault.Has(err, inner.Code) != fault.Has(want, inner.Code) {
				t.Errorf("%s: %q, %v", name, from, err)
			}
		}
	})
}

// req: N-032 half: typed requests only
func TestSizes(t *testing.T) {
	onBoth(t, func(_ context.Context, _ peer.Caller, q string) (string, error) { return strings.Trim(q, " "), nil }, func(t *testing.T, call func(string) (string, error)) {
		for q, want := range map[string]fault.Code{
			strings.Repeat(" ", 998): "", strings.Repeat(" ", 999): fault.LinkTooLarge, strings.Repeat("a", 987): "", strings.Repeat("a", 988): fault.LinkTooLarge,
		} {
			if _, err := call(q); fault.CodeOf(err) != want {
				t.Errorf("%d times %q: %v", len(q), q[0], err)
			}
		}
	})
}

// req: N-028 half: a request's own timeout
func TestTheTimeoutEndsCallAndHandler(t *testing.T) {
	ended := make(chan struct{}, 1)
	onBoth(t, func(ctx context.Context, _ peer.Caller, _ string) (string, error) {
		<-ctx.Done()
		ended <- struct{}{}
		time.Sleep(time.Millisecond)
		return "", nil
	}, func(t *testing.T, call func(string) (string, error)) {
		began := time.Now()
		if _, err := call(""); fault.CodeOf(err) != fault.LinkBroken || time.Since(began) != ask.Timeout {
			t.Errorf("%v after %v", err, time.Since(began))
		}
		time.Sleep(time.Second)
		if len(ended) == 0 {
			t.Fatal("the handler goes on")
		}
		<-ended
	})
}

func FuzzAnswer(f *testing.F) {
	for _, seed := range []string{"", `{"answer":"a"}`, `{"answer":1}`, `{"failure":{"code":"x","cause":{"subject":{"Kind":99},"code":"y"}}}`, strings.Repeat("[", 2000)} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, answer string) {
		m := peertest.New(t)
		m.Start(2).Handle(ask.Operation, func(_ context.Context, _ peer.Caller, s peer.Stream) {
			io.ReadAll(s)
			io.WriteString(s, answer)
		})
		if _, err := ask.Call(t.Context(), m.Start(1), 2, ""); err != nil {
			_ = err.Error()
		} else if answer == "" || len(answer) > ask.MaxBytes {
			t.Errorf("%q was taken for an answer", answer)
		}
	})
}
