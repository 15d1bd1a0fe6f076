// SPDX-License-Identifier: Apache-2.0

package aggregator

import (
	"github.com/nervix-go/nervix/host/operator/feed"
	"github.com/nervix-go/nervix/host/operator/stateful"
	"github.com/nervix-go/nervix/host/storage/keyed"
)

// An aggregator has a feed once the query of its view has changed. The new operators start from the results that
// were sent last.

var _ feed.Source = (*machine)(nil)

// Feed implements feed.Source.
func (m *machine) Feed() *feed.Feed { return m.feed }

// FeedRow implements feed.Source.
func (m *machine) FeedRow(s *stateful.Step, b keyed.Branch, key, _ []byte) feed.Row {
	m.Abandon()
	keyRow, sent, ok := m.read(m.selectGroup(s, b, key))
	if !ok || m.entry[0]&flagSent == 0 {
		return feed.Row{}
	}
	return feed.Row{Head: keyRow, Tail: sent, Copies: 1}
}

// send emits or retracts a result of a group.
func (m *machine) send(g *group, weight int64, keyRow, results []byte) {
	s, now := g.step, g.step.Now.NS()
	if m.plan.Feed == nil || !m.plan.Feed.Exclusive {
		m.out.Add(s, g.branch, now, weight, keyRow, results)
	}
	m.feed.Add(s, g.branch, g.key, now, feed.Row{Head: keyRow, Tail: results, Copies: weight})
}
