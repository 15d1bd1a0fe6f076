// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/cluster/schedule"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/operator/nodetest"
	"github.com/nervix-go/nervix/host/registry"
)

// edit installs a revision in which the domain is changed by hand.
func (n *node) edit(change func(*registry.Domain)) {
	n.t.Helper()
	n.at++
	prev, next, d := n.state, *n.state, *n.state.Domains[nodetest.Domain]
	change(&d)
	next.Revision, next.Domains = n.at, maps.Clone(next.Domains)
	next.Domains[d.Name], n.state = &d, &next
	n.must(install(n.e, prev, n.state))
}

// own sets the ownership; without an epoch it begins one.
func (n *node) own(o registry.Ownership) {
	n.t.Helper()
	o.OwnerEpoch = cmp.Or(o.OwnerEpoch, n.at+1)
	n.edit(func(d *registry.Domain) { d.Ownership = o })
}

func (n *node) renew(d time.Duration) { n.e.Renew(n.state, osclock.Boot().Add(d)) }

// leased commits a running domain on a node that has had no good read.
func (n *node) leased(text string, lines ...string) *nodetest.Source {
	n.e.config.Leased = true
	src := n.source("probes", lines...)
	n.define(text)
	n.must(n.apply(&registry.Start{Domain: nodetest.Domain, Base: n.state.Domains[nodetest.Domain].Model}))
	return src
}

func (n *node) restartLeased() {
	n.close()
	n.open()
	n.e.config.Leased = true
	n.must(install(n.e, nil, n.state))
	n.renew(time.Hour)
}

// wantOpen lets time pass and counts the open sources and sinks.
func (n *node) wantOpen(after time.Duration, want int) {
	n.t.Helper()
	pass(after)
	if sources, sinks := n.fleet.sources["probes"].Opened(), n.sink.Opened(); sources != want || sinks != want {
		n.t.Fatalf("%d sources and %d sinks are open, want %d\n%s", sources, sinks, want, n.logs)
	}
}

func silent(nodetest.Attempt) nodetest.Answer { return nodetest.Answer{None: true} }

var hoarding = strings.ReplaceAll(short, "FLUSH IMMEDIATE", "FLUSH EACH 1h MAX BATCH SIZE 1MiB")

func TestNothingRunsWithoutAGoodRead(t *testing.T) {
	// req: H-035 half: the read itself, and listeners meanwhile
	bubble(t, func(n *node) {
		n.leased(short, item("a", 1))
		ready := make(chan error, 1)
		go func() { ready <- n.e.Ready(context.Background(), nodetest.Domain, 1) }()
		n.wantOpen(time.Minute, 0)
		n.renew(-time.Millisecond)
		n.wantOpen(time.Second, 0)
		former := n.state
		n.own(registry.Ownership{Node: self})
		n.e.Renew(former, osclock.Boot().Add(time.Second))
		n.wantOpen(time.Millisecond, 0)
		if len(n.sink.Plans) > 0 || len(ready) > 0 {
			n.t.Fatal("something began without a lease")
		}
		n.renew(1500 * time.Millisecond)
		n.wantOpen(time.Second, 1)
		n.must(<-ready)

		n.e.Renew(former, osclock.Boot().Add(time.Second)) // renews nothing
		n.wantOpen(600*time.Millisecond, 0)
		n.renew(time.Hour)
		n.wantOpen(time.Second, 1)
		n.wantEmitted(item("a", 1))
		if !n.sink.Plans[0].Lease.Lapsed() || n.sink.Plans[1].Lease.Lapsed() {
			n.t.Error("a renewal belongs to the execution that runs, and to no other")
		}
	})
}

func TestLostOwnershipEndsWithoutADrain(t *testing.T) {
	// req: H-031
	bubble(t, func(n *node) {
		n.leased(hoarding, item("a", 1))
		n.renew(time.Hour)
		n.wantOpen(time.Second, 1)
		n.own(registry.Ownership{Node: 2, Forced: true})
		n.wantOpen(0, 0)
		n.wantEmitted()
		if !n.sink.Plans[0].Lease.Lapsed() {
			n.t.Error("the sink may still write")
		}
		n.own(registry.Ownership{Node: self})
		n.renew(time.Hour)
		pass(time.Second)
		n.stopDomain()
		n.wantEmitted(item("a", 1))
	})
}

func TestLostOwnershipCutsADrainShort(t *testing.T) {
	bubble(t, func(n *node) {
		n.sink.Respond = silent
		n.leased(short, item("a", 1))
		n.renew(time.Hour)
		pass(time.Second)
		prev := n.commit(&registry.Stop{Domain: nodetest.Domain})
		n.must(n.e.Install(context.Background(), prev, n.state))
		pass(time.Second)
		began := time.Now()
		n.own(registry.Ownership{Node: 2, Forced: true})
		if took := time.Since(began); took > 0 || n.sink.Opened() > 0 {
			n.t.Errorf("the sink stayed open for %v", took)
		}
	})
}

