// SPDX-License-Identifier: Apache-2.0

package remote

import (
	"errors"
	"testing"
	"testing/synctest"

	"github.com/nervix-go/nervix/host/flow/ack"
	"github.com/nervix-go/nervix/host/kernel/batch"
	"github.com/nervix-go/nervix/host/kernel/lineage"
	"github.com/nervix-go/nervix/test/kit/require"
)

// applyOutcomes also receives whether the epoch group has applied all rows of each block.
type applyOutcomes struct {
	outcomes
	applied chan bool
}

func (o applyOutcomes) BlockApplied(b *ack.Block) { o.applied <- b.AllApplied() }

func TestAppliedOutcomeCrossesTheLink(t *testing.T) {
	f, _ := formats(t)
	inMesh(t, f, f, func(t *testing.T, h *hop, got chan *batch.Batch) {
		outside := make(chan *batch.Batch, 1)
		c := &consumer{take: func(b *batch.Batch) { outside <- b }}
		c.source = h.to.Attach(c, true)
		c.source.SetOutside(true)

		for _, failing := range []string{"none", "view", "sink"} {
			source, b := applyOutcomes{h.settled, make(chan bool, 1)}, newBatch(f, 1)
			b.Lineage = lineage.Of(ack.NewBlock(source, make([]uint64, 1), 0), 1)
			h.from.Publish(&batch.Publication{Batch: b})
			holders := map[string]*batch.Batch{"view": <-got, "sink": <-outside}
			if holder := holders[failing]; holder != nil {
				holder.Lineage.FailRows([]uint32{0}, errors.New("failed"))
			}
			synctest.Wait()
			require.Equal(t, len(source.applied), 0)

			holders["view"].Settle()
			synctest.Wait()
			require.Equal(t, len(source.applied), 1)
			require.Equal(t, <-source.applied, failing != "view")
			require.Equal(t, len(h.settled), 0)

			holders["sink"].Settle()
			require.Equal(t, (<-h.settled).Failures() == nil, failing == "none")
		}
	})
}
