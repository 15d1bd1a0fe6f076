// SPDX-License-Identifier: Apache-2.0

package ingestor_test

import (
	"testing"
	"time"

	"github.com/nervix-go/nervix/host/clock/osclock"
	origins "github.com/nervix-go/nervix/host/flow/origin"
	"github.com/nervix-go/nervix/host/operator/connector"
)

func TestSourceLag(t *testing.T) {
	const line = `{"bed":"a","wet":1}`
	text := source("ACK PARALLEL MAX 2 ACK TIMEOUT 1h", toBeds+log+general)
	runTracked(t, text, []string{line}, &disk{}, func(b *tracked) {
		b.src.End = false
		notify := func(n connector.Notice) func() {
			return func() { b.source.SourceEvents.(connector.NoticeEvents).SourceNotice(1, n) }
		}
		atEnd := notify(connector.Notice{CaughtUp: []uint32{0}})
		fail, heal := notify(connector.Notice{Transient: new("down")}), notify(connector.Notice{Transient: new("")})
		acknowledge := func() {
			settle(b.take())
			settle(b.take()) // stores the position, which returns the credit
		}
		add := func() { b.src.Add(line) }
		wait := func() {}
		for _, step := range []struct {
			name   string
			action func()
			after  time.Duration
			want   origins.Lag
		}{
			{"not started", wait, time.Second, origins.Unreachable},
			{"opened", b.start, 2 * time.Second, origins.Behind},
			{"at its end", atEnd, 200 * time.Millisecond, origins.CaughtUp},
			{"silent", acknowledge, time.Minute, origins.CaughtUp},
			{"a new row", add, 500 * time.Millisecond, origins.CaughtUp},
			{"not at its end again", acknowledge, time.Second, origins.Behind},
			{"at its end again", atEnd, 200 * time.Millisecond, origins.CaughtUp},
			{"a short failure", fail, 2 * time.Second, origins.Unreachable},
			{"recovering", heal, time.Second, origins.Behind},
			{"recovered", wait, 1500 * time.Millisecond, origins.CaughtUp},
			{"a long failure", fail, time.Minute, origins.Unreachable},
			{"recovering from it", heal, 9 * time.Second, origins.Behind},
			{"recovered from it", wait, 2 * time.Second, origins.CaughtUp},
			{"rows are not acknowledged", func() { b.src.Add(line, line) }, 200 * time.Millisecond, origins.CaughtUp},
			{"no credit", atEnd, 2 * time.Second, origins.Behind},
			{"credit again", acknowledge, 200 * time.Millisecond, origins.CaughtUp},
			{"finished", func() { b.src.Finish(0) }, 200 * time.Millisecond, origins.Finished},
		} {
			step.action()
			for range step.after / (100 * time.Millisecond) {
				b.in.Touch(osclock.Mono().NS())
				b.pass(100 * time.Millisecond)
			}
			if got := b.in.SourceLag(); got != step.want {
				t.Errorf("%s: the lag is %d, want %d", step.name, got, step.want)
			}
		}
		b.pass(time.Minute)
		if got := b.in.SourceLag(); got != origins.Unreachable {
			t.Errorf("an old estimate gives the lag %d", got)
		}
	})
}

func TestLagOfMessageBroker(t *testing.T) {
	text := source("ACK PARALLEL MAX 10 ACK TIMEOUT 1h", toBeds+log+general)
	runTracked(t, text, nil, &disk{}, func(b *tracked) {
		b.src.End, b.source.queue = false, true
		b.start()
		for _, step := range []struct {
			records int64
			want    origins.Lag
		}{{10, origins.CaughtUp}, {11, origins.Behind}, {3, origins.CaughtUp}} {
			notice := connector.Notice{Lag: map[uint32]int64{0: step.records}}
			b.source.SourceEvents.(connector.NoticeEvents).SourceNotice(1, notice)
			for range 20 {
				b.in.Touch(osclock.Mono().NS())
				b.pass(100 * time.Millisecond)
			}
			if got := b.in.SourceLag(); got != step.want {
				t.Errorf("with %d records the lag is %d, want %d", step.records, got, step.want)
			}
		}
	})
}

// A broker may deliver fewer unacknowledged messages than MAX allows. Sinks must then commit early too.
func TestBrokerLimitStallsTheSource(t *testing.T) {
	const line = `{"bed":"a","wet":1}`
	text := source("ACK PARALLEL MAX 10 ACK TIMEOUT 1h", toBeds+log+general)
	runTracked(t, text, []string{line, line}, &disk{}, func(b *tracked) {
		b.src.End, b.source.queue = false, true
		b.start()
		inFlight := b.take()
		for _, step := range []struct {
			name    string
			newRows []string
			records int64
			after   time.Duration
			want    bool
		}{
			{"nothing waits", nil, 2, 2 * time.Second, false},
			{"a message waits", nil, 3, 200 * time.Millisecond, true},
			{"messages are arriving", []string{line}, 5, 500 * time.Millisecond, false},
			{"arrivals have stopped", nil, 5, time.Second, true},
		} {
			b.src.Add(step.newRows...)
			notice := connector.Notice{Lag: map[uint32]int64{0: step.records}}
			b.source.SourceEvents.(connector.NoticeEvents).SourceNotice(1, notice)
			for range step.after / (100 * time.Millisecond) {
				b.in.Touch(osclock.Mono().NS())
				b.pass(100 * time.Millisecond)
			}
			if got := inFlight[0].Lineage.Stalled(); got != step.want {
				t.Errorf("%s: stalled is %v", step.name, got)
			}
		}
		settle(inFlight)
		settle(b.take())
	})
}
