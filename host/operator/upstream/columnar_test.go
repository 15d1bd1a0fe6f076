// SPDX-License-Identifier: Apache-2.0

package upstream

import (
	"encoding/binary"
	"slices"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/nervix-go/nervix/host/flow/origin"
)

func TestColumnarOriginsDoNotDependOnThePayloads(t *testing.T) {
	for _, clocked := range []bool{true, false} {
		for _, secondPartition := range []uint32{1, 2} {
			i := newRig(t, Config{Columnar: true, Clocked: clocked}, nil).open(0, nil, 1, 2)
			buffer := i.NewBuffer()
			var handles, tokens []uint64
			var numbers []int
			add := func(partition uint32, first int, indexes ...uint16) {
				positions := array.NewBinaryBuilder(memory.DefaultAllocator, arrow.BinaryTypes.Binary)
				offsets := array.NewInt64Builder(memory.DefaultAllocator)
				positions.Append(binary.LittleEndian.AppendUint32([]byte{byte(i.arrivals)}, partition))
				offsets.Append(int64(first))
				b, token := &Batch{Positions: positions.NewBinaryArray(), Offsets: offsets.NewInt64Array()}, i.arrivals<<16
				i.arrivals++
				i.Scan(b, 1)
				i.Arrive(b, 0, []uint64{token})
				rows := slices.Repeat([]uint64{token}, len(indexes))
				tokens = append(tokens, rows...)
				buffer.Add(rows, i.StampColumnar(token, len(rows), indexes), nil, i.now)
				handles = append(handles, rows...)
				for _, index := range indexes {
					numbers = append(numbers, first+int(index))
				}
			}
			add(1, 0, 0, 1, 1023, 1024, 8191)
			add(secondPartition, 8192, 5000)
			add(1, 16384, 3, 2050)

			table := buffer.Flush(handles)
			if !slices.Equal(handles, tokens) {
				t.Errorf("got the tokens %v, want %v", handles, tokens)
			}
			for row, number := range numbers {
				m, index := table.At(uint32(row)), number%origin.SequenceRows
				if int(m.Sequence) != number-index || int(m.Index) != index || table.Writers[m.Writer] == nil {
					t.Errorf("clocked %t: row %d has the origin %+v", clocked, number, m)
				}
			}
			reading := i.ring.oldest().reading
			i.Reader.settle()
			if reading.floor != 7168+1 {
				t.Errorf("the first payload raises the floor to %d", reading.floor)
			}
		}
	}
}
