// SPDX-License-Identifier: Apache-2.0

package registry_test

import (
	"reflect"
	"testing"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/vtime"
	"github.com/nervix-go/nervix/host/registry"
)

// req: R-071
func TestAssignPartitions(t *testing.T) {
	w := newWorld(t, registry.DefaultLimits())
	key := registry.Key{Kind: ident.KindIngestor, Name: "in"}
	mutate := func(m registry.MutateModels) {
		m.Domain, m.Base = "d", w.state.Domains["d"].Model
		w.ends(registry.Applied, &m)
	}
	mutate(registry.MutateModels{Puts: []registry.Put{{Key: key, Text: "I", Grammar: 1}}})
	b := registry.AssignPartitions{
		Domain: "d", Ingestor: "in", Changed: w.state.Revision, OwnerEpoch: w.ownership().OwnerEpoch,
		Instances: 2, Partitions: []uint32{1, 2, 5},
	}
	before, formerOwner := w.state, b
	formerOwner.OwnerEpoch++
	w.ends(registry.Stale, &formerOwner)
	w.ends(registry.Applied, &b)
	want := registry.PartitionAssignment{
		Revision: w.state.Revision, Instances: 2,
		Partitions: []registry.AssignedPartition{{Number: 1}, {Number: 2, Instance: 1}, {Number: 5}},
	}
	w.ends(registry.Kept, &b)
	if got := w.state.Domains["d"].Partitions["in"]; !reflect.DeepEqual(got, want) || b.Pending(w.state) || !b.Pending(before) {
		t.Errorf("got %+v, want %+v", got, want)
	}
	b.Partitions = append(b.Partitions, 6)
	w.ends(registry.Applied, &b)
	b.Instances = 3
	w.ends(registry.Applied, &b)
	mutate(registry.MutateModels{Puts: []registry.Put{{Key: key, Text: "altered", Grammar: 1}}})
	w.ends(registry.Stale, &b)
	mutate(registry.MutateModels{Drops: []registry.Key{key}})
	if got := w.state.Domains["d"].Partitions; got != nil {
		t.Errorf("DROP leaves %+v", got)
	}
}

func TestSeekOutlivesItsRun(t *testing.T) {
	w := newWorld(t, registry.DefaultLimits())
	base := w.state.Domains["d"].Model
	w.ends(registry.Applied, &registry.Start{Domain: "d", Base: base, Seek: true, SeekAt: vtime.LogicalFromNS(-5)})
	want := registry.Seek{Revision: w.state.Revision, At: vtime.LogicalFromNS(-5)}
	w.ends(registry.Applied, &registry.Stop{Domain: "d"})
	w.ends(registry.Applied, &registry.Start{Domain: "d", Base: base})
	if got := w.state.Domains["d"].Seek; got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
}
