// SPDX-License-Identifier: Apache-2.0

package emitter_test

import (
	"slices"
	"testing"
	"time"

	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/operator/nodetest"
)

func TestLinger(t *testing.T) {
	const (
		partitioned = "FILE 'out' PARTITION BY (bed) ENCODE JSON "
		kafka       = "KAFKA k TOPIC 't' ENCODE JSON "
		client      = "CREATE CLIENT k TYPE KAFKA CONFIG {'bootstrap.servers' = '127.0.0.1:1', " +
			"'linger.ms' = 50, 'batch.size' = 1000};"
		margin = 50 * time.Microsecond
	)
	for name, c := range map[string]struct {
		sink    string
		batches []int // their numbers of rows; they arrive 1 ms apart
		want    time.Duration
	}{
		"one row":                {partitioned, []int{1}, 100 * time.Microsecond},
		"more rows extend it":    {partitioned, []int{20, 30}, 5 * time.Millisecond},
		"a backlog":              {partitioned, []int{1500}, 100 * time.Millisecond},
		"FLUSH EACH is kept":     {partitioned + each, []int{1}, time.Second},
		"linger.ms":              {kafka, []int{1, 1}, 50 * time.Millisecond},
		"batch.size ends it":     {kafka, []int{1, 100}, time.Millisecond},
		"FLUSH EACH replaces it": {kafka + each, []int{100}, time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			program := base + client + "CREATE EMITTER sink FROM readings TO " + c.sink
			run(t, program, &nodetest.Sink{}, func(b *bench) {
				due := time.Now().Add(c.want)
				first := b.put(slices.Repeat(rows("a"), c.batches[0])...)
				for _, n := range c.batches[1:] {
					b.pass(time.Millisecond)
					first.Want(b.T, false)
					b.put(slices.Repeat(rows("a"), n)...)
				}
				if left := time.Until(due); left > 0 {
					b.pass(left - margin)
					first.Want(b.T, false)
				}
				b.pass(2 * margin)
				first.Want(b.T, true)
			})
		})
	}
}

func TestImpliedCommitDoesNotDelayAStalledSource(t *testing.T) {
	f := &fake{cadence: model.Commit{Each: time.Minute, Implied: true}, commit: func(int) error { return nil }}
	f.run(t, emit(toKafka), func(b *bench) {
		stalled := b.put(rows("a")...)
		stalled.Stall()
		b.pass(time.Millisecond)
		stalled.Want(b.T, true)

		flowing := b.put(rows("b")...)
		b.pass(10 * time.Second)
		flowing.Want(b.T, false)
	})
}

func TestSlowFlushLengthensTheNextWait(t *testing.T) {
	sink := &nodetest.Sink{Respond: func(a nodetest.Attempt) nodetest.Answer {
		time.Sleep(300 * time.Millisecond)
		return nodetest.All(a)
	}}
	run(t, base+"CREATE EMITTER sink FROM readings TO FILE 'out' PARTITION BY (bed) ENCODE JSON", sink, func(b *bench) {
		for _, wait := range []time.Duration{100 * time.Millisecond, 300 * time.Millisecond, 300 * time.Millisecond} {
			fate := b.put(slices.Repeat(rows("a"), 5000)...)
			b.pass(wait + 299*time.Millisecond)
			fate.Want(b.T, false)
			b.pass(2 * time.Millisecond)
			fate.Want(b.T, true)
		}
	})
}

func TestBacklogExtendsAParquetFile(t *testing.T) {
	f := &fake{commit: func(int) error { return nil }}
	f.run(t, base+"CREATE EMITTER sink FROM readings TO FILE 'out' ENCODE PARQUET", func(b *bench) {
		put := func(backlog bool) *nodetest.Fate {
			fate := b.put(rows("a")...)
			fate.SetBacklog(backlog)
			b.pass(30 * time.Millisecond)
			return fate
		}
		put(false).Want(b.T, true)

		first := put(true)
		put(true)
		first.Want(b.T, false)
		b.pass(30 * time.Millisecond) // no further flush follows
		first.Want(b.T, true)

		first = put(true)
		first.SetBacklog(false) // its window is nearly full
		put(true)
		first.Want(b.T, true)
	})
}

func TestStalledSourceEndsTheConnectorsFlushInterval(t *testing.T) {
	const client = "CREATE CLIENT ch TYPE CLICKHOUSE CONFIG {'addr' = 'http://localhost'};\n"
	new(fake).run(t, base+client+"CREATE EMITTER sink FROM readings TO CLICKHOUSE ch INSERT TO TABLE 't';", func(b *bench) {
		many := b.put(slices.Repeat(rows("a"), 1000)...)
		b.pass(500 * time.Millisecond)
		many.Want(b.T, false)
		many.Stall()
		b.pass(50 * time.Millisecond)
		many.Want(b.T, true)
	})
}
