// SPDX-License-Identifier: Apache-2.0

package bucket

import (
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/nervix-go/nervix/plugins/sdk"
)

// history holds the objects below the floor that have been read. The set is in memory only. Its digest
// is stored with the floor, so that the first listing after a restart can be checked against it.
type history struct {
	read []uint64 // fingerprints, in ascending order
	// restored means that only stored is known, until a listing has been adopted.
	restored bool
	stored   digest
}

// digest summarizes a set of fingerprints. The sum wraps around.
type digest struct{ count, sum uint64 }

func digestOf(fingerprints []uint64) digest {
	d := digest{count: uint64(len(fingerprints))}
	for _, f := range fingerprints {
		d.sum += f
	}
	return d
}

func (id objectID) fingerprint() uint64 { return binary.LittleEndian.Uint64(id[:]) }

// has reports whether an object below the floor counts as read.
func (h *history) has(id objectID) bool {
	_, found := slices.BinarySearch(h.read, id.fingerprint())
	return found || h.restored
}

func (h *history) add(parts []*Part) {
	for _, p := range parts {
		h.read = append(h.read, p.id.fingerprint())
	}
	slices.Sort(h.read)
}

// adoptHistory replaces the history with what a listing has left of it. After a restart, it reports
// the objects that may have appeared below the floor in the meantime.
func (t *Tracker) adoptHistory(b *sdk.Batch, listed []uint64) {
	h := &t.history
	restored := h.restored
	if h.read, h.restored = listed, false; !restored {
		return
	}
	now := digestOf(listed)
	i, single := slices.BinarySearch(listed, now.sum-h.stored.sum)
	switch {
	case now == h.stored:
	case now.count == h.stored.count+1 && single:
		// The difference of the sums identifies the object, and the next listing yields it.
		h.read, t.listed = slices.Delete(listed, i, i+1), false
	case now.count > h.stored.count:
		b.Unread(t.bucket.name+"/"+t.prefix, fmt.Sprintf("at least %d objects were skipped: they arrived while the source "+
			"was stopped, and are dated before the last %d that it read; upload them again",
			now.count-h.stored.count, t.remembered))
		b.Gap(fmt.Sprintf("at least %d objects with old dates arrived while the source was stopped", now.count-h.stored.count), 0)
		if !t.follow {
			b.Incomplete()
		}
	case now.count == h.stored.count:
		b.Gap("objects with old dates have replaced others while the source was stopped, and are skipped; "+
			"upload them again", 0)
		if !t.follow {
			b.Incomplete()
		}
	default:
		t.log.Warn("old objects were removed while the source was stopped; any that arrived with as old a date are skipped",
			"bucket", t.bucket.name, "prefix", t.prefix, "before", h.stored.count, "now", now.count)
	}
}
