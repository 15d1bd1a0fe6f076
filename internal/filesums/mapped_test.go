// SPDX-License-Identifier: Apache-2.0

package filesums

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"

	"github.com/zeebo/xxh3"

	"github.com/nervix-go/nervix/test/kit/require"
)

func TestHashRange(t *testing.T) {
	content := bytes.Repeat([]byte("0123456789abc"), windowBytes/5)
	name, size := filepath.Join(t.TempDir(), "file"), int64(len(content))
	require.NoError(t, os.WriteFile(name, content, 0o600))
	f, err := os.Open(name)
	require.NoError(t, err)
	defer f.Close()
	// The last range is that of a file that was truncated after its size was read.
	for _, r := range [][2]int64{{0, size}, {7, size - 1}, {5, 5}, {0, 4 * windowBytes}} {
		hash, want := xxh3.New(), content[r[0]:min(r[1], size)]
		n, err := new(comparison).hashRange(hash, f, r[0], r[1])
		if err != nil || n != int64(len(want)) || hash.Sum64() != xxh3.Hash(want) {
			t.Errorf("%v: wrong sum of %d bytes, %v", r, n, err)
		}
	}
}
