// SPDX-License-Identifier: Apache-2.0

package sdk

import (
	"bytes"
	"testing"

	"pgregory.net/rapid"

	"github.com/nervix-go/nervix/host/arrowipc"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

// A batch that gets its lines in blocks has the bytes of one that gets them one by one.
func TestAppendLinesIsAppendForEach(t *testing.T) {
	const longest = 6
	metadata := []descriptor.Column{{Name: "name", Type: "STRING"}, {Name: "constant", Type: "STRING"}, {Name: "end", Type: "I64"}, {Name: "unset", Type: "STRING"}}
	rapid.Check(t, func(t *rapid.T) {
		size, rows, constants := rapid.IntRange(1, 60).Draw(t, "bytes"), rapid.IntRange(1, 20).Draw(t, "rows"), func(name string) bool { return name == "constant" }
		blocks, each := newBatch(metadata, constants, size, rows), newBatch(metadata, constants, size, rows)
		for range 4 {
			text := rapid.SliceOfN(rapid.SampledFrom([]byte("a\nbcde\r\nfg \x00")), 0, 60).Draw(t, "text")
			lines := blocks.AppendLines(text, longest, 2)
			lines.SetText(0, "name")
			lines.SetText(1, "c")
			for i, end := range lines.Ends {
				lines.Int64s(2)[i], lines.Positions[2*i], lines.Positions[2*i+1] = int64(end), byte(end), 7
			}
			end := 0
			for line := range bytes.Lines(text) {
				payload, ended := bytes.CutSuffix(line, []byte("\n"))
				if each.Full() || !ended || line[0] <= ' ' || len(payload) > longest {
					break
				}
				end += len(line)
				each.Append(bytes.TrimSuffix(payload, []byte("\r")), []byte{byte(end), 7})
				each.SetText(0, "name")
				each.SetInt64(2, int64(end))
			}
			if rapid.Bool().Draw(t, "bad row") {
				blocks.AppendError([]byte{1}, "bad")
				each.AppendError([]byte{1}, "bad")
			}
		}
		got, _, _ := blocks.encode(&arrowipc.Encoder{})
		want, _, _ := each.encode(&arrowipc.Encoder{})
		if !bytes.Equal(bytes.Join(got, nil), bytes.Join(want, nil)) {
			t.Fatalf("got %q, want %q", got[1:], want[1:])
		}
	})
}
