// SPDX-License-Identifier: Apache-2.0

package keyedtable

import (
	"cmp"
	"encoding/binary"

	"github.com/nervix-go/nervix/host/flow/epoch"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/operator/versioned"
	"github.com/nervix-go/nervix/host/storage/keyed"
	"github.com/nervix-go/nervix/host/storage/keyed/rowcodec"
)

// An EntryReader reads the entries of a table, and converts their rows to its present columns; see
// ast.ColumnHistory. It is not safe for concurrent use.
//
// A writable table has no record keys. Its entries store the layout of their rows in that place, as a uvarint,
// or nothing for layout 0.
type EntryReader struct {
	// layouts is nil if the table has no history.
	layouts *model.RowLayouts
	// mappings caches the conversions, by the layout that they start from.
	mappings map[uint64]*rowcodec.Mapping
}

// NewEntryReader returns a reader for the entries of a table.
func NewEntryReader(plan *model.ResultTable) EntryReader { return EntryReader{layouts: plan.Layouts} }

// mappingOf returns the conversion for an entry with some stored record key, or nil if it needs none.
func (r *EntryReader) mappingOf(recordKey []byte) (*rowcodec.Mapping, error) {
	if r.layouts == nil {
		return nil, nil
	}
	layout, size := binary.Uvarint(recordKey)
	switch {
	case size != len(recordKey) || layout > uint64(r.layouts.Current):
		return nil, rowcodec.ErrMalformed
	case layout == uint64(r.layouts.Current):
		return nil, nil
	case r.mappings == nil:
		r.mappings = map[uint64]*rowcodec.Mapping{}
	}
	mapping := r.mappings[layout]
	if mapping == nil {
		mapping = r.layouts.Mapping(int(layout), r.layouts.Current)
		r.mappings[layout] = mapping
	}
	return mapping, nil
}

// decode makes e refer to value, or to a converted copy of it.
func (r *EntryReader) decode(e *entry, value []byte) error {
	if err := e.decode(value); err != nil || r.layouts == nil {
		return err
	}
	mapping, err := r.mappingOf(e.recordKey)
	if mapping != nil {
		value, err = convertValue(nil, mapping, entries, value)
		err = cmp.Or(err, e.decode(value))
	}
	e.recordKey = nil
	return err
}

// currentRow converts the result of cutSettledRow for a value.
func (r *EntryReader) currentRow(value, row []byte) ([]byte, error) {
	if r.layouts == nil || len(row) == 0 {
		return row, nil
	}
	mapping, err := r.mappingOf(settledRecordKey(value))
	if mapping == nil {
		return row, err
	}
	const roomForFills = 16
	return mapping.Append(make([]byte, 0, len(row)+roomForFills), row)
}

// RowAt returns the row that a value of the first table has in a pinned epoch, or in versioned.Current. It is
// empty if the key had none. h is working memory.
func (r *EntryReader) RowAt(value []byte, n epoch.Number, h *versioned.History) ([]byte, error) {
	if row, rest, ok := cutSettledRow(value); ok && versioned.UnchangedSince(n, value[0], rest) {
		return r.currentRow(value, row)
	}
	var e entry
	err := r.decode(&e, value)
	err = cmp.Or(err, e.loadHistory(h))
	if v, ok := h.At(n); ok {
		return v.Row, err
	}
	return e.row, err
}

// NewEntryDecoder returns a decoder for the entries of a table.
func NewEntryDecoder(plan *model.ResultTable) versioned.EntryDecoder {
	var h versioned.History
	r := NewEntryReader(plan)
	isCurrent := func(value []byte) bool {
		mapping, err := r.mappingOf(settledRecordKey(value))
		return mapping == nil && err == nil
	}
	return func(_ keyed.State, _ keyed.Branch, _, value []byte) (versioned.Version, *versioned.History, error) {
		if row, rest, ok := cutSettledRow(value); ok && isCurrent(value) {
			versions, _, err := versioned.CutVersions(value[0], rest)
			if err == nil {
				err = h.Decode(value[0], versions, nil, row)
			}
			return versioned.Version{Row: row, Copies: int64(min(len(row), 1))}, &h, err
		}
		var e entry
		err := r.decode(&e, value)
		if err == nil {
			err = e.loadHistory(&h)
		}
		return versioned.Version{Row: e.row, Copies: int64(min(len(e.row), 1))}, &h, err
	}
}

// layoutKey returns the record key that new entries store, or nil if they keep their own.
func layoutKey(layouts *model.RowLayouts) []byte {
	if layouts == nil || layouts.Current == 0 {
		return nil
	}
	return binary.AppendUvarint(nil, uint64(layouts.Current))
}

// convert implements stateful.Spec.Convert for a table whose layouts may be nil.
func convert(
	dst []byte, layouts *model.RowLayouts, conversion *model.StateConversion, t keyed.Table, value []byte,
) ([]byte, error) {
	switch change := conversion.Layouts; {
	case change == nil:
		return convertValue(dst, &conversion.Rows[0], t, value)
	case t == entries || change.From == change.To:
		return nil, nil
	case layouts == nil:
		return nil, rowcodec.ErrMalformed
	default:
		return convertValue(dst, layouts.Mapping(change.From, change.To), t, value)
	}
}
