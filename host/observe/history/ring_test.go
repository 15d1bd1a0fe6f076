// SPDX-License-Identifier: Apache-2.0

package history

import (
	"bytes"
	"encoding/binary"
	"encoding/gob"
	"hash/crc32"
	"maps"
	"math/rand/v2"
	"testing"
	"time"
)

func TestRingHasTheValuesOfTheLastHour(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	var r ring
	want, slot := map[int64]float32{}, 100*slotCount
	for i := range 500 {
		slot += random.Int64N([]int64{5, 100, 2 * slotCount}[i%3]) - 2
		r.set(slot, float32(i+1))
		want[slot] = float32(i + 1)
		maps.DeleteFunc(want, func(old int64, _ float32) bool { return old <= slot-slotCount })
		for s := slot - 2*slotCount; s < slot+10; s++ {
			if got := r.at(s); got != want[s] {
				t.Fatalf("after step %d, slot %d has %v, want %v", i, s, got, want[s])
			}
		}
	}
}

func TestReleasedRingsAreRead(t *testing.T) {
	type releasedRing struct {
		Values   [slotCount]float32
		LastSlot int64
	}
	const last = 10*slotCount + 1
	old, key := &releasedRing{LastSlot: last}, seriesKey{Subject{Domain: "d"}, RowsIn}
	old.Values[1], old.Values[slotCount-1] = 7, 5
	var file bytes.Buffer
	stored := struct{ Rings map[seriesKey]*releasedRing }{map[seriesKey]*releasedRing{key: old}}
	if err := gob.NewEncoder(&file).Encode(stored); err != nil {
		t.Fatal(err)
	}

	r := decodeStore(binary.LittleEndian.AppendUint32(file.Bytes(), crc32.ChecksumIEEE(file.Bytes()))).Rings[key]
	if r.at(last) != 7 || r.at(last-2) != 5 || len(r.Recent) != 3 {
		t.Errorf("the ring is %+v", r)
	}
}

func TestSlotThatIsRecordedAgainLosesItsOldValues(t *testing.T) {
	s, now, key := newStore(), time.Unix(1e9, 0), seriesKey{Subject{Domain: "d"}, RowsIn}
	s.record(now, map[seriesKey]float64{key: 7})
	s.record(now, nil)
	if got := s.Rings[key].at(slotOf(now)); got != 0 {
		t.Errorf("the slot has %v, want 0", got)
	}
}
