// SPDX-License-Identifier: Apache-2.0

package history

import "slices"

// A ring holds up to slotCount consecutive values of one series. It grows only as far as they are not zero,
// because each view has over a dozen series and most are idle. Its fields are exported for encoding/gob.
type ring struct {
	// Recent ends with the value of LastSlot.
	Recent   []float32
	LastSlot int64
	// Values is what earlier releases have stored instead of Recent, at the index slot % slotCount.
	Values *[slotCount]float32
}

func (r *ring) firstSlot() int64 { return r.LastSlot - int64(len(r.Recent)) + 1 }

// at returns the value of a slot, or 0. r may be nil.
func (r *ring) at(slot int64) float32 {
	if r == nil || slot < r.firstSlot() || slot > r.LastSlot {
		return 0
	}
	return r.Recent[slot-r.firstSlot()]
}

// set stores a value, and forgets those that are slotCount or more slots away from it.
func (r *ring) set(slot int64, value float32) {
	if len(r.Recent) == 0 || max(slot-r.LastSlot, r.LastSlot-slot) >= slotCount {
		r.Recent, r.LastSlot = make([]float32, 1), slot
	}
	if slot < r.firstSlot() {
		r.Recent = slices.Concat(make([]float32, r.firstSlot()-slot), r.Recent)
	}
	if slot > r.LastSlot {
		expired := max(slot-slotCount+1-r.firstSlot(), 0)
		r.Recent = append(slices.Delete(r.Recent, 0, int(expired)), make([]float32, slot-r.LastSlot)...)
		r.LastSlot = slot
	}
	r.Recent[slot-r.firstSlot()] = value
}

// migrate moves Values to Recent.
func (r *ring) migrate() {
	if r.Values == nil {
		return
	}
	values, last := r.Values, r.LastSlot
	r.Values = nil
	for slot := max(last-slotCount+1, 0); slot <= last; slot++ {
		if value := values[slot%slotCount]; value != 0 {
			r.set(slot, value)
		}
	}
}
