// SPDX-License-Identifier: Apache-2.0

package daemon

import (
	"context"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/loss"
	"github.com/nervix-go/nervix/host/observe"
	"github.com/nervix-go/nervix/host/registry"
	"github.com/nervix-go/nervix/host/registry/marks"
	"github.com/nervix-go/nervix/host/registry/stored"
)

// commitMarks implements engine.Config.CommitMarks.
func (n *Node) commitMarks(ctx context.Context, b *registry.UpdateMarks) (ident.Revision, error) {
	entry := stored.EncodeCommand(&registry.Command{UTC: osclock.UTC(), Body: b})
	if _, err := stored.DecodeCommand(entry); err != nil { // a replica would halt on it
		return 0, err
	}
	result, err := n.raft.Propose(ctx, entry)
	return result.Revision, err
}

// Incomplete returns the incomplete tables, views and emitters of a committed domain.
func (n *Node) Incomplete(d *registry.Domain) []loss.Report {
	if !marks.Possible(d) {
		return nil
	}
	graph, err := n.engine.Graph(d)
	if err != nil { // START and DESCRIBE report it
		return nil
	}
	return marks.New(d, graph.Catalog()).All()
}

// markReadings returns the losses of the incomplete objects of all domains.
func (n *Node) markReadings() (out []observe.Reading) {
	for name, d := range n.raft.State().Domains {
		for _, r := range n.Incomplete(d) {
			out = append(out, reading(observe.Incomplete, r.Count, string(name), r.Kind, string(r.Name), r.Origin))
		}
	}
	return out
}

// Mark durably applies an update to the table or view that owns an operator of a committed domain.
func (n *Node) Mark(ctx context.Context, d *registry.Domain, operator registry.Key, u loss.Update) error {
	updates := []registry.MarkUpdate{{Origin: d.MarkObject(operator), Update: u}}
	_, err := n.commitMarks(ctx, &registry.UpdateMarks{Domain: d.Name, Updates: updates})
	return err
}
