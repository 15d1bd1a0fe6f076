// SPDX-License-Identifier: Apache-2.0

package wasmproc

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/nervix-go/nervix/host/flow/lanes"
	"github.com/nervix-go/nervix/host/kernel/batch"
	"github.com/nervix-go/nervix/host/operator/runtime"
)

// Instances implements operator.LiveBranches.
func (p *Processor) Instances() []*batch.Key {
	keys := p.detachedKeys()
	p.live.mu.Lock()
	defer p.live.mu.Unlock()
	for _, s := range p.live.set {
		if s.metrics.memory.Load() > 0 {
			keys = append(keys, s.b.Key)
		}
	}
	return keys
}

// Turnover implements operator.LiveBranches. It counts instances created plus instances closed.
func (p *Processor) Turnover() uint64 { return 2*p.made.Load() - p.instances.Load() }

// Revive restores reviveAtOnce branches at a time, so that rows do not queue behind all of them.
const (
	reviveAtOnce       = 32
	revivePollInterval = 2 * time.Millisecond
)

// Revive implements operator.LiveBranches. Guests need it because they may request a timeout in
// nervix_init. A branch that fails to restore reports the failure and retries on its next row.
func (p *Processor) Revive(ctx context.Context, keys []*batch.Key) error {
	if p.module.Load() == nil {
		return errors.New("the module is not available yet")
	}
	done := make(chan struct{}, reviveAtOnce)
	for part := range slices.Chunk(keys, reviveAtOnce) {
		snapshot, err := p.config.Clock.Snapshot()
		if err != nil {
			return err
		}
		for _, key := range part {
			if !p.Node().Wake(key, snapshot.Now, func(l *lanes.Lane, b *runtime.Branch) { b.State.(*state).wake(l, done) }) {
				done <- struct{}{}
			}
		}
		for range part {
			select {
			case <-done:
			case <-ctx.Done():
				return context.Cause(ctx)
			}
		}
	}
	return nil
}

// wake creates the branch's instance, unless a row already did, and signals done after the attempt.
func (s *state) wake(l *lanes.Lane, done chan<- struct{}) {
	s.turn.revive = s.m.phase == absent && s.m.failed == 0
	s.proceed(l)
	var timer lanes.Timer
	var poll lanes.Func
	poll = func(l *lanes.Lane) {
		if !s.closed && (s.turn.revive || s.m.phase == loading || s.m.phase == creating) {
			l.Arm(&timer, revivePollInterval, poll)
		} else {
			done <- struct{}{}
		}
	}
	poll(l)
}
