// SPDX-License-Identifier: Apache-2.0

package ingestor

import (
	"bytes"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"pgregory.net/rapid"

	"github.com/nervix-go/nervix/host/operator/connector"
)

// However deliveries arrive and settle, the store gets for each partition the position of its last settled one.
func TestPartitionTable(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var positions [][]byte
		for n, number := range rapid.SliceOfN(rapid.ByteRange(1, 3), 1, 60).Draw(t, "partitions") {
			positions = append(positions, []byte{byte(n), number, 0, 0, 0})
		}
		builder := array.NewBinaryBuilder(memory.DefaultAllocator, arrow.BinaryTypes.Binary)
		builder.AppendValues(positions, nil)
		column := builder.NewBinaryArray()
		stored := map[uint32]connector.Partition{9: {Number: 9}}
		table := newPartitionTable([]connector.Partition{stored[9]})
		table.replace([]connector.Partition{{Number: 1}, {Number: 2}, {Number: 3}})
		want := make(map[uint32][]byte)
		for arrived, settled := 0, 0; settled < len(positions); {
			to := rapid.IntRange(max(arrived, settled+1), len(positions)).Draw(t, "arrived")
			table.arrive(column, arrived, to)
			arrived, to = to, rapid.IntRange(settled+1, to).Draw(t, "settled")
			table.advance(positions[to-1], to-settled)
			for ; settled < to; settled++ {
				want[connector.PartitionOf(positions[settled])] = positions[settled]
			}
			table.announce(connector.Partition{Number: 2, Name: "renamed"})
			table.take().apply(stored)
			for number, p := range stored {
				if len(stored) != 3 || !bytes.Equal(p.Position, want[number]) {
					t.Fatalf("stored %v, want %v", stored, want)
				}
			}
		}
	})
}