func TestSinksWaitForAFormerOwner(t *testing.T) {
	bubble(t, func(n *node) {
		n.leased(short, item("a", 1))
		n.own(registry.Ownership{Node: self, From: 2, Forced: true})
		pass(time.Second) // counted from the entry, not from the lease
		n.renew(time.Hour)
		n.wantOpen(749*time.Millisecond, 0)
		n.wantOpen(2*time.Millisecond, 1)
		n.restartLeased()
		n.wantOpen(1749*time.Millisecond, 0)
		n.wantOpen(2*time.Millisecond, 1)
	})
}

func TestStateIsPreparedBeforeAStart(t *testing.T) {
	bubble(t, func(n *node) {
		var there atomic.Bool
		n.e.config.Prepare = func(context.Context, *registry.Domain, ident.Shard) error {
			if !there.Load() {
				return errors.New("no copy answers")
			}
			return nil
		}
		n.leased(short, item("a", 1))
		n.renew(time.Hour)
		n.wantOpen(time.Minute, 0)
		there.Store(true)
		n.wantOpen(2*time.Second, 1)
		n.own(registry.Ownership{Node: self, Forced: true, Recovering: true})
		n.renew(time.Hour)
		n.wantOpen(time.Minute, 0)
		n.edit(func(d *registry.Domain) { d.Ownership.Recovering = false })
		n.wantOpen(time.Millisecond, 1)
	})
}

// beginMove installs a relocation of the whole domain to n2.
func (n *node) beginMove() {
	target := registry.Target{Owner: 2, Sources: []ident.Shard{0}}
	r := &registry.Relocation{Began: n.at + 1, Targets: []registry.Target{target}}
	n.edit(func(d *registry.Domain) { d.Relocation = r })
}

func (n *node) cancelMove() { n.edit(func(d *registry.Domain) { d.Relocation = nil }) }

func (n *node) release() error { return n.e.Relocate(n.t.Context(), n.state.Domains[nodetest.Domain]) }

func TestReleaseLeavesNothingToRepeat(t *testing.T) {
	// req: H-015 half: guests, and parts of a domain
	bubble(t, func(n *node) {
		n.leased(hoarding, item("a", 1), item("a", 2))
		n.renew(time.Hour)
		pass(time.Second)
		n.beginMove()
		n.must(n.release())
		n.wantOpen(0, 0)
		n.wantEmitted(item("a", 1), item("a", 2))
		n.must(n.release())
		n.wantOpen(time.Minute, 0)
		n.cancelMove()
		n.wantOpen(time.Second, 1)
		n.stopDomain()
		n.wantEmitted(item("a", 1), item("a", 2))
	})
}

func TestDomainWithoutAnExecutionIsReleased(t *testing.T) {
	bubble(t, func(n *node) {
		n.leased(short, item("a", 1))
		n.beginMove()
		n.must(n.release())
		n.renew(time.Hour)
		n.wantOpen(time.Minute, 0)
		n.cancelMove()
		n.wantOpen(time.Second, 1)
	})
}

func TestDomainRunsOnAfterAFailedRelease(t *testing.T) {
	// req: H-016 half: a failure after the commit
	bubble(t, func(n *node) {
		var mended atomic.Bool
		n.sink.Respond = func(a nodetest.Attempt) nodetest.Answer {
			if !mended.Load() {
				return nodetest.Answer{Failure: errors.New("full")}
			}
			return nodetest.All(a)
		}
		src := n.leased(replace(n.t, short, "MAX 1000", "MAX 1"), item("a", 1), item("a", 2))
		n.renew(time.Hour)
		pass(time.Second)
		n.beginMove()
		n.waitForSinks()
		expect(n.t, fmt.Sprint(n.release()), "did not drain in time")
		n.cancelMove()
		mended.Store(true)
		n.wantOpen(time.Minute, 1)
		out := n.emitted()
		if len(src.Plans) != 1 || out[len(out)-1] != item("a", 2) {
			n.t.Fatalf("the source was opened %d times; emitted %q", len(src.Plans), out)
		}
	})
}

// The successor of a planned move opens its sinks at once, so it must not get the domain while the
// owner before this one may write.
func TestReleaseWaitsForAFormerOwner(t *testing.T) {
	bubble(t, func(n *node) {
		n.leased(short, item("a", 1))
		n.own(registry.Ownership{Node: self, From: 3, Forced: true})
		n.renew(time.Hour)
		began := time.Now()
		n.beginMove()
		n.must(n.release())
		if took := time.Since(began); took.Truncate(10*time.Millisecond) != schedule.TimingOf(n.state).Fence {
			n.t.Errorf("released after %v", took)
		}
	})
}

func TestRetiredEngineBeginsNothing(t *testing.T) {
	bubble(t, func(n *node) {
		n.leased(short, item("a", 1))
		n.e.Retire()
		n.renew(time.Hour)
		n.wantOpen(time.Second, 0)
	})
}
