// SPDX-License-Identifier: Apache-2.0

package daemon

import (
	"errors"
	"fmt"
	"sync/atomic"

	"github.com/nervix-go/nervix/host/edge/admin"
	"github.com/nervix-go/nervix/host/registry"
	"github.com/nervix-go/nervix/internal/daemon/member"
)

var errStarting = errors.New("the node is starting")

// readiness is the progress of a start. The admin listener reads it while Open is still running.
type readiness struct {
	// seedWait is why the node waits for its seeds; nil or empty if it does not.
	seedWait atomic.Pointer[string]
	// logOpen is set once the data directory, the Raft log and the link may be read.
	logOpen atomic.Bool
	// underreplicated is the number of domains that lack replicas. It stays 0 once it has been 0.
	underreplicated atomic.Int64
	// unwatch stops the updates of underreplicated. It is nil before watchReplicas.
	unwatch func()
}

func (r *readiness) setSeedWait(reason string) { r.seedWait.Store(&reason) }

// watchReplicas keeps the node unready until all shards have their replicas, so that a rolling
// restart does not proceed while state has too few copies. It does so once per start: the condition
// is the same on all nodes, so a lasting check would make them all unready together.
func (r *readiness) watchReplicas(watch func(func(*registry.State)) (stop func())) {
	r.underreplicated.Store(1)
	r.unwatch = watch(func(s *registry.State) {
		if r.underreplicated.Load() > 0 {
			r.underreplicated.Store(int64(member.Underreplicated(s)))
		}
	})
}

func (r *readiness) checkReplicas() error {
	if domains := r.underreplicated.Load(); domains > 0 {
		return fmt.Errorf("domains without all their replicas: %d; see SHOW CLUSTER STATUS", domains)
	}
	return nil
}

// checks returns the conditions of /readyz.
func (n *Node) checks() []admin.Check {
	afterStart := func(name string, check func() error) admin.Check {
		return admin.Check{Name: name, Ready: func() error {
			if !n.serving.Load() {
				return errStarting
			}
			return check()
		}}
	}
	checks := []admin.Check{
		{Name: "raft leader", Ready: n.checkLeader},
		afterStart("committed revision installed", n.checkInstalled),
		afterStart("durable store", func() error { return n.store.Err() }),
		afterStart("disk space", func() error { return n.resources.Room() }),
	}
	if n.options.Session != "" {
		checks = append(checks, afterStart("sessions accepted", func() error { return n.listeners.accepting() }))
	}
	if n.options.Link != "" {
		checks = append(checks, afterStart("replicas complete", n.readiness.checkReplicas))
	}
	if len(n.options.Seeds.Addresses) > 0 {
		checks = append(checks, afterStart("seeds in one cluster", func() error { return n.member.CheckSeeds() }))
	}
	return checks
}

func (n *Node) checkLeader() error {
	reason := n.readiness.seedWait.Load()
	switch {
	case reason != nil && *reason != "":
		return errors.New("waiting for the seeds: " + *reason)
	case !n.readiness.logOpen.Load():
		return errStarting
	case n.member != nil:
		return n.member.Quorum()
	case !n.raft.Leader():
		return errors.New("no leader is known")
	}
	return nil
}

func (n *Node) checkInstalled() error {
	if n.control.Installed().Revision < n.control.State().Revision {
		return errors.New("a committed revision is not installed yet")
	}
	return nil
}
