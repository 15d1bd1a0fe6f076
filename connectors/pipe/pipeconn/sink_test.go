// SPDX-License-Identifier: Apache-2.0

package pipeconn

import (
	"context"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/nervix-go/nervix/host/operator/connector"
	"github.com/nervix-go/nervix/plugins/conformance"
	"github.com/nervix-go/nervix/plugins/sdk"
	"github.com/nervix-go/nervix/test/kit/require"
)

func wantFile(t *testing.T, path, want string) {
	t.Helper()
	if got, err := os.ReadFile(path); string(got) != want {
		t.Errorf("%s holds %.80q (%v), want %.80q", path, got, err, want)
	}
}

func TestOnlyLinesThatWereReadAreAcknowledged(t *testing.T) {
	h, root := host(t, Streams{})
	client := map[string]string{"command": `read -r l && sleep 0.1 && echo "$l" >>out; true`}
	sink := conformance.OpenSink(t, h, connector.SinkPlan{Kind: "pipe", Client: client})
	sink.State(connector.Open)
	for rest := []string{"a", "b", "c"}; len(rest) > 0; {
		sink.Offer(rest...)
		for _, a := range sink.Answer().Answers {
			rest = rest[a.LastID-a.FirstID+1:]
		}
	}
	sink.Close()
	wantFile(t, root+"/out", "a\nb\nc\n")
}

func TestDrain(t *testing.T) {
	long := strings.Repeat("x", 200_000) + "\n"
	for name, c := range map[string]struct {
		command, text string
		read          int // bytes that the command reads before the drain
		want          string
	}{
		"work after the end of input": {"cat >part; sleep 0.2; mv part out", "a\n", 2, "a\n"},
		"a child outlives the shell":  {"bash -c 'cat > >(sleep 0.2; cat >out)'", "a\n", 2, "a\n"},
		"a background job":            {"sleep 600 & cat >out", "a\n", 2, "a\n"},
		"a partly read line":          {"exec >out; dd bs=1 count=1 status=none; until [ -e go ]; do sleep 0.01; done; cat", long + "b\n", 1, long},
	} {
		t.Run(name, func(t *testing.T) {
			root := t.TempDir()
			w := &commandWriter{command: c.command, env: sdk.Environment{FileRoot: root}}
			defer w.kill()
			for n := 0; n < c.read; {
				ctx, cancel := context.WithTimeout(t.Context(), 20*time.Millisecond)
				n, _ = w.write(ctx, records{text: []byte(c.text)})
				cancel()
			}
			w.acknowledge(records{text: []byte(c.text)}, strings.LastIndexByte(c.text[:c.read], '\n')+1)
			_ = os.WriteFile(root+"/go", nil, 0o600)
			if err := w.drain(t.Context()); err != nil {
				t.Error(err)
			}
			wantFile(t, root+"/out", c.want)
		})
	}
}

func TestGracePeriodCoversTheProcessGroup(t *testing.T) {
	root := t.TempDir()
	const child = `sh -c 'trap "sleep 0.2; echo done >out; exit" TERM; echo; while :; do sleep 0.01; done' 2>&-`
	p, err := start(child+"; true", sdk.Environment{FileRoot: root}, false)
	require.NoError(t, err)
	defer p.pipe.Close()
	_, _ = p.pipe.Read(make([]byte, 1))
	p.signal(syscall.SIGTERM)
	p.end(time.Minute, nil)
	wantFile(t, root+"/out", "done\n")
}
