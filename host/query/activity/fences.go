// SPDX-License-Identifier: Apache-2.0

package activity

import (
	"context"
	"maps"
	"sync"
	"time"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/cluster/peer"
	"github.com/nervix-go/nervix/host/kernel/ident"
)

var fenceRequest = peer.Request[ident.Reference, bool]{
	Operation: peer.Operation{Name: "activity.fence", Class: peer.Control, Slots: 8},
}

// fences has the transactions for which the sessions of this process have recently set a fence in a write log.
//
// A fence keeps writers out of a table during a migration. It is stored, so it outlives the process of its session.
// This record does not: if no node has it, the session has failed, and writers need not wait for the migration.
type fences struct {
	mu sync.Mutex
	// expiries has the time from which each entry may be removed.
	expiries map[ident.Reference]osclock.Deadline
}

func (f *fences) has(holder ident.Reference) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	_, found := f.expiries[holder]
	return found
}

// RecordFence must be called before a session sets or renews the fence of a transaction. The record lasts for at
// least lifetime.
func (r *Registry) RecordFence(holder ident.Reference, lifetime time.Duration) {
	f := &r.fences
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.expiries == nil {
		f.expiries = map[ident.Reference]osclock.Deadline{}
	}
	maps.DeleteFunc(f.expiries, func(_ ident.Reference, expiry osclock.Deadline) bool { return expiry.Left() <= 0 })
	f.expiries[holder] = osclock.After(lifetime)
}

// IsOrphanedFence reports whether no node that is up has recorded the fence of a transaction. It returns false if a
// node does not answer, as those of older releases do not.
func (r *Registry) IsOrphanedFence(ctx context.Context, holder ident.Reference) bool {
	if r.fences.has(holder) {
		return false
	}
	const timeout = time.Second
	ctx, cancel := osclock.WithTimeout(ctx, timeout)
	defer cancel()
	for _, node := range r.peers() {
		recorded, err := fenceRequest.Call(ctx, r.config.Network, node, holder)
		if recorded || err != nil {
			return false
		}
	}
	return true
}
