// SPDX-License-Identifier: Apache-2.0

package stateful

import "encoding/binary"

// A ValueReader consumes a stored value. After a failure it returns zeros.
type ValueReader struct {
	// Rest is the part that has not been read.
	Rest []byte
	// Failed is set once a read has found the value too short or malformed.
	Failed bool
}

func (r *ValueReader) take(n uint64) []byte {
	if r.Failed || n > uint64(len(r.Rest)) {
		r.Failed = true
		return nil
	}
	b := r.Rest[:n]
	r.Rest = r.Rest[n:]
	return b
}

// Fixed reads eight bytes, little-endian.
func (r *ValueReader) Fixed() uint64 {
	if b := r.take(8); b != nil {
		return binary.LittleEndian.Uint64(b)
	}
	return 0
}

// Uvarint reads an unsigned varint.
func (r *ValueReader) Uvarint() uint64 {
	v, n := binary.Uvarint(r.Rest)
	if r.Failed || n <= 0 {
		r.Failed = true
		return 0
	}
	r.Rest = r.Rest[n:]
	return v
}

// Bytes reads what AppendSized has written. The result refers to the value.
func (r *ValueReader) Bytes() []byte { return r.take(r.Uvarint()) }
