// SPDX-License-Identifier: Apache-2.0

package postgres

import (
	"cmp"
	"context"
	"encoding/binary"
	"math/rand/v2"
	"slices"
	"sync/atomic"

	"github.com/nervix-go/nervix/plugins/descriptor"
	"github.com/nervix-go/nervix/plugins/descriptor/bundled"
	"github.com/nervix-go/nervix/plugins/sdk"
)

// partitionPosition is a position in a source with partitions.
type partitionPosition struct {
	position
	// serial counts the payloads of all sessions. index counts the entries of one, from a random start.
	serial, index uint64
	partition     uint32
}

const partitionPositionBytes = positionBytes + 20

func (p partitionPosition) encode(b *[partitionPositionBytes]byte) []byte {
	p.put((*[positionBytes]byte)(b[:]))
	binary.LittleEndian.PutUint64(b[positionBytes:], p.serial)
	binary.LittleEndian.PutUint64(b[positionBytes+8:], p.index)
	binary.LittleEndian.PutUint32(b[positionBytes+16:], p.partition)
	return b[:]
}

// parsePartitionPosition returns zero for the position of another kind of source.
func parsePartitionPosition(b []byte) partitionPosition {
	if len(b) != partitionPositionBytes {
		return partitionPosition{}
	}
	at, _ := parsePosition(b[:positionBytes])
	le, rest := binary.LittleEndian, b[positionBytes:]
	return partitionPosition{at, le.Uint64(rest), le.Uint64(rest[8:]), le.Uint32(rest[16:])}
}

// notice is what the host is told when an entry is delivered.
type notice struct {
	announced  []sdk.Partition
	retired    []uint32
	unread     map[string]string
	gap        string
	checkpoint *checkpoint
}

// checkpoint is what the host is told once the entry with index is acknowledged.
type checkpoint struct {
	index    uint64
	table    int
	progress descriptor.SnapshotProgress
	state    sdk.Partition
	retired  []uint32
}

// ledger is the part of a source with partitions that the host's calls use.
type ledger struct {
	keyed bool
	// serial and index are those of the last numbered entry, and acknowledged is an index too.
	serial, index, acknowledged uint64
	checkpoints                 []*checkpoint
	// progress has an element for each table, which is zero if that takes no snapshot.
	progress []descriptor.SnapshotProgress
	obstacle *atomic.Pointer[string]
}

// takesSnapshot reports whether a source creates its slot if that is missing. s may be nil.
func (s *snapshots) takesSnapshot(r sdk.SourceRequest) bool {
	return s != nil && (r.Options[bundled.SnapshotOption] == "true" ||
		slices.ContainsFunc(s.tables, func(t *trackedSource) bool { return t.Snapshot }))
}

// resumePartitions is slot.resume for a source with partitions. It sets s.ledger and s.gap.
func (s *source) resumePartitions(
	ctx context.Context, r sdk.SourceRequest, tables *snapshots,
) (position, sdk.SourceOpened, error) {
	s.ledger = &ledger{keyed: tables.keyed, index: rand.Uint64() >> 1, obstacle: &tables.obstacle}
	single := sdk.SourceRequest{Identity: r.Identity, Position: r.Position}
	for _, p := range r.Partitions {
		if at := parsePartitionPosition(p.Position); at.partition == streamPartition {
			single.Identity, single.Position = p.Identity, p.Position[:positionBytes]
			s.ledger.serial, tables.resumedAt = at.serial, at.serial
		}
	}
	// The host stores the furthest position before it processes a row, so no later serial has been used.
	for _, p := range r.Verify {
		if at := parsePartitionPosition(p.Position); at.partition == streamPartition {
			p.Position = p.Position[:positionBytes]
			single.Verify = append(single.Verify, p)
			s.ledger.serial = max(s.ledger.serial, at.serial)
		}
	}
	at, opened, gap := s.slot.resume(single)
	s.gap = gap
	stored := r.Partitions
	if opened.Restarted || tables.keyed && len(opened.Changed) > 0 { // only new snapshots can make up for that
		stored = nil
		if tables.keyed {
			s.gap = cmp.Or(gap, opened.Detail, "the server's log no longer has some changes that were read")
		}
	}
	kept, err := tables.open(ctx, r, stored)
	if err != nil {
		return at, opened, err
	}
	for _, t := range tables.tables {
		s.ledger.progress = append(s.ledger.progress, t.progress())
	}
	start := partitionPosition{position: at, serial: tables.resumedAt, partition: streamPartition}
	changes := sdk.Partition{
		Number: streamPartition, Name: s.slot.name, Identity: opened.Identity,
		Position: start.encode(new([partitionPositionBytes]byte)),
	}
	opened.Partitioned, opened.Identity, opened.Partitions = true, nil, append([]sdk.Partition{changes}, kept...)
	return at, opened, nil
}

// partition returns the number of the partition that has the changes. l may be nil.
func (l *ledger) partition() uint32 {
	if l == nil {
		return 0
	}
	return streamPartition
}

// number sets the serial and index of new entries. l may be nil.
func (l *ledger) number(entries []entry) {
	for i := 0; l != nil && i < len(entries); i++ {
		e := &entries[i]
		l.index++
		if e.start < e.end {
			l.serial++
		}
		e.serial, e.index = l.serial, l.index
	}
}

// place returns the position and the sequence of an entry for the host. l may be nil.
func (l *ledger) place(e *entry, buffer *[partitionPositionBytes]byte) (encoded []byte, sequence uint64) {
	if l == nil {
		return e.put((*[positionBytes]byte)(buffer[:])), e.sequence
	}
	at := partitionPosition{e.position, e.serial, e.index, streamPartition}
	if p := e.partition; p != nil {
		at.position, at.partition = position{lsn: p.digest, sequence: e.number}, p.number
	}
	if l.keyed {
		return at.encode(buffer), e.serial
	}
	return at.encode(buffer), at.sequence
}

// order returns a function that compares an entry with a result of place. l may be nil.
func (l *ledger) order(encoded []byte) func(*entry) int {
	if l == nil {
		at, _ := parsePosition(encoded)
		return func(e *entry) int { return e.compare(at) }
	}
	index := parsePartitionPosition(encoded).index
	return func(e *entry) int { return cmp.Compare(e.index, index) }
}

// deliver passes on the notice of an entry.
func (l *ledger) deliver(b *sdk.Batch, e *entry) {
	n := e.notice
	for _, p := range n.announced {
		b.Announce(p.Number, p.Name, p.Identity)
		for _, c := range l.checkpoints { // an earlier one must not bring back the state that p replaces
			if c.state.Number == p.Number {
				c.state = p
			}
		}
	}
	for _, number := range n.retired {
		b.Retire(number)
	}
	for name, reason := range n.unread {
		b.Unread(name, reason)
	}
	if n.gap != "" {
		b.Gap(n.gap, 0)
	}
	if n.checkpoint != nil {
		n.checkpoint.index = e.index
		l.checkpoints = append(l.checkpoints, n.checkpoint)
	}
}

// storeCheckpoints passes on the acknowledged checkpoints, and reports whether there were any. l may be nil.
func (l *ledger) storeCheckpoints(b *sdk.Batch) (stored bool) {
	for ; l != nil && len(l.checkpoints) > 0 && l.checkpoints[0].index <= l.acknowledged; l.checkpoints = l.checkpoints[1:] {
		c := l.checkpoints[0]
		b.Announce(c.state.Number, "", c.state.Identity)
		for _, number := range c.retired {
			b.Retire(number)
		}
		l.progress[c.table], stored = c.progress, true
	}
	return stored
}
