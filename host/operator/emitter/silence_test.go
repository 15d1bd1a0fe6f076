// SPDX-License-Identifier: Apache-2.0

package emitter

import (
	"testing"
	"time"

	"github.com/nervix-go/nervix/host/kernel/vtime"
)

func TestSlowSinkDoesNotHang(t *testing.T) {
	var s silence
	var now vtime.Mono
	for i, attempt := range []struct {
		idle, took time.Duration // in seconds
		outcome    attemptOutcome
		hanging    bool
	}{
		{0, 60, attemptFailed, true},
		{0, 2, attemptUnanswered, false},
		{0, 4, attemptAnswered, true}, // the same write
		{0, 1, attemptAnswered, false},
		{0, 8, attemptAnswered, false},
		{0, 30, attemptFailed, true},
		{100, 8, attemptAnswered, true},
	} {
		now = now.Add(attempt.idle * time.Second)
		s.begin(now)
		now = now.Add(attempt.took * time.Second)
		if got := s.hanging(now); got != attempt.hanging {
			t.Errorf("attempt %d hangs: %v", i, got)
		}
		s.end(now, attempt.outcome)
	}
}
