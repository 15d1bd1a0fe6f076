// SPDX-License-Identifier: Apache-2.0

package daemon

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/cluster/lease"
	"github.com/nervix-go/nervix/host/cluster/owners"
	"github.com/nervix-go/nervix/host/cluster/peer"
	"github.com/nervix-go/nervix/host/cluster/placement"
	"github.com/nervix-go/nervix/host/cluster/schedule"
	"github.com/nervix-go/nervix/host/control"
	"github.com/nervix-go/nervix/host/control/planner"
	"github.com/nervix-go/nervix/host/engine"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/registry"
	"github.com/nervix-go/nervix/internal/daemon/installation"
)

// diskPollInterval is how often a cluster node checks its free disk space.
const diskPollInterval = 500 * time.Millisecond

// openOwners starts the lease and the placement of shards. A node without a link has neither.
func (n *Node) openOwners() {
	log, replicated := n.raft.(ClusterLog)
	if n.network == nil || !replicated {
		return
	}
	self := peer.Caller{Node: n.dir.Identity().Node, Incarnation: n.dir.Incarnation()}
	n.lease = lease.Start(lease.Config{
		Self: self, Log: log, Network: n.network, Renewed: n.engine.Renew, Disk: n.watchDisk(), Logger: n.options.Log,
	})
	n.liveness = n.lease
	machine := installation.Checker{Plugins: n.plugins, FileRoot: n.options.FileRoot, RunsModels: n.runsModels}
	n.owners = owners.Start(owners.Config{
		Self: self, Log: log, Lease: n.lease, Network: n.network, Logger: n.options.Log,
		Engine: n.engine, Standby: n.standby, Requirements: requirements{machine, n.engine},
		Capacity: n.guests.Limits().Stores,
	})
	n.statements[ast.CordonNode] = cordon(true, "cordoned")
	n.statements[ast.UncordonNode] = cordon(false, "uncordoned")
	n.statements[ast.DrainNode] = n.drainNode
	n.statements[ast.Rebalance] = n.rebalance
	n.statements[ast.AlterCluster] = n.setFailback
}

// requirements implements owners.Requirements.
type requirements struct {
	machine installation.Checker
	engine  *engine.Engine
}

func (r requirements) Missing(sh registry.Shard) []string {
	return r.machine.Lacks(sh, r.engine.Positions().AtNoPartition)
}

func (r requirements) MissingConnectors(sh registry.Shard) []string {
	return r.machine.LacksConnectors(sh)
}

func (r requirements) Needs(d *registry.Domain) map[registry.Key][]string {
	return r.machine.Needs(d, r.engine.Positions().AtNoPartition)
}

func (requirements) Rules(d *registry.Domain) (*placement.Rules, error) {
	at, bad := planner.Read(d, planner.Domain{})
	if len(bad) > 0 {
		return nil, bad
	}
	rules, bad := placement.New(at.Catalog, placement.Default(d))
	if len(bad) > 0 {
		return nil, bad
	}
	return rules, nil
}

// watchDisk polls the free space until closeOwners, and returns a function that reports the
// condition of the disk without blocking.
func (n *Node) watchDisk() func() schedule.Disk {
	var full atomic.Bool
	var poller sync.WaitGroup
	ctx, cancel := context.WithCancel(context.Background())
	poller.Go(func() { osclock.Every(ctx, diskPollInterval, func() { full.Store(n.store.DiskFull()) }) })
	n.unwatchDisk = func() { cancel(); poller.Wait() }
	return func() schedule.Disk {
		switch {
		case n.copies.Stalled():
			return schedule.DiskStalled
		case full.Load(), n.copies.Full():
			return schedule.DiskFull
		}
		return schedule.DiskOK
	}
}

func (n *Node) closeOwners() {
	if n.owners != nil {
		n.owners.Close()
		n.lease.Close()
		n.unwatchDisk()
	}
}

func (n *Node) placer() control.Placer {
	if n.owners == nil {
		return nil
	}
	return n.owners
}

// handOver moves shards away before a stopping node drains the rest.
func (n *Node) handOver(ctx context.Context) error {
	if n.owners == nil {
		return nil
	}
	return n.owners.HandOver(ctx)
}

// leave follows that drain.
func (n *Node) leave(ctx context.Context) {
	if n.owners != nil {
		n.owners.Leave(ctx)
	}
}

func cordon(on bool, done string) control.NodeStatement {
	return func(_ context.Context, r control.NodeRequest) (control.NodeChange, error) {
		return control.NodeChange{Body: &registry.Cordon{Node: r.Node, Cordoned: on}, Text: "node " + r.Node.String() + " " + done}, nil
	}
}

func (n *Node) drainNode(ctx context.Context, r control.NodeRequest) (control.NodeChange, error) {
	outcomes, err := n.owners.Drain(ctx, r.Node)
	if err != nil {
		return control.NodeChange{}, err
	}
	report := owners.DrainReport(r.Node, outcomes)
	return control.NodeChange{Text: report.Text, Data: report}, report.Err
}

func (n *Node) rebalance(ctx context.Context, _ control.NodeRequest) (control.NodeChange, error) {
	outcomes, err := n.owners.Rebalance(ctx)
	if err != nil {
		return control.NodeChange{}, err
	}
	report := owners.RebalanceReport(outcomes)
	return control.NodeChange{Text: report.Text, Data: report}, report.Err
}

func (n *Node) setFailback(_ context.Context, r control.NodeRequest) (control.NodeChange, error) {
	text := "automatic failback is off"
	if r.Failback != registry.FailbackOff {
		text = "domains return to their preferred owner after " + r.Failback.String()
	}
	return control.NodeChange{Body: &registry.SetFailback{Delay: r.Failback}, Text: text}, nil
}
