// SPDX-License-Identifier: Apache-2.0

package sdk

import (
	"encoding/binary"
	"testing"

	"pgregory.net/rapid"
)

func TestBacklog(t *testing.T) {
	position := func(n int) []byte { return binary.LittleEndian.AppendUint64(nil, uint64(n)) }
	rapid.Check(t, func(t *rapid.T) {
		b := newBatch(nil, nil, 1<<10, 5)
		l := Backlog[int]{Append: func(b *Batch, n *int, at []byte) { b.Append(position(*n), at) }}
		var acked, sent, added int // item n has position n
		t.Repeat(map[string]func(*rapid.T){
			"add": func(t *rapid.T) {
				var items []int
				for range rapid.IntRange(0, 9).Draw(t, "items") {
					added++
					items = append(items, added)
				}
				l.Add(items...)
			},
			"read": func(t *rapid.T) {
				b.reset()
				l.Read(b)
				var want []byte
				for range min(5, added-sent) {
					sent++
					want = append(want, position(sent)...)
				}
				if string(b.payload.values) != string(want) || string(b.position.values) != string(want) {
					t.Fatalf("read %v at %v, want %v", b.payload.values, b.position.values, want)
				}
			},
			"reject": func(t *rapid.T) {
				b.reset()
				n := rapid.IntRange(0, added+1).Draw(t, "position")
				err := l.Reject(position(n), b)
				if kept := acked < n && n <= added; kept != (err == nil) || kept && string(b.payload.values) != string(position(n)) {
					t.Fatalf("redelivered %v, %v", b.payload.values, err)
				}
			},
			"acknowledge": func(t *rapid.T) {
				n := rapid.IntRange(0, added).Draw(t, "position")
				l.Acknowledge(position(n))
				acked, sent = max(acked, n), max(sent, n)
			},
			"rewind": func(*rapid.T) { l.Rewind(); sent = acked },
			"": func(t *rapid.T) {
				if l.Len() != added-acked || l.Unread() != added-sent {
					t.Fatalf("%d items, %d unread", l.Len(), l.Unread())
				}
			},
		})
	})
}
