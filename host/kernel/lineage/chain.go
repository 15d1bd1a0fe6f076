// SPDX-License-Identifier: Apache-2.0

package lineage

// Chain joins lineages one behind the other at the cost of each run once; Append would copy all runs every time. The zero value is empty.
type Chain struct {
	joined Lineage
	rows   int
	own    bool // nobody else reads the runs, so they grow in place
}

// Extend joins the lineage of some rows behind the chain, and ends it.
func (c *Chain) Extend(l Lineage, rows int) {
	switch {
	case c.rows == 0 && c.joined.runs == nil:
		c.joined = l
	case c.joined.runs == nil && l.runs == nil:
	case c.own:
		c.joined.runs = appendRuns(c.joined.runs, l.padded(rows))
	default:
		c.joined, c.own = c.joined.Append(l, c.rows, rows), true
	}
	c.rows += rows
}

// Touch reports the rows as alive.
func (c *Chain) Touch(monoNS int64) { c.joined.Touch(monoNS) }

// Take gives the live lineage of all rows and leaves the chain empty.
func (c *Chain) Take() Lineage {
	l := c.joined
	*c = Chain{}
	return l
}
