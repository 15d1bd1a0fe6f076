// SPDX-License-Identifier: Apache-2.0

package parquet

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"sync"

	"github.com/apache/arrow-go/v18/arrow"

	"github.com/nervix-go/nervix/connectors/s3/bucket"
	"github.com/nervix-go/nervix/host/arrowipc"
	"github.com/nervix-go/nervix/host/codec"
	"github.com/nervix-go/nervix/host/codec/arrowcodec"
)

// pieceBytes is the size above which a piece of several rows is halved.
const pieceBytes = 1 << 20

// position locates a piece. Its encoding begins with the fields that the descriptor names.
type position struct {
	Group, Row int64 // the row group, and the number of its rows up to the end of the piece
	First      int64 // the number of the piece's first row in the file
	Rows       uint32
	Last       bool   // the piece ends the file
	Number     uint32 // of the partition
}

func (p position) encode() []byte {
	b, _ := binary.Append(nil, binary.LittleEndian, p) // the type has a fixed size
	return b
}

func parsePosition(b []byte) (p position, ok bool) {
	n, err := binary.Decode(b, binary.LittleEndian, &p)
	return p, err == nil && n == len(b)
}

func (p position) end() int64 { return p.First + int64(p.Rows) }

// piece is one delivery: consecutive valid rows as an Arrow message or packed, or a single invalid row.
// An empty message stands for the last row of a skipped row group, so that the position passes that group.
type piece struct {
	position
	message *[]byte // from messages; nil for an invalid row
	fault   string
	weight  int // the rows that count toward the window
	// positionOnly means that the rows were delivered earlier; see departure.
	positionOnly bool
}

var messages = sync.Pool{New: func() any { return new([]byte) }}

// cutter divides a file into pieces. They do not depend on where reading begins, because keyed state
// recognizes a redelivered row by the start of its piece and its index there.
type cutter struct {
	object  object
	number  uint32
	content content
	mu      sync.Mutex // guards failure while columns are decoded
	failure error      // of the last read of content
	reader  *fileReader
	limits  limits
	encoder arrowipc.Encoder
	block   block // the last one decoded
	// expanded has the rows of block if it is not packed, once they are needed.
	expanded arrow.RecordBatch

	filter   *rowFilter // nil unless the host accepts packed payloads
	packer   arrowcodec.Packer
	selected []uint32
}

// limits bound a piece.
type limits struct{ rows, bytes int }

func limitsOf(window int64, maxPayload int) limits {
	return limits{int(min(window, codec.GroupRows)), maxPayload}
}

// storeError is a failure to fetch bytes, as opposed to a fault of the file.
type storeError struct{ error }

func (e storeError) Unwrap() error { return e.error }

func newCutter(ctx context.Context, s store, f *partition, layout arrowcodec.Layout, l limits) (c *cutter, err error) {
	c = &cutter{object: f.object, number: f.number, limits: l}
	if c.content, err = s.open(ctx, f.object); err != nil {
		return nil, storeError{err}
	}
	if c.reader, err = openFile(c, f.object, layout, s.readAhead()); err != nil {
		c.close()
		return nil, c.cause(err)
	}
	if layout.Pushdown.Packed {
		c.filter = newRowFilter(c.reader.wanted)
	}
	return c, nil
}

func (c *cutter) close() {
	if c != nil {
		_ = c.content.Close() // it was only read
	}
}

// ReadAt implements io.ReaderAt. It remembers failures, which the library does not always pass on.
func (c *cutter) ReadAt(p []byte, offset int64) (int, error) {
	n, err := c.content.ReadAt(p, offset)
	if n < len(p) { // openFile confines the library to the size that was listed
		c.mu.Lock()
		defer c.mu.Unlock()
		c.failure = err
		if err == io.EOF {
			c.failure = errChanged
		}
		return n, c.failure
	}
	return n, nil
}

var errChanged = errors.New("the file changed while it was read")

