// SPDX-License-Identifier: Apache-2.0

package ingestor

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"

	"github.com/apache/arrow-go/v18/arrow/array"

	"github.com/nervix-go/nervix/host/lanes"
	"github.com/nervix-go/nervix/host/node/connector"
)

// partitions is the positions of a source that has one for each partition.
type partitions struct {
	// Lane only. active says that the source was last opened as a partitioned one.
	partitionTable
	active bool

	// shown is what DESCRIBE reads: the partitions that are durable.
	shown struct {
		sync.Mutex
		active bool
		all    map[uint32]connector.Partition
	}
}

// Partitions gives the durable position of each named partition, in order of name; ok is false if the source has one position for all.
func (i *Ingestor) Partitions() (all []connector.Partition, ok bool) {
	shown := &i.partitions.shown
	shown.Lock()
	if ok = shown.active; ok {
		all = slices.Collect(maps.Values(shown.all))
	}
	shown.Unlock()
	all = slices.DeleteFunc(all, func(p connector.Partition) bool { return p.Name == "" })
	slices.SortFunc(all, func(a, b connector.Partition) int {
		return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.Number, b.Number))
	})
	return all, ok
}

// PartitionName names the partition that a position lies in; it is empty if the source has none.
func (i *Ingestor) PartitionName(position []byte) string {
	shown := &i.partitions.shown
	shown.Lock()
	defer shown.Unlock()
	if !shown.active {
		return ""
	}
	return shown.all[connector.PartitionOf(position)].Name
}

// load begins with what the store has.
func (p *partitions) load(stored []connector.Partition) {
	p.partitionTable = newPartitionTable(stored)
	p.shown.Lock()
	defer p.shown.Unlock()
	p.shown.all = maps.Clone(p.all)
}

// opened begins an epoch.
func (p *partitions) opened(s connector.SourceStatus) {
	if p.active, p.runs = s.Partitioned, nil; p.active {
		p.replace(s.Partitions)
	}
	p.show(partitionChange{})
}

func (p *partitions) show(durable partitionChange) {
	p.shown.Lock()
	defer p.shown.Unlock()
	p.shown.active = p.active
	durable.apply(p.shown.all)
}

func (p *partitions) unsaved() bool { return p.active && len(p.dirty) > 0 }

// arrived notes that the next rows of an intake took places in the window. Rows that come again take none, and have batches of their own.
func (p *partitions) arrived(in *intake, rows int) {
	if p.active {
		p.arrive(in.batch.Column(connector.SourcePosition).(*array.Binary).Value, in.next, in.next+rows)
	}
}

// resumeAt implements connector.SourcePlan.Partitions. It goes through the lane, behind the events of the epoch before.
func (i *Ingestor) resumeAt(ctx context.Context) ([]connector.Partition, error) {
	answer := make(chan []connector.Partition, 1)
	i.lane.Post(lanes.Func(func(*lanes.Lane) { answer <- i.partitions.list() }))
	select {
	case all := <-answer:
		return all, nil
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
}
