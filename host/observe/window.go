// SPDX-License-Identifier: Apache-2.0

package observe

import (
	"slices"
	"time"

	"github.com/nervix-go/nervix/host/kernel/vtime"
)

// The grain of a Window and its length.
const (
	windowGrain = 15 * time.Second
	windowSpan  = 15 * time.Minute
)

// Window keeps snapshots of something that only grows, such as a histogram. Its part of the last one or fifteen
// minutes is the difference of two snapshots. A value that does not change takes the memory of one.
type Window[S comparable] struct {
	snapshots []snapshot[S] // oldest first
	sampledAt vtime.Mono
}

type snapshot[S any] struct {
	at    vtime.Mono
	value S
}

// Due reports whether the last sample is at least one grain old.
func (w *Window[S]) Due(now vtime.Mono) bool {
	return len(w.snapshots) == 0 || now.Sub(w.sampledAt) >= windowGrain
}

// Sample records a value if that is due.
func (w *Window[S]) Sample(value S, at vtime.Mono) {
	if !w.Due(at) {
		return
	}
	w.sampledAt = at
	for len(w.snapshots) > 1 && at.Sub(w.snapshots[1].at) >= windowSpan {
		w.snapshots = slices.Delete(w.snapshots, 0, 1)
	}
	if len(w.snapshots) == 0 || w.snapshots[len(w.snapshots)-1].value != value {
		w.snapshots = append(w.snapshots, snapshot[S]{at, value})
	}
}

// Since returns the newest snapshot that is at least span old, or else the oldest. ok is false without any.
func (w *Window[S]) Since(span time.Duration, now vtime.Mono) (value S, ok bool) {
	for _, s := range slices.Backward(w.snapshots) {
		value, ok = s.value, true
		if now.Sub(s.at) >= span {
			break
		}
	}
	return value, ok
}
