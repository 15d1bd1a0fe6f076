// SPDX-License-Identifier: Apache-2.0

package runtime

import (
	"fmt"

	"github.com/zeebo/xxh3"

	"github.com/nervix-go/nervix/host/flow/origin"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/lineage"
	"github.com/nervix-go/nervix/host/kernel/loss"
	"github.com/nervix-go/nervix/host/model/sqlparts"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// WeightedRows identifies the failed rows of an updating view by their values, so that a loss.Balance
// can match a retraction with its insertion.
type WeightedRows struct {
	named namedRows
	text  []byte // working memory
}

// WeightedRows returns the rows of src, which it borrows. It returns nil unless they have weights and
// the operator belongs to a view.
func (f *Faults) WeightedRows(src Source) *WeightedRows {
	if ast.OwnerOf(f.Definition).Kind != ident.KindView {
		return nil
	}
	named := f.failedRows(src, f.identifyingFields())
	if named.weights == nil {
		return nil
	}
	return &WeightedRows{named: named}
}

// identifyingFields returns the fields by which a failed row is matched with its retraction, or nil for all.
// The reader of a feed does not get the updates of the fields that it leaves unused, so those may differ.
func (f *Faults) identifyingFields() map[ident.Name]bool {
	fields, known := sqlparts.FieldsReadBy(f.Definition)
	if !known || sqlparts.ReaderSerial(f.Definition) == 0 {
		return nil
	}
	return fields
}

// Weight returns the weight of a row.
func (w *WeightedRows) Weight(row uint32) int64 { return w.named.weights.Value(int(row)) }

// Digest returns a hash of the values of a row. It is stored. Like the text of a dead letter, it stays
// the same when the table gains a column.
func (w *WeightedRows) Digest(row uint32) uint64 {
	w.text = w.named.appendJSON(w.text[:0], int(row))
	return xxh3.Hash(w.text)
}

// Weigh returns the update that adds failed rows of an input batch to the balance of their view. held
// is the lineage of that batch. ok is false if WeightedRows is nil for src.
func (f *Faults) Weigh(failures []Failure, src Source, held lineage.Lineage) (u loss.Update, ok bool) {
	rows := f.WeightedRows(src)
	if rows == nil {
		return u, false
	}
	var origins origin.Rows
	origins.Read(held, rows.named.weights.Len(), true)
	floors := origin.Floors(held)

	// The rows are grouped by their stream and the reason for which they failed.
	type groupKey struct {
		stream origin.Stream
		reason string
	}
	groups := make(map[groupKey]int)
	u = loss.Update{Op: loss.AddWeights, Expected: f.ExpectsFailures()}
	for _, failure := range failures {
		o := origins.Origins[failure.Row]
		if o.Index != 0 { // an outbox numbers its rows by the sequence alone
			o.Stream = 0
		}
		key := groupKey{o.Stream, failure.Reason}
		at, known := groups[key]
		if !known {
			at = len(u.Failed)
			groups[key] = at
			u.Failed = append(u.Failed, loss.FailedRows{
				Stream: f.streamAtRoute(o.Stream, src.InputIndex), Floor: floors[o.Stream], Cause: f.Cause(failure, src),
			})
		}
		row := loss.FailedRow{Sequence: o.Sequence, Digest: rows.Digest(failure.Row), Weight: rows.Weight(failure.Row)}
		u.Failed[at].Rows = append(u.Failed[at].Rows, row)
	}
	return u, true
}

// streamAtRoute returns loss.FailedRows.Stream. One row can fail in several places of a view, as on both
// sides of a self-join, and must count in each.
func (f *Faults) streamAtRoute(stream origin.Stream, input int) uint64 {
	if stream == 0 {
		return 0
	}
	place := fmt.Sprintf("%s %d %d", f.Definition.Head().StoredAs(), input, f.Route)
	return xxh3.HashStringSeed(place, uint64(stream))
}
