// SPDX-License-Identifier: Apache-2.0

package stored

import (
	"maps"
	"slices"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/registry"
	fb "github.com/nervix-go/nervix/host/wire/gen/controlfb"
)

func packClaimPartitions(b *registry.ClaimPartitions) *fb.ClaimPartitionsT {
	w := &fb.ClaimPartitionsT{
		Domain: string(b.Domain), Ingestor: string(b.Ingestor), Epoch: b.Epoch, Subtask: b.Subtask.Index,
		Subtasks: b.Subtask.Count, Round: b.Round, Held: b.Held, Last: b.Last,
	}
	for _, c := range b.Claims {
		for _, key := range c {
			w.Keys = append(w.Keys, uint64(key))
		}
	}
	return w
}

func (r *reader) claimPartitions(w *fb.ClaimPartitionsT) *registry.ClaimPartitions {
	b := &registry.ClaimPartitions{
		Domain: ident.Name(w.Domain), Ingestor: ident.Name(w.Ingestor), Epoch: w.Epoch,
		Subtask: ident.Subtask{Index: w.Subtask, Count: w.Subtasks}, Round: w.Round, Held: w.Held, Last: w.Last,
	}
	var c registry.Claim
	if !b.Subtask.Valid() || len(w.Keys)%len(c) != 0 {
		r.fail("malformed claims of INGESTOR %s", b.Ingestor)
		return b
	}
	for i, key := range w.Keys {
		c[i%len(c)] = registry.ClaimKey(key)
		if i%len(c) == len(c)-1 {
			b.Claims = append(b.Claims, c)
		}
	}
	return b
}

func packClaims(d *registry.Domain, w *fb.StoredDomainT) {
	for _, name := range slices.Sorted(maps.Keys(d.Claims)) {
		t := d.Claims[name]
		packed := &fb.StoredClaimsT{
			Ingestor: string(name), Epoch: t.Epoch, Round: t.Round, Reported: t.Reported, Load: t.Load,
		}
		for key, subtask := range t.Keys.All() {
			packed.Keys, packed.Subtasks = append(packed.Keys, uint64(key)), append(packed.Subtasks, subtask)
		}
		w.Claims = append(w.Claims, packed)
	}
}

func (r *reader) claims(d *registry.Domain, w *fb.StoredDomainT) {
	if len(w.Claims) > 0 {
		d.Claims = make(map[ident.Name]*registry.Claims)
	}
	for _, packed := range w.Claims {
		name := ident.Name(packed.Ingestor)
		n := d.Parallelism(registry.Key{Kind: ident.KindIngestor, Name: name})
		if n == 1 || len(packed.Load) != n || len(packed.Keys) != len(packed.Subtasks) {
			r.fail("the claims of INGESTOR %s do not fit domain %s", name, d.Name)
			return
		}
		t := &registry.Claims{Epoch: packed.Epoch, Round: packed.Round, Reported: packed.Reported, Load: packed.Load}
		for i, key := range packed.Keys {
			t.Keys = t.Keys.With(registry.ClaimKey(key), packed.Subtasks[i])
		}
		d.Claims[name] = t
	}
}
