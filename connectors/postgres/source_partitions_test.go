// SPDX-License-Identifier: Apache-2.0

package postgres

import (
	"testing"

	"github.com/nervix-go/nervix/connectors/database/capture"
)

func TestReplayEnd(t *testing.T) {
	const logEnd = 99
	for _, c := range []struct {
		name               string
		at, furthest       position
		continued, lagging bool
		want               uint64
	}{
		{name: "between transactions", at: position{LSN: 10}, furthest: position{LSN: 10}},
		{name: "whole transactions", at: position{LSN: 10}, furthest: position{LSN: 20}, want: 20},
		{name: "open transaction", at: position{LSN: 10}, furthest: position{LSN: 10}, continued: true, want: 11},
		{name: "release 0.4", at: position{LSN: 10, Change: 3}, furthest: position{LSN: 10, Change: 7}, want: 11},
		{name: "lagging", at: position{LSN: 10}, furthest: position{LSN: 10}, lagging: true, want: logEnd},
	} {
		furthest := capture.PartitionPosition{Position: c.furthest, Continued: c.continued, Lagging: c.lagging}
		if got := replayEnd(c.at, furthest, logEnd); got != c.want {
			t.Errorf("%s: got %d, want %d", c.name, got, c.want)
		}
	}
}
