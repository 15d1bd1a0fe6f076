// SPDX-License-Identifier: Apache-2.0

package sqlagg

import (
	"crypto/sha256"
	"encoding/binary"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"

	"github.com/nervix-go/nervix/host/storage/keyed/rowcodec"
)

// Values are sorted by this many leading bytes of their keys, because a Store keeps some keys in memory.
// A digest tells longer ones apart.
const (
	sortKeyBytes = 16 << 10
	tieKeyBytes  = 1 << 10
)

// An Input turns rows into the items of one Aggregate. It is not safe for concurrent use.
//
// An item is
//
//	keySize:uvarint key primarySize:uvarint payload
//
// The payload is a row of rowcodec with the stored arguments. Equal values agree in the first primarySize
// bytes of the key.
type Input struct {
	aggregate         *Aggregate
	filters           []*array.Boolean
	required, payload rowcodec.Encoder
	sortKeys          []SortKey
	// encoders has one element for each of sortKeys.
	encoders []rowcodec.Encoder

	selected []arrow.Array
	key, row []byte
}

// NewInput returns an Input without columns.
func (a *Aggregate) NewInput() *Input {
	keys := slices.Concat(a.primary, a.Order, a.ties)
	return &Input{aggregate: a, sortKeys: keys, encoders: make([]rowcodec.Encoder, len(keys))}
}

// Reset selects the columns of the rows. They are borrowed until the next Reset; Reset(nil) drops them.
func (in *Input) Reset(columns []arrow.Array) {
	a := in.aggregate
	selectColumns := func(indexes ...int) []arrow.Array {
		clear(in.selected)
		in.selected = in.selected[:0]
		for _, at := range indexes {
			if len(columns) > 0 {
				in.selected = append(in.selected, columns[at])
			}
		}
		return in.selected
	}
	in.required.Reset(selectColumns(a.required...))
	in.payload.Reset(selectColumns(a.Args[:a.stored]...))
	for i, key := range in.sortKeys {
		in.encoders[i].Reset(selectColumns(key.Column))
	}
	in.filters = nil
	for _, column := range selectColumns(a.Filter...) {
		in.filters = append(in.filters, column.(*array.Boolean))
	}
}

// AppendItem appends the item of a row. It appends nothing if FILTER or a null drops the row.
func (in *Input) AppendItem(dst []byte, row int) []byte {
	for _, filter := range in.filters {
		if filter.IsNull(row) || !filter.Value(row) {
			return dst
		}
	}
	if in.required.HasNull(row) {
		return dst
	}
	a := in.aggregate
	if !a.hasEntries() {
		return in.payload.AppendRow(append(dst, 0, 0), row)
	}

	in.row = in.payload.AppendRow(in.row[:0], row)
	in.key = in.key[:0]
	primarySize := 0
	for i := range in.sortKeys {
		in.key = in.appendSortKey(in.key, i, row)
		if i < len(a.primary) {
			primarySize = len(in.key)
		}
	}
	if a.exactKey {
		in.key = truncate(append(in.key, in.row...), len(in.key)+sha256.Size)
	}
	dst = binary.AppendUvarint(appendSized(dst, in.key), uint64(primarySize))
	return append(dst, in.row...)
}

// appendSortKey appends bytes that order rows as sortKeys[i] does. No result is a prefix of another.
func (in *Input) appendSortKey(dst []byte, i, row int) []byte {
	key := in.sortKeys[i]
	if in.encoders[i].HasNull(row) {
		// The key of a value starts with neither byte, even when it is inverted.
		if key.NullsFirst {
			return append(dst, 0)
		}
		return append(dst, 0xff)
	}
	limit := sortKeyBytes
	if i >= len(in.sortKeys)-len(in.aggregate.ties) {
		limit = tieKeyBytes
	}
	start := len(dst)
	dst = truncate(in.encoders[i].AppendShortKey(dst, row), start+limit)
	if key.Descending {
		for at := start; at < len(dst); at++ {
			dst[at] = ^dst[at]
		}
	}
	return dst
}

// truncate replaces whatever follows the first size bytes of key by its digest.
func truncate(key []byte, size int) []byte {
	if len(key) <= size {
		return key
	}
	digest := sha256.Sum256(key[size:])
	return append(key[:size], digest[:]...)
}
