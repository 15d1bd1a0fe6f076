// SPDX-License-Identifier: Apache-2.0

package replica

import (
	"bufio"
	"encoding/binary"
	"io"
	"sync"

	"github.com/nervix-go/nervix/host/peer"
	"github.com/nervix-go/nervix/host/state"
)

// operation is a stream from the owner of a domain to a node with a copy. Each frame of the owner gets one answer, in order. A domain holds its
// slot for as long as it has that replica.
var operation = peer.Operation{Name: "state.copy", Class: peer.Bulk, Slots: 16_000}

// kind says what a frame means (docs/internals/formats/state.md). The numbers are on the wire.
type kind uint8

const (
	kindFeed         kind = 1 // greets a replica
	kindBorrow       kind = 2 // greets a node whose copy is only read
	kindList         kind = 3
	kindGet          kind = 4
	kindGetPositions kind = 5
	kindPut          kind = 6
	kindPositions    kind = 7
	kindAllPositions kind = 8
	kindFilled       kind = 9 // also the answer to a greeting, from a copy that is
	kindDone         kind = 10
	kindRefused      kind = 11
)

const (
	// A frame takes no further record once it has frameBytes.
	frameBytes    = 1 << 20
	maxFrameBytes = state.MaxStateBytes + 2*frameBytes
	stampBytes    = 20
	headerBytes   = 1 + stampBytes + 4
	recordBytes   = stampBytes + 2 + 4
)

type frame struct {
	kind    kind
	stamp   state.Stamp
	records []state.Record
	buffer  *buffer // that the records point into, if it is of the pool
}

type buffer [2 * frameBytes]byte

var buffers = sync.Pool{New: func() any { return new(buffer) }}

// release lets another frame use the memory of the records. It need not be called.
func (f frame) release() {
	if f.buffer != nil {
		buffers.Put(f.buffer)
	}
}

func sizeOf(records ...state.Record) (bytes int) {
	for _, r := range records {
		bytes += recordBytes + len(r.Key) + len(r.Value)
	}
	return bytes
}

var le = binary.LittleEndian

func appendStamp(b []byte, s state.Stamp) []byte {
	return le.AppendUint32(le.AppendUint64(le.AppendUint64(b, s.OwnerEpoch), s.Revision), s.Checksum)
}

func stampAt(b []byte) state.Stamp {
	return state.Stamp{OwnerEpoch: le.Uint64(b), Revision: le.Uint64(b[8:]), Checksum: le.Uint32(b[16:])}
}

// newWriter joins small records; large values pass it without a copy.
func newWriter(w io.Writer) *bufio.Writer { return bufio.NewWriterSize(w, 16<<10) }

// writeTo leaves errors to Flush: the writer keeps its first.
func (f frame) writeTo(w *bufio.Writer) error {
	b := appendStamp(append(w.AvailableBuffer(), byte(f.kind)), f.stamp)
	_, _ = w.Write(le.AppendUint32(b, uint32(sizeOf(f.records...))))
	for _, r := range f.records {
		b = le.AppendUint16(appendStamp(w.AvailableBuffer(), r.Stamp), uint16(len(r.Key)))
		_, _ = w.Write(append(le.AppendUint32(b, uint32(len(r.Value))), r.Key...))
		_, _ = w.Write(r.Value)
	}
	return w.Flush()
}

func errMalformed() error { return errReplication("a frame is malformed", nil) }

// readFrame gives a whole frame or an error.
func readFrame(r io.Reader) (frame, error) {
	var header [headerBytes]byte
	if _, err := io.ReadFull(r, header[:]); err != nil {
		return frame{}, err
	}
	f := frame{kind: kind(header[0]), stamp: stampAt(header[1:])}
	var body []byte
	switch size := int(le.Uint32(header[1+stampBytes:])); {
	case size > maxFrameBytes:
		return frame{}, errMalformed()
	case f.kind == kindPut && size >= frameBytes/16 && size <= len(buffer{}):
		f.buffer = buffers.Get().(*buffer)
		body = f.buffer[:size]
	default:
		body = make([]byte, size)
	}
	if _, err := io.ReadFull(r, body); err != nil {
		return frame{}, err
	}
	for len(body) > 0 {
		if len(body) < recordBytes {
			return frame{}, errMalformed()
		}
		value := recordBytes + int(le.Uint16(body[stampBytes:]))
		end := value + int(le.Uint32(body[stampBytes+2:]))
		if end > len(body) {
			return frame{}, errMalformed()
		}
		f.records = append(f.records, state.Record{Key: body[recordBytes:value:value], Stamp: stampAt(body), Value: body[value:end:end]})
		body = body[end:]
	}
	return f, nil
}

// named is a frame that carries one name or text.
func named(k kind, stamp state.Stamp, name []byte) frame {
	return frame{kind: k, stamp: stamp, records: []state.Record{{Value: name}}}
}

func (f frame) name() []byte {
	if len(f.records) == 0 {
		return nil
	}
	return f.records[0].Value
}

func refusal(err error) frame { return named(kindRefused, state.Stamp{}, []byte(err.Error())) }
