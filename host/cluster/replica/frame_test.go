// SPDX-License-Identifier: Apache-2.0

package replica

import (
	"bytes"
	"testing"

	"github.com/nervix-go/nervix/host/operator"
	"github.com/nervix-go/nervix/host/state"
)

// Held is the bytes of values in the backlog.
func (t *Primary) Held() (bytes int) {
	t.change(func() {
		for _, w := range t.mu.backlog.writes {
			bytes += len(w.record.Value)
		}
	})
	return bytes
}

// Charge takes room in the backlog, as writes of that size would.
func (t *Primary) Charge(bytes int) { t.change(func() { t.mu.backlog.bytes += bytes }) }

func someRecord() state.Record {
	return state.NewRecord(operator.StateKey{Domain: "shop", Processor: "p"}, 2, operator.Checkpoint{State: []byte("state"), Revision: 3})
}

func encoded(f frame) []byte {
	var b bytes.Buffer
	_ = f.writeTo(newWriter(&b))
	return b.Bytes()
}

// What is read is written the same, so no truncated frame is read.
func FuzzFrame(f *testing.F) {
	// req: H-019 half: a truncated frame
	whole := encoded(frame{kind: kindPut, records: []state.Record{someRecord(), {}}})
	for n := range len(whole) + 1 {
		f.Add(whole[:n])
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		if read, err := readFrame(bytes.NewReader(b)); err == nil && !bytes.HasPrefix(b, encoded(read)) {
			t.Errorf("read as %+v", read)
		}
	})
}

// The holdings have no store, so a write would panic.
func TestFramesThatWriteNothing(t *testing.T) {
	// req: H-019 half: a damaged record
	// req: H-038 half: records of another domain or of a borrower
	damaged := someRecord()
	damaged.Value = []byte("stale")
	put := func(records ...state.Record) frame { return frame{kind: kindPut, records: records} }
	for name, wait := range map[string]answer{
		"damaged":           (&holding{domain: "shop"}).begin(put(someRecord(), damaged), true),
		"of another domain": (&holding{domain: "farm"}).begin(put(someRecord()), true),
		"of a borrower":     (&holding{domain: "shop"}).begin(put(someRecord()), false),
	} {
		if _, err := wait(); err == nil {
			t.Errorf("a record %s is confirmed", name)
		}
	}
}
