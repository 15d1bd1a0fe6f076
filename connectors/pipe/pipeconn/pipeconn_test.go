// SPDX-License-Identifier: Apache-2.0

package pipeconn

import (
	"context"
	"io"
	"log/slog"
	"os"
	"reflect"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/codec/framing"
	"github.com/nervix-go/nervix/host/operator/connector"
	"github.com/nervix-go/nervix/plugins/conformance"
	"github.com/nervix-go/nervix/plugins/inproc"
	"github.com/nervix-go/nervix/plugins/sdk"
	"github.com/nervix-go/nervix/plugins/supervise"
	"github.com/nervix-go/nervix/plugins/textstream"
	"github.com/nervix-go/nervix/test/kit/require"
)

func host(t *testing.T, streams Streams) (*supervise.Host, string) {
	root := t.TempDir()
	launcher, installed := inproc.New(nil, Connector(streams))
	h := supervise.New(supervise.Options{Connectors: installed, Launcher: launcher, FileRoot: root})
	t.Cleanup(func() { _ = h.Close(context.Background()) })
	return h, root
}

func open(t *testing.T, h *supervise.Host, plan connector.SourcePlan) *conformance.Source {
	src, err := conformance.OpenSource(t, h, plan)
	require.NoError(t, err)
	return src
}

func TestUnsettledLinesComeAgain(t *testing.T) {
	for _, client := range []map[string]string{nil, {"command": `printf 'a\nb\nc\n'; sleep 60`}} {
		h, _ := host(t, Streams{In: strings.NewReader("a\nb\nc\n")})
		plan := connector.SourcePlan{Kind: "pipe", Client: client}
		src := open(t, h, plan)
		plan.Identity = src.State(connector.Open).Identity
		rows := src.Take(3)
		src.Session.Reject(rows[1].Epoch, []byte(rows[1].Position))
		if again := src.Take(1)[0]; again != rows[1] {
			t.Errorf("%+v came again as %+v", rows[1], again)
		}
		src.Close()
		plan.Position = []byte(rows[0].Position)
		src = open(t, h, plan)
		if rest := src.Take(2); rest[0].Payload != "b" || rest[1].Payload != "c" {
			t.Errorf("after a: %+v", rest)
		}
		src.Close()
	}
}

func TestEvictedLinesAreAGap(t *testing.T) {
	all := new(shared)
	var identities []string
	for range maxLeft + 1 {
		b := newBacklog()
		all.leave(b)
		identities = append(identities, b.identity)
	}
	for identity, wantGap := range map[string]bool{identities[0]: true, identities[1]: false, "": false} {
		s := &source{shared: all}
		_, err := s.Open(t.Context(), sdk.SourceRequest{
			Client: map[string]string{"command": "true"}, Identity: []byte(identity),
			Environment: sdk.Environment{FileRoot: t.TempDir(), Log: slog.New(slog.DiscardHandler)},
		})
		require.NoError(t, err)
		var b sdk.Batch // it has no room for rows
		require.NoError(t, s.Read(t.Context(), &b))
		if gap := !reflect.DeepEqual(&b, new(sdk.Batch)); gap != wantGap {
			t.Errorf("identity %q: gap is %t", identity, gap)
		}
		require.NoError(t, s.Close())
	}
}

// The command holds a named pipe open, whose end tells that all of it is gone.
func TestCommandEndsWithTheLease(t *testing.T) {
	h, root := host(t, Streams{})
	require.NoError(t, syscall.Mkfifo(root+"/out", 0o600))
	lease := connector.NewLease(osclock.Boot().Add(time.Hour))
	sink := conformance.OpenSink(t, h, connector.SinkPlan{Kind: "pipe", Client: map[string]string{"command": "(cat; echo late) >out"}, Lease: lease})
	defer sink.Close()
	sink.State(connector.Open)
	out, err := os.Open(root + "/out")
	require.NoError(t, err)
	defer out.Close()
	sink.Write("a")
	if _, err := io.ReadFull(out, make([]byte, 2)); err != nil {
		t.Fatal(err)
	}
	lease.Revoke()
	if rest, _ := io.ReadAll(out); len(rest) > 0 {
		t.Errorf("past the lease: %q", rest)
	}
}

// Lines do not depend on how the input is cut.
func FuzzSplit(f *testing.F) {
	f.Add("\ufeffabcd\r\n\nabcde\nfar too long for it\nx\nrest", uint8(0))
	f.Fuzz(func(t *testing.T, text string, size uint8) {
		if format, _ := textstream.Detect([]byte(text)); format != textstream.UTF8 || strings.Contains(text, "}\r{") {
			t.Skip("not plain lines")
		}
		var pieces []io.Reader
		for piece := range slices.Chunk([]byte(text), int(size)+1) {
			pieces = append(pieces, strings.NewReader(string(piece)))
		}
		b := newBacklog()
		b.feed(io.MultiReader(pieces...), framing.Splitter{Limit: 4}, func(*textstream.Record) bool { return false })
		var got []textstream.Record
		for records := range b.more {
			got = append(got, records.records...)
		}
		want := strings.Split(strings.TrimPrefix(text, "\ufeff"), "\n")
		if !slices.EqualFunc(got, want[:len(want)-1], func(l textstream.Record, w string) bool {
			w = strings.TrimSuffix(w, "\r")
			return l.TooLong == (len(w) > 4) && (l.TooLong || string(l.Text) == w)
		}) {
			t.Errorf("%v, want %q", got, want)
		}
	})
}

func TestUnsupportedOutputEndsTheSource(t *testing.T) {
	h, _ := host(t, Streams{})
	src := open(t, h, connector.SourcePlan{Kind: "pipe", Client: map[string]string{"command": `printf 'PK\003\004'; yes`}})
	defer src.Close()
	src.State(connector.Finished) // although the command is blocked on its output
}
