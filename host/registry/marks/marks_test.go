// SPDX-License-Identifier: Apache-2.0

package marks

import (
	"testing"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/loss"
)

// An expression may fail only in an added aggregate.
func TestTotalHasTheLossesOfAnAddedAggregator(t *testing.T) {
	added := share{
		origin: ident.Ref{Kind: ident.KindView},
		object: loss.Object{Kind: ident.KindAggregator},
		Tally:  loss.Tally{SkippedRows: 2, NulledValues: 3, MissedChanges: 1},
	}
	if got := totalOf([]share{added}); got != added.Tally {
		t.Errorf("got %+v, want %+v", got, added.Tally)
	}
}
