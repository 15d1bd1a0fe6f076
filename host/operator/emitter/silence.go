// SPDX-License-Identifier: Apache-2.0

package emitter

import (
	"time"

	"github.com/nervix-go/nervix/host/kernel/vtime"
)

const (
	// minHang is the silence after which a sink hangs whose writes usually take no time.
	minHang = 3 * time.Second
	// A slow write is remembered for slowWriteMemory times its duration.
	slowWriteMemory = 10
)

// attemptOutcome is how an attempt has ended.
type attemptOutcome uint8

const (
	attemptAnswered   attemptOutcome = iota
	attemptUnanswered                // because of backpressure; the next attempt continues the write
	attemptFailed
)

// silence distinguishes a sink that hangs from one that is only slow.
type silence struct {
	// writing is set from began until the sink answers or fails. That can take several attempts.
	writing bool
	began   vtime.Mono
	// slowest is the duration of the longest recent write, and counts until expires.
	slowest time.Duration
	expires vtime.Mono
}

func (s *silence) begin(now vtime.Mono) {
	if !s.writing {
		s.began = now
		if s.expires.Before(now) {
			s.slowest = 0
		}
	}
	s.writing = true
}

func (s *silence) end(now vtime.Mono, outcome attemptOutcome) {
	took := now.Sub(s.began)
	if outcome == attemptAnswered && took >= s.slowest/2 {
		s.slowest = took
		s.expires = now.Add(slowWriteMemory * took)
	}
	s.writing = outcome == attemptUnanswered
}

func (s *silence) hanging(now vtime.Mono) bool {
	return s.writing && now.Sub(s.began) >= minHang+2*s.slowest
}
