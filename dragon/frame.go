// SPDX-License-Identifier: Apache-2.0

package dragon

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"io"

	"github.com/lni/dragonboat/v4/raftpb"
)

const (
	// maxFrame is above the largest batch of Dragonboat, 64 MiB, together with the largest entry.
	maxFrame = 160 << 20
	// pieceBytes is how much of a frame is written at once, and how much is reserved before any of it has arrived.
	pieceBytes = 64 << 10
)

// frameOf is four bytes of length, little-endian, and Dragonboat's own encoding.
func frameOf(m raftpb.Marshaler) []byte {
	body := raftpb.MustMarshal(m)
	return append(binary.LittleEndian.AppendUint32(make([]byte, 0, 4+len(body)), uint32(len(body))), body...)
}

func readFrame(r io.Reader, into raftpb.Unmarshaler) (err error) {
	var size uint32
	if err := binary.Read(r, binary.LittleEndian, &size); err != nil {
		return err
	}
	if size > maxFrame {
		return fmt.Errorf("a frame of %d bytes", size)
	}
	body := bytes.NewBuffer(make([]byte, 0, min(size, pieceBytes)+bytes.MinRead))
	if _, err := io.CopyN(body, r, int64(size)); err != nil {
		return err
	}
	defer func() {
		if p := recover(); p != nil { // Dragonboat's decoders trust the lengths that they read
			err = fmt.Errorf("a malformed frame: %v", p)
		}
	}()
	return into.Unmarshal(body.Bytes())
}
