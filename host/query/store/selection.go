// SPDX-License-Identifier: Apache-2.0

package store

import (
	"bytes"
	"cmp"
	"slices"
	"sync"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/nervix-go/nervix/host/expr"
	"github.com/nervix-go/nervix/host/kernel/batch"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/operator/stateful"
	"github.com/nervix-go/nervix/host/operator/versioned"
	"github.com/nervix-go/nervix/host/query"
	"github.com/nervix-go/nervix/host/storage/keyed/rowcodec"
)

// selection has the keys and ranges of a scan in their stored form. It is sent between nodes.
type selection struct {
	// Keys is nil unless the scan has keys.
	Keys []storedKey
	// Bounds has at most one element for each field.
	Bounds []bound    `json:",omitempty"`
	First  *firstRows `json:",omitempty"`
}

type storedKey struct {
	Key []byte
	// Group is the key group, if relation.locatesKeys.
	Group uint8 `json:",omitempty"`
}

// span is the keys k with From <= k < To. A nil bound is open.
type span struct{ From, To []byte }

// bound restricts the key of a field's value, as rowcodec.Encoder.AppendShortKey writes it.
type bound struct {
	span
	Field int
	// Single means that no value but From is in the span.
	Single bool `json:",omitempty"`
	// Points has the keys of query.Range.Points. Older nodes ignore them.
	Points [][]byte `json:",omitempty"`
}

var (
	// notNull has the keys of all values.
	notNull = span{From: []byte{1}, To: []byte{0xfe}}
	// shortenedKeys has the results of stateful.ShortenKey, which are in no order.
	shortenedKeys = span{From: []byte{0xff}}
)

func (r *relation) selection(scan query.Scan) (s selection, err error) {
	if len(scan.Keys) > 0 {
		s.Keys, err = r.encodeKeys(scan.Keys)
	}
	for i := 0; i < len(scan.Ranges) && err == nil; i++ {
		err = r.addRange(&s, scan.Ranges[i])
	}
	if first := scan.First; first != nil {
		if field, ok := r.Schema.Index(first.Field); ok {
			s.First = &firstRows{Field: field, Descending: first.Descending, Count: first.Count}
		}
	}
	return s, err
}

var errValueType = newError(fault.QueryInternal, "a key or range does not have the types of its columns")

func (r *relation) hasTypeOf(values arrow.Array, field int) bool {
	return values == nil || arrow.TypeEqual(values.DataType(), r.Schema.Arrow().Field(field).Type)
}

var bucketScratch = sync.Pool{New: func() any { return expr.NewScratch() }}

func (r *relation) encodeKeys(columns []arrow.Array) ([]storedKey, error) {
	if !slices.EqualFunc(columns, r.Key, r.hasTypeOf) {
		return nil, errValueType
	}
	ordered := make([]arrow.Array, len(columns))
	for i, field := range r.keyFields {
		ordered[i] = columns[slices.Index(r.Key, field)]
	}
	var encoder rowcodec.Encoder
	encoder.Reset(ordered)
	keys := make([]storedKey, columns[0].Len())
	var free []byte // the rest of a block that many keys share
	for row := range keys {
		const usualKeyBytes = 24
		if cap(free) < usualKeyBytes {
			free = make([]byte, 0, usualKeyBytes*min(len(keys)-row, 256))
		}
		key := stateful.ShortenKey(encoder.AppendShortKey(free, row), 0)
		keys[row].Key, free = slices.Clip(key), key[len(key):]
	}
	if r.bucket == nil || len(keys) == 0 {
		return keys, nil
	}
	env := expr.Env{Rows: len(keys), Alloc: memory.DefaultAllocator, Scratch: bucketScratch.Get().(*expr.Scratch)}
	defer bucketScratch.Put(env.Scratch)
	env.Columns[expr.RecordInput] = columns
	result := r.bucket.Eval(&env)
	if result.Failed != nil {
		return nil, filterError(result.Failed.Rows[0])
	}
	for row, bucket := range result.Array.(*array.Int64).Int64Values() {
		keys[row].Group = uint8(bucket)
	}
	return keys, nil
}

// locatesKeys reports whether the branch of a row follows from its key.
func (r *relation) locatesKeys() bool { return r.Table.Branch == nil || r.bucket != nil }

// branchOf requires locatesKeys. It returns nil for an unbranched table.
func (r *relation) branchOf(key storedKey) *batch.Key {
	if r.bucket == nil {
		return nil
	}
	return r.branchKeys()[key.Group].Key
}

