// SPDX-License-Identifier: Apache-2.0

package standby

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/nervix-go/nervix/host/cluster/replica"
	"github.com/nervix-go/nervix/host/kernel/batch"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/osclock"
	"github.com/nervix-go/nervix/host/registry"
	"github.com/nervix-go/nervix/host/state"
)

const (
	// rosterBranch stands for the fingerprint in the place of a roster.
	rosterBranch = "live"
	// rosterBytes bounds a roster. A branch that it lacks is restored by its next row, like one that was not live.
	rosterBytes = 16 << 20
	// A roster that has changed is written after rosterEvery, plus rosterPerBranch for each branch in the last one.
	rosterEvery     = 100 * time.Millisecond
	rosterPerBranch = 100 * time.Microsecond
	// reviveLatest is the longest pause before a revival is tried again.
	reviveLatest = 5 * time.Second
	// The cost of a restore is measured on sampleBranches, after sampleEvery or sampleRest times as long as the last sample took.
	sampleBranches = 32
	sampleEvery    = time.Second
	sampleRest     = 200
)

// Guests are those of a running processor; *wasmproc.Processor has the meaning.
type Guests interface {
	Instances() []*batch.Key
	Revive(context.Context, []*batch.Key) error
	Turnover() uint64
}

// Roster tells the replicas of a running processor which branches are live, and watches what restoring them would take.
type Roster struct {
	standby    *Standby
	tenure     *replica.Primary
	ref        ident.Ref
	guests     Guests
	generation ident.Generation
	warning    atomic.Pointer[string]
	revived    atomic.Bool // until then the stored roster knows more than the processor

	turn      chan struct{} // full while somebody uses the rest
	written   uint64        // the turnover that the stored roster is of
	branches  int
	sample    []*batch.Key
	sampleDue osclock.Deadline
	each      time.Duration // to restore one branch
}

// Roster makes that of a processor of d, which this node owns.
func (s *Standby) Roster(d *registry.Domain, processor ident.Ref, guests Guests) *Roster {
	return &Roster{standby: s, tenure: s.Primary(d), ref: processor, guests: guests, generation: d.Generation,
		turn: make(chan struct{}, 1), sampleDue: osclock.After(0)}
}

// Warning is empty unless a takeover would need more than half its budget. It may be called from any goroutine.
func (r *Roster) Warning() string {
	if text := r.warning.Load(); text != nil {
		return *text
	}
	return ""
}

// Keep revives the branches that were live in the execution before this one, and then lists them until ctx ends. Reviving ends with intake, when
// the domain drains. What fails is made again: nothing that is acknowledged depends on it.
func (r *Roster) Keep(ctx, intake context.Context) {
	for wait := rosterEvery; r.revive(intake) != nil; wait = min(2*wait, reviveLatest) {
		if osclock.Wait(intake, wait) != nil {
			return
		}
	}
	r.revived.Store(true)
	for wait := rosterEvery; osclock.Wait(ctx, wait) == nil; {
		wait = rosterEvery + time.Duration(r.update(ctx, true))*rosterPerBranch
	}
}

// Flush lists the branches as they are now, before a planned move.
func (r *Roster) Flush(ctx context.Context) {
	if r.revived.Load() {
		r.update(ctx, false)
	}
}

func (r *Roster) revive(ctx context.Context) error {
	p, running := r.committed()
	if !running || r.tenure.Replicas() == 0 { // nobody keeps the roster true then
		return nil
	}
	keys, err := r.standby.listed(ctx, p)
	if len(keys) == 0 {
		return err
	}
	return r.guests.Revive(ctx, keys)
}

// listed reads the roster of a processor; one that is unreadable lists nothing.
func (s *Standby) listed(ctx context.Context, p processor) ([]*batch.Key, error) {
	roster, err := s.read(ctx, p.place(rosterBranch))
	if err != nil && !fault.Has(err, fault.StateUnreadable) {
		return nil, err
	}
	return decodeRoster(roster.State, p.domain.Generation, p.keyForm()), nil
}

// update writes the roster if it has changed, and with sampling measures when that is due.
func (r *Roster) update(ctx context.Context, sampling bool) (branches int) {
	select {
	case r.turn <- struct{}{}:
		defer func() { <-r.turn }()
	case <-ctx.Done():
		return 0
	}
	turnover := r.guests.Turnover()
	changed, due := turnover != r.written, sampling && r.branches > 0 && r.sampleDue.Left() <= 0
	if r.tenure.Replicas() == 0 || !changed && !due {
		return r.branches
	}
	p, ok := r.committed()
	if ok && changed && r.write(ctx, p) == nil {
		r.written = turnover
	}
	if ok && due {
		r.measure(ctx, p)
	}
	r.judge()
	return r.branches
}

func (r *Roster) committed() (_ processor, running bool) {
	d := r.standby.state.Load().Domains[r.ref.Domain]
	if d == nil || d.Status != registry.Running || d.Generation != r.generation {
		return processor{}, false
	}
	graph, err := r.standby.config.Graph(d)
	for i := 0; err == nil && i < len(graph.WASMs); i++ {
		if plan := graph.WASMs[i]; plan.Ref == r.ref {
			return processorOf(d, plan), true
		}
	}
	return processor{}, false
}

func (r *Roster) write(ctx context.Context, p processor) error {
	keys, place := r.guests.Instances(), p.place(rosterBranch)
	r.branches, r.sample = len(keys), slices.Clone(keys[:min(len(keys), sampleBranches)])
	old, err := r.standby.read(ctx, place)
	if err = cmp.Or(err, ctx.Err()); err != nil { // guests that end with their execution stay listed
		return err
	}
	return await(ctx, func(done func(error)) {
		r.tenure.Put(place, state.Checkpoint{State: encodeRoster(p.domain.Generation, keys), Revision: old.Revision + 1}, 0, done)
	})
}

func (r *Roster) measure(ctx context.Context, p processor) {
	began := osclock.Mono()
	result, err := r.standby.restore(ctx, p, r.sample, r.standby.config.Budget)
	r.sampleDue = osclock.After(max(sampleEvery, sampleRest*osclock.Mono().Sub(began)))
	if _, slow := errors.AsType[overBudget](err); slow {
		result.spent = r.standby.config.Budget * time.Duration(coresFor(len(r.sample)))
	}
	r.each = result.spent / time.Duration(max(1, len(r.sample)))
}

func (r *Roster) judge() {
	needs, budget := r.each*time.Duration(r.branches)/time.Duration(max(1, coresFor(r.branches))), r.standby.config.Budget
	if needs <= budget/2 {
		r.warning.Store(nil)
		return
	}
	text := fmt.Sprintf("restoring %d live branches takes about %s, and beyond %s the loss of this node resets them all; lower TTL or MAX INSTANCES, or make the guest restore faster",
		r.branches, needs.Round(budget/50), budget)
	if r.warning.Swap(&text) == nil {
		r.standby.config.Log.Warn("a takeover would need over half its budget", "domain", r.ref.Domain, "processor", r.ref.Name, "reason", text)
	}
}
