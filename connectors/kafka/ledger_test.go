// SPDX-License-Identifier: Apache-2.0

package kafka

import (
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"pgregory.net/rapid"
)

// TestLedger runs random fetches, deliveries, acknowledgements, commits and rebalances. No commit may
// pass a record that was never acknowledged, and a crash may repeat at most the window.
//
// req: P-021 P-024
func TestLedger(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		type record struct {
			partition int32
			offset    int64
		}
		type delivery struct {
			record
			from *partition
		}
		l := ledger{window: rapid.IntRange(1, 8).Draw(t, "window"), commits: true, partitions: map[int32]*partition{}}
		var (
			broker       [2]int64 // committed offsets
			deliveries   []delivery
			acknowledged int // of deliveries
			processed    = map[record]bool{}
			sent         []commit
		)
		pick := func() int32 { return rapid.Int32Range(0, 1).Draw(t, "partition") }
		t.Repeat(map[string]func(*rapid.T){
			"assign": func(*rapid.T) {
				id := pick()
				l.assign(id, kgo.EpochOffset{Offset: broker[id]})
			},
			"release": func(*rapid.T) {
				if p := l.partitions[pick()]; p != nil {
					l.release(p)
				}
			},
			"fetch": func(t *rapid.T) {
				if p := l.partitions[pick()]; p != nil {
					var records []*kgo.Record
					for i := range rapid.Int64Range(1, 5).Draw(t, "records") {
						records = append(records, &kgo.Record{Partition: p.id, Offset: p.fetched + i, Value: []byte("x")})
					}
					l.add(p, records)
				}
			},
			"deliver": func(t *rapid.T) {
				if r, ok := l.peek(); ok {
					if r.partition.released || r.serial != uint64(len(deliveries)) {
						t.Fatalf("peek returned %+v", r)
					}
					n := rapid.IntRange(0, len(r.records)).Draw(t, "rows")
					for _, k := range r.records[:n] {
						deliveries = append(deliveries, delivery{record{k.Partition, k.Offset}, r.partition})
					}
					l.deliver(n)
				}
			},
			"acknowledge": func(t *rapid.T) {
				for n := rapid.IntRange(acknowledged, len(deliveries)).Draw(t, "through"); acknowledged < n; acknowledged++ {
					d := deliveries[acknowledged]
					processed[d.record] = processed[d.record] || !d.from.released // a withdrawn row does not count
				}
				if acknowledged > 0 {
					l.acknowledge(uint64(acknowledged - 1))
				}
			},
			"commit": func(*rapid.T) {
				for _, c := range sent {
					broker[c.partition.id] = c.offset.Offset
					l.committed(c)
				}
				sent = l.due()
			},
			"": func(t *rapid.T) {
				for id, committed := range broker {
					for offset := range committed {
						if !processed[record{int32(id), offset}] {
							t.Fatalf("partition %d is committed to %d, past the unprocessed offset %d", id, committed, offset)
						}
					}
				}
				repeats := 0
				for id, p := range l.partitions {
					repeats += int(max(0, p.delivered-max(broker[id], p.acknowledged.Offset-int64(p.uncommitted))))
				}
				if repeats > l.window || l.retained < len(deliveries)-acknowledged {
					t.Fatalf("%d records would repeat, %d bytes are retained", repeats, l.retained)
				}
				for serial := range len(deliveries) + 1 {
					r, found := l.find(uint64(serial))
					if found != (serial >= acknowledged && serial < len(deliveries)) ||
						found && (r.records[0].Offset != deliveries[serial].offset || r.partition != deliveries[serial].from) {
						t.Fatalf("find(%d) = %+v, %v", serial, r, found)
					}
				}
			},
		})
		// Once everything is acknowledged and committed, the whole window is free again.
		l.acknowledge(l.serial)
		for _, c := range l.due() {
			l.committed(c)
		}
		if l.outstanding != 0 || l.retained != 0 || len(l.due()) != 0 {
			t.Fatalf("%d deliveries still count toward the window", l.outstanding)
		}
	})
}

func TestRedeliveredRecordsEqualTheOriginals(t *testing.T) {
	records := []*kgo.Record{
		{Partition: 3, Offset: 1 << 40, LeaderEpoch: 7, Timestamp: time.UnixMilli(1e12), Key: []byte("k")},
		{Partition: 3, Offset: 1<<40 + 9, LeaderEpoch: -1, Timestamp: time.UnixMilli(-1), Value: []byte{}},
		{
			Partition: 3, Offset: 1 << 41, Timestamp: time.UnixMilli(0), Key: []byte{}, Value: make([]byte, 300),
			Headers: []kgo.RecordHeader{{Key: "null"}, {Value: []byte("v")}},
		},
	}
	l := ledger{partitions: map[int32]*partition{}}
	l.add(l.assign(3, kgo.EpochOffset{}), slices.Clone(records))
	l.deliver(2)
	l.deliver(1)
	for serial, want := range records {
		r, _ := l.find(uint64(serial))
		if !reflect.DeepEqual(r.records[0], want) {
			t.Errorf("got %+v, want %+v", r.records[0], want)
		}
		l.acknowledge(uint64(serial))
	}
}

func TestRetainedBytesApplyBackpressure(t *testing.T) {
	l := ledger{partitions: map[int32]*partition{}}
	p, value := l.assign(0, kgo.EpochOffset{}), make([]byte, 1<<20)
	for {
		l.add(p, []*kgo.Record{{Offset: p.fetched, Value: value}})
		if _, ok := l.peek(); !ok {
			break
		}
		if l.deliver(1); p.inFlight > maxRetainedBytes/len(value) {
			t.Fatal("the limit does not apply")
		}
	}
	l.acknowledge(0)
	if _, ok := l.peek(); !ok {
		t.Error("an acknowledgement made no room")
	}
}

func TestRewoundPartitionIsMarkedOnlyAfterAnAcknowledgement(t *testing.T) {
	l := ledger{commits: true, partitions: map[int32]*partition{}, rewound: map[int32]bool{0: true}}
	p := l.assign(0, kgo.EpochOffset{})
	p.dirty = true
	first := l.due()[0]
	l.committed(first)
	l.add(p, []*kgo.Record{{}})
	l.deliver(1)
	l.acknowledge(0)
	if second := l.due()[0]; first.marked || !second.marked {
		t.Errorf("marked before the acknowledgement: %t; after it: %t", first.marked, second.marked)
	}
}
