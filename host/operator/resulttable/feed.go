// SPDX-License-Identifier: Apache-2.0

package resulttable

import (
	"github.com/nervix-go/nervix/host/operator/feed"
	"github.com/nervix-go/nervix/host/operator/stateful"
	"github.com/nervix-go/nervix/host/storage/keyed"
)

// Views get each change when it is applied, so they never wait for a pass or a sink. What they have for a key
// follows from its weights alone, and takes no state.

var _ feed.Source = (*machine)(nil)

// Feed implements feed.Source.
func (m *machine) Feed() *feed.Feed { return m.feed }

// FeedRow implements feed.Source.
func (m *machine) FeedRow(s *stateful.Step, b keyed.Branch, key, value []byte) feed.Row {
	m.entry.decode(s.State, b, key, value)
	return m.viewsRow()
}

// viewsRow returns what the views have for the loaded entry: its greatest row with a positive weight. The result
// is valid until the next entry is loaded.
func (m *machine) viewsRow() feed.Row {
	if m.feed == nil {
		return feed.Row{}
	}
	best := m.entry.greatest()
	if !m.plan.Multiset {
		best.weight = min(best.weight, 1)
	}
	return feed.Row{Head: best.row, Copies: best.weight}
}

// feedDistinct sends the views a row of the input that was inserted under a key.
func (m *machine) feedDistinct(s *stateful.Step, b keyed.Branch, key, value []byte) {
	if m.feed != nil {
		// The row is read back, because the key may encode -0 as 0, and a retraction must equal it.
		m.fed.decode(s.State, b, key, value)
		m.feed.Add(s, b, key, s.Now.NS(), feed.Row{Head: m.fed.greatest().row, Copies: 1})
	}
}
