// SPDX-License-Identifier: Apache-2.0

package failoversim

import (
	"errors"
	"time"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/cluster/replica"
	"github.com/nervix-go/nervix/host/storage/state"
	"github.com/nervix-go/nervix/host/storage/state/transfertest"
)

const (
	transferInterval = 3 * rowInterval
	// auditInterval is no multiple of the other intervals, so that audits fall into all phases of a commit.
	auditInterval = 730 * time.Millisecond
)

// makeTransfers commits transfers between the state of several operators whenever the process owns
// shard 0, until it dies. No move pauses them.
func (p *process) makeTransfers(copies *replica.Copies) {
	osclock.Every(p.ctx, transferInterval, func() {
		sh, _ := p.log.State().Shard(shardID)
		if sh.Owner() != p.id || sh.Recovering || !sh.HasRun() {
			return
		}
		primary, err := copies.Own(p.ctx, sh.Domain, shardID.Shard)
		if err != nil {
			return
		}
		w, err := p.c.ledger.Open(p.ctx, primary.OpenKeyed)
		if current := p.c.shard().OwnerEpoch == sh.OwnerEpoch; current { // a former owner may lack transfers
			p.reportViolation(err)
		}
		if err != nil {
			return
		}
		defer w.Close()
		for err == nil {
			select {
			case err = <-w.Transfer(0):
				err = errors.Join(err, osclock.Wait(p.ctx, transferInterval))
			case <-p.ctx.Done():
				return
			}
		}
	})
}

// auditTransfers checks that the store is at one commit, at its start and then until the process dies.
func (p *process) auditTransfers(store *state.Store) {
	audit := func() {
		_, err := p.c.ledger.Audit(store)
		p.reportViolation(err)
	}
	audit()
	osclock.Every(p.ctx, auditInterval, audit)
}

func (p *process) reportViolation(err error) {
	if errors.Is(err, transfertest.ErrViolation) && p.alive() {
		p.c.checker.failf("%v: %v", p.id, err)
	}
}
