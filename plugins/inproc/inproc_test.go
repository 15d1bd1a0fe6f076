// SPDX-License-Identifier: Apache-2.0

package inproc_test

import (
	"context"
	"fmt"
	"io"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/nervix-go/nervix/host/operator/connector"
	"github.com/nervix-go/nervix/plugins/conformance"
	"github.com/nervix-go/nervix/plugins/descriptor"
	"github.com/nervix-go/nervix/plugins/inproc"
	"github.com/nervix-go/nervix/plugins/sdk"
	"github.com/nervix-go/nervix/plugins/supervise"
	"github.com/nervix-go/nervix/test/kit/require"
)

// hooks hears of each call of a source of one row and of a sink that takes everything.
type hooks struct {
	call    func(name string)
	offered func(sdk.Payloads)
}

func (h hooks) Close() error { h.call("close"); return nil }

type source struct{ hooks }

func (s source) Open(context.Context, sdk.SourceRequest) (sdk.SourceOpened, error) {
	s.call("open")
	return sdk.SourceOpened{}, nil
}

func (s source) Read(_ context.Context, b *sdk.Batch) error {
	b.Append([]byte("row"), []byte{1})
	s.call("read")
	return io.EOF
}

func (s source) Reject(context.Context, []byte, *sdk.Batch) error { s.call("reject"); return nil }
func (s source) Acknowledge(context.Context, []byte) error        { s.call("acknowledge"); return nil }

type sink struct{ hooks }

func (s sink) Open(context.Context, sdk.SinkRequest) error { s.call("open sink"); return nil }

func (s sink) Publish(_ context.Context, p sdk.Payloads, a *sdk.Answers) error {
	a.AllDelivered(p)
	s.call("publish")
	if s.offered != nil {
		s.offered(p)
	}
	return nil
}

func newHost(h hooks, lines bool) *supervise.Host {
	launcher, installed := inproc.New(nil, sdk.Connector{
		Descriptor: descriptor.Descriptor{Kind: "k", Protocol: descriptor.Range{Min: 1, Max: 1}, Source: &descriptor.Source{}, Sink: &descriptor.Sink{Lines: lines}},
		Source:     func() sdk.Source { return source{h} },
		Sink:       func() sdk.Sink { return sink{h} },
	})
	return supervise.New(supervise.Options{Connectors: installed, Launcher: launcher})
}

func TestPanicFailsOnlyItsSourceOrSink(t *testing.T) {
	// req: P-013
	for _, at := range []string{"open", "read", "reject", "acknowledge", "open sink", "publish"} {
		t.Run(at, func(t *testing.T) {
			var panicked, closed atomic.Bool
			h := newHost(hooks{call: func(name string) {
				if name == at && !panicked.Swap(true) {
					panic("told to")
				}
				closed.CompareAndSwap(false, name == "close")
			}}, false)
			defer h.Close(context.Background())
			if at == "open sink" || at == "publish" {
				defer survivingSink(t, h, at).Close()
			} else {
				defer survivingSource(t, h, at).Close()
			}
			if st := h.Status()[0]; st.Restarts != 0 || !closed.Load() {
				t.Errorf("%+v, closed %v", st, closed.Load())
			}
		})
	}
}

func survivingSink(t *testing.T, h *supervise.Host, at string) *conformance.Sink {
	s := conformance.OpenSink(t, h, connector.SinkPlan{Kind: "k"})
	if at == "publish" {
		s.State(connector.Open)
		s.Offer("a")
	}
	if st := s.State(connector.Lost); !strings.Contains(st.Detail, "panic: told to") {
		t.Errorf("%+v", st)
	}
	s.State(connector.Open)
	s.Write("a") // fails if the attempt that panicked was answered
	return s
}

func survivingSource(t *testing.T, h *supervise.Host, at string) *conformance.Source {
	s, err := conformance.OpenSource(t, h, connector.SourcePlan{Kind: "k"})
	require.NoError(t, err)
	switch at {
	case "reject":
		s.Session.Reject(1, []byte(s.Take(1)[0].Position))
	case "acknowledge":
		s.Session.Acknowledge(1, []byte(s.Take(1)[0].Position))
	}
	if st := s.State(connector.Lost); !strings.Contains(st.Detail, "panic: told to") {
		t.Errorf("%+v", st)
	}
	if epoch := s.State(connector.Open).Epoch; s.Take(1)[0].Epoch != epoch {
		t.Error("a row of the call that panicked was delivered")
	}
	return s
}

func TestCallThatNeverReturnsHoldsNobodyUp(t *testing.T) {
	// req: P-008 half: a connector without a process
	for _, at := range []string{"open", "read", "close"} {
		synctest.Test(t, func(t *testing.T) {
			never := make(chan struct{})
			defer close(never)
			h := newHost(hooks{call: func(name string) {
				if name == at {
					<-never
				}
			}}, false)
			if s, err := conformance.OpenSource(t, h, connector.SourcePlan{Kind: "k"}); (err != nil) != (at == "open") {
				t.Fatal(at, err)
			} else if err == nil {
				defer s.Session.Close(context.Background())
			}
			synctest.Wait()
			if err := h.Close(context.Background()); err != nil {
				t.Error(err)
			}
		})
	}
}

// A sink sees the same payloads with and without lines, however the host had cut them.
func TestSinkGetsLinesIfItAsks(t *testing.T) {
	for _, c := range []struct {
		lines      bool
		last, want string
	}{
		{false, "ccc", `1:"a" 2:"" 7:"ccc" 4 "" false`},
		{true, "ccc", `1:"a" 2:"" 7:"ccc" 4 "a\n\nccc\n" true`},
		{true, "c\n", `1:"a" 2:"" 7:"c\n" 3 "" false`},
	} {
		var got string
		h := newHost(hooks{call: func(string) {}, offered: func(p sdk.Payloads) {
			for i := range p.Len() {
				got += fmt.Sprintf("%d:%q ", p.ID(i), p.Payload(i))
			}
			text, ok := p.Lines()
			got += fmt.Sprintf("%d %q %v", p.Bytes(), text, ok)
		}}, c.lines)
		s := conformance.OpenSink(t, h, connector.SinkPlan{Kind: "k"})
		s.State(connector.Open)
		s.Session.Publish(1, conformance.SinkBatch(0, "left out", "a", "").NewSlice(1, 3), conformance.SinkBatch(7, c.last))
		if a := s.Answer(); a.Failure != nil || got != c.want {
			t.Errorf("got %s, want %s; %v", got, c.want, a.Failure)
		}
		s.Close()
		_ = h.Close(context.Background())
	}
}
