// SPDX-License-Identifier: Apache-2.0

package kafka

import (
	"context"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
)

// growingTopic has a record to seek to at offset 3 of partition 0. Partition 1 gets its first such
// record while the search runs.
type growingTopic struct{ end int64 }

func (g *growingTopic) ListEndOffsets(context.Context, ...string) (kadm.ListedOffsets, error) {
	return kadm.ListedOffsets{"in": {0: {Offset: 9, Timestamp: -1}, 1: {Offset: g.end, Timestamp: -1}}}, nil
}

func (g *growingTopic) ListOffsetsAfterMilli(ctx context.Context, at int64, _ ...string) (kadm.ListedOffsets, error) {
	g.end++
	listed, err := g.ListEndOffsets(ctx)
	listed["in"][0] = kadm.ListedOffset{Offset: 3, Timestamp: at}
	return listed, err
}

func TestSeekKeepsARecordWrittenMeanwhile(t *testing.T) {
	listed, err := listAfter(t.Context(), &growingTopic{end: 5}, "in", time.Unix(1, 0))
	if got := listed["in"]; err != nil || got[0].Offset != 3 || got[1].Offset != 5 {
		t.Errorf("got %+v, %v; want the offsets 3 and 5", got, err)
	}
}
