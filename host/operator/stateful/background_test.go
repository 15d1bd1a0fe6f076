// SPDX-License-Identifier: Apache-2.0

package stateful

import (
	"testing"
	"time"

	"github.com/nervix-go/nervix/host/flow/epoch"
	"github.com/nervix-go/nervix/host/kernel/vtime"
)

func TestPacingFollowsTheWriters(t *testing.T) {
	var p writerPacing
	var now vtime.Mono
	for _, step := range []struct {
		name            string
		after           time.Duration
		open, writtenIn epoch.Number
		want            bool
	}{
		{"no writer yet", 0, 1, 0, false},
		{"a writer of an old epoch", 0, 5, 2, false},
		{"a waiting writer", 0, 5, 5, true},
		{"one that still waits", time.Hour, 5, 5, true},
		{"between two commits", writerMemory / 2, 6, 5, true},
		{"after the last", writerMemory, 6, 5, false},
		{"a commit between two runs", time.Hour, 7, 6, true},
	} {
		now = now.Add(step.after)
		p.follow(&epoch.State{Epoch: step.open, WrittenIn: step.writtenIn}, now)
		if p.active != step.want {
			t.Errorf("%s: active is %v", step.name, p.active)
		}
	}
}
