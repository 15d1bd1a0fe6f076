// SPDX-License-Identifier: Apache-2.0

package junction_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/flow/lanes"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/operator/nodetest"
)

func collecting(clause string) string {
	return "CREATE JUNCTION watch FROM readings, more " + clause + " FILTER WHERE wet > 0.0" + toCopies + ";"
}

func TestCollectReleasesEachInputAfterItsDuration(t *testing.T) {
	run(t, 1, collecting("COLLECT FOR 1s"), func(b *bench) {
		copies := b.Reader("copies")
		first := b.Publish("readings", bedA, nil, "x|0|1") // filtered later, but it starts the timer
		b.pass(600 * time.Millisecond)
		b.Publish("readings", bedA, nil, "x|1|2")
		b.Publish("more", bedA, nil, "x|1|3")
		b.Publish("readings", bedA, nil, "x|1|4")
		b.pass(399 * time.Millisecond)
		nodetest.WantRows(b.T, "early", copies.Rows())
		if first.Want(b.T, false); first.Alive() < osclock.Mono().NS()-int64(200*time.Millisecond) || !b.j.Node().Busy() {
			b.T.Fatal("collected rows are not kept alive")
		}
		b.pass(2 * time.Millisecond)
		nodetest.WantRows(b.T, "first input", copies.Rows(), "x|1|2", "x|1|4")
		first.Want(b.T, true)
		b.pass(600 * time.Millisecond)
		nodetest.WantRows(b.T, "both inputs", copies.Rows(), "x|1|2", "x|1|4", "x|1|3")
		if received := b.j.Observe().Received[0]; received.Batches != 1 || b.j.Node().Busy() {
			b.T.Fatalf("%+v, busy %t", received, b.j.Node().Busy())
		}
	})
}

func TestCollectReleasesBySizeAndOnFlush(t *testing.T) {
	run(t, 2, collecting("COLLECT FOR 1h MAX BATCH SIZE 100B"), func(b *bench) {
		copies := b.Reader("copies")
		small, large := "x|1|1", strings.Repeat("y", 100)+"|1|2"
		b.Publish("readings", bedA, nil, small)
		b.Publish("readings", bedA, nil, large)
		b.Publish("readings", bedA, nil, small)
		b.pass(time.Millisecond)
		nodetest.WantRows(b.T, "by size", copies.Rows(), small, large)
		b.j.Flush()
		b.pass(time.Millisecond)
		nodetest.WantRows(b.T, "flushed", copies.Rows(), small, large, small)
	})
}

func TestCollectKeepsOrderUnderBackpressureAndChange(t *testing.T) {
	run(t, 1, collecting("COLLECT FOR 10ms"), func(b *bench) {
		copies := b.Reader("copies")
		copies.Stall()
		var want []string
		var fates []*nodetest.Fate
		publish := func(n int) {
			for range n {
				want = append(want, fmt.Sprintf("x|1|%d", len(want)))
				fates = append(fates, b.Publish("readings", bedA, nil, want[len(want)-1]))
				b.pass(7 * time.Millisecond)
			}
		}
		publish(20)
		next := nodetest.Graph(b.T, base+collecting("")).OfKind(ident.KindJunction)[0]
		b.Exec.At(0).Call(func(*lanes.Lane) { b.j.Reconfigure(next) })
		publish(3)
		copies.Go()
		b.pass(time.Millisecond)
		nodetest.WantRows(b.T, "copies", copies.Rows(), want...)
		for _, f := range fates {
			f.Want(b.T, true)
		}
	})
}

// A stopped operator must fail both the rows that it is collecting and those that wait for room.
func TestAbandonFailsCollectedRows(t *testing.T) {
	run(t, 1, collecting("COLLECT FOR 10ms"), func(b *bench) {
		copies := b.Reader("copies")
		copies.Stall()
		defer copies.Go()
		for range 4 { // fill the relay
			b.Publish("copies", bedA, nil, "x|1|1")
		}
		b.Publish("readings", bedA, nil, "x|1|1")
		b.pass(5 * time.Millisecond)
		released := b.Publish("more", bedA, nil, "x|1|2")
		b.pass(time.Second)
		if released.Alive() < b.Exec.At(0).Now().NS()-int64(200*time.Millisecond) {
			b.T.Fatal("released rows are not kept alive")
		}
		b.j.Node().Close(errEnd)
		b.j.Node().Abandon(errEnd)
		b.pass(time.Millisecond)
		released.Want(b.T, true, 0)
	})
}

func TestCollectedBatchIsProcessedInPortions(t *testing.T) {
	text := "CREATE JUNCTION watch FROM readings COLLECT FOR 1s TO alarms SET bed = 'x', level = length(repeat(input.bed, 40000));"
	run(t, 1, text, func(b *bench) {
		alarms := b.Reader("alarms")
		var want []string
		var fates []*nodetest.Fate
		for i := range 12 {
			want = append(want, fmt.Sprintf("x|%d", 40000*(40+i)))
			fates = append(fates, b.Publish("readings", bedA, nil, strings.Repeat("y", 40+i)+"|1|1"))
		}
		b.pass(2 * time.Second)
		nodetest.WantRows(b.T, "alarms", alarms.Rows(), want...)
		if portions := b.j.Observe().Received[0].Batches; portions < 2 || portions >= 12 {
			b.T.Fatalf("%d portions", portions)
		}
		for _, f := range fates {
			f.Want(b.T, true)
		}
	})
}
