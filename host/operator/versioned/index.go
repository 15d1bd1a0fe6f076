// SPDX-License-Identifier: Apache-2.0

package versioned

import (
	"bytes"
	"encoding/binary"

	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/operator/stateful"
	"github.com/nervix-go/nervix/host/storage/keyed"
	"github.com/nervix-go/nervix/host/storage/keyed/rowcodec"
)

// IndexTable has the indexes of a table, in the branches of its rows.
const IndexTable = stateful.BranchExtensionTable

// An Index orders the rows of a result table by some fields. It has an entry in IndexTable for each row that
// any epoch can read, in the branch of that row:
//
//	key   = count:uvarint column:uvarint* values rowKey
//	value = length of rowKey:uvarint
//
// The entries carry no epoch. A reader looks up the row of its epoch, and takes it only if that has the
// same entry. The numbers of its columns identify an index, so renaming it or dropping other columns keeps it.
type Index struct {
	Fields []int
	prefix []byte
}

// maxIndexedBytes is the length at which the values in the key of an index are cut.
const maxIndexedBytes = 256

// NewIndex returns the index on some fields of the stored rows. layouts is that of their table.
func NewIndex(fields []int, layouts *model.RowLayouts) Index {
	prefix := binary.AppendUvarint(nil, uint64(len(fields)))
	for _, field := range fields {
		prefix = binary.AppendUvarint(prefix, uint64(layouts.Number(field)))
	}
	return Index{Fields: fields, prefix: prefix[:len(prefix):len(prefix)]}
}

// AppendKey appends the key of the entry for a row.
func (x Index) AppendKey(dst []byte, row *rowcodec.Fields, rowKey []byte) []byte {
	dst = append(dst, x.prefix...)
	limit := len(dst) + maxIndexedBytes
	dst = row.AppendShortKey(dst, x.Fields...)
	return append(dst[:min(len(dst), limit)], rowKey...)
}

// Span returns a range of IndexTable that includes the rows whose values have a key in [from, to).
func (x Index) Span(from, to []byte) (first, end []byte) {
	first = append(x.prefix, from[:min(len(from), maxIndexedBytes)]...)
	if len(to) > maxIndexedBytes {
		return first, stateful.PrefixEnd(append(x.prefix, to[:maxIndexedBytes]...))
	}
	return first, append(x.prefix, to...)
}

// end returns a key of IndexTable that follows all entries of the index.
func (x Index) end() []byte { return stateful.PrefixEnd(bytes.Clone(x.prefix)) }

// RowKey returns the key in RowsTable to which an entry of the index refers.
func (Index) RowKey(key, value []byte) ([]byte, error) {
	length, n := binary.Uvarint(value)
	if n <= 0 || length > uint64(len(key)) {
		return nil, stateful.ErrMalformed
	}
	return key[len(key)-int(length):], nil
}

// Complete reports whether the index has all rows of a branch.
func (x Index) Complete(state keyed.State, b keyed.Branch) bool {
	value, _ := state.Get(b, IndexTable, nil)
	for r := (stateful.ValueReader{Rest: value}); len(r.Rest) > 0 && !r.Failed; {
		if p := readIndexProgress(&r); bytes.Equal(p.prefix, x.prefix) {
			return p.phase == indexComplete
		}
	}
	return false
}

// indexPhase is stored.
type indexPhase uint8

const (
	// indexBuilding follows all writes, but lacks the older rows from indexProgress.next on.
	indexBuilding indexPhase = iota
	indexComplete
	// indexObsolete has missed writes. It is deleted, and then built again if it is wanted.
	indexObsolete
)

// indexProgress is the state of an index in a branch. IndexTable lists them under the empty key:
//
//	(prefix:bytes phase:uvarint next:bytes)*
type indexProgress struct {
	prefix []byte
	phase  indexPhase
	next   []byte
}

func readIndexProgress(r *stateful.ValueReader) indexProgress {
	return indexProgress{prefix: r.Bytes(), phase: indexPhase(r.Uvarint()), next: r.Bytes()}
}

func loadIndexProgress(state keyed.State, b keyed.Branch) (all []indexProgress, _ error) {
	value, _ := state.Get(b, IndexTable, nil)
	for r := (stateful.ValueReader{Rest: bytes.Clone(value)}); len(r.Rest) > 0; {
		all = append(all, readIndexProgress(&r))
		if r.Failed {
			return nil, stateful.ErrMalformed
		}
	}
	return all, nil
}

func storeIndexProgress(state keyed.State, b keyed.Branch, all []indexProgress) {
	if len(all) == 0 {
		state.Delete(b, IndexTable, nil)
		return
	}
	var value []byte
	for _, p := range all {
		value = stateful.AppendSized(value, p.prefix)
		value = binary.AppendUvarint(value, uint64(p.phase))
		value = stateful.AppendSized(value, p.next)
	}
	state.Put(b, IndexTable, nil, value)
}

// invalidateIndexes must be called before the fields of a branch's rows change their positions.
func invalidateIndexes(state *keyed.Tables, b keyed.Branch) error {
	if state.Count(IndexTable) == 0 {
		return nil
	}
	all, err := loadIndexProgress(state, b)
	for i := range all {
		all[i].phase = indexObsolete
	}
	storeIndexProgress(state, b, all)
	return err
}
