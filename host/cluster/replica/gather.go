// SPDX-License-Identifier: Apache-2.0

package replica

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/operator"
	"github.com/nervix-go/nervix/host/registry"
	"github.com/nervix-go/nervix/host/state"
)

const (
	// lendWithin is how long a recovery waits for the first answer of a node that it can do without.
	lendWithin = time.Second
	// lendStall is how long it waits for any other answer. The link tells sooner of a node that is gone, but not of one whose disk hangs.
	lendStall = 30 * time.Second
)

// Losses are what a forced recovery could not carry on.
type Losses struct {
	// Unknown says that no copy survived that ever had everything, so any place may have lost its state.
	Unknown bool
	// Missing could not be read, and the newest copies of Conflicts differed. These places have the empty state.
	Missing, Conflicts []operator.StateKey
}

// gather brings everything that was acknowledged into our copy. A complete copy has it. Other complete ones are asked for what is newer still,
// but the lost owner only if there is none. A node answers when it takes no more writes of an earlier tenure.
func (t *Primary) gather(o registry.Ownership) error {
	self := t.copies.config.Node
	complete := slices.Contains(o.Sources, self)
	for _, node := range o.Sources {
		if node != self && node != o.From {
			_, err := t.borrow(node, !complete)
			complete = complete || err == nil
		}
	}
	if !complete && slices.Contains(o.Sources, o.From) {
		_, err := t.borrow(o.From, true)
		complete = err == nil
	}
	if complete {
		return nil
	}
	return t.poll(o.Sources)
}

// poll takes the newest of what the other nodes have, when the complete copies are silent. A majority stored each acknowledged write, and nobody
// drops a copy before a majority is complete: so every majority has it. That does not hold for what was written before the cluster grew: where
// no copy was ever filled, the silent ones are waited for as long as they are members.
func (t *Primary) poll(silent []ident.Node) error {
	s := t.copies.state()
	heard, filled := 0, t.marked().Filled
	var failures error
	for _, node := range s.NodeIDs() {
		if slices.Contains(silent, node) {
			continue
		}
		if node != t.copies.config.Node {
			theirs, err := t.borrow(node, false)
			if err != nil {
				failures = errors.Join(failures, err)
				continue
			}
			filled = filled || theirs
		}
		if s.Nodes[node].Role == registry.Voter {
			heard++
		}
	}
	if heard <= s.ReplicasWanted() {
		return errReplication(fmt.Sprintf("no complete copy answers, and of the voters only %d", heard), failures)
	}
	for _, node := range silent {
		if _, member := s.Nodes[node]; member && !filled {
			return errReplication(fmt.Sprintf("only %s has all of it; start that node, or give the state up by DROP NODE %[1]s", node), failures)
		}
	}
	t.losses.Unknown = !filled || s.ReplicasWanted() == 0
	return nil
}

// borrow takes from the copy of a node what is newer than ours; with replace it makes ours equal to it.
func (t *Primary) borrow(node ident.Node, replace bool) (filled bool, _ error) {
	patience := lendWithin
	if replace { // voters that have joined since may make a majority that has nothing
		patience = lendStall
	}
	s, err := t.dial(t.ctx, node, kindBorrow, 0, patience)
	if err != nil {
		return false, err
	}
	defer s.close()
	s.patience = lendStall
	if err := t.compare(s, func(found []difference) error { return t.adopt(s, found, replace) }); err != nil {
		return false, err
	}
	filled = s.welcome.kind == kindFilled
	if !replace && s.welcome.stamp.Compare(t.marked().Positions) <= 0 {
		return filled, nil
	}
	positions, err := s.ask(frame{kind: kindGetPositions})
	if err != nil {
		return false, err
	}
	return filled, t.remark(positions.records, true, func(m *state.Mark) { m.Positions = s.welcome.stamp }).Wait(t.ctx)
}

func (t *Primary) adopt(s *session, found []difference, replace bool) error {
	var wanted, decided []state.Record
	for _, d := range found {
		r := state.Record{Key: d.key}
		switch age := d.theirs.Compare(d.ours); {
		case replace && d.theirs.Revision == 0:
			decided = append(decided, r)
		case replace || age > 0:
			wanted = append(wanted, r)
		case age == 0:
			decided = append(decided, t.lose(r, &t.losses.Conflicts))
		}
	}
	for durable := t.put(decided); ; durable = t.put(decided) {
		if len(wanted) == 0 {
			return durable()
		}
		got, err := s.ask(frame{kind: kindGet, records: wanted})
		if err := errors.Join(err, durable()); err != nil {
			return err
		}
		if len(got.records) == 0 || len(got.records) > len(wanted) {
			return errMalformed()
		}
		wanted, decided = wanted[len(got.records):], nil
		for _, r := range got.records {
			if r.Stamp.Revision != 0 {
				decided = append(decided, r)
			} else if replace {
				decided = append(decided, t.lose(r, &t.losses.Missing))
			}
		}
	}
}

// lose notes the place of a record, and gives what it begins anew with.
func (t *Primary) lose(r state.Record, among *[]operator.StateKey) state.Record {
	p, _ := r.StateKey() // put refuses one that is none
	*among = append(*among, p)
	return t.emptied(p)
}
