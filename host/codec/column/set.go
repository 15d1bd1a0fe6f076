// SPDX-License-Identifier: Apache-2.0

package column

import (
	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/nervix-go/nervix/host/kernel/types"
)

// Set has a builder for each field of a schema, in schema order.
type Set []*Builder

// NewSet returns empty builders for a schema.
func NewSet(schema *types.Schema) Set {
	set := make(Set, schema.Len())
	for i, f := range schema.Fields() {
		set[i] = New(f.Type)
		set[i].name = f.Name
	}
	return set
}

// Truncate keeps the first rows of each column.
func (s Set) Truncate(rows int) {
	for _, b := range s {
		b.Truncate(rows)
	}
}

// Finish returns the columns, which the caller releases, and empties the builders.
func (s Set) Finish(mem memory.Allocator) ([]arrow.Array, error) {
	columns := make([]arrow.Array, 0, len(s))
	for _, b := range s {
		c, err := b.Finish(mem)
		if err != nil {
			for _, made := range columns {
				made.Release()
			}
			s.Truncate(0)
			return nil, err
		}
		columns = append(columns, c)
	}
	return columns, nil
}

// Payloads builds the result of an encoder.
type Payloads struct{ b *Builder }

// NewPayloads returns an empty column of payloads.
func NewPayloads() Payloads { return Payloads{New(types.Of(types.Bytes))} }

// Buffer returns the payloads so far. Append the next one to it and pass the result to Commit, or
// discard the result to drop that payload.
func (p Payloads) Buffer() []byte { return p.b.data }

// Commit ends a payload.
func (p Payloads) Commit(buffer []byte) {
	p.b.data, p.b.words = buffer, append(p.b.words, uint64(len(buffer)))
}

// Finish returns the payloads, which the caller releases, and empties the column.
func (p Payloads) Finish(mem memory.Allocator) (*array.Binary, error) {
	payloads, err := p.b.Finish(mem)
	if err != nil {
		return nil, err
	}
	return payloads.(*array.Binary), nil
}
