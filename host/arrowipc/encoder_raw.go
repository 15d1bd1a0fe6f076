// SPDX-License-Identifier: Apache-2.0

package arrowipc

import (
	"encoding/binary"
	"unsafe"

	flatbuffers "github.com/google/flatbuffers/go"
)

// Node is length and null count of one field, in the order of the schema, parents first.
type Node struct{ Rows, Nulls int }

// Encoder writes record batch messages without copying values. It is reused: what a call returns is valid until the next call. It
// belongs to one caller at a time. The zero value is ready.
type Encoder struct {
	b       *flatbuffers.Builder
	nodes   []Node
	columns [][]byte
	parts   [][]byte
	head    []byte
	spare   [][]byte // scratch buffers for rebased offsets and shifted bits
	used    int
}

// EncodeRaw returns the message of a record batch as a list of parts to gather, and its length. The
// parts alias buffers. nodes and buffers are in the order of the schema. A validity buffer may be
// nil, and offsets begin at 0 and have one more entry than there are rows.
func (e *Encoder) EncodeRaw(rows int, nodes []Node, buffers [][]byte) (parts [][]byte, size int, err error) {
	e.nodes = append(e.nodes[:0], nodes...)
	e.columns = append(e.columns[:0], buffers...)
	return e.finish(rows)
}

func (e *Encoder) finish(rows int) ([][]byte, int, error) {
	if e.b == nil {
		e.b = flatbuffers.NewBuilder(1024)
	}
	b := e.b
	b.Reset()

	// Describe the buffers and the fields. FlatBuffers builds each vector from its end.
	body := int64(0)
	for _, c := range e.columns {
		body += int64(padded(len(c)))
	}
	at := body
	b.StartVector(16, len(e.columns), 8)
	for i := len(e.columns) - 1; i >= 0; i-- {
		n := len(e.columns[i])
		at -= int64(padded(n))
		b.Prep(8, 16)
		b.PrependInt64(int64(n))
		b.PrependInt64(at)
	}
	buffers := b.EndVector(len(e.columns))
	b.StartVector(16, len(e.nodes), 8)
	for i := len(e.nodes) - 1; i >= 0; i-- {
		b.Prep(8, 16)
		b.PrependInt64(int64(e.nodes[i].Nulls))
		b.PrependInt64(int64(e.nodes[i].Rows))
	}
	nodes := b.EndVector(len(e.nodes))

	// Build the RecordBatch message.
	b.StartObject(5)
	b.PrependInt64Slot(0, int64(rows), 0)
	b.PrependUOffsetTSlot(1, nodes, 0)
	b.PrependUOffsetTSlot(2, buffers, 0)
	header := b.EndObject()
	finishMessage(b, headerRecordBatch, header, body)
	e.head = appendEnvelope(e.head[:0], b.FinishedBytes())

	// The body follows it without a copy, with each buffer padded.
	e.parts = append(e.parts[:0], e.head)
	for _, c := range e.columns {
		if len(c) == 0 {
			continue
		}
		e.parts = append(e.parts, c)
		if pad := padded(len(c)) - len(c); pad > 0 {
			e.parts = append(e.parts, zeros[:pad])
		}
	}
	return e.parts, len(e.head) + int(body), nil
}

func padded(n int) int { return (n + bufferAlign - 1) &^ (bufferAlign - 1) }

func finishMessage(b *flatbuffers.Builder, kind byte, header flatbuffers.UOffsetT, body int64) {
	b.StartObject(5)
	b.PrependInt64Slot(3, body, 0)
	b.PrependUOffsetTSlot(2, header, 0)
	b.PrependInt16Slot(0, metadataV5, 0)
	b.PrependByteSlot(1, kind, 0)
	b.Finish(b.EndObject())
}

// appendEnvelope writes continuation mark, padded length and metadata.
func appendEnvelope(dst, meta []byte) []byte {
	padded := (len(meta) + bufferAlign - 1) &^ (bufferAlign - 1)
	dst = binary.LittleEndian.AppendUint32(dst, continuation)
	dst = binary.LittleEndian.AppendUint32(dst, uint32(padded))
	dst = append(dst, meta...)
	return append(dst, zeros[:padded-len(meta)]...)
}

var zeros [bufferAlign]byte

// EndOfStream is the mark after the last message of a stream.
var EndOfStream = []byte{0xFF, 0xFF, 0xFF, 0xFF, 0, 0, 0, 0}

// AsBytes views numbers as their bytes in memory, for EncodeRaw. Arrow IPC is little-endian,
// and so is every machine that Nervix runs on.
func AsBytes[T int32 | int64 | uint64](v []T) []byte {
	if len(v) == 0 {
		return nil
	}
	return unsafe.Slice((*byte)(unsafe.Pointer(&v[0])), len(v)*int(unsafe.Sizeof(v[0])))
}
