// SPDX-License-Identifier: Apache-2.0

package sdk

import (
	"github.com/nervix-go/nervix/host/arrowipc"
	"github.com/nervix-go/nervix/plugins/descriptor"
	pluginv1 "github.com/nervix-go/nervix/plugins/proto/v1"
	"github.com/nervix-go/nervix/plugins/wire"
)

// Batch collects the rows that a source reads, in columns. The SDK reuses it. It copies payloads,
// positions and metadata, so the source may reuse its buffers after each call.
type Batch struct {
	payload, position bytesColumn
	errors            []string // one per row from the first bad row on; empty = good
	bad               bool
	meta              []metaColumn
	index             []int // of the metadata column in meta; -1 if it is constant or unused
	skipped           uint64
	notices           []*pluginv1.Notice // go out before the rows
	progress          []uint32           // rows that carry only a position
	layouts           layouts
	marks             transactionMarks
	bounds            snapshotBounds
	status            sourceStatus
	targetBytes       int
	targetRows        int
	scale             int // by which Scale has multiplied the targets
	rowLimit          int // of this batch: targetRows or what is left of the credit

	block wire.Block // where the payloads are collected, once batches are long
	ends  []int32    // of the last AppendLines
	spare []int64    // stands in for an unused column in Lines.Int64s

	nodes   []arrowipc.Node
	columns [][]byte
	texts   bytesColumn
	bits    []byte
}

type bytesColumn struct {
	values  []byte
	offsets []int32
}

func (c *bytesColumn) reset() { c.values, c.offsets = c.values[:0], append(c.offsets[:0], 0) }

func (c *bytesColumn) add(v []byte) {
	c.values = append(c.values, v...)
	c.offsets = append(c.offsets, int32(len(c.values)))
}

// newBatch returns a batch without the metadata columns for which omitted returns true.
func newBatch(metadata []descriptor.Column, omitted func(name string) bool, targetBytes, targetRows int) *Batch {
	b := &Batch{targetBytes: targetBytes, targetRows: targetRows, rowLimit: targetRows, scale: 1}
	for _, c := range metadata {
		if omitted(c.Name) {
			b.index = append(b.index, -1)
			continue
		}
		b.index = append(b.index, len(b.meta))
		b.meta = append(b.meta, newMetaColumn(c))
	}
	b.reset()
	return b
}

func (b *Batch) reset() {
	b.payload.reset()
	b.position.reset()
	b.errors, b.bad, b.progress = b.errors[:0], false, b.progress[:0]
	b.layouts.reset()
	b.marks.continued = b.marks.continued[:0]
	for i := range b.meta {
		b.meta[i].reset()
	}
}

// Append adds a row. Its metadata is null, 0 or empty until set. No two unacknowledged rows should
// have the same position.
func (b *Batch) Append(payload, position []byte) {
	b.payload.add(payload)
	b.position.add(position)
	b.extend("")
}

// AppendError adds a row whose payload could not be read. reason must not quote the payload.
func (b *Batch) AppendError(position []byte, reason string) { b.AppendInvalid(nil, position, reason) }

// AppendInvalid is AppendError for a record whose bytes are known. They are not decoded, but become the
// error.payload of its dead letter. They must not exceed Environment.MaxPayload.
func (b *Batch) AppendInvalid(record, position []byte, reason string) {
	b.payload.add(record)
	b.position.add(position)
	if !b.bad {
		b.bad = true
		for len(b.errors) < b.Rows()-1 {
			b.errors = append(b.errors, "")
		}
	}
	b.extend(reason)
}

func (b *Batch) extend(reason string) {
	if b.bad {
		b.errors = append(b.errors, reason)
	}
	for i := range b.meta {
		b.meta[i].add()
	}
}

// Progress adds a position without a row, such as that of a tombstone. It is acknowledged in order
// with the rows and is never rejected. It counts as a row toward Rows, Full and the window.
func (b *Batch) Progress(position []byte) {
	if !b.status.extended {
		return
	}
	b.progress = append(b.progress, uint32(b.Rows()))
	b.Append(nil, position)
}

// Skip adds n to the count of payloads that the source deliberately leaves out.
func (b *Batch) Skip(n int) {
	if n > 0 {
		b.skipped += uint64(n)
		b.note().Skipped = b.skipped
	}
}

// Rows returns the number of rows in the batch.
func (b *Batch) Rows() int { return len(b.payload.offsets) - 1 }

// Full reports whether the batch has reached the size that the host wants.
func (b *Batch) Full() bool {
	return b.Rows() >= b.rowLimit || len(b.payload.values) >= b.targetBytes || b.layouts.full()
}

// Scale makes the following batches up to 8 times as large as the host has asked for. It suits a source whose rows
// the host divides among many tables. Flow control still applies.
func (b *Batch) Scale(factor int) {
	factor = min(max(factor, 1), 8)
	b.targetBytes, b.targetRows, b.scale = b.targetBytes/b.scale*factor, b.targetRows/b.scale*factor, factor
}

// Room returns the number of payload bytes that can be added before the batch is full.
func (b *Batch) Room() int { return max(0, b.targetBytes-len(b.payload.values)) }

// encode returns the parts of the Arrow message. They alias the batch and the encoder, and are
// valid until either is used again.
func (b *Batch) encode(e *arrowipc.Encoder) (parts [][]byte, size int, err error) {
	rows := b.Rows()
	good := arrowipc.Node{Rows: rows}
	b.nodes = append(b.nodes[:0], good, good)
	b.columns = append(b.columns[:0], nil, arrowipc.AsBytes(b.payload.offsets), b.payload.values, nil, arrowipc.AsBytes(b.position.offsets), b.position.values)
	if b.bad {
		nulls := b.errorColumn(rows)
		b.nodes = append(b.nodes, arrowipc.Node{Rows: rows, Nulls: nulls})
		b.columns = append(b.columns, b.bits, arrowipc.AsBytes(b.texts.offsets), b.texts.values)
	}
	for i := range b.meta {
		var node arrowipc.Node
		node, b.columns = b.meta[i].encode(rows, b.columns)
		b.nodes = append(b.nodes, node)
	}
	return e.EncodeRaw(rows, b.nodes, b.columns)
}

const (
	// leastHanded is the size of the smallest message whose block is handed to the connection. A
	// smaller message is copied, so that a slow source holds little memory.
	leastHanded = 32 << 10
	// headBytes is the space reserved for the header of a message.
	headBytes = 1 << 10
)

// write sends the encoded batch, which must be reset afterwards. It allocates the next block for a
// batch of about the same size.
func (b *Batch) write(conn *wire.Conn, h wire.Header, parts [][]byte, size int) error {
	if size < leastHanded {
		return conn.Write(h, parts...)
	}
	err := conn.WriteBlock(h, b.block, parts...)
	b.block = conn.NewBlock(headBytes+4*b.targetRows, size+size/4) // the offsets precede the payloads
	b.payload.values = b.block.Bytes()
	return err
}

// release frees the block that was kept for the next batch.
func (b *Batch) release() {
	b.block.Release()
	b.block, b.payload.values = wire.Block{}, nil
}

func (b *Batch) errorColumn(rows int) (nulls int) {
	b.texts.reset()
	b.bits = append(b.bits[:0], make([]byte, (rows+7)/8)...)
	for i, reason := range b.errors {
		b.texts.add([]byte(reason))
		if reason == "" {
			nulls++
		} else {
			b.bits[i/8] |= 1 << (i % 8)
		}
	}
	return nulls
}
