// SPDX-License-Identifier: Apache-2.0

// Package rowsum computes checksums of rows that are equal in every system that stores those rows.
//
// Each value is first converted to a canonical text for its SQL type, so that 1.50 equals 1.5 and
// t equals true. A row then becomes an entry, in which lengths are uvarints:
//
//	entry = length key checksum:8
//	key   = value...
//	value = 0 for null, or length+1 text
//
// Entries are never stored.
package rowsum

import (
	"encoding/binary"
	"errors"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/zeebo/xxh3"

	"github.com/nervix-go/nervix/plugins/descriptor"
)

// MaxPageBytes is the size of entries at which a connector should end a page.
const MaxPageBytes = 16 << 20

const checksumBytes = 8

// ErrMalformed means that entries or a key are truncated.
var ErrMalformed = errors.New("the checksums of a table are malformed")

// An Encoder converts rows to entries. It is not safe for concurrent use.
type Encoder struct {
	types       []valueType
	keyColumns  []int
	noNullLists bool

	// The fields below are scratch space. Value i is row[offsets[i]:offsets[i+1]].
	row, text []byte
	offsets   []int
}

// NewEncoder returns an encoder for the columns and the key of a scan.
func NewEncoder(scan descriptor.ChecksumScan) *Encoder {
	e := &Encoder{keyColumns: scan.Key, noNullLists: scan.NoNullLists, text: []byte{}}
	for _, c := range scan.Columns {
		e.types = append(e.types, parseType(c.Type))
	}
	e.offsets = make([]int, len(e.types)+1)
	return e
}

// AppendTexts appends the entry of a row. A nil value is null, a BLOB is its bytes, and a time has
// any spelling that a table accepts. A list is JSON, with BLOBs in base64. Values beyond the encoder's
// columns are ignored.
func (e *Encoder) AppendTexts(dst []byte, values [][]byte) []byte {
	row := e.row[:0]
	for i := range e.types {
		row = e.appendColumn(row, i, values[i])
		e.offsets[i+1] = len(row)
	}
	return e.appendEntry(dst, row)
}

// AppendRow appends the entry of a row of Arrow columns. A nil column is null.
func (e *Encoder) AppendRow(dst []byte, columns []arrow.Array, index int) []byte {
	row, text := e.row[:0], e.text
	for i, column := range columns {
		if column == nil || column.IsNull(index) {
			row = e.appendColumn(row, i, nil)
		} else {
			text = appendText(text[:0], column, index)
			row = e.appendColumn(row, i, text)
		}
		e.offsets[i+1] = len(row)
	}
	e.text = text
	return e.appendEntry(dst, row)
}

// appendColumn is AppendValue for the canonical form of a text of column i.
func (e *Encoder) appendColumn(row []byte, i int, text []byte) []byte {
	t := e.types[i]
	switch {
	case text == nil && t.list && e.noNullLists:
		return AppendValue(row, []byte("[]"))
	case text == nil, t == valueType{kind: kindText}:
		return AppendValue(row, text)
	case len(text) == 0 && t == valueType{kind: kindTimestamp}: // a table reads it as null
		return AppendValue(row, nil)
	case t == valueType{kind: kindExact}:
		return AppendValue(row, trimFraction(text))
	}
	return AppendValue(row, t.appendCanonical(make([]byte, 0, 32), text))
}

// appendEntry appends the entry for the values in row, whose memory the next row reuses.
func (e *Encoder) appendEntry(dst, row []byte) []byte {
	e.row = row
	key := make([]byte, 0, 64)
	for _, i := range e.keyColumns {
		key = append(key, row[e.offsets[i]:e.offsets[i+1]]...)
	}
	checksum := xxh3.Hash(row)
	if len(e.keyColumns) == 0 {
		key = binary.BigEndian.AppendUint32(key, bucketOf(checksum))
	}
	return AppendEntry(dst, key, checksum)
}

// AppendEntry appends an entry. Entries with equal keys are adjacent when sorted as bytes.
func AppendEntry(dst, key []byte, checksum uint64) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(key)))
	dst = append(dst, key...)
	return binary.LittleEndian.AppendUint64(dst, checksum)
}

// CutEntry decodes the entry at the start of data, which key and rest alias.
func CutEntry(data []byte) (key []byte, checksum uint64, rest []byte, _ error) {
	length, n := binary.Uvarint(data)
	if n <= 0 || len(data)-n < checksumBytes || length > uint64(len(data)-n-checksumBytes) {
		return nil, 0, nil, ErrMalformed
	}
	end := n + int(length)
	return data[n:end], binary.LittleEndian.Uint64(data[end:]), data[end+checksumBytes:], nil
}

// AppendValue appends a value to a key. A nil text is null.
func AppendValue(key, text []byte) []byte {
	if text == nil {
		return append(key, 0)
	}
	return append(binary.AppendUvarint(key, uint64(len(text))+1), text...)
}

// SplitKey returns the values of a key, which they alias. It fails unless there are count of them.
func SplitKey(key []byte, count int) ([][]byte, error) {
	values := make([][]byte, count)
	for i := range values {
		length, n := binary.Uvarint(key)
		if n <= 0 || length > uint64(len(key)-n+1) {
			return nil, ErrMalformed
		}
		key = key[n:]
		if length > 0 {
			values[i], key = key[:length-1], key[length-1:]
		}
	}
	if len(key) > 0 {
		return nil, ErrMalformed
	}
	return values, nil
}
