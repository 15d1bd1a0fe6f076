// SPDX-License-Identifier: Apache-2.0

package stored

import (
	"strings"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/registry"
	fb "github.com/nervix-go/nervix/host/wire/gen/controlfb"
)

func nodes(list []uint64) []ident.Node {
	return each(list, func(n uint64) ident.Node { return ident.Node(n) })
}

func packNodes(list []ident.Node) []uint64 {
	return each(list, func(n ident.Node) uint64 { return uint64(n) })
}

func (r *reader) recovered(w *fb.RecoveredT) registry.Recovered {
	return registry.Recovered{Key: r.key(w.Key), Resets: each(w.Resets, strings.Clone), All: w.All}
}

func packRecovered(x registry.Recovered) *fb.RecoveredT {
	return &fb.RecoveredT{Key: packKey(x.Key), Resets: each(x.Resets, strings.Clone), All: x.All}
}

func (r *reader) ownership(w *fb.StoredOwnershipT) registry.Ownership {
	if w == nil {
		return registry.Ownership{}
	}
	return registry.Ownership{
		Node: ident.Node(w.Node), OwnerEpoch: ident.Revision(w.Tenure), Changed: ident.Revision(w.Changed),
		From: ident.Node(w.Former), Forced: w.Forced,
		Sources: nodes(w.Sources), Recovering: w.Recovering, Recovered: each(w.Recovered, r.recovered), Successor: ident.Node(w.Successor),
		Move: ident.Revision(w.Move), Failure: registry.MoveFailure{Code: fault.Code(w.FailureCode), Text: w.FailureText}, Waiting: w.Waiting,
		Preferred: ident.Node(w.Preferred), Permanent: w.Permanent, Reason: w.Reason,
		Keepers: registry.Keepers{Nodes: nodes(w.Keepers), Copies: int(w.KeeperCopies)},
		Replicas: each(w.Replicas, func(x *fb.StoredReplicaT) registry.Replica {
			return registry.Replica{Node: ident.Node(x.Node), Since: ident.Revision(x.Since), Complete: x.Complete}
		}),
	}
}

func packOwnership(o registry.Ownership) *fb.StoredOwnershipT {
	if o.Node == 0 {
		return nil
	}
	return &fb.StoredOwnershipT{
		Node: uint64(o.Node), Tenure: uint64(o.OwnerEpoch), Changed: uint64(o.Changed), Former: uint64(o.From), Forced: o.Forced,
		Sources: packNodes(o.Sources), Recovering: o.Recovering, Recovered: each(o.Recovered, packRecovered), Successor: uint64(o.Successor),
		Move: uint64(o.Move), FailureCode: string(o.Failure.Code), FailureText: o.Failure.Text, Waiting: o.Waiting,
		Preferred: uint64(o.Preferred), Permanent: o.Permanent, Reason: o.Reason,
		Keepers: packNodes(o.Keepers.Nodes), KeeperCopies: uint8(o.Keepers.Copies),
		Replicas: each(o.Replicas, func(x registry.Replica) *fb.StoredReplicaT {
			return &fb.StoredReplicaT{Node: uint32(x.Node), Since: uint64(x.Since), Complete: x.Complete}
		}),
	}
}
