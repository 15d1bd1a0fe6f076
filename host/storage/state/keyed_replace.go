// SPDX-License-Identifier: Apache-2.0

package state

import (
	"slices"

	"github.com/cockroachdb/pebble/v2"

	"github.com/nervix-go/nervix/host/storage/keyed"
)

// replacement deletes the stream of an ID, if there is one, and makes next take its place unless that
// is nil. The entries of next are durable already, so only the catalog changes.
type replacement struct {
	id   keyed.ID
	next *stream
	old  *stream // set by the commit worker
}

// replace commits a request with replacements, which must have distinct IDs, and returns its outcome.
// The request overtakes all that are queued. The caller must be a user of the database.
func (d *keyedDB) replace(r *commitRequest) error {
	defer d.lock()()
	return d.await(r)
}

// retireLocked fences the streams that admitted replacements delete. They stay in the map until the
// commit is durable, so that nobody creates others meanwhile.
func (d *keyedDB) retireLocked(replacements []replacement) {
	for i := range replacements {
		r := &replacements[i]
		r.old = d.mu.streams[r.id]
		if r.old != nil {
			r.old.fenceLocked()
		}
	}
}

func (st *stream) fenceLocked() {
	st.gone = true
	st.writer.Add(1)
	st.timer.Stop()
}

// deletesData reports whether the old stream is in the database. Only the commit worker calls it.
func (r replacement) deletesData() bool { return r.old != nil && r.old.durable.Revision > 0 }

// anyStored reports whether replacements change the database, which may not exist otherwise.
func anyStored(replacements []replacement) bool {
	return slices.ContainsFunc(replacements, func(r replacement) bool { return r.next != nil || r.deletesData() })
}

func addReplacements(b *pebble.Batch, replacements []replacement) error {
	for _, r := range replacements {
		for part := keyedCatalog; r.deletesData() && part <= keyedMerged; part++ {
			if err := b.DeleteRange(slotKey(part, r.old.slot), slotKey(part, r.old.slot+1), nil); err != nil {
				return err
			}
		}
		if r.next == nil {
			continue
		}
		if err := addCatalogEntry(b, r.next); err != nil {
			return err
		}
	}
	return nil
}

// switchStreamsLocked applies durable replacements to the map of streams. It returns the references of
// the deleted streams, which the caller must release.
func (d *keyedDB) switchStreamsLocked(replacements []replacement) (files []*deltaFile, versions []*version) {
	for _, r := range replacements {
		if r.old != nil {
			delete(d.mu.streams, r.id)
		}
		if r.next != nil {
			if opened := d.mu.streams[r.id]; opened != nil { // during the commit, so it has stored nothing
				opened.fenceLocked()
			}
			d.mu.streams[r.id] = r.next
		}
		if r.deletesData() {
			files = append(files, r.old.takeFilesLocked(r.old.durable.Revision)...)
			versions = append(versions, r.old.version)
			r.old.version = nil
			d.mu.shrink[r.old.slot] = true
			d.startLocked(&d.mu.compacting, d.runCompactions)
		}
	}
	return files, versions
}
