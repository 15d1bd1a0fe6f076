// SPDX-License-Identifier: Apache-2.0

package members

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/cluster/peer"
	"github.com/nervix-go/nervix/host/cluster/schedule"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/registry"
)

// Settings commits what the cluster must know about this node: its link key, its failure timeout
// and, once every member supports it, its cluster version. It is safe for concurrent use.
type Settings struct {
	controller *Controller
	key        registry.Digest

	mu      sync.Mutex // held throughout Sync
	timeout schedule.TimeoutSync
}

// NewSettings returns the Settings of the node self, whose membership c controls.
func (c *Controller) NewSettings(self peer.Caller, key registry.Digest, failureTimeout time.Duration) *Settings {
	return &Settings{
		controller: c, key: key,
		timeout: schedule.TimeoutSync{Node: self.Node, Incarnation: self.Incarnation, Timeout: failureTimeout},
	}
}

// Sync commits whatever is outdated. The caller repeats it periodically, which also retries errors.
func (s *Settings) Sync(ctx context.Context) {
	ctx, cancel := osclock.WithTimeout(ctx, peer.DefaultTimeout)
	defer cancel()
	s.mu.Lock()
	defer s.mu.Unlock()
	log := s.controller.log
	if log.State().Nodes[s.timeout.Node].Incarnation != s.timeout.Incarnation {
		return // NodeStarted must be the first proposal: the check for old copies relies on it
	}
	for body := s.next(log.State()); body != nil; body = s.next(log.State()) {
		res, err := log.Propose(ctx, entry(body))
		if err != nil || res.Verdict != registry.Applied {
			return
		}
	}
	if log.State().Version < registry.CurrentVersion {
		s.controller.excludeOldReleases(ctx)
		_, _ = s.controller.raiseVersion(ctx)
	}
}

// next returns the next command to propose, or nil.
func (s *Settings) next(state *registry.State) registry.Body {
	if self := state.Nodes[s.timeout.Node]; self.LinkKey != s.key {
		return &registry.SetLinkKey{Node: s.timeout.Node, Key: s.key}
	}
	return s.timeout.Next(state, osclock.Boot())
}

// Detached reports whether node self is a learner that the leader does not reach. It blocks for up to
// the failure timeout.
//
// A voter forgets a silent leader when it starts an election. A learner never starts one, so it keeps
// naming the former leader, and only a read shows whether its state is still current.
func Detached(ctx context.Context, log Log, self ident.Node) bool {
	state := log.State()
	if n, member := state.Nodes[self]; member && n.Role == registry.Voter {
		return false
	}
	ctx, cancel := osclock.WithTimeout(ctx, state.FailureTimeout())
	defer cancel()
	_, err := log.Read(ctx)
	return err != nil
}

// CheckKey returns an error unless key may speak for node n. Every node that was ever a member has
// the key of the certificate authority, so a valid signature alone proves nothing after DROP NODE.
//
// upToDate reports whether s follows a leader. If not, a node that s does not know is accepted: it
// may have joined, and become the leader, while this node was away.
func CheckKey(s *registry.State, upToDate bool, n ident.Node, key registry.Digest) error {
	switch node, member := s.Nodes[n]; {
	case s.Dropped(n), !member && upToDate:
		return fmt.Errorf("the certificate names %s, which is not a member", n)
	case node.LinkKey != registry.Digest{} && node.LinkKey != key:
		return fmt.Errorf("the certificate of %s does not have the key that it registered; "+
			"restore its tls/link.key, or drop it and join as a new node", n)
	}
	return nil
}
