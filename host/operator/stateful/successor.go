// SPDX-License-Identifier: Apache-2.0

package stateful

import "github.com/nervix-go/nervix/host/storage/keyed"

// keptState is the memory of a unit between two operators.
//
// A change of its columns replaces the operator of a table, although the stored entries stay as they are.
// Loading them again would make writers wait for a time that grows with the table. So the successor inherits them:
//
//	release := old.KeepMemory()
//	old.End(..)         keeps the tables of each unit whose changes are all durable
//	next.Inherit(old)
//	release()           frees what no successor has taken
//	next.Start(..)      loads only the other tables; see keyed.Reopen
type keptState struct {
	tables *keyed.Tables
	// log stays open until the successor has its own, so that the store keeps its filters and counts the memory.
	log keyed.Log
}

// KeepMemory announces that a successor may call Inherit. It must be called before End, and release after it.
func (o *Operator) KeepMemory() (release func()) {
	o.keepsMemory.Store(true)
	return o.releaseKept
}

// Inherit takes what an operator that has ended has kept. It must be called before Start.
func (o *Operator) Inherit(predecessor *Operator) {
	for i := range min(len(o.kept), len(predecessor.kept)) {
		o.kept[i].Store(predecessor.kept[i].Swap(nil))
	}
}

func (o *Operator) releaseKept() {
	for i := range o.kept {
		if kept := o.kept[i].Swap(nil); kept != nil {
			kept.log.Close()
		}
	}
}

// keepState moves the state and the log of a unit that ends to o.kept, if a successor may use them. The caller
// holds u.stateMu.
func (o *Operator) keepState(u *unit) {
	durable := !u.inFlight && !u.broken && !u.unwritten && o.failed() == nil
	if o.keepsMemory.Load() && durable && u.state != nil && u.log != nil {
		o.kept[u.index].Store(&keptState{u.state, u.log})
	}
}

// openState returns the state of the unit for c.Lane.
func (o *Operator) openState(c keyed.Config) (*keyed.Tables, error) {
	kept := o.kept[c.Lane].Swap(nil)
	if kept == nil {
		return keyed.Load(c)
	}
	kept.log.Close()
	return keyed.Reopen(c, kept.tables)
}
