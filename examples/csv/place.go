// SPDX-License-Identifier: Apache-2.0

package main

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"
	"os"

	"github.com/nervix-go/nervix/plugins/fileroot"
	"github.com/nervix-go/nervix/plugins/sdk"
)

// place is a position: where a row starts and ends in bytes, and the line it starts on.
type place struct{ start, end, line int64 }

// bytes encodes the position as the little-endian int64 values that the descriptor lists, followed
// by a checksum of the last KiB before the row's end. The checksum detects a rewritten file.
func (p place) bytes(f *os.File) []byte {
	before := make([]byte, min(p.end, 1024))
	n, _ := f.ReadAt(before, p.end-int64(len(before))) // a short read changes the checksum
	b := binary.LittleEndian.AppendUint64(nil, uint64(p.start))
	b = binary.LittleEndian.AppendUint64(b, uint64(p.end))
	b = binary.LittleEndian.AppendUint64(b, uint64(p.line))
	return binary.LittleEndian.AppendUint32(b, crc32.ChecksumIEEE(before[:n]))
}

// parsePlace decodes a stored position, which may belong to another connector or file.
func parsePlace(b []byte, f *os.File) (place, bool) {
	if len(b) < 24 {
		return place{}, false
	}
	n := func(i int) int64 { return int64(binary.LittleEndian.Uint64(b[8*i:])) }
	p := place{n(0), n(1), n(2)}
	return p, 0 <= p.start && p.start <= p.end && p.line > 0 && bytes.HasPrefix(p.bytes(f), b)
}

// openBelow opens a file inside the client's root. Errors that a retry cannot fix are definitive.
func openBelow(client, options map[string]string, env sdk.Environment, flag int) (*os.File, string, error) {
	root, err := fileroot.Open(client["root"], env.FileRoot, env.Private)
	if err != nil {
		return nil, "", sdk.Definitive(err)
	}
	defer root.Close()
	f, err := root.OpenFile(options["path"], flag, 0o644)
	if err != nil {
		return nil, "", sdk.Definitive(err) // nothing is there, or the path leaves the root
	}
	return f, root.Path(options["path"]), nil
}
