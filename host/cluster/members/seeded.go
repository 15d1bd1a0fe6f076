// SPDX-License-Identifier: Apache-2.0

package members

import (
	"context"
	"crypto/sha256"
	"errors"
	"time"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/cluster/peer"
	"github.com/nervix-go/nervix/host/cluster/seeds"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/vtime"
	"github.com/nervix-go/nervix/host/registry"
)

// seededInviteLife is the validity of an invite that is used at once. It allows for clock skew.
const seededInviteLife = 10 * time.Minute

// DropFormer drops the member of s that an empty node at the address link replaces, if there is one.
// It returns an error if that member is running, or if dropping it could lose state.
func (c *Controller) DropFormer(ctx context.Context, s *registry.State, link string, probes peer.Liveness) error {
	up := func(n ident.Node) bool { return probes.Health(n).Up }
	former, err := seeds.Replaces(s, link, up)
	if former == 0 {
		return err
	}
	drop, err := c.PlanDrop(ctx, former, probes)
	if err != nil {
		return err
	}
	// The failure detector reports a node as up for a failure timeout after it has died. Dropping
	// cannot be undone, so each copy that is relied on must be on a node that responds now.
	responded := map[ident.Node]bool{c.self: true}
	running := func(n ident.Node) bool {
		if _, asked := responded[n]; !asked && up(n) {
			_, err := pingRequest.Call(ctx, c.network, n, struct{}{})
			responded[n] = err == nil
		}
		return responded[n]
	}
	current, err := seeds.Replaces(c.log.State(), link, running)
	if current != former {
		return err
	}
	if err := c.commit(ctx, drop); err != nil {
		return err
	}
	c.logger.Warn("replacing a member that returned with an empty data directory", "node", former.String(), "link", link)
	return nil
}

// IssueInvite commits an invite for a node that has proved the cluster secret.
func (c *Controller) IssueInvite(ctx context.Context, authority [sha256.Size]byte) (Invite, error) {
	expires := vtime.UTCFromNS(osclock.UTC().NS() + seededInviteLife.Nanoseconds())
	invite, command := NewInvite(c.log.State(), c.self, authority, expires)
	return invite, c.commit(ctx, command)
}

// commit proposes a command, and returns its rejection as an error.
func (c *Controller) commit(ctx context.Context, command registry.Body) error {
	result, err := c.log.Propose(ctx, entry(command))
	if err == nil && result.Outcome.Failed() {
		return errors.New(result.Outcome.Text)
	}
	return err
}

// MissingVoters returns how many more voters a new cluster with these seeds needs before it is ready.
func MissingVoters(s *registry.State, addresses []string) int {
	return seeds.MissingVoters(s, addresses, maxVoters)
}
