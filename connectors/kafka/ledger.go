// SPDX-License-Identifier: Apache-2.0

package kafka

import (
	"encoding/binary"
	"sort"

	"github.com/twmb/franz-go/pkg/kgo"
)

// maxRetainedBytes bounds the records that an instance keeps for redelivery. It reads no further while
// its unacknowledged records reach this size.
const maxRetainedBytes = 256 << 20

// position identifies one delivery of a record.
type position struct {
	offset int64
	epoch  int32 // the leader epoch of the record, or -1
	// serial counts the deliveries of an open source. A partition that is revoked and assigned again
	// can have one offset in flight twice.
	serial    uint64
	partition int32
}

const positionBytes = 24

func (p position) put(b *[positionBytes]byte) []byte {
	binary.LittleEndian.PutUint64(b[0:], uint64(p.offset))
	binary.LittleEndian.PutUint32(b[8:], uint32(p.epoch))
	binary.LittleEndian.PutUint64(b[12:], p.serial)
	binary.LittleEndian.PutUint32(b[20:], number(p.partition))
	return b[:]
}

func parsePosition(b []byte) (p position, ok bool) {
	if len(b) != positionBytes {
		return p, false
	}
	return position{
		offset:    int64(binary.LittleEndian.Uint64(b[0:])),
		epoch:     int32(binary.LittleEndian.Uint32(b[8:])),
		serial:    binary.LittleEndian.Uint64(b[12:]),
		partition: int32(binary.LittleEndian.Uint32(b[20:]) - 1),
	}, true
}

// number returns the host's number for a Kafka partition. The host counts from 1.
func number(partition int32) uint32 { return uint32(partition) + 1 }

// partition is the state of one assignment of a Kafka partition. A later assignment gets a new value,
// so that acknowledgements from the earlier one cannot move its offset.
type partition struct {
	id int32
	// fetched, delivered and acknowledged are the offsets after the last record at each stage.
	fetched, delivered int64
	acknowledged       kgo.EpochOffset
	// end is the offset after the last readable record, or -1 until the broker has reported it.
	end int64
	// inFlight counts deliveries that are not acknowledged, uncommitted those that are not committed yet.
	inFlight, uncommitted int
	// dirty means that the group does not have the offset in acknowledged.
	dirty bool
	// unmarked delays deliveries until the first commit. After a crash without one, the missing offset
	// would look like a rewind, and stateful operators would count the redelivered records again.
	unmarked bool
	// moving means that this assignment has replaced the group's offset in a handover. Deliveries then
	// wait for the first commit even if it fails, or the host would take the handover for complete.
	moving bool
	// revoked stops deliveries. released also stops commits: the partition may have another owner.
	revoked, released bool

	// stalledAt is the value of fetched at the previous check of the watcher.
	stalledAt int64
	// What the host was told last.
	announced, caughtUp bool
	shownLag            int64
}

func (p *partition) lag() int64 {
	if p.released {
		return 0
	}
	return max(0, max(p.end, p.fetched)-p.acknowledged.Offset)
}

// run is consecutive records of one partition.
type run struct {
	partition *partition
	records   []*kgo.Record
	// gap means that the only record stands for offsets that hold no data.
	gap bool
	// serial is that of the first record's delivery. It is set by peek and find.
	serial uint64
}

// deliveredRun is the unacknowledged rest of a run. All its data is retained until none is left.
type deliveredRun struct {
	partition *partition
	records   packedRecords
	gap       bool
	serial    uint64
}

// ledger tracks records from fetch to commit. The host acknowledges deliveries in order, whatever their
// partition, and the ledger turns such a prefix into an offset for each partition. It does no I/O.
type ledger struct {
	// window bounds the deliveries that a crash would repeat; 0 is no bound.
	window int
	// commits means that acknowledged deliveries count toward window until committed is called.
	commits bool

	// rewound has the partitions whose offset another program has set, until one of their records is
	// acknowledged. Only then is the host known to have stored the rewind. Commits stay without commitMark
	// meanwhile, so that the rewind is detected again after a crash.
	rewound map[int32]bool

	partitions map[int32]*partition
	// released are former partitions that the host still lists.
	released []*partition
	// queue holds fetched records, and flight delivered ones until they are acknowledged.
	queue       []run
	flight      []deliveredRun
	scratch     []byte // for packRecords
	serial      uint64 // of the next delivery
	outstanding int    // deliveries that count toward window
	retained    int    // bytes in flight
}

// assign adds a partition that is read from the given offset.
func (l *ledger) assign(id int32, from kgo.EpochOffset) *partition {
	if old := l.partitions[id]; old != nil {
		l.release(old)
	}
	p := &partition{
		id: id, fetched: from.Offset, delivered: from.Offset, acknowledged: from, end: -1, stalledAt: -1, shownLag: -1,
	}
	l.partitions[id] = p
	return p
}

// release stops tracking a partition. Its deliveries stay in flight, but no longer move any offset.
func (l *ledger) release(p *partition) {
	p.revoked, p.released, p.dirty = true, true, false
	l.outstanding -= p.uncommitted
	p.uncommitted = 0
	delete(l.partitions, p.id)
	l.released = append(l.released, p)
}

