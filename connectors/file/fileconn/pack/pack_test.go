// SPDX-License-Identifier: Apache-2.0

package pack

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"testing"
)

func TestLastEndAtEveryTruncation(t *testing.T) {
	noise := make([]byte, 70_000)
	_, _ = rand.NewChaCha8([32]byte{}).Read(noise)
	for _, name := range []string{"a.gz", "a.ZST"} {
		f, file, ends := ForPath(name), []byte(nil), []int64{0}
		for _, text := range [][]byte{[]byte("a\n"), nil, []byte(f.magic + "b\n"), make([]byte, 300_000), noise} {
			file = append(file, f.Encode(text)...)
			ends = append(ends, int64(len(file)))
		}
		for size := range int64(len(file) + 1) {
			if size > ends[4]+20 && size < ends[5]-20 {
				continue
			}
			i, _ := slices.BinarySearch(ends, size+1)
			if got, _, err := f.LastEnd(bytes.NewReader(file[:size]), 0, size); got != ends[i-1] || err != nil {
				t.Fatalf("%s cut at %d: %d, %v; members end at %v", name, size, got, err, ends)
			}
		}
	}
}

func FuzzLastEnd(f *testing.F) {
	formats := []*Format{ForPath(".gz"), ForPath(".zst")}
	for _, format := range formats {
		f.Add(append(bytes.Clone(format.Encode([]byte("a\n"))), "\x50\x2a\x4d\x18\xff\x00\x00\x00"...))
	}
	f.Fuzz(func(t *testing.T, file []byte) {
		for _, format := range formats {
			if end, _, err := format.LastEnd(bytes.NewReader(file), 0, int64(len(file))); err != nil || end > int64(len(file)) {
				t.Errorf("%s: end %d of %d bytes: %v", format.Name, end, len(file), err)
			}
		}
	})
}
