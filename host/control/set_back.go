// SPDX-License-Identifier: Apache-2.0

package control

import (
	"time"

	"github.com/nervix-go/nervix/host/osclock"
	"github.com/nervix-go/nervix/host/registry"
)

// followClock tells the state when the node's clock was set back behind the last command. References are judged before anything is proposed,
// so without it the state would take all of them for old ones and never hear of the right time.
func (c *Control) followClock() {
	back := time.Duration(c.State().Now.NS() - osclock.UTC().NS())
	if back <= registry.ReferenceAhead {
		return
	}
	c.cfg.Logger.Warn("the clock was set back since the last command", "by", back.Round(time.Second).String())
	ctx, cancel := c.limited()
	defer cancel()
	if _, err := c.propose(ctx, &registry.Command{Body: &registry.ObserveClock{}}); err != nil {
		c.cfg.Logger.Warn("the time could not be stored; the next command tries again", "error", err)
	}
}
