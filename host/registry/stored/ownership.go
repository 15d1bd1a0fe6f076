// SPDX-License-Identifier: Apache-2.0

package stored

import (
	"strings"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/registry"
	"github.com/nervix-go/nervix/host/wire"
)

// ownershipBody is the part of reader.body that says where domains live; nil for any other body.
func (r *reader) ownershipBody(b *wire.ControlBody) registry.Body {
	switch v := b.Value.(type) {
	case *wire.ControlReassign:
		return &registry.Reassign{
			Domain: ident.Name(v.Domain), Shard: ident.Shard(v.Shard),
			Base: ident.Revision(v.Base), Generation: ident.Generation(v.Generation), Owner: ident.Node(v.Owner),
			Replicas: nodes(v.Replicas), Successor: ident.Node(v.Successor), Waiting: v.Waiting,
			Permanent: v.Permanent, Reason: v.Reason,
		}
	case *wire.ControlCompleteReplica:
		return &registry.CompleteReplica{
			Domain: ident.Name(v.Domain), Shard: ident.Shard(v.Shard),
			OwnerEpoch: ident.Revision(v.Tenure), Node: ident.Node(v.Node), Since: ident.Revision(v.Since),
		}
	case *wire.ControlEndRecovery:
		return &registry.EndRecovery{
			Domain: ident.Name(v.Domain), Shard: ident.Shard(v.Shard),
			OwnerEpoch: ident.Revision(v.Tenure), Recovered: each(v.Recovered, r.recovered),
		}
	case *wire.ControlEndMove:
		return &registry.EndMove{
			Domain: ident.Name(v.Domain), Shard: ident.Shard(v.Shard),
			Move: ident.Revision(v.Move), Failure: registry.MoveFailure{Code: fault.Code(v.Code), Text: v.Text},
		}
	case *wire.ControlCordon:
		return &registry.Cordon{Node: ident.Node(v.Node), Cordoned: v.Cordoned}
	case *wire.ControlTerminate:
		return &registry.Terminate{Node: ident.Node(v.Node), Incarnation: ident.Incarnation(v.Incarnation)}
	}
	return nil
}

func packOwnershipBody(b registry.Body) *wire.ControlBody {
	switch v := b.(type) {
	case *registry.Reassign:
		return &wire.ControlBody{Type: wire.ControlBodyReassign, Value: &wire.ControlReassign{
			Domain: string(v.Domain), Shard: uint8(v.Shard),
			Base: uint64(v.Base), Generation: uint64(v.Generation), Owner: uint64(v.Owner),
			Replicas: packNodes(v.Replicas), Successor: uint64(v.Successor), Waiting: v.Waiting,
			Permanent: v.Permanent, Reason: v.Reason,
		}}
	case *registry.CompleteReplica:
		return &wire.ControlBody{Type: wire.ControlBodyCompleteReplica, Value: &wire.ControlCompleteReplica{
			Domain: string(v.Domain), Shard: uint8(v.Shard),
			Tenure: uint64(v.OwnerEpoch), Node: uint64(v.Node), Since: uint64(v.Since),
		}}
	case *registry.EndRecovery:
		return &wire.ControlBody{Type: wire.ControlBodyEndRecovery, Value: &wire.ControlEndRecovery{
			Domain: string(v.Domain), Shard: uint8(v.Shard),
			Tenure: uint64(v.OwnerEpoch), Recovered: each(v.Recovered, packRecovered),
		}}
	case *registry.EndMove:
		return &wire.ControlBody{Type: wire.ControlBodyEndMove, Value: &wire.ControlEndMove{
			Domain: string(v.Domain), Shard: uint8(v.Shard),
			Move: uint64(v.Move), Code: string(v.Failure.Code), Text: v.Failure.Text,
		}}
	case *registry.Cordon:
		return &wire.ControlBody{Type: wire.ControlBodyCordon, Value: &wire.ControlCordon{Node: uint32(v.Node), Cordoned: v.Cordoned}}
	case *registry.Terminate:
		return &wire.ControlBody{Type: wire.ControlBodyTerminate, Value: &wire.ControlTerminate{Node: uint32(v.Node), Incarnation: uint64(v.Incarnation)}}
	}
	return nil
}

func nodes(list []uint64) []ident.Node {
	return each(list, func(n uint64) ident.Node { return ident.Node(n) })
}

func packNodes(list []ident.Node) []uint64 {
	return each(list, func(n ident.Node) uint64 { return uint64(n) })
}

func (r *reader) recovered(w *wire.ControlRecovered) registry.Recovered {
	return registry.Recovered{Key: r.key(w.Key), Resets: each(w.Resets, strings.Clone), All: w.All}
}

func packRecovered(x registry.Recovered) *wire.ControlRecovered {
	return &wire.ControlRecovered{Key: packKey(x.Key), Resets: each(x.Resets, strings.Clone), All: x.All}
}

func (r *reader) ownership(w *wire.ControlStoredOwnership) registry.Ownership {
	if w == nil {
		return registry.Ownership{}
	}
	return registry.Ownership{
		Node: ident.Node(w.Node), OwnerEpoch: ident.Revision(w.Tenure), Changed: ident.Revision(w.Changed),
		From: ident.Node(w.Former), Forced: w.Forced,
		Sources: nodes(w.Sources), Recovering: w.Recovering, Recovered: each(w.Recovered, r.recovered), Successor: ident.Node(w.Successor),
		Move: ident.Revision(w.Move), Failure: registry.MoveFailure{Code: fault.Code(w.FailureCode), Text: w.FailureText}, Waiting: w.Waiting,
		Preferred: ident.Node(w.Preferred), Permanent: w.Permanent, Reason: w.Reason,
		Replicas: each(w.Replicas, func(x *wire.ControlStoredReplica) registry.Replica {
			return registry.Replica{Node: ident.Node(x.Node), Since: ident.Revision(x.Since), Complete: x.Complete}
		}),
	}
}

func packOwnership(o registry.Ownership) *wire.ControlStoredOwnership {
	if o.Node == 0 {
		return nil
	}
	return &wire.ControlStoredOwnership{
		Node: uint64(o.Node), Tenure: uint64(o.OwnerEpoch), Changed: uint64(o.Changed), Former: uint64(o.From), Forced: o.Forced,
		Sources: packNodes(o.Sources), Recovering: o.Recovering, Recovered: each(o.Recovered, packRecovered), Successor: uint64(o.Successor),
		Move: uint64(o.Move), FailureCode: string(o.Failure.Code), FailureText: o.Failure.Text, Waiting: o.Waiting,
		Preferred: uint64(o.Preferred), Permanent: o.Permanent, Reason: o.Reason,
		Replicas: each(o.Replicas, func(x registry.Replica) *wire.ControlStoredReplica {
			return &wire.ControlStoredReplica{Node: uint32(x.Node), Since: uint64(x.Since), Complete: x.Complete}
		}),
	}
}
