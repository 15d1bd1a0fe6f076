// SPDX-License-Identifier: Apache-2.0

package registry

import (
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/sorted"
)

// Excerpt returns a copy of d that has only some of its definitions, with their layout, state generations and
// resources. It lacks the assignments of partitions. The time depends only on the number of keys.
func (d *Domain) Excerpt(keys map[Key]bool) *Domain {
	e := *d
	e.Definitions, e.renamed, e.textBytes = sorted.Map[Key, *Definition]{}, sorted.Map[Key, ident.Name]{}, 0
	e.Layout, e.lifetimes, e.Resources = Layout{}, sorted.Map[Key, *Lifetimes]{}, map[ident.Name]*Resource{}
	e.Partitions, e.Claims, e.withLosses = nil, nil, 0
	for k := range keys {
		e.Define(d.Definitions.At(k))
		if shards := d.Layout.At(k); shards != nil {
			e.Layout = e.Layout.With(k, shards)
		}
		if l := d.lifetimes.At(k); l != nil {
			e.lifetimes = e.lifetimes.With(k, l)
		}
		if k.Kind == ident.KindResource {
			e.Resources[k.Name] = d.Resources[k.Name]
		}
	}
	return &e
}