// add queues fetched records, of which there must be at least one.
func (l *ledger) add(p *partition, records []*kgo.Record) {
	l.queue = append(l.queue, run{partition: p, records: records})
	p.fetched = records[len(records)-1].Offset + 1
}

// skipTo queues the offsets below next as a gap.
func (l *ledger) skipTo(p *partition, next int64) {
	l.add(p, []*kgo.Record{{Partition: p.id, Offset: next - 1, LeaderEpoch: -1}})
	l.queue[len(l.queue)-1].gap = true
}

// peek returns the records to deliver next. It reports false if there are none, if the window is full,
// or if their partition waits for its first commit.
func (l *ledger) peek() (run, bool) {
	for len(l.queue) > 0 && l.queue[0].partition.revoked {
		l.queue = dropFirst(l.queue)
	}
	if len(l.queue) == 0 || l.window > 0 && l.outstanding >= l.window || l.retained >= maxRetainedBytes {
		return run{}, false
	}
	r := l.queue[0]
	if r.partition.unmarked {
		return run{}, false
	}
	if r.serial = l.serial; l.window > 0 {
		r.records = r.records[:min(len(r.records), l.window-l.outstanding)]
	}
	return r, true
}

// deliver moves the first n records of the last peek into flight.
func (l *ledger) deliver(n int) {
	if n == 0 {
		return
	}
	r := l.queue[0]
	if l.queue[0].records = r.records[n:]; n == len(r.records) {
		l.queue = dropFirst(l.queue)
	}
	packed := packRecords(r.records[:n], &l.scratch)
	l.flight = append(l.flight, deliveredRun{partition: r.partition, records: packed, gap: r.gap, serial: l.serial})
	l.serial += uint64(n)
	l.outstanding += n
	l.retained += len(packed.data)
	r.partition.inFlight += n
	r.partition.delivered, r.partition.caughtUp = r.records[n-1].Offset+1, false
	clear(r.records[:n]) // the rest of the run would keep them in memory
}

// find returns a delivery that is in flight, as a run of one record.
func (l *ledger) find(serial uint64) (run, bool) {
	i := sort.Search(len(l.flight), func(i int) bool { return l.flight[i].serial > serial }) - 1
	if i < 0 || serial >= l.serial {
		return run{}, false
	}
	r := l.flight[i]
	record := r.records.record(int(serial - r.serial))
	record.Partition = r.partition.id
	return run{partition: r.partition, records: []*kgo.Record{record}, gap: r.gap, serial: serial}, true
}

// acknowledge ends the flight of all deliveries up to and including serial.
func (l *ledger) acknowledge(serial uint64) {
	for len(l.flight) > 0 && l.flight[0].serial <= serial {
		r := &l.flight[0]
		n := int(min(uint64(len(r.records.starts)), serial-r.serial+1))
		p, last := r.partition, r.records.record(n-1)
		p.acknowledged = kgo.EpochOffset{Epoch: last.LeaderEpoch, Offset: last.Offset + 1}
		p.inFlight -= n
		if !r.gap {
			delete(l.rewound, p.id)
		}
		if l.commits && !p.released {
			p.uncommitted += n
			p.dirty = true
		} else {
			l.outstanding -= n
		}
		r.records.starts = r.records.starts[n:]
		r.serial += uint64(n)
		if len(r.records.starts) == 0 {
			l.retained -= len(r.records.data)
			l.flight = dropFirst(l.flight)
		}
	}
}

// commit is the offset of one partition on its way to the broker.
type commit struct {
	partition  *partition
	offset     kgo.EpochOffset
	deliveries int
	marked     bool // with commitMark
}

// due returns what the group does not have yet.
func (l *ledger) due() (all []commit) {
	for _, p := range l.partitions {
		if p.dirty {
			all = append(all, commit{p, p.acknowledged, p.uncommitted, !l.rewound[p.id]})
		}
	}
	return all
}

// commitUrgent reports whether reading or a rebalance would soon wait for a commit.
func (l *ledger) commitUrgent() bool {
	uncommitted := 0
	for _, p := range l.partitions {
		if p.dirty && (p.unmarked || p.revoked) {
			return true
		}
		uncommitted += p.uncommitted
	}
	return l.window > 0 && uncommitted > 0 && 2*l.outstanding >= l.window
}

// committed records that the broker has accepted a result of due.
func (l *ledger) committed(c commit) {
	if p := c.partition; !p.released {
		p.uncommitted -= c.deliveries
		l.outstanding -= c.deliveries
		p.dirty, p.unmarked = p.uncommitted > 0, false
	}
}

func dropFirst[R any](runs []R) []R {
	clear(runs[:1]) // lets the records be collected
	return runs[1:]
}

func recordBytes(r *kgo.Record) int {
	n := len(r.Key) + len(r.Value)
	for _, h := range r.Headers {
		n += len(h.Key) + len(h.Value)
	}
	return n
}