func (c *cutter) cause(err error) error {
	if errors.Is(c.failure, bucket.ErrArchived) || errors.Is(c.failure, bucket.ErrRefused) {
		// Retrying would block the other files.
		return c.failure
	} else if c.failure != nil {
		return storeError{c.failure}
	}
	return err
}

// cut returns the pieces from a row to the end of its block, or io.EOF. If one is set, it
// may stop after the first.
func (c *cutter) cut(row int64, one bool) (pieces []piece, err error) {
	if b := c.block; row < b.first || row >= b.first+int64(b.rows) {
		if c.expanded != nil {
			c.expanded.Release()
			c.expanded = nil
		}
		if c.block, err = c.reader.read(row); err != nil || c.failure != nil {
			c.block = block{}
			return nil, c.cause(err)
		}
	}
	rows, skip := c.block.rows, int(row-c.block.first)
	if rows == 0 {
		parts, _, err := c.encode(0, 0)
		return []piece{c.newPiece(0, 1, parts, "")}, err
	}
	if skip == 0 && c.canPack() {
		p, err := c.pack()
		return []piece{p}, err
	}
	for from, to := 0, 0; from < rows && err == nil && !(one && len(pieces) > 0); from = to {
		to = min(from-from%c.limits.rows+c.limits.rows, rows)
		// A row with an invalid value is a piece of its own, whether it fails or gets a null.
		for i := from; i < to && len(c.block.faults)+len(c.block.nulled) > 0; i++ {
			if c.block.faults[i] != "" || c.block.nulled[i] != nil {
				to = max(i, from+1)
			}
		}
		pieces, err = c.appendPieces(pieces, from, to, skip)
	}
	return pieces, err
}

// appendPieces appends those of the rows [from, to) of the block that are not before skip.
func (c *cutter) appendPieces(pieces []piece, from, to, skip int) (_ []piece, err error) {
	if to <= skip {
		return pieces, nil
	}
	fault := c.block.faults[from]
	var parts [][]byte
	if fault == "" {
		var size int
		if parts, size, err = c.encode(from, to); err != nil {
			return nil, err
		}
		switch half := (from + to) / 2; {
		case size > min(pieceBytes, c.limits.bytes) && to-from > 1:
			if pieces, err = c.appendPieces(pieces, from, half, skip); err != nil {
				return nil, err
			}
			return c.appendPieces(pieces, half, to, skip)
		case size > c.limits.bytes:
			fault = fmt.Sprintf("the row has %d bytes, the limit is %d", size, c.limits.bytes)
		case from < skip: // the position is of an ingestor with another MAX or schema
			return c.appendPieces(pieces, skip, to, skip)
		}
	}
	return append(pieces, c.newPiece(from, to, parts, fault)), nil
}

// newPiece returns the piece for the rows [from, to) of the block, with a fault or a copy of a message.
func (c *cutter) newPiece(from, to int, parts [][]byte, fault string) piece {
	r, first := c.reader, c.block.first+int64(from)
	p := piece{position: position{Group: int64(r.group), First: first, Rows: uint32(to - from), Number: c.number}, fault: fault}
	p.weight = to - from
	p.Row, p.Last = p.end()-r.start, p.end() == r.file.NumRows()
	if fault == "" {
		p.message = messages.Get().(*[]byte)
		*p.message = (*p.message)[:0]
		for _, part := range parts {
			*p.message = append(*p.message, part...)
		}
	}
	return p
}

func (c *cutter) encode(from, to int) (parts [][]byte, size int, err error) {
	if c.expanded == nil {
		c.expanded = c.reader.record(c.block)
	}
	rows := c.expanded.NewSlice(int64(from), int64(to))
	defer rows.Release()
	parts, size, err = c.encoder.Encode(rows)
	if prefix := arrowcodec.NulledPrefix(c.block.nulled[from]); prefix != nil {
		return append([][]byte{prefix}, parts...), size + len(prefix), err
	}
	return parts, size, err
}
