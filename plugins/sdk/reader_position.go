// SPDX-License-Identifier: Apache-2.0

package sdk

import (
	"encoding/binary"
	"errors"
)

// A Reader has two partitions, so that only its checkpoints carry a cursor. The host stores their positions
// together. docs/internals/formats/plugin.md has the format.
const (
	rowPartition        = 1
	checkpointPartition = 2
)

const (
	rowPositionBytes      = 8 + 4
	checkpointHeaderBytes = 8 + 8 + 1
)

// checkpoint is a place at which a Reader can resume.
type checkpoint struct {
	cursor []byte
	// rows is the number of the first entry after cursor.
	rows       uint64
	inSnapshot bool
}

// appendRowPosition appends the position after some numbered entries.
func appendRowPosition(dst []byte, rows uint64) []byte {
	return binary.LittleEndian.AppendUint32(binary.LittleEndian.AppendUint64(dst, rows), rowPartition)
}

// appendPosition appends the position of a checkpoint that is sent after sentRows numbered entries.
func (c checkpoint) appendPosition(dst []byte, sentRows uint64) []byte {
	le := binary.LittleEndian
	var flags byte
	if c.inSnapshot {
		flags = 1
	}
	dst = append(le.AppendUint64(le.AppendUint64(dst, sentRows), c.rows), flags)
	return le.AppendUint32(append(dst, c.cursor...), checkpointPartition)
}

// rowsThrough returns how many numbered entries were sent up to a position of either partition.
func rowsThrough(position []byte) uint64 { return binary.LittleEndian.Uint64(position) }

var errForeignPosition = Definitive(errors.New(
	"the stored position is not that of an sdk.Reader; install the former connector, or reset the ingestor"))

// storedPlace returns the last durable checkpoint, and the number of durable entries.
func storedPlace(r SourceRequest) (last checkpoint, rows uint64, err error) {
	if len(r.Partitions) == 0 && len(r.Position) > 0 {
		return last, 0, errForeignPosition
	}
	for _, p := range r.Partitions {
		switch b := p.Position; {
		case len(b) == 0:
		case p.Number == rowPartition && len(b) == rowPositionBytes:
			rows = rowsThrough(b)
		case p.Number == checkpointPartition && len(b) >= checkpointHeaderBytes+4 && b[16] <= 1:
			last = checkpoint{b[checkpointHeaderBytes : len(b)-4], binary.LittleEndian.Uint64(b[8:]), b[16] == 1}
		default:
			return last, 0, errForeignPosition
		}
	}
	if last.rows > rows {
		return last, 0, errForeignPosition
	}
	return last, rows, nil
}
