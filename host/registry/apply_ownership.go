// SPDX-License-Identifier: Apache-2.0

package registry

import (
	"cmp"
	"slices"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
)

// applyOwnership applies the bodies that say where domains live.
func (s *State) applyOwnership(c *Command) (next *State, res Result, known bool) {
	switch b := c.Body.(type) {
	case *Reassign:
		next = s.reassign(b)
	case *CompleteReplica:
		next = s.completeReplica(b)
	case *EndRecovery:
		next = s.endRecovery(b)
	case *EndMove:
		next = s.endMove(b)
	case *Cordon:
		n, member := s.Nodes[b.Node]
		if !member {
			return s, refused(fault.ClusterNodeUnknown, "there is no node "+b.Node.String()), true
		}
		n.Cordoned = b.Cordoned
		next = s.withMember(n)
	case *Terminate:
		if n, member := s.Nodes[b.Node]; member && n.Incarnation == b.Incarnation {
			n.Terminating = true
			next = s.withMember(n)
		}
	default:
		return s, Result{}, false
	}
	if next == nil {
		return s, Result{Verdict: Stale}, true
	}
	return next, applied(), true
}

// reassign, like the transitions below it, gives nil for a stale command.
func (s *State) reassign(b *Reassign) *State {
	d := s.Domains[b.Domain]
	if d == nil || d.Ownership.Changed != b.Base || d.Generation != b.Generation || !s.mayServe(d, b) {
		return nil
	}
	o, ran := d.Ownership, d.Generation > 0
	if b.Owner != d.Owner() {
		o = Ownership{OwnerEpoch: s.Revision, From: d.Owner(), Forced: ran, Recovering: ran}
		if ran {
			d, o.Sources = d.carried(), d.Holders()
		}
	}
	o.Node, o.Waiting, o.Replicas = b.Owner, b.Waiting, nil
	for _, n := range slices.Compact(slices.Sorted(slices.Values(b.Replicas))) {
		o.Replicas = append(o.Replicas, cmp.Or(d.Ownership.Replica(n), Replica{Node: n, Since: s.Revision, Complete: !ran}))
	}
	switch b.Successor {
	case o.Successor:
	case 0:
		o.abandon("node " + o.Successor.String() + " can no longer take the domain")
	default:
		o.Successor, o.Move, o.Failure = b.Successor, s.Revision, MoveFailure{}
	}
	return s.withOwnership(d, o)
}

// mayServe says that the roles fit each other, that copies go to voters, and the domain to a schedulable one (H-001).
func (s *State) mayServe(d *Domain, b *Reassign) bool {
	for _, n := range b.Replicas {
		if n == b.Owner || d.Ownership.Replica(n).Node == 0 && (s.Nodes[n].ID == 0 || s.Nodes[n].Role != Voter) {
			return false
		}
	}
	if b.Owner != d.Owner() {
		return s.Schedulable(b.Owner) && b.Successor == 0
	}
	return b.Successor == 0 || slices.Contains(b.Replicas, b.Successor) && s.Schedulable(b.Successor)
}

// carried gives d with all guest state in the next generation.
func (d *Domain) carried() *Domain {
	next := *d
	for k := range d.OfKind(ident.KindWASM) {
		l := *d.Lifetimes(k.Name)
		l.Highest++
		l.Carried = l.Highest
		next.lifetimes = next.lifetimes.With(k, &l)
	}
	return &next
}

func (s *State) completeReplica(b *CompleteReplica) *State {
	d := s.Domains[b.Domain]
	if d == nil || d.Ownership.OwnerEpoch != b.OwnerEpoch {
		return nil
	}
	o := d.Ownership
	i := slices.Index(o.Replicas, Replica{Node: b.Node, Since: b.Since})
	if i < 0 {
		return nil
	}
	o.Replicas = slices.Clone(o.Replicas)
	o.Replicas[i].Complete = true
	return s.withOwnership(d, o)
}

func (s *State) endRecovery(b *EndRecovery) *State {
	d := s.Domains[b.Domain]
	if d == nil || d.Ownership.OwnerEpoch != b.OwnerEpoch || !d.Ownership.Recovering {
		return nil
	}
	o := d.Ownership
	o.Recovering, o.Sources, o.Recovered = false, nil, b.Recovered
	for _, r := range b.Recovered {
		if old := d.Lifetimes(r.Key.Name); old != nil && r.All && r.Key.Kind == ident.KindWASM {
			l := *old
			l.Default, l.Highest, l.own = old.Highest+1, old.Highest+1, nil
			s = s.withLifetimes(s.Domains[b.Domain], r.Key.Name, &l)
		}
	}
	return s.withOwnership(s.Domains[b.Domain], o)
}

func (s *State) endMove(b *EndMove) *State {
	d := s.Domains[b.Domain]
	if d == nil || d.Ownership.Successor == 0 || d.Ownership.Move != b.Move {
		return nil
	}
	o := d.Ownership
	switch to := o.Replica(o.Successor); {
	case b.Failure.Code != "":
		o.Successor, o.Failure = 0, b.Failure
	case !to.Complete || o.Recovering || !s.Schedulable(to.Node):
		o.abandon("node " + to.Node.String() + " can no longer take the domain")
	default:
		replicas := slices.Clone(o.Replicas)
		replicas[slices.Index(replicas, to)] = Replica{Node: o.Node, Since: s.Revision, Complete: true}
		slices.SortFunc(replicas, func(a, b Replica) int { return cmp.Compare(a.Node, b.Node) })
		o = Ownership{Node: to.Node, OwnerEpoch: s.Revision, From: o.Node, Replicas: replicas, Recovered: o.Recovered}
	}
	return s.withOwnership(d, o)
}

func (o *Ownership) abandon(why string) {
	o.Successor, o.Failure = 0, MoveFailure{fault.ClusterMove, why}
}

// abandonMoves ends the moves from and to a node that has started again: what it had prepared is gone (H-020).
func (s *State) abandonMoves(n ident.Node) *State {
	for _, d := range s.Domains {
		if o := d.Ownership; o.Successor == n || o.Successor != 0 && o.Node == n {
			o.abandon("node " + n.String() + " started again during the move")
			s = s.withOwnership(d, o)
		}
	}
	return s
}

// withOwnership gives a state in which d has o, and its runtime nodes follow.
func (s *State) withOwnership(d *Domain, o Ownership) *State {
	next := *d
	next.Ownership = o
	next.Ownership.Changed = s.Revision
	if o.Node != d.Ownership.Node || !slices.Equal(o.ReplicaNodes(), d.Ownership.ReplicaNodes()) {
		for k := range d.Schedule.Keys() {
			next.place(o.assignment(k))
		}
	}
	return s.withDomain(&next)
}

// assignment is the place of a runtime node. Only what has stored state has replicas (H-004).
func (o Ownership) assignment(k Key) Assignment {
	a := Assignment{Key: k, Node: o.Node}
	if k.Kind == ident.KindIngestor || k.Kind == ident.KindWASM {
		a.Replicas = o.ReplicaNodes()
	}
	return a
}
