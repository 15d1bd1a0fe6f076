// SPDX-License-Identifier: Apache-2.0

package keyedtable

import (
	"testing"

	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/operator/stateful"
	"github.com/nervix-go/nervix/host/operator/versioned"
	"github.com/nervix-go/nervix/host/storage/keyed/rowcodec"
	"github.com/nervix-go/nervix/test/kit/require"
)

func TestConversionKeepsUnsentInserts(t *testing.T) {
	addColumn := &model.StateConversion{
		Rows: []rowcodec.Mapping{{Columns: []rowcodec.Encoding{{Length: 1}}, Sources: []int{0, -1}}},
	}
	key, before, after := []byte{1, 7}, []byte{0, 7}, []byte{0b10, 7}

	got, err := convert(nil, nil, addColumn, insertBatches, appendBytes(nil, key, before, key, before))
	require.NoError(t, err)
	require.Equal(t, string(got), string(appendBytes(nil, key, after, key, after)))

	e := entry{row: before, place: batchRows + 1}
	got, err = convert(nil, nil, addColumn, entries, e.append(nil, new(versioned.History)))
	require.NoError(t, err)
	require.NoError(t, e.decode(got))
	require.Equal(t, e.place, batchRows+1)
}

func TestBatchNameIsNoShortenedKey(t *testing.T) {
	require.Equal(t, stateful.IsShortened(new(machine).batchName(1)), false)
}
