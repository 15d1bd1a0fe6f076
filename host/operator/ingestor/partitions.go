// SPDX-License-Identifier: Apache-2.0

package ingestor

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"

	"github.com/apache/arrow-go/v18/arrow/array"

	"github.com/nervix-go/nervix/host/flow/lanes"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/operator/connector"
	"github.com/nervix-go/nervix/host/operator/runtime"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

// partitions tracks what one instance reads. A source without partitions has only a lag, under
// the number 0.
type partitions struct {
	// Lane only. active says that the source was last opened as a partitioned one.
	partitionTable
	active bool

	// shown is written on the lane and read by DESCRIBE.
	shown struct {
		sync.Mutex
		active   bool
		all      map[uint32]connector.Partition // with durable positions
		caughtUp map[uint32]bool
		lag      map[uint32]int64
	}
}

// Partitions returns the named partitions, in order of name. ok is false if the source has one position
// for all its rows.
func (in *Ingestor) Partitions() (all []runtime.SourcePartition, ok bool) {
	for _, i := range in.instances {
		shown := &i.partitions.shown
		shown.Lock()
		ok = ok || shown.active
		for number, p := range shown.all {
			lag, known := shown.lag[number]
			if !known {
				lag = -1
			}
			if shown.active && p.Name != "" {
				all = append(all, runtime.SourcePartition{
					Partition: p, Instance: i.number, CaughtUp: shown.caughtUp[number], Lag: lag,
				})
			}
		}
		shown.Unlock()
	}
	slices.SortStableFunc(all, func(a, b runtime.SourcePartition) int {
		return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.Number, b.Number))
	})
	return all, ok
}

// Lag returns the number of records that the source holds and that are not acknowledged. ok is false
// if the source has not reported any.
func (in *Ingestor) Lag() (records uint64, ok bool) {
	for _, i := range in.instances {
		shown := &i.partitions.shown
		shown.Lock()
		for _, lag := range shown.lag {
			if lag >= 0 {
				records, ok = records+uint64(lag), true
			}
		}
		shown.Unlock()
	}
	return records, ok
}

// partitionName returns the name of a position's partition, or "" if the source has none.
func (in *Ingestor) partitionName(position []byte) (name string) {
	for _, i := range in.instances {
		shown := &i.partitions.shown
		shown.Lock()
		if shown.active {
			name = cmp.Or(name, shown.all[connector.PartitionOf(position)].Name)
		}
		shown.Unlock()
	}
	return name
}

// load begins with the stored partitions that belong to the instance.
func (p *partitions) load(stored []connector.Partition, owns func(connector.Partition) bool) {
	own := slices.DeleteFunc(slices.Clone(stored), func(s connector.Partition) bool { return !owns(s) })
	p.partitionTable = newPartitionTable(own)
	p.shown.Lock()
	defer p.shown.Unlock()
	p.shown.all, p.shown.caughtUp, p.shown.lag = maps.Clone(p.all), map[uint32]bool{}, map[uint32]int64{}
}

// opened begins an epoch.
func (p *partitions) opened(s connector.SourceStatus) {
	p.lost(false)
	if p.active, p.runs = s.Partitioned, nil; p.active {
		p.replace(s.Partitions)
	}
	p.show(partitionChange{})
}

// lost forgets the reports of an epoch. If the source stores its positions, its partitions may go to
// another reader, so they are forgotten too.
func (p *partitions) lost(external bool) {
	p.shown.Lock()
	defer p.shown.Unlock()
	clear(p.shown.caughtUp)
	clear(p.shown.lag)
	if external {
		p.partitionTable = newPartitionTable(nil)
		clear(p.shown.all)
	}
}

// notice applies the partitions, lags and retirements of a notice.
func (p *partitions) notice(n connector.Notice) {
	p.shown.Lock()
	defer p.shown.Unlock()
	for number, lag := range n.Lag {
		if _, known := p.shown.lag[number]; known || len(p.shown.lag) < connector.MaxPartitions {
			p.shown.lag[number] = max(lag, 0)
			if lag == backlogOfUnknownSize {
				p.shown.lag[number] = -1
			}
		}
	}
	if !p.active {
		return
	}
	for _, announced := range n.Partitions {
		p.announce(announced)
	}
	for _, number := range n.Retired {
		p.retire(number)
		delete(p.shown.lag, number)
		delete(p.shown.caughtUp, number)
	}
}

