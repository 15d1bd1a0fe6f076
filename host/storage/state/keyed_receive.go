// SPDX-License-Identifier: Apache-2.0

package state

import "github.com/nervix-go/nervix/host/storage/keyed"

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

// discard removes the files of a stream that will not be used. What Pebble has ingested remains.
func (o *snapshotOutput) discard() {
	if o.segment != nil {
		o.segment.release()
	}
	// A replace that fails the store publishes the stream regardless, so others may see it.
	if !o.d.hooks.frozen() {
		o.d.releaseVersion(o.st.version)
	}
}
