// SPDX-License-Identifier: Apache-2.0

package pipeconn

import (
	"testing"

	"github.com/nervix-go/nervix/host/codec"
	"github.com/nervix-go/nervix/host/operator/connector"
	"github.com/nervix-go/nervix/plugins/conformance"
	"github.com/nervix-go/nervix/plugins/sdk"
)

// The command exits after a header and one row of two lines.
func TestEachRunOfACommandGetsTheHeader(t *testing.T) {
	h, root := host(t, Streams{})
	client := map[string]string{"command": `read -r h && read -r a && read -r b && echo "$h $a $b" >>out; true`}
	format := codec.Format{Name: "csv", Framing: "csv", Layout: []byte("head")}
	sink := conformance.OpenSink(t, h, connector.SinkPlan{Kind: "pipe", Client: client, Format: format})
	sink.State(connector.Open)
	for rest := []string{"1\n2", "3\n4", "5\n6"}; len(rest) > 0; {
		sink.Offer(rest...)
		for _, a := range sink.Answer().Answers {
			rest = rest[a.LastID-a.FirstID+1:]
		}
	}
	sink.Close()
	wantFile(t, root+"/out", "head 1 2\nhead 3 4\nhead 5 6\n")
}

func TestCrashCountsOnlyAfterAcknowledgedRows(t *testing.T) {
	for _, acknowledge := range []bool{false, true} {
		w := &commandWriter{command: "read -r a; read -r b; exit 1", env: sdk.Environment{FileRoot: t.TempDir()}}
		defer w.kill()
		text := "a\nb\nc\n"
		if acknowledge {
			first := records{text: []byte(text[:2])}
			n, _ := w.write(t.Context(), first)
			w.acknowledge(first, n)
			text = text[n:]
		}
		if _, err := w.write(t.Context(), records{text: []byte(text)}); err == nil || (w.crash != nil) != acknowledge {
			t.Errorf("acknowledged %v: error %v, crash %v", acknowledge, err, w.crash)
		}
	}
}

func TestLastRowOfAFailedCommandIsAnError(t *testing.T) {
	for end, want := range map[string]conformance.Row{
		"exit 0":     {Payload: "12"},
		"kill -9 $$": {Payload: "12", Error: "the input ends inside a record"},
	} {
		h, _ := host(t, Streams{})
		client := map[string]string{"command": `printf '1\n12'; ` + end}
		src := open(t, h, connector.SourcePlan{Kind: "pipe", Client: client, Framing: "csv"})
		if rows := src.Take(2); rows[0].Payload != "1" || rows[1].Payload != want.Payload || rows[1].Error != want.Error {
			t.Errorf("%s: %+v", end, rows)
		}
		src.Close()
	}
}
