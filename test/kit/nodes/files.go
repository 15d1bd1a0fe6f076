// SPDX-License-Identifier: Apache-2.0

package nodes

import (
	"bytes"
	"cmp"
	"compress/gzip"
	"encoding/json"
	"os"
	"path/filepath"
	"strconv"
	"testing"
)

// AppendFile adds text to a file in one write, and creates the file if it is missing.
func AppendFile(t testing.TB, path, text string) {
	t.Helper()
	f, err := os.OpenFile(path, os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o644)
	NoError(t, err)
	defer f.Close()
	_, err = f.WriteString(text)
	NoError(t, err)
}

// ReadRows decodes the complete lines of an NDJSON file. A missing file has none.
func ReadRows[T any](t testing.TB, path string) (rows []T) {
	t.Helper()
	for line := range bytes.Lines(ReadFile(t, path)) {
		if len(line) == 1 || !bytes.HasSuffix(line, []byte("\n")) {
			continue
		}
		var row T
		if err := json.Unmarshal(line, &row); err != nil {
			t.Fatalf("%q: %v", line, err)
		}
		rows = append(rows, row)
	}
	return rows
}

// Gzip returns text compressed.
func Gzip(text string) string {
	var b bytes.Buffer
	z := gzip.NewWriter(&b)
	_, _ = z.Write([]byte(text)) // a buffer does not fail
	_ = z.Close()
	return b.String()
}

// Numbered returns the JSON lines {"n":first} to {"n":last}.
func Numbered(first, last int) string {
	var text []byte
	for n := first; n <= last; n++ {
		text = strconv.AppendInt(append(text, `{"n":`...), int64(n), 10)
		text = append(text, "}\n"...)
	}
	return string(text)
}

// Read returns the content of a file below the node's file root, or "" if it is missing.
func (n *Node) Read(t testing.TB, name string) string {
	t.Helper()
	return string(ReadFile(t, filepath.Join(n.Root, name)))
}

// SetSecret atomically creates or replaces a secret in the node's secrets directory.
func (n *Node) SetSecret(name, value string) {
	n.t.Helper()
	dir := cmp.Or(flagValue(n.Flags, "--secrets"), filepath.Join(n.Data, "secrets"))
	NoError(n.t, os.MkdirAll(dir, 0o700))
	NoError(n.t, os.WriteFile(filepath.Join(dir, ".new"), []byte(value+"\n"), 0o600))
	NoError(n.t, os.Rename(filepath.Join(dir, ".new"), filepath.Join(dir, name)))
}
