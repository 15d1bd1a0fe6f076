// SPDX-License-Identifier: Apache-2.0

package ingestor

import (
	"bytes"
	"cmp"
	"maps"
	"slices"

	"github.com/apache/arrow-go/v18/arrow/array"

	"github.com/nervix-go/nervix/host/operator/connector"
)

// partitionTable is the settled position of each partition of a source. The window settles deliveries in their order of arrival, whatever their
// partition; the table says what such a prefix means for each. It does no I/O.
type partitionTable struct {
	all map[uint32]connector.Partition
	// dirty are the numbers whose entry, or absence, the store does not have.
	dirty map[uint32]bool
	// runs are the deliveries that have not left the window, in their order.
	runs []partitionRun
}

// partitionRun is deliveries in a row of one partition, and the position of the last.
type partitionRun struct {
	count int
	last  []byte
}

// partitionChange is one write to the store.
type partitionChange struct {
	changed []connector.Partition
	retired []uint32
}

func newPartitionTable(stored []connector.Partition) partitionTable {
	t := partitionTable{all: make(map[uint32]connector.Partition), dirty: make(map[uint32]bool)}
	partitionChange{changed: stored}.apply(t.all)
	return t
}

func (c partitionChange) apply(to map[uint32]connector.Partition) {
	for _, p := range c.changed {
		to[p.Number] = p
	}
	for _, number := range c.retired {
		delete(to, number)
	}
}

func (t *partitionTable) list() []connector.Partition {
	return slices.SortedFunc(maps.Values(t.all), func(a, b connector.Partition) int { return cmp.Compare(a.Number, b.Number) })
}

// replace begins an epoch with the partitions that the source opened with.
func (t *partitionTable) replace(with []connector.Partition) {
	t.runs = nil
	gone := maps.Clone(t.all)
	for _, p := range with {
		delete(gone, p.Number)
	}
	for number := range gone {
		t.retire(number)
	}
	for _, p := range with {
		t.set(p)
	}
}

// announce adds a partition, or gives one another name and identity.
func (t *partitionTable) announce(p connector.Partition) {
	p.Position = t.all[p.Number].Position
	t.set(p)
}

// set takes no partition beyond the limit: the rows of such a one move no position, and come again in the next epoch.
func (t *partitionTable) set(p connector.Partition) {
	old, known := t.all[p.Number]
	if known && old.Name == p.Name && bytes.Equal(old.Identity, p.Identity) && bytes.Equal(old.Position, p.Position) {
		return
	}
	if known || len(t.all) < connector.MaxPartitions {
		t.all[p.Number], t.dirty[p.Number] = p, true
	}
}

func (t *partitionTable) retire(number uint32) {
	if _, known := t.all[number]; known {
		delete(t.all, number)
		t.dirty[number] = true
	}
}

// arrive notes rows from..to as first deliveries.
func (t *partitionTable) arrive(positions *array.Binary, from, to int) {
	for from < to {
		_, end := connector.PartitionRun(positions, from, to)
		t.runs = append(t.runs, partitionRun{end - from, bytes.Clone(positions.Value(end - 1))})
		from = end
	}
}

// advance takes the oldest count deliveries as settled; position is that of the last of them.
func (t *partitionTable) advance(position []byte, count int) {
	for ; len(t.runs) > 0 && t.runs[0].count <= count; t.runs = t.runs[1:] {
		count -= t.runs[0].count
		t.move(t.runs[0].last)
	}
	if len(t.runs) > 0 && count > 0 {
		t.runs[0].count -= count
		t.move(bytes.Clone(position))
	}
}

func (t *partitionTable) move(position []byte) {
	if p, known := t.all[connector.PartitionOf(position)]; known {
		p.Position = position
		t.set(p)
	}
}

// take gives what the store lacks.
func (t *partitionTable) take() (c partitionChange) {
	for number := range t.dirty {
		if p, known := t.all[number]; known {
			c.changed = append(c.changed, p)
		} else {
			c.retired = append(c.retired, number)
		}
	}
	t.dirty = make(map[uint32]bool) // one that once held thousands would stay slow to go through
	return c
}
