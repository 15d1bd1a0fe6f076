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
	// maxPositionBytes is the limit of the host.
	maxPositionBytes = 65 << 10

	// A checkpoint has at most one of these flags.
	inSnapshotFlag = 1
	tablesFlag     = 2
)

// checkpoint is a place at which a Reader can resume.
type checkpoint struct {
	cursor []byte
	// rows is the number of the first entry after cursor.
	rows       uint64
	inSnapshot bool
	// tables has the snapshot state of each table of a capture, and is otherwise empty.
	tables []byte
}

// cursorLimit returns the greatest size of a cursor beside the states of some tables.
func cursorLimit(tables int) int {
	return min(MaxCursorBytes, maxPositionBytes-checkpointHeaderBytes-2-tables*tableStateBytes-4)
}

// appendRowPosition appends the position after some numbered entries.
func appendRowPosition(dst []byte, rows uint64) []byte {
	return binary.LittleEndian.AppendUint32(binary.LittleEndian.AppendUint64(dst, rows), rowPartition)
}

// appendPosition appends the position of a checkpoint that is sent after sentRows numbered entries.
func (c checkpoint) appendPosition(dst []byte, sentRows uint64) []byte {
	le := binary.LittleEndian
	dst = le.AppendUint64(le.AppendUint64(dst, sentRows), c.rows)
	switch {
	case len(c.tables) > 0:
		dst = le.AppendUint16(append(dst, tablesFlag), uint16(len(c.tables)/tableStateBytes))
		dst = append(dst, c.tables...)
	case c.inSnapshot:
		dst = append(dst, inSnapshotFlag)
	default:
		dst = append(dst, 0)
	}
	return le.AppendUint32(append(dst, c.cursor...), checkpointPartition)
}

// parseCheckpoint reverses appendPosition. The result aliases position.
func parseCheckpoint(position []byte) (c checkpoint, ok bool) {
	if len(position) < checkpointHeaderBytes+4 {
		return c, false
	}
	le := binary.LittleEndian
	flags, rest := position[checkpointHeaderBytes-1], position[checkpointHeaderBytes:len(position)-4]
	c = checkpoint{cursor: rest, rows: le.Uint64(position[8:]), inSnapshot: flags == inSnapshotFlag}
	if flags != tablesFlag || len(rest) < 2 {
		return c, flags <= inSnapshotFlag
	}
	end := 2 + int(le.Uint16(rest))*tableStateBytes
	if end > len(rest) {
		return c, false
	}
	c.tables, c.cursor = rest[2:end], rest[end:]
	return c, true
}

// furthestRows returns how many numbered entries an operator may have seen, including those that are not durable.
func furthestRows(r SourceRequest) uint64 {
	for _, p := range r.Verify {
		if p.Number == rowPartition && len(p.Position) == rowPositionBytes {
			return rowsThrough(p.Position)
		}
	}
	return 0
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
		b := p.Position
		parsed, isCheckpoint := parseCheckpoint(b)
		switch {
		case len(b) == 0:
		case p.Number == rowPartition && len(b) == rowPositionBytes:
			rows = rowsThrough(b)
		case p.Number == checkpointPartition && isCheckpoint:
			last = parsed
		default:
			return last, 0, errForeignPosition
		}
	}
	if last.rows > rows {
		return last, 0, errForeignPosition
	}
	return last, rows, nil
}
