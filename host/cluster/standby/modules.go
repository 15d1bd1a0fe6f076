// SPDX-License-Identifier: Apache-2.0

package standby

import (
	"context"
	"time"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/osclock"
	"github.com/nervix-go/nervix/host/registry"
	"github.com/nervix-go/nervix/wasm/protocol"
)

// compileAgain is the pause after a module could not be had, as when its file has not reached this node.
const compileAgain = 2 * time.Second

// binding is a pin that a later domain of the same name does not share.
type binding struct {
	protocol.Pin
	created ident.Revision
}

// keepCompiled holds the modules of the running domains that are assigned to this node, so that a takeover waits for no compiler (W-006).
func (s *Standby) keepCompiled(ctx context.Context) {
	held := make(map[binding]protocol.Module)
	defer s.hold(ctx, held, nil)
	retry := osclock.NewAlarm(time.Hour)
	retry.Stop()
	defer retry.Stop()
	for {
		select {
		case <-s.wake:
		case <-retry.C():
		case <-ctx.Done():
			return
		}
		if !s.hold(ctx, held, s.assigned()) {
			retry.Reset(compileAgain)
		}
	}
}

func (s *Standby) assigned() map[binding]bool {
	wanted := make(map[binding]bool)
	for _, d := range s.state.Load().Domains {
		if d.Status != registry.Running || d.Owner() != s.config.Node && d.Ownership.Replica(s.config.Node).Node == 0 {
			continue
		}
		processors, _ := s.processors(d) // the owner reports a graph that cannot be built
		for _, p := range processors {
			wanted[binding{p.pin(), d.Created}] = true
		}
	}
	return wanted
}

// hold brings held to what is wanted, and says whether it has all of it.
func (s *Standby) hold(ctx context.Context, held map[binding]protocol.Module, wanted map[binding]bool) bool {
	for b, module := range held {
		if !wanted[b] {
			module.Release()
			delete(held, b)
		}
	}
	for b := range wanted {
		if held[b] != nil {
			continue
		}
		if module, err := s.config.Modules.Acquire(ctx, b.Pin); err == nil {
			held[b] = module
		}
	}
	return len(held) == len(wanted)
}
