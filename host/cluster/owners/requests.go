// SPDX-License-Identifier: Apache-2.0

package owners

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/cluster/peer"
	"github.com/nervix-go/nervix/host/cluster/schedule"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/registry"
)

// shardAt names a shard at a revision or later.
type shardAt struct {
	Domain   ident.Domain   `json:"domain"`
	Shard    ident.Shard    `json:"shard,omitempty"`
	Revision ident.Revision `json:"revision"`
}

func at(sh registry.Shard) shardAt {
	return shardAt{sh.ID.Domain, sh.ID.Shard, max(sh.Domain.Model, sh.Changed)}
}

// relocationAt names a relocation.
type relocationAt struct {
	Domain ident.Domain   `json:"domain"`
	Began  ident.Revision `json:"began"`
}

// operatorNeeds is what a node lacks for one operator.
type operatorNeeds struct {
	Key     registry.Key `json:"key"`
	Missing []string     `json:"missing"`
}

// The requests between controllers. Their names are part of the wire contract.
var (
	missingRequest = peer.Request[shardAt, []string]{Operation: operation("owners.lacks", 64)}
	verifyRequest  = peer.Request[shardAt, struct{}]{Operation: operation("owners.prove", 64), Timeout: stepTimeout}
	drainedRequest = peer.Request[struct{}, struct{}]{Operation: operation("owners.drained", 1), Timeout: time.Hour}
	usageRequest   = peer.Request[struct{}, usageReport]{Operation: operation("owners.usage", 4)}
	needsRequest   = peer.Request[shardAt, []operatorNeeds]{Operation: operation("owners.needs", 64), MaxBytes: 16 << 20}
	// A drain needs all owners at once, so requests must not wait for a slot.
	relocateRequest = peer.Request[relocationAt, struct{}]{Operation: operation("owners.relocate", 128), Timeout: stepTimeout}
)

func operation(name string, slots int) peer.Operation {
	return peer.Operation{Name: name, Class: peer.Control, Slots: slots}
}

// maxMissing limits the items in a response to missingRequest.
const maxMissing = 200

func (c *Controller) serve() {
	missingRequest.Serve(c.cfg.Network, func(ctx context.Context, _ peer.Caller, q shardAt) ([]string, error) {
		return c.missingHere(ctx, q)
	})
	verifyRequest.Serve(c.cfg.Network, func(ctx context.Context, _ peer.Caller, q shardAt) (struct{}, error) {
		sh, err := c.find(ctx, q)
		if err == nil {
			err = c.cfg.Standby.Prove(ctx, sh.Domain, sh.ID.Shard)
		}
		return struct{}{}, err
	})
	needsRequest.Serve(c.cfg.Network, func(ctx context.Context, _ peer.Caller, q shardAt) ([]operatorNeeds, error) {
		sh, err := c.find(ctx, q)
		if err != nil {
			return nil, err
		}
		return c.needsHere(sh.Domain), nil
	})
	relocateRequest.Serve(c.cfg.Network, func(ctx context.Context, _ peer.Caller, q relocationAt) (struct{}, error) {
		return struct{}{}, c.drainHere(ctx, q)
	})
	drainedRequest.Serve(c.cfg.Network, func(ctx context.Context, _ peer.Caller, q struct{}) (struct{}, error) {
		return q, c.until(ctx, func(*registry.State) bool { return c.drained.Load() })
	})
	usageRequest.Serve(c.cfg.Network, func(context.Context, peer.Caller, struct{}) (usageReport, error) {
		return c.localUsage(), nil
	})
}

// find waits until this node has applied q.Revision, and returns the shard.
func (c *Controller) find(ctx context.Context, q shardAt) (registry.Shard, error) {
	err := c.until(ctx, func(state *registry.State) bool { return state.Revision >= q.Revision })
	sh, exists := c.cfg.Log.State().Shard(ident.ShardID{Domain: q.Domain, Shard: q.Shard})
	if err == nil && !exists {
		err = failed(fault.DomainUnknown, "there is no domain "+string(q.Domain))
	}
	return sh, err
}

func (c *Controller) missingHere(ctx context.Context, q shardAt) ([]string, error) {
	sh, err := c.find(ctx, q)
	if err != nil {
		return nil, err
	}
	missing := c.cfg.Requirements.Missing(sh)
	return missing[:min(len(missing), maxMissing)], nil
}

// preflight asks nodes in order what they lack for a shard, and stops at the first that lacks
// nothing. Nodes that are down or do not answer are left out.
func (c *Controller) preflight(ctx context.Context, sh registry.Shard, nodes []ident.Node) schedule.Missing {
	return c.preflightWith(ctx, sh, nodes, c.missingOn)
}

// A preflightCheck returns what a node lacks for a shard. It is safe for concurrent use.
type preflightCheck func(context.Context, registry.Shard, ident.Node) ([]string, error)

// checkOncePerNode returns a check for the shards of one domain that sends each node one request.
func (c *Controller) checkOncePerNode() preflightCheck {
	type request struct {
		done  chan struct{} // closed when needs is set
		needs schedule.Needs
	}
	var requests sync.Map // by node
	return func(ctx context.Context, sh registry.Shard, n ident.Node) ([]string, error) {
		value, sent := requests.LoadOrStore(n, &request{done: make(chan struct{})})
		r := value.(*request)
		if !sent {
			r.needs = c.needs(ctx, sh.Domain, []ident.Node{n})
			close(r.done)
		}
		<-r.done
		if _, answered := r.needs[n]; !answered {
			return nil, failed(fault.LinkUnreachable, "node "+n.String()+" is not responding")
		}
		return r.needs.OfShard(n, sh), nil
	}
}

func (c *Controller) preflightWith(
	ctx context.Context, sh registry.Shard, nodes []ident.Node, check preflightCheck,
) schedule.Missing {
	found := schedule.Missing{}
	for _, n := range nodes {
		if c.status(n) != schedule.Up {
			continue
		}
		if missing, err := check(ctx, sh, n); err == nil {
			found[n] = missing
			if len(missing) == 0 {
				break
			}
		}
	}
	return found
}

func (c *Controller) missingOn(ctx context.Context, sh registry.Shard, n ident.Node) ([]string, error) {
	if n == c.cfg.Self.Node {
		return c.missingHere(ctx, at(sh))
	}
	ctx, end := c.whileUp(ctx, n)
	defer end()
	return missingRequest.Call(ctx, c.cfg.Network, n, at(sh))
}

// whileUp returns a context that ends when a node stops answering probes.
func (c *Controller) whileUp(ctx context.Context, n ident.Node) (_ context.Context, end func()) {
	return c.while(ctx, func(*registry.State) error {
		if c.status(n) != schedule.Up {
			return failed(fault.LinkUnreachable, "node "+n.String()+" is not responding")
		}
		return nil
	})
}

// awaitProbes waits briefly for nodes that have just started to answer a probe, so that they count as
// candidates.
func (c *Controller) awaitProbes(ctx context.Context) {
	c.cfg.Lease.Refresh()
	ctx, cancel := osclock.WithTimeout(ctx, min(3*c.timing().RenewInterval, 2*time.Second))
	defer cancel()
	_ = c.until(ctx, func(state *registry.State) bool {
		silent := func(n ident.Node) bool { return state.Schedulable(n) && c.status(n) != schedule.Up }
		return !slices.ContainsFunc(state.NodeIDs(), silent)
	})
}
