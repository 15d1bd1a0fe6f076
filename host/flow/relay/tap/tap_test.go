// SPDX-License-Identifier: Apache-2.0

package tap

import (
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/nervix-go/nervix/host/flow/relay/owner"
	"github.com/nervix-go/nervix/host/kernel/batch"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/lineage"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/kernel/vtime"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/nspltest"
)

func graphOf(t *testing.T, fields string) *model.Graph {
	definitions := nspltest.Parse[ast.Definition](t, "CREATE SCHEMA s ("+fields+"); CREATE RELAY r SCHEMA s UNBRANCHED CAPACITY 1;")
	g, bad := model.Build("d", definitions)
	if len(bad) > 0 {
		t.Fatal(bad)
	}
	return g
}

func TestTap(t *testing.T) {
	alloc := memory.NewCheckedAllocator(memory.DefaultAllocator)
	defer alloc.AssertSize(t, 0)
	now := func() (vtime.Logical, bool) { return vtime.Logical{}, true }
	graph := graphOf(t, "n I64")
	plan := graph.Relay("r")
	relay := owner.New(owner.Config{Ref: plan.Ref, Capacity: 1, Now: now})
	relays := map[ident.Name][]*owner.Owner{"r": {relay}}

	const rows = QueueBytes / 8 // one batch fills a queue
	column := batch.Nulls(types.Of(types.I64).Arrow(), rows, alloc)
	defer column.Release()
	publish := func() (admitted bool) {
		record := array.NewRecordBatch(plan.Schema.Arrow(), []arrow.Array{column}, rows)
		return relay.Publish(&batch.Publication{Batch: batch.New(record, nil, lineage.Lineage{}, nil, nil), Admitted: func() {}})
	}
	expect := func(tap *Tap, batches, lost int64) {
		t.Helper()
		for item, ok := tap.Take(); ok; item, ok = tap.Take() {
			if lost -= item.Lost / rows; item.Record != nil {
				batches--
				item.Record.Release()
			}
		}
		if batches != 0 || lost != 0 {
			t.Fatalf("%d batches and %d losses are missing", batches, lost)
		}
	}

	var r Registry
	blocking, dropping := r.Open(&model.Subscription{Relay: plan}), r.Open(&model.Subscription{Relay: plan, Dropping: true})
	defer blocking.Close()
	defer dropping.Close()
	feed := r.NewFeed("d", now)
	feed.Connect(graph, func(name ident.Name) []*owner.Owner { return relays[name] })
	if first, second, third := publish(), publish(), publish(); !first || !second || third {
		t.Fatal("the tap and the relay must hold one batch each")
	}
	expect(blocking, 3, 0)
	expect(dropping, 1, 2)

	end := feed.Drain()
	for range 10 {
		if !publish() {
			t.Fatal("a tap blocks a drain")
		}
	}
	end()
	expect(blocking, DrainBytes/QueueBytes, 2)

	feed.Connect(graphOf(t, "n I64 SENSITIVE"), func(name ident.Name) []*owner.Owner { return relays[name] })
	publish()
	expect(blocking, 0, 0)

	feed.Connect(graph, func(name ident.Name) []*owner.Owner { return relays[name] })
	publish()
	publish()
	feed.Close()
	expect(blocking, 2, 0)
}
