// SPDX-License-Identifier: Apache-2.0

package emitter

import (
	"github.com/nervix-go/nervix/host/flow/lanes"
	"github.com/nervix-go/nervix/host/kernel/loss"
)

// A node of release 0.4 keeps the stored pending changes, but does not delete those that it supersedes. So
// a flag is stored while changes are pending during a rolling upgrade. An emitter that starts and finds it
// cannot tell whether such a node has run in between. It retries the changes, and marks itself as
// incomplete. The flag stays until that mark is durable, which is possible only after the upgrade.

var upgradeFlagKey = []byte("upgrade")

type upgradeState struct {
	flagged bool // the tables have upgradeFlagKey
	inDoubt bool // the flag was found at the start, and the mark is not durable yet
	marking bool // the mark has been recorded
}

// trackUpgrade records the mark if it is due, and updates the flag. The caller commits the tables.
func (d *pendingDriver) trackUpgrade() {
	state, upgrading := &d.upgrade, d.config.Upgrading()
	if state.inDoubt && !state.marking && !upgrading {
		state.marking = true
		state.inDoubt = d.markDoubt()
	}
	wanted := state.inDoubt || upgrading && d.count() > 0
	switch {
	case wanted && !state.flagged:
		d.tables.Put(pendingBranch, tableSummary, upgradeFlagKey, []byte{1})
	case !wanted && state.flagged:
		d.tables.Delete(pendingBranch, tableSummary, upgradeFlagKey)
	}
	state.flagged = wanted
}

// markDoubt marks the emitter, and reports whether that has yet to become durable.
func (d *pendingDriver) markDoubt() (wait bool) {
	if d.e.config.Losses == nil {
		return false
	}
	const cause = "it restarted with pending changes during a rolling upgrade, so a retry may have overwritten " +
		"a newer row; drop the emitter, empty its target, and create it again"
	update := loss.Update{Op: loss.Add, Event: loss.Event{Kind: loss.MissedChange, Count: 1, Cause: cause}}
	return d.e.config.Losses.Record(d.e.plan.Ref, update, func() {
		d.e.Node().PostHome(func(*lanes.Lane) { d.upgrade.inDoubt = false })
	})
}
