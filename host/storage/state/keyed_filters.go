// SPDX-License-Identifier: Apache-2.0

package state

import (
	"slices"

	"github.com/nervix-go/nervix/host/storage/keyed"
)

// maxTableFilters bounds stream.tableFilters. Beyond it, one filter is built from all entries again.
const maxTableFilters = 32

var _ keyed.FilteredLog = (*keyedLog)(nil)

// Filters implements keyed.FilteredLog.
func (l *keyedLog) Filters() (filters []keyed.Filter, _ error) {
	l.st.filtered.Store(true)
	err := l.read(func(v mergedView) (err error) {
		if segments, ok := v.(*segmentView); ok {
			filters, err = segments.version.filters()
		} else {
			filters, err = l.d.tableFilters(l.st)
		}
		return err
	})
	var size int64
	for _, f := range filters {
		size += f.Bytes()
	}
	l.d.setFilterBytes(l.st, size)
	return filters, err
}

// ExpectFilters implements keyed.FilteredLog.
func (l *keyedLog) ExpectFilters() { l.st.filtered.Store(true) }

func (d *keyedDB) setFilterBytes(st *stream, size int64) {
	d.filterBytes.Add(size - st.filterBytes.Swap(size))
}

func (v *version) filters() ([]keyed.Filter, error) {
	filters := make([]keyed.Filter, len(v.stack))
	for i, layer := range v.stack {
		f, err := layer.Filter()
		if err != nil {
			return nil, err
		}
		filters[i] = f
	}
	return filters, nil
}

// tableFilters returns the filters of a stream whose entries were in Pebble a moment ago.
func (d *keyedDB) tableFilters(st *stream) ([]keyed.Filter, error) {
	d.mu.Lock()
	filters := st.tableFilters
	d.mu.Unlock()
	if filters != nil {
		return filters, nil
	}
	defer d.lock()() // a concurrent merge would add keys that the filter lacks
	if st.version != nil {
		return st.version.filters()
	}
	eachKey := func(add func([]byte)) error {
		from, to := groupBound(st.slot, 0), groupBound(st.slot, keyed.Groups)
		return scanEntries(dbIn(&d.db), from, to, false, func(key, _ []byte) bool {
			add(key)
			return true
		})
	}
	var count int64
	if err := eachKey(func([]byte) { count++ }); err != nil {
		return nil, err
	}
	f, err := keyed.NewFilter(count, eachKey)
	if err != nil {
		return nil, err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	st.tableFilters = []keyed.Filter{f}
	return st.tableFilters, nil
}

// extendTableFilters adds the keys of a merge, of which there are count, to the stream's filters if
// it has any. The caller must hold exclusive.
func (d *keyedDB) extendTableFilters(st *stream, m *keyed.Merger, count int64) {
	d.mu.Lock()
	old := st.tableFilters
	d.mu.Unlock()
	var extended []keyed.Filter
	if old != nil && len(old) < maxTableFilters {
		f, _ := keyed.NewFilter(count, func(add func([]byte)) error {
			return m.Merge(func(key, _ []byte, _ bool) error {
				add(key)
				return nil
			})
		})
		extended = append(slices.Clip(old), f)
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	st.tableFilters = extended
}

// dropFilters frees the filters of a stream until a log asks for them again.
func (d *keyedDB) dropFilters(st *stream) {
	st.filtered.Store(false)
	d.setFilterBytes(st, 0)
	d.mu.Lock()
	defer d.mu.Unlock()
	st.tableFilters = nil
	if st.version != nil {
		for _, layer := range st.version.stack {
			layer.DropFilter()
		}
	}
}
