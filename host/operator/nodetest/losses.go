// SPDX-License-Identifier: Apache-2.0

package nodetest

import (
	"sync"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/loss"
)

// Losses is a runtime.LossRecorder with one mark, whose updates become durable only in Commit.
type Losses struct {
	mu      sync.Mutex
	mark    loss.Mark
	waiting []func()
}

// Record implements runtime.LossRecorder.
func (r *Losses) Record(_ ident.Ref, u loss.Update, durable func()) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.mark = r.mark.Apply(u, 0)
	r.waiting = append(r.waiting, durable)
	return true
}

// Commit makes the updates so far durable, and returns the number of losses.
func (r *Losses) Commit() uint64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, durable := range r.waiting {
		durable()
	}
	r.waiting = nil
	return r.mark.Total().Count()
}
