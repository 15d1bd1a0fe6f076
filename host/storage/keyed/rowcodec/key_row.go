// SPDX-License-Identifier: Apache-2.0

package rowcodec

import (
	"bytes"
	"encoding/binary"

	"github.com/apache/arrow-go/v18/arrow"
)

// A KeyDecoder restores rows from the keys of AppendShortKey, so that a row that is its own key need
// not be stored twice. It is safe for concurrent use.
type KeyDecoder struct{ classes []class }

// NewKeyDecoder returns a decoder for the keys of a schema. It returns nil unless each column is a
// text, a time or an integer of 64 bits.
func NewKeyDecoder(schema *arrow.Schema) *KeyDecoder {
	d := new(KeyDecoder)
	for _, f := range schema.Fields() {
		class, width := classify(f.Type)
		if class != text && (class > signed || width != 8) {
			return nil
		}
		d.classes = append(d.classes, class)
	}
	return d
}

// AppendRow appends the row of a key, as Encoder.AppendRow writes it. It fails with ErrMalformed.
func (d *KeyDecoder) AppendRow(dst, key []byte) ([]byte, error) {
	bitmap := len(dst)
	dst = append(dst, make([]byte, (len(d.classes)+7)/8)...)
	for i, class := range d.classes {
		ok := len(key) > 0
		switch {
		case !ok:
		case key[0] == 0:
			dst[bitmap+i/8] |= 1 << (i % 8)
			key = key[1:]
		case class == text:
			var value []byte
			value, key, ok = bytes.Cut(key[1:], []byte{0, 0})
			value = bytes.ReplaceAll(value, []byte{0, 0xff}, []byte{0})
			dst = append(binary.AppendUvarint(dst, uint64(len(value))), value...)
		default:
			var value uint64
			value, key, ok = cutShortInteger(key)
			dst = binary.LittleEndian.AppendUint64(dst, value)
		}
		if !ok {
			return nil, ErrMalformed
		}
	}
	if len(key) > 0 {
		return nil, ErrMalformed
	}
	return dst, nil
}

func cutShortInteger(key []byte) (value uint64, rest []byte, ok bool) {
	size := int(key[0]) - 0x80
	if size < 0 { // the omitted bytes of a negative value are 0xff
		size = ^size
		value = ^value
	}
	if size > 8 || size >= len(key) {
		return 0, nil, false
	}
	for _, b := range key[1 : 1+size] {
		value = value<<8 | uint64(b)
	}
	return value, key[1+size:], true
}
