// SPDX-License-Identifier: Apache-2.0

package state

import "github.com/nervix-go/nervix/host/storage/keyed"

// snapshotOutput writes the ascending entries of a snapshot to a stream that is not in the catalog
// yet. It buffers them until it knows whether they are enough for a segment.
type snapshotOutput struct {
	d  *keyedDB
	st *stream
	// At most one of these is set.
	buffered []byte // in the form of a delta
	table    *tableWriter
	segment  *segmentOutput
}

func (o *snapshotOutput) add(key, value []byte) error {
	switch {
	case o.segment != nil:
		return o.segment.Add(key, value, false)
	case o.table != nil:
		o.table.add(key, value, false)
		if o.table.bytes >= maxMergeBytes {
			return o.table.ingest()
		}
	default:
		o.buffered = keyed.AppendEntry(o.buffered, key, value)
		if int64(len(o.buffered)) >= o.d.options.minSegmentBytes() {
			return o.startWriting(o.d.segmentsAllowed.Load())
		}
	}
	return nil
}

// startWriting moves the buffered entries to a new segment or table.
func (o *snapshotOutput) startWriting(useSegment bool) (err error) {
	if useSegment {
		o.segment = o.d.createSegment(nil)
	} else {
		o.table = &tableWriter{d: o.d, slot: o.st.slot}
		o.table.setStamp(o.st.merged)
	}
	_ = keyed.ReadDelta(o.buffered, func(key, value []byte, _ bool) { // it fails only if there are none
		if err == nil {
			err = o.add(key, value)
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
	if o.table == nil {
		if err := o.startWriting(false); err != nil {
			return err
		}
	}
	return o.table.ingest()
}

// discard removes the files of a stream that will not be used. What Pebble has ingested remains.
func (o *snapshotOutput) discard() {
	if o.segment != nil {
		o.segment.release()
	}
	if o.table != nil {
		o.table.discard()
	}
	// A replace that fails the store publishes the stream regardless, so others may see it.
	if !o.d.hooks.frozen() {
		o.d.releaseVersion(o.st.version)
	}
}
