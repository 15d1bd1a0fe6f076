// SPDX-License-Identifier: Apache-2.0

package budget

import (
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"sync"
)

const (
	defaultGCPercent = 100
	// minGCPercent applies to a heap that consists of keyed state.
	minGCPercent = 15
	// minGCHeadroom is the growth of the heap, in bytes, up to which the default applies.
	minGCHeadroom = 48 << 20
	// startGCPercent raises the runtime's least heap goal, 4 MiB by default, to minGCHeadroom.
	startGCPercent = defaultGCPercent * minGCHeadroom / (4 << 20)
)

// DelayFirstCollection skips the collections that a new process makes while its heap grows to 48 MiB.
// They take a tenth of the CPU time of a short query. It does nothing if GOGC is set.
func DelayFirstCollection() {
	if os.Getenv("GOGC") != "" {
		return
	}
	debug.SetGCPercent(startGCPercent)
	runtime.AddCleanup(new(*byte), func(struct{}) {
		previous := debug.SetGCPercent(defaultGCPercent)
		if previous != startGCPercent { // PaceCollector came first
			debug.SetGCPercent(previous)
		}
	}, struct{}{})
}

// PaceCollector keeps the garbage collector from doubling the memory of keyed state, which has few
// pointers and is cheap to mark. After each collection it calls stateBytes, and lets the heap grow
// the less, the more of it is state. It does nothing if GOGC is set. stop restores the default.
func PaceCollector(stateBytes func() int64) (stop func()) {
	if os.Getenv("GOGC") != "" {
		return func() {}
	}
	p := &pacer{stateBytes: stateBytes, percent: defaultGCPercent}
	p.adjust()
	return func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.stateBytes = nil
		p.setPercent(defaultGCPercent)
	}
}

type pacer struct {
	mu         sync.Mutex
	stateBytes func() int64 // nil once stopped
	percent    int
}

// adjust sets the collector's target, and has itself called after the next collection.
func (p *pacer) adjust() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.stateBytes == nil {
		return
	}
	live := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
	metrics.Read(live)
	p.setPercent(gcPercent(int64(live[0].Value.Uint64()), p.stateBytes()))
	runtime.AddCleanup(new(*byte), (*pacer).adjust, p)
}

func (p *pacer) setPercent(percent int) {
	if percent != p.percent { // the call stops the world
		p.percent = percent
		debug.SetGCPercent(percent)
	}
}

// gcPercent returns the value of GOGC for a live heap that includes stateBytes of keyed state.
func gcPercent(liveBytes, stateBytes int64) int {
	headroom := max(liveBytes-2*stateBytes, minGCHeadroom)
	return int(min(max(100*headroom/max(liveBytes, 1), minGCPercent), defaultGCPercent))
}
