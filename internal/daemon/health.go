// SPDX-License-Identifier: Apache-2.0

package daemon

import (
	"context"
	"net"
	"slices"

	"github.com/nervix-go/nervix/host/edge/admin"
	"github.com/nervix-go/nervix/host/observe"
	"github.com/nervix-go/nervix/internal/daemon/member"
)

// serveHealth serves /livez, /readyz and /metrics until Close. It needs no other part of the node,
// so that a node is live while it joins or replays its log.
func (n *Node) serveHealth(listener net.Listener) {
	n.health = admin.Start(listener, n.options.Log, observe.NewCollector(n.allReadings), n.checks())
}

// allReadings returns the metrics of the parts that have started.
func (n *Node) allReadings() (out []observe.Reading) {
	for _, c := range n.checks() {
		out = append(out, boolReading(observe.Ready, c.Ready() == nil, c.Name))
	}
	if n.readiness.logOpen.Load() {
		out = slices.Concat(out, n.raftReadings(), n.controlReadings(), n.linkReadings(), n.streamReadings())
	}
	if n.serving.Load() {
		out = slices.Concat(out, n.readings(), n.dataReadings(), n.endpointReadings(), n.markReadings())
	}
	return out
}

// MarkStarted lets /readyz succeed on a node without sessions, which never calls Listen. It returns
// the address of the admin listener, or nil if there is none.
func (n *Node) MarkStarted() net.Addr {
	if n.health == nil {
		return nil
	}
	n.serving.Store(true)
	return n.health.Addr()
}

// closeHealth cuts off requests that outlast ctx, which is no failure of the node.
func (n *Node) closeHealth(ctx context.Context) error {
	_ = n.health.Close(ctx)
	return nil
}

func (n *Node) raftReadings() []observe.Reading {
	return []observe.Reading{
		{Metric: observe.RaftAppliedIndex, Value: float64(n.raft.State().Revision)},
		{Metric: observe.DomainsUnderreplicated, Value: float64(member.Underreplicated(n.raft.State()))},
		{Metric: observe.RaftRole, Value: 1, Labels: []string{n.dir.Identity().Node.String(), n.role()}},
	}
}

func (n *Node) linkReadings() (out []observe.Reading) {
	if n.link == nil {
		return nil
	}
	for _, t := range n.link.Traffic() {
		class := t.Class.String()
		out = append(out,
			observe.Reading{Metric: observe.LinkBytesTotal, Value: float64(t.Received), Labels: []string{class, "in"}},
			observe.Reading{Metric: observe.LinkBytesTotal, Value: float64(t.Sent), Labels: []string{class, "out"}})
		for reason, count := range t.Failures {
			out = append(out, observe.Reading{Metric: observe.LinkFailuresTotal, Value: float64(count), Labels: []string{class, reason}})
		}
	}
	return out
}

// readings are the values of all metrics of the node.
func (n *Node) readings() []observe.Reading {
	out := append(n.engine.Readings(), n.nodeReadings()...)
	out = append(out, observe.Reading{Metric: observe.GuestStateBytes, Value: float64(n.store.CheckpointBytes()), Labels: []string{n.engine.NodeName()}})
	out = append(out, n.connectorReadings()...)
	if restarts := n.models.Restarts(); restarts > 0 {
		out = append(out, observe.Reading{
			Metric: observe.ConnectorRestartsTotal, Value: float64(restarts), Labels: []string{modelKind, n.engine.NodeName()},
		})
	}
	guests, me := n.guests.Usage(), []string{n.engine.NodeName()}
	keys, keyBudget := n.engine.Budget().Keys()
	return append(out,
		observe.Reading{Metric: observe.KeyMemoryBytes, Value: float64(keys), Labels: me},
		observe.Reading{Metric: observe.KeyBudgetBytes, Value: float64(keyBudget), Labels: me},
		observe.Reading{Metric: observe.RowMemoryBytes, Value: float64(n.engine.Budget().Held()), Labels: me},
		observe.Reading{Metric: observe.RowBudgetBytes, Value: float64(n.engine.Budget().Limit()), Labels: me},
		observe.Reading{Metric: observe.GuestInstances, Value: float64(guests.Stores), Labels: me},
		observe.Reading{Metric: observe.GuestMemoryBytes, Value: float64(guests.LinearBytes), Labels: me},
	)
}
