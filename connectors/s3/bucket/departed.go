// SPDX-License-Identifier: Apache-2.0

package bucket

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"maps"
	"slices"
	"time"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/plugins/sdk"
)

const (
	// departedPrefix begins the identity of a departure. Release 0.6 discards such a partition.
	departedPrefix = "departed:"
	// keepDeparted is how long a departure is kept.
	keepDeparted = 30 * 24 * time.Hour
)

// departure records that an object was read to its end and is no longer listed, so that its rows are not
// delivered again if it returns. That happens when a versioned bucket undoes a delete, for example, or when
// an edit of the prefix is undone. A later upload is a new object, even if it has the same key and content.
//
// The host stores it in the identity of a partition without a name, which replaces the object's own. An
// object that returns gets a new partition, and is finished without a download. The departure is retired
// by the first listing after that position is acknowledged.
type departure struct {
	departureRecord
	number uint32
}

// departureRecord is the stored form of a departure.
type departureRecord struct {
	Object objectID
	Since  int64 // in Unix nanoseconds
}

func parseDeparture(p sdk.Partition) (d departure, ok bool) {
	record, ok := bytes.CutPrefix(p.Identity, []byte(departedPrefix))
	if !ok {
		return d, false
	}
	_, err := binary.Decode(record, binary.LittleEndian, &d.departureRecord)
	d.number = p.Number
	return d, err == nil
}

// WrittenSince reports whether an object or file may have been written after a moment. Both times are in Unix
// nanoseconds. Many services round modification times down to seconds.
func WrittenSince(modified, moment int64) bool {
	if modified%int64(time.Second) == 0 {
		modified += int64(time.Second)
	}
	return modified > moment
}

// removeUnrelatedDeparture retires the departure with the identity of p, unless p is the object that left.
// Without ETags, all objects with one key have the same identity.
func (t *Tracker) removeUnrelatedDeparture(b *sdk.Batch, p *Part) {
	if d, ok := t.departed[p.id]; ok && (p.ETag == "" || WrittenSince(p.Modified, d.Since)) {
		t.removeDeparture(b, p.id)
	}
}

// HasReturned reports whether p was read to its end before it left the listing. The source must then
// finish it without rows.
func (t *Tracker) HasReturned(p *Part) bool {
	_, ok := t.departed[p.id]
	return ok
}

// addDeparture must precede the retirement of p. The host counts evicted departures toward sdk.MaxPartitions
// until the end of the batch, so the excess is bounded too.
func (t *Tracker) addDeparture(b *sdk.Batch, p *Part) {
	if t.HasReturned(p) || len(t.departed) >= 2*t.remembered {
		return
	}
	t.lastNumber++
	d := departure{departureRecord{p.id, osclock.UTC().NS()}, t.lastNumber}
	t.departed[p.id] = d
	identity, _ := binary.Append([]byte(departedPrefix), binary.LittleEndian, d.departureRecord) // its size is fixed
	b.Announce(d.number, "", identity)
}

// removeDeparture retires the departure of an object, if it has one.
func (t *Tracker) removeDeparture(b *sdk.Batch, id objectID) {
	if d, ok := t.departed[id]; ok {
		delete(t.departed, id)
		b.Retire(d.number)
	}
}

// evictDepartures retires the expired departures, and the oldest ones beyond t.remembered.
func (t *Tracker) evictDepartures(b *sdk.Batch) {
	expiry := osclock.UTC().NS() - int64(keepDeparted)
	for id, d := range t.departed {
		if d.Since < expiry {
			t.removeDeparture(b, id)
		}
	}
	excess := len(t.departed) - t.remembered
	if excess <= 0 {
		return
	}
	oldestFirst := func(a, b departure) int { return cmp.Compare(a.number, b.number) }
	for _, d := range slices.SortedFunc(maps.Values(t.departed), oldestFirst)[:excess] {
		t.removeDeparture(b, d.Object)
	}
}
