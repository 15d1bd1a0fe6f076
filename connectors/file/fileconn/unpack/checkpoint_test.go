// SPDX-License-Identifier: Apache-2.0

package unpack

import (
	"bytes"
	"fmt"
	"io"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/nervix-go/nervix/host/codec/framing"
	"github.com/nervix-go/nervix/plugins/textstream"
)

// The file grows in steps that end anywhere, and each step gets a new Reader, as under FOLLOW.
func TestGrowthIsDecodedOnce(t *testing.T) {
	framer := textstream.NewFramer(framing.Avro, []byte(`"string"`))
	container, wide, cr := framer.Header, []byte("\xff\xfe"), []byte(nil)
	for i := range 20_000 {
		text := fmt.Sprintf("%060d", i)
		container = framer.Append(container, append([]byte{2 * 60}, text...))
		cr = append(cr, text+"\r"+strings.Repeat("\n", i%2)...)
		for _, unit := range utf16.Encode([]rune(text + "😀\n")) {
			wide = append(wide, byte(unit), byte(unit>>8))
		}
	}
	for kind, file := range map[framing.Kind][]byte{framing.Avro: container, framing.Text: wide, "csv": cr} {
		want, _ := io.ReadAll(textstream.NewReaderFor(bytes.NewReader(file), kind))
		var got []byte
		var checkpoints []textstream.Checkpoint
		for size := 0; size < len(file); {
			size = min(size+200_003, len(file))
			from := &counted{ReaderAt: bytes.NewReader(file[:size])}
			r := New(from)
			r.Framing, r.Checkpoints = kind, checkpoints
			more, err := io.ReadAll(io.NewSectionReader(r, int64(len(got)), 1<<30))
			if err != nil || from.bytes > 700_000 {
				t.Fatalf("%s of %d bytes: %d were read, %v", kind, size, from.bytes, err)
			}
			got, checkpoints = append(got, more...), r.Checkpoints
		}
		if !bytes.Equal(got, want) {
			t.Errorf("%s: the content differs", kind)
		}
	}
}

func TestDecodingResumesBetweenCRAndLF(t *testing.T) {
	file := []byte("a\rb\r\nc\r")
	r := textstream.NewReaderAt(bytes.NewReader(file), "csv", textstream.Checkpoint{})
	first := make([]byte, 4)
	_, _ = io.ReadFull(r, first)
	at, ok := r.Checkpoint()
	rest, _ := io.ReadAll(textstream.NewReaderAt(bytes.NewReader(file), "csv", at))
	if got := string(first[:at.Out]) + string(rest); !ok || got != "a\nb\nc\n" {
		t.Errorf("%+v: %q", at, got)
	}
}
