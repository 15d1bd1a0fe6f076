// SPDX-License-Identifier: Apache-2.0

package stored

import (
	"time"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/registry"
	fb "github.com/nervix-go/nervix/host/wire/gen/controlfb"
)

func packShards(list []ident.Shard) []byte {
	return each(list, func(s ident.Shard) byte { return byte(s) })
}

func shards(list []byte) []ident.Shard {
	return each(list, func(s byte) ident.Shard { return ident.Shard(s) })
}

func packMember(m registry.Member) *fb.ShardMemberT {
	return &fb.ShardMemberT{Key: packKey(m.Key), Shards: packShards(m.Shards)}
}

func (r *reader) member(w *fb.ShardMemberT) registry.Member {
	if len(w.Shards) == 0 {
		r.fail("%s is in no shard", w.Key.Name)
	}
	return registry.Member{Key: r.key(w.Key), Shards: shards(w.Shards)}
}

func packTarget(t registry.Target) *fb.ShardTargetT {
	return &fb.ShardTargetT{
		Owner: uint32(t.Owner), Shard: uint8(t.Shard), Preferred: uint64(t.Preferred),
		Replicas: packNodes(t.Replicas), Sources: packShards(t.Sources),
	}
}

func target(w *fb.ShardTargetT) registry.Target {
	return registry.Target{
		Owner: ident.Node(w.Owner), Shard: ident.Shard(w.Shard), Preferred: ident.Node(w.Preferred),
		Replicas: nodes(w.Replicas), Sources: shards(w.Sources),
	}
}

func packRelocationResult(x registry.RelocationResult) *fb.RelocationResultT {
	return &fb.RelocationResultT{
		Code: string(x.Failure.Code), Text: x.Failure.Text, Began: uint64(x.Began), HoldNs: int64(x.Hold),
		Cause: string(x.Failure.Cause),
	}
}

func relocationResult(w *fb.RelocationResultT) registry.RelocationResult {
	if w == nil {
		return registry.RelocationResult{}
	}
	return registry.RelocationResult{
		Began: ident.Revision(w.Began), Hold: time.Duration(w.HoldNs),
		Failure: registry.MoveFailure{Code: fault.Code(w.Code), Text: w.Text, Cause: fault.Cause(w.Cause)},
	}
}

// packLayout writes nothing for a domain that was never split, so that older members can read it.
func packLayout(d *registry.Domain, w *fb.StoredDomainT) {
	w.LayoutChanged, w.Attempt, w.AttemptReason = uint64(d.LayoutChanged), d.Attempt, d.AttemptReason
	for k, entry := range d.Layout.All() {
		w.Layout = append(w.Layout, packMember(registry.Member{Key: k, Shards: entry}))
	}
	for n, o := range d.Shards() {
		if n != 0 {
			w.Shards = append(w.Shards, &fb.StoredShardT{Shard: uint8(n), Ownership: packOwnership(*o)})
		}
	}
	if x := d.Relocation; x != nil {
		w.Relocation = &fb.StoredRelocationT{
			Reason: x.Reason, Began: uint64(x.Began), Members: each(x.Members, packMember), Targets: each(x.Targets, packTarget),
		}
	}
	if d.Relocated.Began != 0 {
		w.Relocated = packRelocationResult(d.Relocated)
	}
}

func (r *reader) layout(d *registry.Domain, w *fb.StoredDomainT) {
	d.LayoutChanged, d.Attempt, d.AttemptReason = ident.Revision(w.LayoutChanged), w.Attempt, w.AttemptReason
	d.Relocated = relocationResult(w.Relocated)
	for _, s := range w.Shards {
		d.SetShard(ident.Shard(s.Shard), new(r.ownership(s.Ownership)))
	}
	exist := func(list []ident.Shard, orTarget *registry.Relocation) {
		for _, s := range list {
			if d.Shard(s) == nil && orTarget.Target(s) == nil {
				r.fail("domain %s refers to shard %d, which it does not have", d.Name, s)
			}
		}
	}
	for _, m := range each(w.Layout, r.member) {
		exist(m.Shards, nil)
		d.Layout = d.Layout.With(m.Key, m.Shards)
	}
	if x := w.Relocation; x != nil {
		d.Relocation = &registry.Relocation{
			Began: ident.Revision(x.Began), Reason: x.Reason, Members: each(x.Members, r.member),
			Targets: each(x.Targets, target),
		}
		for _, m := range d.Relocation.Members {
			exist(m.Shards, d.Relocation)
		}
		for _, t := range d.Relocation.Targets {
			exist(t.Sources, nil)
		}
	}
}
