// SPDX-License-Identifier: Apache-2.0

package released

import (
	"archive/tar"
	"bytes"
	"crypto/rand"
	"encoding/binary"
	"hash/crc32"
	"io"
	"math/bits"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/klauspost/compress/zstd"
	"github.com/zeebo/xxh3"

	"github.com/nervix-go/nervix/test/kit/nodes"
)

// origin is where the folder was written; a definition in its snapshot names it.
const origin = "/tmp/nervix-released"

// unpack copies an archive to a folder of this test, whose path is as long as origin and takes its place in the snapshot. Tests that run at
// the same time thus share nothing. If parts are given, other top-level entries are left out.
func unpack(t *testing.T, archive string, parts ...string) nodes.Options {
	t.Helper()
	home := ("/tmp/nervix-" + rand.Text())[:len(origin)]
	nodes.NoError(t, os.Mkdir(home, 0o700))
	t.Cleanup(func() { _ = os.RemoveAll(home) })
	z, err := zstd.NewReader(bytes.NewReader(nodes.ReadFile(t, archive)))
	nodes.NoError(t, err)
	defer z.Close()
	for entries := tar.NewReader(z); ; {
		h, err := entries.Next()
		if err == io.EOF {
			return nodes.Options{Data: filepath.Join(home, "data"), Root: filepath.Join(home, "files")}
		}
		nodes.NoError(t, err)
		part, _, _ := strings.Cut(filepath.Clean(h.Name), "/")
		if len(parts) > 0 && !slices.Contains(parts, part) {
			continue
		}
		switch path := filepath.Join(home, h.Name); h.Typeflag {
		case tar.TypeDir:
			nodes.NoError(t, os.Mkdir(path, h.FileInfo().Mode()))
		case tar.TypeSymlink:
			nodes.NoError(t, os.Symlink(h.Linkname, path))
		default:
			content, err := io.ReadAll(entries)
			nodes.NoError(t, err)
			if filepath.Ext(path) == ".gbsnap" {
				if !bytes.Equal(relocate(content, origin), content) {
					t.Fatal("relocating changes more than the path")
				}
				content = relocate(content, home)
			}
			nodes.NoError(t, os.WriteFile(path, content, h.FileInfo().Mode()))
		}
	}
}

// relocate replaces origin in a snapshot file and computes the checksums again: ours, and that behind each of Dragonboat's blocks.
func relocate(file []byte, home string) []byte {
	const head, tail, block = 1024, 16, 2 << 20
	var payload []byte
	for b := range slices.Chunk(file[head:len(file)-tail], block+crc32.Size) {
		payload = append(payload, b[:len(b)-crc32.Size]...)
	}
	payload = bytes.ReplaceAll(payload, []byte(origin), []byte(home))
	end := len(payload) - 8
	binary.LittleEndian.PutUint64(payload[end:], xxh3.Hash(payload[bytes.Index(payload, []byte("NVXS")):end]))
	out := bytes.Clone(file[:head])
	for b := range slices.Chunk(payload, block) {
		out = binary.BigEndian.AppendUint32(append(out, b...), crc32.ChecksumIEEE(b))
	}
	return append(out, file[len(file)-tail:]...)
}

// replaceInLog replaces text of the same length in a write-ahead log of Pebble, and computes the
// checksums of its chunks again.
func replaceInLog(t *testing.T, path, from, to string) {
	t.Helper()
	const blockBytes, headerBytes = 32 << 10, 11
	file := bytes.ReplaceAll(nodes.ReadFile(t, path), []byte(from), []byte(to))
	for block := range slices.Chunk(file, blockBytes) {
		// A header has the checksum, the length, the type and the log's number. Padding has no checksum.
		for len(block) >= headerBytes && binary.LittleEndian.Uint32(block) != 0 {
			end := headerBytes + int(binary.LittleEndian.Uint16(block[4:]))
			sum := crc32.Checksum(block[6:end], crc32.MakeTable(crc32.Castagnoli))
			binary.LittleEndian.PutUint32(block, bits.RotateLeft32(sum, 17)+0xa282ead8)
			block = block[end:]
		}
	}
	nodes.WriteFile(t, path, file)
}
