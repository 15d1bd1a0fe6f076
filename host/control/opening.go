// SPDX-License-Identifier: Apache-2.0

package control

import (
	"github.com/nervix-go/nervix/host/clock"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/vtime"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/planner"
	"github.com/nervix-go/nervix/host/registry"
)

// captured is what one START observes, once: the physical anchor, and the domain time that a plain START continues from (C-019, C-021).
type captured struct {
	utc      vtime.UTC
	readable *vtime.Logical
}

// capture observes for a START in d as it is now. A stopped domain mostly has no readable time; then the anchor is the origin. The rate of the
// reading is not taken over: a plain START runs at rate 1 (Q49).
func (c *Control) capture(d *registry.Domain, s *ast.Start) captured {
	seen := captured{utc: c.cfg.UTC()}
	if d.Pace != registry.Paced || s.AtNow || s.At != nil || c.cfg.Clocks == nil {
		return seen
	}
	if now, _, ok := c.cfg.Clocks.Read(d.Name, d.Generation); ok {
		seen.readable = &now
	}
	return seen
}

// decide turns a START into the transition to commit.
func (c *Control) decide(d *registry.Domain, s *ast.Start, seen captured) (registry.Opening, fault.Diagnostics) {
	return planner.Open(d, s, clock.StartInputs{UTC: seen.utc, Readable: seen.readable, Candidates: c.cfg.Voters()})
}

// frozenStart finds the decision that a COMMIT was admitted with (C-027).
func frozenStart(t *registry.Transaction, operation int) (registry.Opening, bool) {
	for _, f := range t.Frozen {
		if int(f.Operation) == operation && f.Start != nil {
			return *f.Start, true
		}
	}
	return registry.Opening{}, false
}