// addRange narrows the bound of a field.
func (r *relation) addRange(s *selection, in query.Range) error {
	field, ok := r.Schema.Index(in.Field)
	if !ok {
		return errNoField(r.Schema, in.Field)
	}
	if !r.hasTypeOf(in.Low, field) || !r.hasTypeOf(in.High, field) || !r.hasTypeOf(in.Points, field) {
		return errValueType
	}
	if s.boundOf(field) == nil {
		s.Bounds = append(s.Bounds, bound{span: notNull, Field: field})
	}
	b := s.boundOf(field)
	if in.Points != nil {
		var encoder rowcodec.Encoder
		encoder.Reset([]arrow.Array{in.Points})
		for i := range in.Points.Len() {
			b.Points = append(b.Points, encoder.AppendShortKey(nil, i))
		}
	}

	// No key is a prefix of another, so the end of its prefix lies before the next value.
	low, high := keyOf(in.Low), keyOf(in.High)
	b.Single = b.Single || low != nil && bytes.Equal(low, high)
	if in.ExcludeLow {
		low = stateful.PrefixEnd(low)
	}
	if !in.ExcludeHigh {
		high = stateful.PrefixEnd(high)
	}
	if bytes.Compare(low, b.From) > 0 {
		b.From = low
	}
	if high != nil && bytes.Compare(high, b.To) < 0 {
		b.To = high
	}
	return nil
}

func keyOf(value arrow.Array) []byte {
	if value == nil {
		return nil
	}
	var encoder rowcodec.Encoder
	encoder.Reset([]arrow.Array{value})
	return encoder.AppendShortKey(nil, 0)
}

func (s *selection) boundOf(field int) *bound {
	for i := range s.Bounds {
		if s.Bounds[i].Field == field {
			return &s.Bounds[i]
		}
	}
	return nil
}

// spanOf returns the keys over some fields that the bounds allow. rank is 0 if those are all, and is greater
// for a span that is likely to be narrower.
func (s *selection) spanOf(fields []int) (keys span, rank int) {
	for _, field := range fields {
		b := s.boundOf(field)
		if b == nil {
			break
		}
		keys = span{From: slices.Concat(keys.From, b.From), To: slices.Concat(keys.From, b.To)}
		if !b.Single {
			return keys, rank + 1
		}
		rank += 2
	}
	return keys, rank
}

// accessPath lists the entries that a scan visits in each branch.
type accessPath struct {
	// full means that those are all rows, in any order.
	full bool
	// rows has spans of versioned.RowsTable.
	rows []span
	// index, if not nil, is used instead in the branches in which it is complete.
	index      *versioned.Index
	indexSpans []span
	// rowsFirst and indexFirst are selection.First if those entries are in its order, and otherwise nil.
	rowsFirst, indexFirst *firstRows
}

// maxProbedKeys is the number of keys up to which searching every branch for each beats a full scan.
const maxProbedKeys = 16

func (r *relation) accessPath(s *selection) (p accessPath) {
	if s.Keys != nil && len(s.Keys) <= maxProbedKeys {
		for _, k := range s.Keys {
			p.rows = append(p.rows, span{From: k.Key, To: stateful.PrefixEnd(bytes.Clone(k.Key))})
		}
		return p
	}
	if s.hasPoints() {
		return r.pointsPath(s.Bounds)
	}
	// Of equally narrow spans, one that can end early is the best.
	assess := func(fields []int) (keys span, first *firstRows, score int) {
		keys, rank := s.spanOf(fields)
		if !s.ordersFirstRows(fields) {
			return keys, nil, 2 * rank
		}
		if rank == 0 {
			keys.To = shortenedKeys.From
		}
		return keys, s.First, 2*rank + 1
	}
	keys, first, best := assess(r.keyFields)
	p.rows, p.rowsFirst = []span{keys}, first
	if best > 0 {
		p.rows = append(p.rows, shortenedKeys)
	}
	for i := range r.indexes {
		if values, first, score := assess(r.indexes[i].Fields); score > best {
			best, p.index, p.indexFirst = score, &r.indexes[i], first
			from, to := p.index.Span(values.From, values.To)
			p.indexSpans = []span{{from, to}}
		}
	}
	p.full = best == 0
	return p
}

// hasPoints reports whether all bounds have points, and equally many.
func (s *selection) hasPoints() bool {
	return len(s.Bounds) > 0 && !slices.ContainsFunc(s.Bounds, func(b bound) bool {
		return len(b.Points) == 0 || len(b.Points) != len(s.Bounds[0].Points)
	})
}

// pointsPath returns the union of the paths to each point. They all restrict the same fields, so they
// use the same index, and any two of their spans are equal or disjoint.
func (r *relation) pointsPath(bounds []bound) (union accessPath) {
	point := selection{Bounds: make([]bound, len(bounds))}
	for i := range bounds[0].Points {
		for j, b := range bounds {
			keys := span{From: b.Points[i], To: stateful.PrefixEnd(bytes.Clone(b.Points[i]))}
			point.Bounds[j] = bound{span: keys, Field: b.Field, Single: true}
		}
		path := r.accessPath(&point)
		union.full, union.index = path.full, path.index
		union.rows = append(union.rows, path.rows...)
		union.indexSpans = append(union.indexSpans, path.indexSpans...)
	}
	union.rows = distinctSpans(union.rows)
	union.indexSpans = distinctSpans(union.indexSpans)
	return union
}

// distinctSpans sorts spans in place. Of those with the same start, it keeps the widest.
func distinctSpans(spans []span) []span {
	slices.SortFunc(spans, func(a, b span) int {
		return cmp.Or(bytes.Compare(a.From, b.From), bytes.Compare(b.To, a.To))
	})
	return slices.CompactFunc(spans, func(a, b span) bool { return bytes.Equal(a.From, b.From) })
}
