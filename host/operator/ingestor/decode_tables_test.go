// SPDX-License-Identifier: Apache-2.0

package ingestor

import (
	"fmt"
	"slices"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/nervix-go/nervix/host/flow/ack"
	"github.com/nervix-go/nervix/host/model"
)

// A wrong count would let a table apply a change before an earlier one of its own.
func TestForeignRowsAreCountedOnlyWhenCertain(t *testing.T) {
	const failed = -1
	g := &group{i: &instance{plan: &model.Ingestor{Tables: make([]model.TableCodec, 2)}, routes: make([]*route, 2)}}
	g.tables.shares = make([]tableShare, 2)
	builder := array.NewRecordBuilder(memory.DefaultAllocator, arrow.NewSchema([]arrow.Field{
		{Type: arrow.BinaryTypes.Binary}, {Type: arrow.PrimitiveTypes.Int64}, {Type: arrow.BinaryTypes.String},
	}, nil))
	var sequence int64
	for _, c := range []struct {
		name     string
		bypassed bool
		again    int
		tables   []int
		want     []int64
	}{
		{name: "a new session", tables: []int{0, 1, 1, 2, 1}, want: []int64{0, 0, 0, 2, 1}},
		{name: "the next group", tables: []int{1, 2}, want: []int64{0, 2}},
		{name: "another session", tables: []int{0, 2, 1}, want: []int64{0, 0, 1}},
		{name: "an error of the source", tables: []int{failed, 2}, want: []int64{0, 0}},
		{name: "after the error", tables: []int{1, 2, 1}, want: []int64{0, 0, 1}},
		{name: "after a group that failed as a whole", bypassed: true, tables: []int{2, 1}, want: []int64{0, 0}},
		{name: "redeliveries", again: 1, tables: []int{1, 2, 1}, want: []int64{0, 0, 0}},
	} {
		g.good, g.tokens, g.again = nil, make([]uint64, len(c.tables)), c.again
		if !c.bypassed {
			g.tables.nextArrival = ack.Arrival(g.tokens[0])
		}
		for row, table := range c.tables {
			sequence++
			builder.Field(0).(*array.BinaryBuilder).Append(fmt.Appendf(nil, `{"_table":%d}`, table))
			builder.Field(1).(*array.Int64Builder).Append(sequence)
			builder.Field(2).(*array.StringBuilder).AppendValues([]string{""}, []bool{table == failed})
			if table != failed {
				g.good = append(g.good, int32(row))
			}
		}
		g.batch = builder.NewRecordBatch()
		g.sequences = g.batch.Column(1).(*array.Int64)
		g.split()
		if !slices.Equal(g.tables.foreign, c.want) {
			t.Errorf("%s: got %v, want %v", c.name, g.tables.foreign, c.want)
		}
		g.tables.reset()
	}
}
