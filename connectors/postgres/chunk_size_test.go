// SPDX-License-Identifier: Apache-2.0

package postgres

import (
	"testing"
	"time"
)

func TestChunkSizeFollowsTheCostOfRows(t *testing.T) {
	for name, c := range map[string]struct {
		perStatement, perRow time.Duration
		least, most          int
	}{
		"quick":           {time.Millisecond, time.Microsecond, maxChunk, maxChunk},
		"distant server":  {300 * time.Millisecond, 10 * time.Microsecond, 16_384, maxChunk},
		"slow statements": {2 * time.Second, 0, maxChunk, maxChunk},
		"slow rows":       {0, 20 * time.Millisecond, 8, 16},
		"very slow rows":  {0, 2 * time.Second, 1, 2},
	} {
		var sizer chunkSizer
		for i := range 100 {
			n := sizer.size()
			if i > 30 && (n < c.least || n > c.most) {
				t.Fatalf("%s: chunk %d has %d rows, want %d to %d", name, i, n, c.least, c.most)
			}
			sizer.written(n, c.perStatement+time.Duration(n)*c.perRow)
		}
	}
}