func (p *partitions) catchUp(numbers []uint32) {
	if len(numbers) == 0 {
		return
	}
	p.shown.Lock()
	defer p.shown.Unlock()
	for _, number := range numbers {
		if _, known := p.all[number]; known || number == 0 {
			p.shown.caughtUp[number] = true
		}
	}
}

func (p *partitions) show(durable partitionChange) {
	p.shown.Lock()
	defer p.shown.Unlock()
	p.shown.active = p.active
	durable.apply(p.shown.all)
}

// superseded reports whether a newer partition has taken the name of a position's partition, as a new
// file does after a rotation.
func (p *partitions) superseded(position []byte) bool {
	own, ok := p.all[connector.PartitionOf(position)]
	for _, other := range p.all {
		if p.active && ok && other.Name == own.Name && other.Number > own.Number {
			return true
		}
	}
	return false
}

func (p *partitions) unsaved() bool { return p.active && len(p.dirty) > 0 }

// arrived records that the next rows of a batch took slots in the window. Redelivered rows take none,
// and arrive in separate batches.
func (p *partitions) arrived(in *queued, rows int) {
	if !p.active {
		p.shown.Lock()
		defer p.shown.Unlock()
		if rows > 0 {
			delete(p.shown.caughtUp, 0)
		}
		return
	}
	before := len(p.runs)
	p.arrive(in.batch.Column(connector.SourcePosition).(*array.Binary), in.next, in.next+rows)
	p.shown.Lock()
	defer p.shown.Unlock()
	for _, run := range p.runs[before:] {
		delete(p.shown.caughtUp, connector.PartitionOf(run.last))
	}
}

func (i *instance) owns(p connector.Partition) bool {
	instance, instances := InstanceAmongSubtasks(i.plan.Source, i.config.Subtask, i.number)
	return descriptor.InstanceOf(p.Number, instances) == instance
}

// subtaskOwns reports whether a numbered partition belongs to this subtask. It can have others from a time
// when a consumer group assigned them.
func (i *instance) subtaskOwns(p connector.Partition) bool {
	return descriptor.InstanceOf(p.Number, i.config.Subtask.Parallelism()) == int(i.config.Subtask.Index)
}

// InstanceAmongSubtasks returns the number under which an instance of a subtask opens its source, and the
// number of all of them. The subtasks are interleaved, so partition p goes to subtask (p-1) mod n.
func InstanceAmongSubtasks(source model.Source, s ident.Subtask, local int) (instance, instances int) {
	if !source.Parallel() { // its partitions have no fixed numbers
		return 0, 1
	}
	return local*s.Parallelism() + int(s.Index), max(source.Instances, 1) * s.Parallelism()
}

// resumeAt implements connector.SourcePlan.Partitions. The instance's own partitions come from the lane,
// after the events of the previous epoch. Those of other instances come from the store each time: an
// instance that has none learns only from them where reading began.
func (i *instance) resumeAt(ctx context.Context) ([]connector.Partition, error) {
	var others []connector.Partition
	if i.plan.Source.Instances > 1 {
		stored, err := i.config.Positions.LoadPartitions()
		if err != nil {
			return nil, err
		}
		others = slices.DeleteFunc(stored, func(p connector.Partition) bool { return i.owns(p) || !i.subtaskOwns(p) })
	}
	var external bool
	answer := make(chan []connector.Partition, 1)
	i.lane.Post(lanes.Func(func(*lanes.Lane) {
		external = i.external && i.partitions.active
		answer <- append(i.partitions.list(), others...)
	}))
	select {
	case all := <-answer:
		if external { // the lane has forgotten its partitions, but their copies are stored
			stored, err := i.config.Positions.LoadPartitions()
			if err != nil {
				return nil, err
			}
			all = slices.DeleteFunc(stored, func(p connector.Partition) bool { return !i.subtaskOwns(p) })
		}
		slices.SortFunc(all, func(a, b connector.Partition) int { return cmp.Compare(a.Number, b.Number) })
		return all, nil
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
}
