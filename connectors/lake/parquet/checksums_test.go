// SPDX-License-Identifier: Apache-2.0

package parquet

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"
	"io"
	"testing"
)

// page returns a page whose header has only its size and checksum.
func page(body string) []byte {
	b := binary.AppendVarint([]byte{0x35}, int64(len(body)))
	b = binary.AppendVarint(append(b, 0x15), int64(int32(crc32.ChecksumIEEE([]byte(body)))))
	return append(append(b, 0), body...)
}

func TestChunkEndsInItsDamagedPageHoweverItIsRead(t *testing.T) {
	intact := bytes.Join([][]byte{page("first"), page(""), page("second"), page("third")}, nil)
	damaged := bytes.Replace(intact, []byte("second"), []byte("secOnd"), 1)
	for step := 1; step <= len(intact); step++ {
		for data, want := range map[*[]byte]int{&intact: len(intact), &damaged: len(intact) - len(page("third")) - 1} {
			f := &verifiedFile{ReaderAt: bytes.NewReader(*data), chunks: []*chunkVerifier{{end: int64(len(intact))}}}
			got := 0
			for err := error(nil); err != io.EOF; {
				var n int
				n, err = f.ReadAt(make([]byte, step), int64(got))
				got += n
			}
			if got != want {
				t.Errorf("in steps of %d: read %d bytes, want %d", step, got, want)
			}
		}
	}
}
