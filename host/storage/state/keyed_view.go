// SPDX-License-Identifier: Apache-2.0

package state

import (
	"bytes"
	"errors"
	"sync"

	"github.com/cockroachdb/pebble/v2"

	"github.com/nervix-go/nervix/host/storage/keyed"
	"github.com/nervix-go/nervix/host/storage/segment"
)

// mergedView reads the merged entries that a stream had at one instant. Its methods correspond to
// those of keyed.Log and keyed.RangeScanner. It must be closed once.
type mergedView interface {
	get(dst, key []byte) (value []byte, found bool, err error)
	scan(from, to []byte, descending bool, yield func(key, value []byte) bool) error
	scanRanges(ranges []keyed.Range, yield func(i int, key, value []byte) bool) error
	close()
}

// viewLocked returns a view that reflects at least the deltas up to st.merged, and exactly those if
// the caller holds exclusive. The database must exist.
func (d *keyedDB) viewLocked(st *stream) mergedView {
	if st.version == nil {
		return tableView{dbIn(&d.db).NewSnapshot(), st.slot}
	}
	st.version.refs++
	v, ok := st.idleViews.Get().(*segmentView)
	if !ok {
		v = &segmentView{d: d, idle: &st.idleViews}
	}
	v.version = st.version
	return v
}

// segmentView is the view of a stream that has segments. It is reused for the blocks in its reader.
type segmentView struct {
	d       *keyedDB
	idle    *sync.Pool
	version *version
	reader  segment.Reader
}

func (v *segmentView) get(dst, key []byte) ([]byte, bool, error) {
	value, found, err := v.reader.Get(v.version.stack, key)
	return append(dst, value...), found, err
}

func (v *segmentView) scan(from, to []byte, descending bool, yield func(key, value []byte) bool) error {
	return v.reader.Scan(v.version.stack, from, to, descending, yield)
}

func (v *segmentView) scanRanges(ranges []keyed.Range, yield func(i int, key, value []byte) bool) error {
	for i, r := range ranges {
		if key, single := bytes.CutSuffix(r.To, []byte{0}); single && bytes.Equal(key, r.From) {
			value, found, err := v.reader.Get(v.version.stack, key) // unlike a scan, it uses the filters
			if err != nil {
				return err
			}
			if found {
				yield(i, key, value)
			}
			continue
		}
		err := v.scan(r.From, r.To, false, func(key, value []byte) bool { return yield(i, key, value) })
		if err != nil {
			return err
		}
	}
	return nil
}

func (v *segmentView) close() {
	v.d.releaseVersion(v.version)
	v.idle.Put(v)
}

// tableView is the view of a stream whose entries are in Pebble's tables.
type tableView struct {
	snapshot *pebble.Snapshot
	slot     uint32
}

func (v tableView) get(dst, key []byte) ([]byte, bool, error) {
	value, closer, err := v.snapshot.Get(appendEntryKey(nil, v.slot, key))
	if errors.Is(err, pebble.ErrNotFound) {
		return dst, false, nil
	}
	if err != nil {
		return dst, false, err
	}
	dst = append(dst, value...)
	return dst, true, closer.Close()
}

func (v tableView) scan(from, to []byte, descending bool, yield func(key, value []byte) bool) error {
	end := groupBound(v.slot, keyed.Groups)
	if to != nil {
		end = appendEntryKey(nil, v.slot, to)
	}
	return scanEntries(v.snapshot, appendEntryKey(nil, v.slot, from), end, descending, yield)
}

// scanRanges uses one iterator, which opens each table once and reuses the blocks that neighboring
// ranges share. The limits keep it from stepping over the deletions beyond a range.
func (v tableView) scanRanges(ranges []keyed.Range, yield func(i int, key, value []byte) bool) error {
	it, err := v.snapshot.NewIter(&pebble.IterOptions{
		LowerBound: groupBound(v.slot, 0), UpperBound: groupBound(v.slot, keyed.Groups),
	})
	if err != nil {
		return err
	}
	var start, end []byte
	for i := 0; i < len(ranges) && err == nil; i++ {
		start = appendEntryKey(start[:0], v.slot, ranges[i].From)
		end = appendEntryKey(end[:0], v.slot, ranges[i].To)
		if ranges[i].To == nil {
			end = groupBound(v.slot, keyed.Groups)
		}
		at := it.SeekGEWithLimit(start, end)
		for ; at == pebble.IterValid && bytes.Compare(it.Key(), end) < 0; at = it.NextWithLimit(end) {
			value, err := it.ValueAndErr()
			if err != nil || !yield(i, it.Key()[slotKeyBytes+1:], value) {
				break
			}
		}
		err = it.Error() // the next seek would clear it
	}
	return errors.Join(err, it.Close())
}

func (v tableView) close() { _ = v.snapshot.Close() }

// scanEntries visits the merged entries between two stored keys, without the prefix of their slot.
func scanEntries(r pebble.Reader, from, to []byte, descending bool, yield func(key, value []byte) bool) error {
	it, err := r.NewIter(&pebble.IterOptions{LowerBound: from, UpperBound: to})
	if err != nil {
		return err
	}
	first, next := it.First, it.Next
	if descending {
		first, next = it.Last, it.Prev
	}
	for ok := first(); ok; ok = next() {
		var value []byte
		if value, err = it.ValueAndErr(); err != nil || !yield(it.Key()[slotKeyBytes+1:], value) {
			break
		}
	}
	return errors.Join(err, it.Close())
}
