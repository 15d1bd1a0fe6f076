// SPDX-License-Identifier: Apache-2.0

package stateful

import (
	"slices"

	"github.com/apache/arrow-go/v18/arrow"

	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/storage/keyed"
	"github.com/nervix-go/nervix/host/storage/keyed/rowcodec"
)

// maxTieBytes bounds the key of a tie breaker, without its digest.
const maxTieBytes = 4 << 10

// OrderEncoder encodes fields as keys whose bytes sort as ORDER BY does. No key is a prefix of another.
type OrderEncoder struct {
	fields   []model.SortField
	encoders []rowcodec.Encoder
	truncate bool
}

// NewOrderEncoder returns an encoder for the given fields.
func NewOrderEncoder(fields []model.SortField) OrderEncoder {
	return OrderEncoder{fields: fields, encoders: make([]rowcodec.Encoder, len(fields))}
}

// NewTieBreaker returns an encoder for the fields of a schema that are not excluded. They sort in
// ascending order, with nulls last. Beyond keyed.LongKeyBytes of a field, or maxTieBytes of a row, a
// digest decides.
func NewTieBreaker(schema *types.Schema, excluded ...int) OrderEncoder {
	var fields []model.SortField
	for i := range schema.Len() {
		if !slices.Contains(excluded, i) {
			fields = append(fields, model.SortField{Field: i})
		}
	}
	e := NewOrderEncoder(fields)
	e.truncate = true
	return e
}

// Reset borrows the columns that the fields refer to. Reset(nil) drops them.
func (e OrderEncoder) Reset(columns []arrow.Array) {
	for i, f := range e.fields {
		if columns == nil {
			e.encoders[i].Reset(nil)
		} else {
			e.encoders[i].Reset(columns[f.Field : f.Field+1])
		}
	}
}

// Append appends the key of a row.
func (e OrderEncoder) Append(key []byte, row int) []byte {
	rowStart := len(key)
	for i, f := range e.fields {
		start := len(key)
		key = e.encoders[i].AppendShortKey(key, row)
		// A null is a zero byte. A value starts with neither that nor 0xff, inverted or not.
		invert := f.Descending
		if key[start] == 0 {
			invert = !f.NullsFirst
		}
		if invert {
			for at := start; at < len(key); at++ {
				key[at] = ^key[at]
			}
		}
		if e.truncate {
			key = TruncateKey(key, start)
		}
	}
	if e.truncate {
		key = TruncateKey(key, rowStart+maxTieBytes-keyed.LongKeyBytes)
	}
	return key
}

// SelectColumns returns the columns with the given indexes, which it borrows.
func SelectColumns(columns []arrow.Array, indexes []int) []arrow.Array {
	selected := make([]arrow.Array, len(indexes))
	for i, at := range indexes {
		selected[i] = columns[at]
	}
	return selected
}
