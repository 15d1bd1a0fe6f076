// SPDX-License-Identifier: Apache-2.0

package daemon

import (
	"context"

	"github.com/nervix-go/nervix/cmd/nervixd/daemon/installation"
	"github.com/nervix-go/nervix/dragon"
	"github.com/nervix-go/nervix/host/cluster/lease"
	"github.com/nervix-go/nervix/host/cluster/owners"
	"github.com/nervix-go/nervix/host/control"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/peer"
	"github.com/nervix-go/nervix/host/registry"
)

// openOwners starts lease, probes and the placing of domains. A node without a link has none of them.
func (n *Node) openOwners() {
	log, replicated := n.raft.(*dragon.Log)
	if n.network == nil || !replicated {
		return
	}
	self := peer.Caller{Node: n.dir.Identity().Node, Incarnation: n.dir.Incarnation()}
	n.lease = lease.Start(lease.Config{Self: self, Log: log, Network: n.network, Renewed: n.engine.Renew, Full: n.copies.Full, Logger: n.options.Log})
	n.liveness = n.lease
	machine := installation.Checker{Plugins: n.plugins, FileRoot: n.options.FileRoot}
	n.steward = owners.Start(owners.Config{
		Self: self, Log: log, Lease: n.lease, Network: n.network, Logger: n.options.Log, Release: n.engine.Release,
		Lacks: func(d *registry.Domain) []string { return machine.Lacks(d, n.engine.AtNoPartition) },
		Prove: func(ctx context.Context, d *registry.Domain) error { return n.standby.Prove(ctx, d, 0) },
	})
	n.statements[ast.CordonNode], n.statements[ast.UncordonNode], n.statements[ast.DrainNode] = cordon(true, "cordoned"), cordon(false, "uncordoned"), n.drainNode
}

func (n *Node) closeOwners() {
	if n.steward != nil {
		n.steward.Close()
		n.lease.Close()
	}
}

func (n *Node) placer() control.Placer {
	if n.steward == nil {
		return nil
	}
	return n.steward
}

// handOver comes before the drain of a node that stops.
func (n *Node) handOver(ctx context.Context) error {
	if n.steward == nil {
		return nil
	}
	return n.steward.HandOver(ctx)
}

// leave comes after it.
func (n *Node) leave(ctx context.Context) {
	if n.steward != nil {
		n.steward.Leave(ctx)
	}
}

func cordon(on bool, done string) control.NodeStatement {
	return func(_ context.Context, r control.NodeRequest) (control.NodeChange, error) {
		return control.NodeChange{Body: &registry.Cordon{Node: r.Node, Cordoned: on}, Text: "node " + r.Node.String() + " " + done}, nil
	}
}

func (n *Node) drainNode(ctx context.Context, r control.NodeRequest) (control.NodeChange, error) {
	outcomes, err := n.steward.Drain(ctx, r.Node)
	if err != nil {
		return control.NodeChange{}, err
	}
	report := owners.NewReport(r.Node, outcomes)
	return control.NodeChange{Text: report.Text, Data: report}, report.Err
}
