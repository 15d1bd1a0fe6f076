// SPDX-License-Identifier: Apache-2.0

package fileconn

import (
	"bytes"
	"compress/gzip"
	"crypto/rand"
	"errors"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/klauspost/compress/zstd"

	"github.com/nervix-go/nervix/plugins/sdk"
)

// appendTo writes text through a sink and returns the log. With crash set, the intent record stays.
func appendTo(t *testing.T, path, text string, crash bool) string {
	t.Helper()
	root, s, log := filepath.Dir(path), &sink{}, &strings.Builder{}
	err := s.Open(t.Context(), sdk.SinkRequest{
		Client: map[string]string{"root": root}, Options: map[string]string{"path": filepath.Base(path)},
		Environment: sdk.Environment{FileRoot: root, Log: slog.New(slog.NewTextHandler(log, nil))},
	})
	if err != nil {
		t.Fatal(err)
	}
	if _, err = s.writeBlock([]byte(text), s.size); !crash {
		s.intent.clear()
	}
	if err := errors.Join(err, s.Close()); err != nil {
		t.Fatal(err)
	}
	return log.String()
}

func wantArchive(t *testing.T, path, want string) {
	t.Helper()
	file, _ := os.ReadFile(path)
	var r io.Reader
	var err error
	if strings.HasSuffix(path, ".gz") {
		r, err = gzip.NewReader(bytes.NewReader(file))
	} else {
		r, err = zstd.NewReader(bytes.NewReader(file), zstd.WithDecoderConcurrency(1))
	}
	if err != nil || len(file) == 0 {
		t.Fatalf("%s has %d bytes: %v", path, len(file), err)
	}
	if got, err := io.ReadAll(r); string(got) != want || err != nil {
		t.Errorf("%s: %.40q (%d bytes), %v; want %.40q", path, got, len(got), err, want)
	}
}

func TestCompressedOutputSurvivesATornWrite(t *testing.T) {
	var lines strings.Builder
	for lines.Len() < 2*fencedBytes {
		lines.WriteString(rand.Text() + "\n")
	}
	for _, name := range []string{"/out.gz", "/out.zst"} {
		for _, intent := range []bool{true, false} {
			dir := t.TempDir()
			path := dir + name
			appendTo(t, path, "", false)
			wantArchive(t, path, "")
			appendTo(t, path, "first\n", false)
			appendTo(t, path, lines.String(), intent)
			wantArchive(t, path, "first\n"+lines.String())
			if err := os.Truncate(path, 4096); err != nil {
				t.Fatal(err)
			}
			appendTo(t, path, "next\n", false)
			wantArchive(t, path, "first\nnext\n")
			saved, _ := filepath.Glob(dir + "/.*.damaged")
			if (len(saved) == 0) != intent {
				t.Errorf("%s, intent record %v: saved %v", name, intent, saved)
			}
		}
	}
}

func TestPlainOutputStaysPlain(t *testing.T) {
	path := t.TempDir() + "/out.gz"
	_ = os.WriteFile(path, []byte("old\n"), 0o600)
	log := appendTo(t, path, "new\n", false)
	if got, _ := os.ReadFile(path); string(got) != "old\nnew\n" || !strings.Contains(log, "not compressed") {
		t.Errorf("%q, log %q", got, log)
	}
}

func TestArchiveWithoutFinalNewlineGetsOne(t *testing.T) {
	for _, name := range []string{"/out.gz", "/out.zst"} {
		path := t.TempDir() + name
		appendTo(t, path, "theirs", false)
		appendTo(t, path, "", false)
		appendTo(t, path, "ours\n", false)
		wantArchive(t, path, "theirs\nours\n")
	}
}
