// SPDX-License-Identifier: Apache-2.0

package fileconn

import (
	"bytes"
	"compress/gzip"
	"context"
	"errors"
	"io"
	"os"
	"strings"
	"testing"

	"github.com/zeebo/xxh3"
	"golang.org/x/sys/unix"

	"github.com/nervix-go/nervix/plugins/sdk"
	"github.com/nervix-go/nervix/test/kit/require"
)

func testToken(n byte) []byte { return bytes.Repeat([]byte{n}, sdk.TokenSize) }

func openOnce(t *testing.T, dir, name string) *onceSink {
	s := &onceSink{}
	t.Cleanup(func() { _ = s.Close() })
	require.NoError(t, s.Open(t.Context(), sdk.SinkRequest{
		Client: map[string]string{"root": dir}, Options: map[string]string{"path": name},
		Environment: sdk.Environment{FileRoot: dir}, ID: "e", ExactlyOnce: true,
	}))
	return s
}

func (s *onceSink) commitText(text string, previous, next []byte) error {
	return errors.Join(s.stage([]byte(text)), s.CommitToken(context.Background(), previous, next))
}

func (s *onceSink) want(t *testing.T, text string, token []byte) {
	t.Helper()
	content, err := os.ReadFile(s.path)
	require.NoError(t, err)
	found, err := s.Token(t.Context(), nil)
	require.NoError(t, err)
	if string(content) != text || !bytes.Equal(found, token) {
		t.Errorf("got %.40q (%d bytes) and token %x, want %d bytes and %x", content, len(content), found, len(text), token)
	}
}

func TestInterruptedCommit(t *testing.T) {
	const first = "one\n"
	rows := strings.Repeat("row\n", 300)
	torn := (first + rows)[:sector]
	foreign := first + strings.ToUpper(rows)
	for name, c := range map[string]struct {
		left, want string
		token      []byte
	}{
		"nothing written":     {first, first, testToken(1)},
		"torn":                {torn, first, testToken(1)},
		"complete":            {first + rows, first + rows, testToken(2)},
		"complete, and other": {first + rows + "other\n", first + rows + "other\n", testToken(2)},
		"torn, and other":     {torn + "other\n", torn + "other\n", nil},
		"other, as long":      {foreign, foreign, nil},
		"other, as if torn":   {foreign[:sector-1] + "\n", foreign[:sector-1] + "\n", nil},
		"truncated":           {"", "", nil},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			s := openOnce(t, dir, "out")
			require.NoError(t, s.commitText(first, nil, testToken(1)))
			last, err := s.lockCommits(t.Context(), true)
			require.NoError(t, err)
			r := commitRecord{Token: last, Previous: last, Start: s.size, Length: int64(len(rows)), Hash: xxh3.HashString(rows)}
			copy(r.Token.Token[:], testToken(2))
			copy(r.Sample[:], rows)
			require.NoError(t, s.storeRecord(r, false))
			s.unlockCommits()
			require.NoError(t, s.Close())
			require.WriteFile(t, s.path, c.left)
			openOnce(t, dir, "out").want(t, c.want, c.token)
		})
	}
}

// An empty file shows that nothing was written only if it is the file to which the commit went.
func TestInterruptedCommitToEmptyFile(t *testing.T) {
	s := openOnce(t, t.TempDir(), "out")
	var info unix.Stat_t
	require.NoError(t, unix.Stat(s.path, &info))
	previous := storedToken{Emitter: 1}
	for inode, want := range map[uint64]storedToken{info.Ino: previous, info.Ino + 1: {}} {
		got, err := s.recoverAppend(commitRecord{Previous: previous, Inode: inode, Length: 4})
		require.NoError(t, err)
		require.Equal(t, got, want)
	}
}

// A successor may bypass the lock of the output, which a second sink on the same open file models.
func TestFormerWriterCannotCommit(t *testing.T) {
	former := openOnce(t, t.TempDir(), "out")
	successor := *former
	_, err := former.lockCommits(t.Context(), true)
	require.NoError(t, err)
	if _, err := successor.Token(t.Context(), nil); !errors.Is(err, errCommitLocked) {
		t.Errorf("reading the token during a commit: %v", err)
	}
	former.unlockCommits()
	require.NoError(t, successor.commitText("new\n", nil, testToken(1)))
	if err := former.commitText("old\n", nil, testToken(2)); !errors.Is(err, sdk.ErrTokenMismatch) {
		t.Errorf("a late commit: %v", err)
	}
	successor.want(t, "new\n", testToken(1))
}

func TestTokenSurvivesRotationOfCompressedOutput(t *testing.T) {
	s := openOnce(t, t.TempDir(), "out.gz")
	require.NoError(t, s.commitText("old\n", nil, testToken(1)))
	require.NoError(t, os.Rename(s.path, s.path+".1"))
	rows := strings.Repeat("row\n", fencedBytes/2)
	require.NoError(t, s.commitText(rows, testToken(1), testToken(2)))
	r, err := gzip.NewReader(io.NewSectionReader(s.file, 0, s.size))
	require.NoError(t, err)
	text, err := io.ReadAll(r)
	if err != nil || string(text) != rows {
		t.Errorf("got %d bytes, %v", len(text), err)
	}
}
