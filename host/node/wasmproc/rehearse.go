// SPDX-License-Identifier: Apache-2.0

package wasmproc

import (
	"github.com/nervix-go/nervix/host/kernel/batch"
	"github.com/nervix-go/nervix/host/kernel/vtime"
	"github.com/nervix-go/nervix/host/model"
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

// Instances lists the key texts of the branches that have a guest; the unbranched one has the empty text.
func (p *Processor) Instances() (keys []string) {
	p.live.mu.Lock()
	defer p.live.mu.Unlock()
	for _, s := range p.live.set {
		if s.figures.memory.Load() > 0 {
			keys = append(keys, s.keyText)
		}
	}
	return keys
}

// Turnover counts the guests that were made and those that ended. Instances changes only with it.
func (p *Processor) Turnover() uint64 { return 2*p.made.Load() - p.instances.Load() }
