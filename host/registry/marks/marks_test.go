// SPDX-License-Identifier: Apache-2.0

package marks

import (
	"testing"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/loss"
)

// A table and its replay skip the same records, but an expression may fail only in an added aggregate.
func TestTotalCountsADecodingErrorOnce(t *testing.T) {
	skipped := func(kind ident.Kind, n uint64) share {
		return share{object: loss.Object{Kind: kind}, Tally: loss.Tally{SkippedRows: n}}
	}
	for want, shares := range map[uint64][]share{
		1: {skipped(ident.KindIngestor, 1)},
		2: {skipped(ident.KindTable, 2), skipped(ident.KindIngestor, 1)},
		5: {skipped(ident.KindView, 2), skipped(ident.KindAggregator, 3)},
	} {
		if got := totalOf(shares).SkippedRows; got != want {
			t.Errorf("got %d skipped rows, want %d", got, want)
		}
	}
}
