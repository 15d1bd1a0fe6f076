// SPDX-License-Identifier: Apache-2.0

package standby

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"time"

	"github.com/nervix-go/nervix/host/cluster/replica"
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
	// The cost of a restore is measured on sampleBranches, after sampleEvery or sampleRest times as long as the last sample took.
	sampleBranches = 32
	sampleEvery    = time.Second
	sampleRest     = 200
)

// encodeRoster ends each key with a line feed, which canonical JSON does not have.
func encodeRoster(keys []string) (b []byte) {
	for _, key := range keys {
		if len(b)+len(key) < rosterBytes {
			b = append(append(b, key...), '\n')
		}
	}
	return b
}

func decodeRoster(b []byte) []string {
	keys := strings.Split(string(b), "\n")
	return keys[:len(keys)-1]
}

// Guests are those of a running processor; *wasmproc.Processor has the meaning.
type Guests interface {
	Instances() []string
	Turnover() uint64
}

// Roster tells the replicas of a running processor which branches are live, and watches what restoring them would take.
type Roster struct {
	standby *Standby
	tenure  *replica.Tenure
	ref     ident.Ref
	guests  Guests
	warning atomic.Pointer[string]

	written   uint64 // the turnover that the stored roster is of
	branches  int
	sample    []string
	sampleDue osclock.Deadline
	each      time.Duration // to restore one branch
}

// Roster makes that of a processor of d, which this node owns.
func (s *Standby) Roster(d *registry.Domain, processor ident.Ref, guests Guests) *Roster {
	return &Roster{standby: s, tenure: s.Tenure(d), ref: processor, guests: guests, sampleDue: osclock.After(0)}
}

// Warning is empty unless a takeover would need more than half its budget. It may be called from any goroutine.
func (r *Roster) Warning() string {
	if text := r.warning.Load(); text != nil {
		return *text
	}
	return ""
}

// Keep works until ctx ends. What fails is made again: nothing that is acknowledged depends on it.
func (r *Roster) Keep(ctx context.Context) {
	for osclock.Wait(ctx, rosterEvery+time.Duration(r.branches)*rosterPerBranch) == nil {
		turnover := r.guests.Turnover()
		changed, due := turnover != r.written, r.branches > 0 && r.sampleDue.Left() <= 0
		if r.tenure.Replicas() == 0 || !changed && !due {
			continue
		}
		p, ok := r.committed()
		if ok && changed && r.write(ctx, p) == nil {
			r.written = turnover
		}
		if ok && due {
			r.measure(ctx, p)
		}
		r.judge()
	}
}

func (r *Roster) committed() (_ processor, running bool) {
	d := r.standby.state.Load().Domains[r.ref.Domain]
	if d == nil || d.Status != registry.Running {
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
	r.branches, r.sample = len(keys), append([]string(nil), keys[:min(len(keys), sampleBranches)]...)
	old, err := r.standby.read(ctx, place)
	if err != nil {
		return err
	}
	return await(ctx, func(done func(error)) {
		r.tenure.Put(place, state.Checkpoint{State: encodeRoster(keys), Revision: old.Revision + 1}, 0, done)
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
