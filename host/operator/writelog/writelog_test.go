// SPDX-License-Identifier: Apache-2.0

package writelog

import (
	"hash/maphash"
	"reflect"
	"testing"
	"time"

	"github.com/nervix-go/nervix/host/flow/epoch"
	"github.com/nervix-go/nervix/host/kernel/vtime"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/operator/stateful"
)

func FuzzDecodeChange(f *testing.F) {
	f.Add(Change{Op: Put, Read: 300, Key: []byte("key"), Row: []byte("row")}.Append(nil))
	f.Add([]byte{byte(PutNew), 1, 0xff, 0xff, 0xff, 0xff, 0x0f})
	f.Fuzz(func(t *testing.T, data []byte) {
		for _, c := range Changes(data) {
			encoded := c.Append(nil)
			again, size := DecodeChange(encoded)
			if size != len(encoded) || !reflect.DeepEqual(c, again) {
				t.Errorf("%+v comes back as %+v", c, again)
			}
		}
	})
}

// TestForgottenKeysStillConflict checks that forgetting can add conflicts, but hides none.
func TestForgottenKeysStillConflict(t *testing.T) {
	written := &table{seed: maphash.MakeSeed()}
	m := &machine{tables: map[string]*table{"t": written}}
	check := func(key string, read, want epoch.Number, wantForgotten bool) {
		t.Helper()
		c := Change{Op: Put, Read: read, Key: []byte(key), Row: []byte{0}}
		got, forgotten := m.conflict(written, TableWrites{Changes: c.Append(nil)})
		if got != want || forgotten != wantForgotten {
			t.Errorf("key %s, read at %d: conflict with epoch %d, want %d; forgotten=%t", key, read, got, want, forgotten)
		}
	}
	for i, key := range []string{"old", "new"} {
		written.Written = epoch.Number(5 + i)
		m.recent.add(maphash.String(written.seed, key), written.Written)
		check("other", 4, 0, false)
		m.Finish(&stateful.Step{Now: vtime.LogicalFromNS(int64(i+1) * int64(recentAge))})
		check("old", 4, 5, i == 1)
		check("old", 5, 0, false)
	}
	check("other", 4, 5, true)
	check("new", 5, 6, false)
}

func TestReservation(t *testing.T) {
	on := func(table string, retry uint64) *Transaction {
		return &Transaction{Tables: []TableWrites{{Table: model.LoggedTable{ID: table}}}, Retry: retry, Reserve: time.Hour}
	}
	var r reservation
	var now vtime.Mono
	for i, step := range []struct {
		after             time.Duration
		tx                *Transaction
		blocked, acquires bool
	}{
		{0, on("t", 0), false, false},
		{0, on("t", 1), false, true},
		{time.Second, on("t", 0), true, false},
		{0, on("u", 2), false, false},
		{0, on("t", 1), false, false}, // the others get a turn before it can reserve again
		{minReservationGap, on("t", 2), false, true},
		{MaxReservation - 1, on("t", 1), true, false},
		{1, on("t", 0), false, false},
	} {
		now = now.Add(step.after)
		r.release(step.tx, now)
		blocked := r.blocks(step.tx)
		acquires := !blocked && r.acquire(step.tx, now)
		if blocked != step.blocked || acquires != step.acquires {
			t.Errorf("step %d: blocked=%t acquires=%t", i, blocked, acquires)
		}
	}
}

func TestKeyRangesHideNoConflict(t *testing.T) {
	written := new(table)
	for n := byte(1); n <= maxKeyRanges+1; n++ {
		written.Written = epoch.Number(n)
		for _, last := range []byte{5, 3, 7} {
			written.extendRange(uint64(n), []byte{n, last})
		}
	}
	// The first range has been dropped, so its epoch counts for all keys.
	for key, want := range map[[2]byte]epoch.Number{{1, 5}: 1, {9, 2}: 1, {9, 3}: 9, {9, 7}: 9, {9, 8}: 1} {
		if got := written.forgottenAt(key[:]); got != want {
			t.Errorf("key %v: epoch %d, want %d", key, got, want)
		}
	}

	// Where ranges overlap, the last epoch of the last transaction counts.
	for range 2 {
		written.Written++
		written.extendRange(maxKeyRanges+2, []byte{9, 5})
		if got := written.forgottenAt([]byte{9, 5}); got != written.Written {
			t.Errorf("a key in two ranges: epoch %d, want %d", got, written.Written)
		}
	}
}
