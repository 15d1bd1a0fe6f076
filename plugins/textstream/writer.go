// SPDX-License-Identifier: Apache-2.0

package textstream

import (
	"bytes"
	"encoding/binary"
	"slices"

	"github.com/nervix-go/nervix/host/codec/framing"
)

// avroSyncBytes is the length of the marker that ends the header and each block of a container.
const avroSyncBytes = 16

// Framer is the inverse of a Scanner: it turns payloads into a byte stream.
type Framer struct {
	Kind framing.Kind
	// Header is what each stream starts with: a CSV header line or the header of an Avro container.
	// It is empty for other framings.
	Header []byte
}

// NewFramer returns the Framer for the framing and layout of a sink's format.
func NewFramer(kind framing.Kind, layout []byte) Framer {
	switch {
	case kind == framing.Avro:
		return Framer{kind, AvroHeader(layout)}
	case kind.IsCSV() && len(layout) > 0:
		return Framer{kind, slices.Concat(layout, []byte{'\n'})}
	}
	return Framer{Kind: kind}
}

// Fits reports whether a payload would be read back as one record.
func (f Framer) Fits(payload []byte) bool { return !f.Lines() || bytes.IndexByte(payload, '\n') < 0 }

// Lines reports whether every newline ends a record.
func (f Framer) Lines() bool { return !f.Kind.Binary() && !f.Kind.IsCSV() }

// Sync returns the marker that ends each block of an Avro container.
func (f Framer) Sync() []byte { return f.Header[len(f.Header)-avroSyncBytes:] }

// Append appends one record. For Avro that is a whole block; AppendAvroBlock writes larger ones.
func (f Framer) Append(dst, payload []byte) []byte {
	switch f.Kind {
	case framing.Avro:
		return AppendAvroBlock(dst, f.Sync(), 1, payload)
	case framing.CBOR:
		return append(dst, payload...)
	case framing.Delimited:
		return append(binary.AppendUvarint(dst, uint64(len(payload))), payload...)
	}
	return append(append(dst, payload...), '\n')
}
