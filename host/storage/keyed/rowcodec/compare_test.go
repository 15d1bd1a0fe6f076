// SPDX-License-Identifier: Apache-2.0

package rowcodec

import (
	"bytes"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/nervix-go/nervix/test/kit/require"
)

// Each value is repeated, and then stored in a block with gaps and read back.
func TestColumnMethodsAgreeWithKeys(t *testing.T) {
	const copies = 70
	for _, column := range sampleColumns(t) {
		var original, repeated, restored Encoder
		original.Reset([]arrow.Array{column})
		d := NewDecoder([]arrow.DataType{column.DataType()})
		var sources, selected []uint32
		for row := range uint32(copies * column.Len()) {
			sources = append(sources, row/copies)
			if row%7 > 0 {
				selected = append(selected, row)
			}
		}
		require.NoError(t, d.CopyRows(&original, sources))
		repeated.Reset(d.Finish(memory.DefaultAllocator))
		_, err := d.AppendBlock(repeated.AppendBlockOf(nil, selected), len(selected))
		require.NoError(t, err)
		if !d.Lend(&restored) {
			restored.Reset(d.Finish(memory.DefaultAllocator))
		}

		wantHashes := original.Hashes(nil, column.Len())
		hashes, changes := restored.Hashes(nil, len(selected)), restored.Changes(nil, len(selected))
		var previous []byte
		for row, at := range selected {
			want := original.AppendShortKey(nil, int(sources[at]))
			key := restored.AppendShortKey(bytes.Repeat([]byte{7}, 64)[:0], row) // with room for whole words
			missed := changes[row] == 0 && !bytes.Equal(key, previous)
			if !bytes.Equal(key, want) || hashes[row] != wantHashes[sources[at]] || missed {
				t.Fatalf("%v: row %d has the key %x, want %x; a change was missed: %v", column, row, key, want, missed)
			}
			previous = key
		}
	}
}
