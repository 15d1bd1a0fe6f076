// SPDX-License-Identifier: Apache-2.0

package wasmproc

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/nervix-go/nervix/host/kernel/batch"
	"github.com/nervix-go/nervix/host/kernel/vtime"
	"github.com/nervix-go/nervix/host/lanes"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/node/runtime"
	"github.com/nervix-go/nervix/wasm/protocol"
)

// Rehearsal gives what restores a checkpoint into a guest as a processor of this plan would, and closes the guest again. That runs guest code and
// may be called concurrently; its error is a *protocol.Diagnostic.
func Rehearsal(plan *model.WASM, domainType string, module protocol.Module, now vtime.Logical) func(*batch.Key, Saved) error {
	p := &Processor{plan: plan, init: initOf(plan, domainType)}
	p.Follow(plan, firstLifetimes{})
	return func(key *batch.Key, saved Saved) error {
		var guest protocol.Guest
		message, err := p.initMessage(key)
		if err == nil {
			guest, _, _, err = instantiate(module, p.limits(1), now, message, saved)
		}
		if err != nil {
			return p.diagnostic(failureOf(err, protocol.StageInstantiation), Fingerprint(key), saved.Revision)
		}
		guest.Close()
		return nil
	}
}

// Instances lists the keys of the branches that have a guest; that of the unbranched one is nil.
func (p *Processor) Instances() (keys []*batch.Key) {
	p.live.mu.Lock()
	defer p.live.mu.Unlock()
	for _, s := range p.live.set {
		if s.figures.memory.Load() > 0 {
			keys = append(keys, s.b.Key)
		}
	}
	return keys
}

// Turnover counts the guests that were made and those that ended. Instances changes only with it.
func (p *Processor) Turnover() uint64 { return 2*p.made.Load() - p.instances.Load() }

// Revive makes reviveAtOnce guests side by side, so that rows do not wait behind all of them, and looks at each after reviveLook.
const (
	reviveAtOnce = 256
	reviveLook   = 2 * time.Millisecond
)

// Revive gives branches their guests without input, because a guest may ask for a timeout in nervix_init. A failure of one is reported, and its
// next row tries again. After an error, such as a clock that cannot be read, Revive may be repeated.
func (p *Processor) Revive(ctx context.Context, keys []*batch.Key) error {
	if p.module.Load() == nil {
		return errors.New("the module is not there yet")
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

// wake has the guest made, unless a row has come first, and tells done when that attempt is over.
func (s *state) wake(l *lanes.Lane, done chan<- struct{}) {
	s.turn.revive = s.m.phase == absent && s.m.failed == 0
	s.proceed(l)
	var timer lanes.Timer
	var look lanes.Func
	look = func(l *lanes.Lane) {
		if !s.closed && (s.turn.revive || s.m.phase == loading || s.m.phase == creating) {
			l.Arm(&timer, reviveLook, look)
		} else {
			done <- struct{}{}
		}
	}
	look(l)
}
