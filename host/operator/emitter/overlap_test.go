// SPDX-License-Identifier: Apache-2.0

package emitter_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nervix-go/nervix/host/operator/nodetest"
)

func TestEncodesDuringALargeFlush(t *testing.T) {
	sink := &nodetest.Sink{Respond: func(nodetest.Attempt) nodetest.Answer { return nodetest.Answer{None: true} }}
	run(t, text("readings", all, immediate, "LOG"), sink, func(b *bench) {
		const size = 2500
		put := func(bed string) *nodetest.Fate {
			defer b.pass(time.Millisecond)
			return b.put(slices.Repeat(rows(bed), size)...)
		}
		confirm := func(beds ...string) {
			b.T.Helper()
			a := sink.Attempts()[len(sink.Attempts())-1]
			got := strings.Join(slices.Compact(slices.Clone(a.Payloads)), " ")
			if got != lines(beds...) || len(a.Payloads) != size*len(beds) {
				b.T.Fatalf("the attempt has %d payloads of %s, want those of %v", len(a.Payloads), got, beds)
			}
			sink.Answer(a.Number, nodetest.All(a))
			b.pass(time.Millisecond)
		}
		put("a")
		confirm("a")
		current, next := put("b"), put("c")
		put("d")
		put("e")
		if held := b.e.Observe().Held; held != 3*size {
			b.T.Fatalf("%d rows are held, want a flush and twice as many", held)
		}
		sink.Lose("gone")
		sink.Open()
		b.pass(time.Millisecond)
		confirm("b")
		current.Want(b.T, true)
		next.Want(b.T, false)
		confirm("c", "d")
		next.Want(b.T, true)
		put("f") // Close must release it
	})
}

// Rows that are encoded ahead prolong a drain, so a small flush or a slow sink gets none.
func TestEncodesAheadOnlyOfALargeFastFlush(t *testing.T) {
	for _, c := range []struct {
		size      int
		lastFlush time.Duration
	}{{10, time.Millisecond}, {2500, 300 * time.Millisecond}} {
		sink := &nodetest.Sink{Respond: func(nodetest.Attempt) nodetest.Answer { return nodetest.Answer{None: true} }}
		run(t, text("readings", all, immediate, "LOG"), sink, func(b *bench) {
			put := func(wait time.Duration) {
				b.put(slices.Repeat(rows("a"), c.size)...)
				b.pass(wait)
			}
			put(c.lastFlush)
			first := sink.Attempts()[0]
			sink.Answer(first.Number, nodetest.All(first))
			put(time.Millisecond)
			put(time.Millisecond)
			if held := b.e.Observe().Held; int(held) != c.size {
				b.T.Errorf("%+v: %d rows are held, want one flush", c, held)
			}
		})
	}
}
