// SPDX-License-Identifier: Apache-2.0

// Package require has assertions that end a test. It imports no package of Nervix, so the tests of any
// package can use it.
package require

import (
	"encoding/hex"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// NoError ends the test if err is not nil. Otherwise it does not allocate.
func NoError(t testing.TB, err error) {
	if err != nil {
		t.Helper()
		t.Fatal(err)
	}
}

// Eventually polls until ok returns true, and ends the test if that takes more than a minute.
func Eventually(t testing.TB, what string, ok func() bool) {
	t.Helper()
	for tries := 0; !ok(); tries++ {
		if tries == 6000 {
			t.Fatal("not within a minute:", what)
		}
		time.Sleep(10 * time.Millisecond)
	}
}

// WriteFile creates or replaces a file, and creates its missing directories.
func WriteFile[T string | []byte](t testing.TB, path string, content T) {
	t.Helper()
	NoError(t, os.MkdirAll(filepath.Dir(path), 0o755))
	NoError(t, os.WriteFile(path, []byte(content), 0o644))
}

// HexDump returns the bytes of a golden file that has a hex.Dump after a line of four dashes.
func HexDump(t testing.TB, text string) (content []byte) {
	t.Helper()
	_, dump, found := strings.Cut(text, "\n----\n")
	if !found {
		t.Fatal("no dump in the golden file")
	}
	for line := range strings.Lines(dump) {
		line, _, _ = strings.Cut(line, "|")
		b, err := hex.DecodeString(strings.Join(strings.Fields(line)[1:], ""))
		NoError(t, err)
		content = append(content, b...)
	}
	return content
}

// Equal fails the test unless got equals want.
func Equal[T comparable](t testing.TB, got, want T) {
	t.Helper()
	if got != want {
		t.Fatalf("got %v, want %v", got, want)
	}
}
