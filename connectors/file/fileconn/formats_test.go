// SPDX-License-Identifier: Apache-2.0

package fileconn

import (
	"bytes"
	"io"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/host/codec/framing"
	"github.com/nervix-go/nervix/plugins/sdk"
	"github.com/nervix-go/nervix/plugins/textstream"
)

var (
	csvOutput      = sdk.Format{Framing: string((&framing.CSV{Header: true}).Kind()), Layout: []byte("a,b")}
	avroOutput     = sdk.Format{Framing: string(framing.Avro), Layout: []byte(`"string"`)}
	protobufOutput = sdk.Format{Framing: string(framing.Delimited)}
)

func openOutput(t *testing.T, root, name string, format sdk.Format) (*sink, error) {
	s := &sink{}
	t.Cleanup(func() { _ = s.Close() })
	return s, s.Open(t.Context(), sdk.SinkRequest{
		Client: map[string]string{"root": root}, Options: map[string]string{"path": name},
		Environment: sdk.Environment{FileRoot: root}, Format: format,
	})
}

func succeed(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestHeaderOfAnExistingFile(t *testing.T) {
	for found, want := range map[string]string{
		"":                   "a,b\n",
		"a,b\n1,2":           "a,b\n1,2\n",
		"\ufeff\"A\", b\r\n": "\ufeff\"A\", b\r\n",
		"b,a\n":              "",
		"a;b\n":              "",
		"a,b,c":              "",
		"1,2\n":              "",
	} {
		root := t.TempDir()
		succeed(t, os.WriteFile(root+"/out", []byte(found), 0o600))
		_, err := openOutput(t, root, "out", csvOutput)
		got, _ := os.ReadFile(root + "/out")
		if want == "" && (!sdk.IsDefinitive(err) || string(got) != found) || want != "" && (err != nil || string(got) != want) {
			t.Errorf("%q became %q: %v", found, got, err)
		}
	}
}

// A kill can end the file at a newline inside a record, and then the next row must not continue it.
func TestPartialRecordOfAKilledWriter(t *testing.T) {
	lines := strings.Repeat("\n", 5000)
	for _, c := range []struct {
		format        sdk.Format
		first, second string
		keepsFirst    bool
	}{
		{csvOutput, "1,\"\n\"", "2,\"" + lines + "\"", true},
		{protobufOutput, "\n", lines, true},
		{avroOutput, "\x02a", "\x90\x4e" + lines, false},
	} {
		root := t.TempDir()
		s, err := openOutput(t, root, "out", c.format)
		succeed(t, err)
		first := s.framer.Append(nil, []byte(c.first))
		_, err = s.append(s.framer.Append(slices.Clone(first), []byte(c.second)), s.size)
		succeed(t, err)
		succeed(t, os.Truncate(root+"/out", 4096))
		succeed(t, s.reopen(t.Context()))
		want := s.framer.Header
		if c.keepsFirst {
			want = slices.Concat(want, first)
		}
		if got, _ := os.ReadFile(root + "/out"); !bytes.Equal(got, want) {
			t.Errorf("%s: %.80q, want %q", c.format.Framing, got, want)
		}
	}
}

func TestTruncatedBinaryOutputIsRejected(t *testing.T) {
	for _, format := range []sdk.Format{avroOutput, protobufOutput} {
		root, framer := t.TempDir(), textstream.NewFramer(framing.Kind(format.Framing), format.Layout)
		content := framer.Append(framer.Append(slices.Clone(framer.Header), []byte("\x02a")), []byte("\x02b"))
		succeed(t, os.WriteFile(root+"/whole", content, 0o600))
		succeed(t, os.WriteFile(root+"/cut", content[:len(content)-1], 0o600))
		_, err := openOutput(t, root, "whole", format)
		succeed(t, err)
		if _, err := openOutput(t, root, "cut", format); !sdk.IsDefinitive(err) {
			t.Errorf("%s: %v", format.Framing, err)
		}
	}
}

// Repair keeps whole members, so a member must not end inside a row.
func TestPiecesEndBetweenRows(t *testing.T) {
	row := "1,\"" + strings.Repeat("x\n", 500) + "\"\n"
	s := &sink{framer: textstream.Framer{Kind: "csv"}}
	if n := len(s.firstPiece([]byte(strings.Repeat(row, 300)))); n%len(row) != 0 || n > fencedBytes+len(row) {
		t.Errorf("a piece of %d bytes", n)
	}
}

func TestHeaderAfterRotation(t *testing.T) {
	for _, name := range []string{"out.csv", "out.csv.gz"} {
		root := t.TempDir()
		s, err := openOutput(t, root, name, csvOutput)
		succeed(t, err)
		for _, rotate := range []func() error{
			func() error { return s.reopen(t.Context()) },
			func() error { return os.Rename(s.path, s.path+".1") },
			func() error { return os.Truncate(s.path, 0) },
		} {
			succeed(t, rotate())
			succeed(t, s.stay(t.Context()))
			raw, _ := os.ReadFile(s.path)
			if got, _ := io.ReadAll(textstream.NewReader(bytes.NewReader(raw))); string(got) != "a,b\n" {
				t.Errorf("%s holds %q", name, got)
			}
		}
	}
}
