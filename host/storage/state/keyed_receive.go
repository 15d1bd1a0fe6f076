// SPDX-License-Identifier: Apache-2.0

package state

import (
	"cmp"

	"github.com/cockroachdb/pebble/v2"

	"github.com/nervix-go/nervix/host/storage/keyed"
)

// snapshotOutput writes the ascending entries of a snapshot to a stream that is not in the catalog
// yet. It buffers them until it knows whether they are enough for a segment. The file is verified
// before it is installed, so a copy never counts as complete with blocks that cannot be read.
type snapshotOutput struct {
	d  *keyedDB
	st *stream
	// At most one of these is set.
	buffered []byte // in the form of a delta
	segment  *segmentOutput
}

// createSnapshot begins the state of id as of the delta at, in a new slot. The caller must be a user of the
// database, and must discard the result unless it replaces the stream of id.
func (d *keyedDB) createSnapshot(id keyed.ID, at Stamp) (*snapshotOutput, error) {
	if err := cmp.Or(d.checkSpace(0), d.create()); err != nil {
		return nil, err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.mu.lastSlot++
	return &snapshotOutput{d: d, st: &stream{id: id, slot: d.mu.lastSlot, kept: at, merged: at, durable: at}}, nil
}

func (o *snapshotOutput) add(key, value []byte) error {
	if o.segment != nil {
		return o.segment.Add(key, value, false)
	}
	o.buffered = keyed.AppendEntry(o.buffered, key, value)
	if int64(len(o.buffered)) < o.d.minSegmentBytes {
		return nil
	}
	o.segment = o.d.createSegment(nil)
	o.segment.readBack = true
	var err error
	_ = keyed.ReadDelta(o.buffered, func(key, value []byte, _ bool) {
		if err == nil {
			err = o.segment.Add(key, value, false)
		}
	})
	o.buffered = nil
	return err
}

// finish makes the entries durable.
func (o *snapshotOutput) finish() error {
	if out := o.segment; out != nil {
		o.segment = nil
		defer out.release()
		return out.push(o.st, o.st.merged, nil, 0)
	}
	table := tableWriter{d: o.d, slot: o.st.slot, readBack: true}
	table.setStamp(o.st.merged)
	_ = keyed.ReadDelta(o.buffered, table.add) // it fails only if there are no entries
	o.buffered = nil
	return table.ingest()
}

// discard deletes a stream that will not be used.
func (o *snapshotOutput) discard() {
	d, slot := o.d, o.st.slot
	if o.segment != nil {
		o.segment.release()
	}
	d.releaseVersion(o.st.version)
	if d.enter() != nil { // the next Open deletes the entries
		return
	}
	defer d.users.Done()
	_ = writeKeyed(d, "commit", func(db *pebble.DB) error {
		return db.DeleteRange(slotKey(keyedMerged, slot), slotKey(keyedMerged, slot+1), pebble.NoSync)
	})
	d.mu.Lock()
	defer d.mu.Unlock()
	d.mu.shrink[slot] = true
	d.startLocked(&d.mu.compacting, d.runCompactions)
}
