// SPDX-License-Identifier: Apache-2.0

package stateful

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"maps"
	"math/rand/v2"
	"slices"

	"github.com/nervix-go/nervix/host/flow/origin"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/storage/keyed"
)

const (
	// mergedGroup receives the records that Rescale gives to every subtask, and heldGroup+i the row count
	// of subtask i if that is removed. No unit keeps its own records in these groups, and a restore merges
	// those of all groups.
	mergedGroup = 255
	heldGroup   = 128
	// rescaleDeltaBytes is the size at which Rescale stores what it has collected.
	rescaleDeltaBytes = 8 << 20
)

// ParallelismKey returns the key of the entry, in the log of subtask 0, whose only byte is the
// parallelism that Rescale has completed. The byte is 0 while Rescale is at work. Every other log gets the
// entry before anything is moved, so state that only subtask 0 has stored was never divided.
func ParallelismKey() []byte {
	return keyed.EntryKey(keyed.Shared(0), tableMeta, []byte("parallelism"))
}

// Rescale moves each key group to the log of the subtask that holds it at the given parallelism.
// logs[i] belongs to subtask i. There must be a freshly opened one for every subtask that exists or has
// stored entries, and no subtask may run before Rescale has succeeded.
//
// Results that are not acknowledged keep their origins, so that operators downstream recognize those that
// they have applied. Each subtask therefore leaves its stream to them and begins a new one.
//
// It copies every entry before it deletes any, and a copy equals its original. So after a crash it can
// simply be called again, also with another parallelism.
func Rescale(ctx context.Context, logs []keyed.Log, parallelism int) error {
	r := &rescaler{ctx: ctx, logs: logs, parallelism: parallelism, deltas: make([][]byte, len(logs))}
	for _, step := range []func() error{
		r.begin,
		r.tagResults,
		r.shareRecords,
		func() error { return r.eachMisplaced(r.copy) },
		func() error { return r.eachMisplaced(r.delete) },
		func() error { return r.put(0, ParallelismKey(), []byte{byte(parallelism)}) },
	} {
		if err := step(); err != nil {
			return err
		}
		if err := r.flush(); err != nil {
			return err
		}
	}
	return nil
}

// rescaler is one call of Rescale. A scan sees only the deltas that the store has merged, so a step must
// work whether or not it sees what the earlier steps have written.
type rescaler struct {
	ctx         context.Context
	logs        []keyed.Log
	parallelism int
	deltas      [][]byte // by subtask; not stored yet
	bytes       int
	// streams has the outbox stream that each subtask had before the rescale.
	streams []origin.Stream
}

func (r *rescaler) begin() (err error) {
	for i := range r.parallelism {
		err = cmp.Or(err, r.put(i, ParallelismKey(), []byte{0}))
	}
	return err
}

func (r *rescaler) put(subtask int, key, value []byte) error {
	r.deltas[subtask] = keyed.AppendEntry(r.deltas[subtask], key, value)
	return r.added(len(key) + len(value))
}

func (r *rescaler) added(n int) error {
	if r.bytes += n; r.bytes < rescaleDeltaBytes {
		return nil
	}
	return r.flush()
}

// flush returns when all collected changes are durable.
func (r *rescaler) flush() (err error) {
	done, pending := make(chan error, len(r.deltas)), 0
	for i, delta := range r.deltas {
		if delta != nil {
			r.logs[i].Append(delta, func(err error) { done <- err })
			r.deltas[i], pending = nil, pending+1
		}
	}
	for r.bytes = 0; pending > 0 && err == nil; pending-- {
		select {
		case err = <-done:
		case <-r.ctx.Done():
			err = context.Cause(r.ctx)
		}
	}
	return err
}

// scan calls f for the entries of a log in a range, until f fails.
func (r *rescaler) scan(subtask int, from, to []byte, f func(key, value []byte) error) (err error) {
	failed := r.logs[subtask].Scan(from, to, false, func(key, value []byte) bool {
		err = f(key, value)
		return err == nil
	})
	return cmp.Or(err, failed)
}

// scanShared calls f for the entries of a log in the driver's tables from first to last.
func (r *rescaler) scanShared(subtask int, first, last keyed.Table, f func(key, value []byte) error) (err error) {
	ranges := make([]keyed.Range, keyed.Groups)
	for g := range ranges {
		shared := keyed.Shared(uint8(g))
		ranges[g] = keyed.Range{From: keyed.EntryKey(shared, first, nil), To: keyed.EntryKey(shared, last+1, nil)}
	}
	failed := keyed.ScanRanges(r.logs[subtask], ranges, func(_ int, key, value []byte) bool {
		if err == nil {
			err = f(key, value)
		}
		return err == nil
	})
	return cmp.Or(err, failed)
}

// tagResults stores each unacknowledged result under a key that names its stream. The streams are replaced
// only when this step is durable, so a log that still has an untagged result also has its stream.
func (r *rescaler) tagResults() error {
	for i := range r.logs {
		var stream origin.Stream
		err := r.scanShared(i, tableMeta, tableMeta, func(key, value []byte) error {
			_, _, subkey, err := keyed.SplitEntryKey(key)
			if err == nil && len(subkey) == 0 {
				var m meta
				m, err = decodeMeta(value)
				stream = m.stream
			}
			return err
		})
		if err != nil {
			return err
		}
		r.streams = append(r.streams, stream)
		err = r.scanShared(i, tableOutbox, tableOutbox, func(key, value []byte) error {
			if !isUntaggedResult(key) {
				return nil
			}
			if stream == 0 {
				return ErrMalformed
			}
			// Both changes are in one delta, so a later scan sees exactly one of the two keys.
			r.deltas[i] = keyed.AppendDeletion(r.deltas[i], key)
			return r.put(i, r.taggedKey(i, key), value)
		})
		if err != nil {
			return err
		}
	}
	return nil
}

func isUntaggedResult(key []byte) bool {
	_, table, subkey, err := keyed.SplitEntryKey(key)
	return err == nil && table == tableOutbox && len(subkey) == 8
}

// taggedKey returns the key that a scanned entry of a subtask has after tagResults.
func (r *rescaler) taggedKey(subtask int, key []byte) []byte {
	if !isUntaggedResult(key) {
		return key
	}
	first := binary.BigEndian.Uint64(key[len(key)-8:])
	return keyed.EntryKey(keyed.Shared(key[0]), tableOutbox, outboxKey(first, r.streams[subtask]))
}

// describesSubtask reports whether an entry belongs to its subtask as a whole, whatever its key group.
func describesSubtask(key []byte) (bool, error) {
	_, table, _, err := keyed.SplitEntryKey(key)
	return table == tableMeta || table == tableApplied || bytes.Equal(key, keyed.FingerprintKey()), err
}

// eachMisplaced calls f for the entries that their log must not keep. A removed subtask keeps none.
// Entries that were copied into a log are in its own groups, so they are never visited.
func (r *rescaler) eachMisplaced(f func(from int, key, value []byte) error) error {
	for i := range r.logs {
		if i >= r.parallelism {
			if err := r.scan(i, nil, nil, func(key, value []byte) error { return f(i, key, value) }); err != nil {
				return err
			}
			continue
		}
		visit := func(key, value []byte) error {
			if stays, err := describesSubtask(key); stays || err != nil {
				return err
			}
			return f(i, key, value)
		}
		first, last := ident.NewSubtask(i, r.parallelism).Groups()
		var err error
		if first > 0 {
			err = r.scan(i, nil, []byte{first}, visit)
		}
		if err == nil && last < keyed.Groups-1 {
			err = r.scan(i, []byte{last + 1}, nil, visit)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (r *rescaler) copy(from int, key, value []byte) error {
	if shared, err := describesSubtask(key); shared || err != nil {
		return err
	}
	// Entries that two subtasks have set aside can have the same number.
	if _, table, subkey, _ := keyed.SplitEntryKey(key); table == tableOutbox && len(subkey) > 8 && subkey[8] == asideTag {
		key = append(slices.Clip(key), byte(from))
	}
	return r.put(int(ident.SubtaskOf(key[0], r.parallelism).Index), r.taggedKey(from, key), value)
}

func (r *rescaler) delete(from int, key, _ []byte) error {
	r.deltas[from] = keyed.AppendDeletion(r.deltas[from], r.taggedKey(from, key))
	return r.added(len(key))
}

// records is the union of the driver's records in all logs.
type records struct {
	metas   []map[uint8]meta // by subtask and key group
	inputs  inputList
	applied map[string]*origin.Set // by the prefix of an input
}

func (all *records) add(subtask int, key, value []byte) error {
	_, table, subkey, err := keyed.SplitEntryKey(key)
	switch {
	case err != nil:
	case table == tableApplied && len(subkey) < origin.KeyBytes:
		err = ErrMalformed
	case table == tableApplied:
		end := len(subkey) - origin.KeyBytes
		prefix := string(subkey[:end])
		all.applied[prefix] = cmp.Or(all.applied[prefix], new(origin.Set))
		err = all.applied[prefix].Load(subkey[end:], value)
	case len(subkey) == 0:
		all.metas[subtask][key[0]], err = decodeMeta(value)
	case string(subkey) == inputsKey:
		var list inputList
		if list, err = decodeInputs(value); list.version > all.inputs.version {
			all.inputs = list
		}
	}
	return err
}

// shareRecords copies to every subtask what a restore loads into every unit: all applied origins, since a
// redelivered row now goes to another subtask, and the greatest watermark.
func (r *rescaler) shareRecords() (err error) {
	all := records{applied: make(map[string]*origin.Set)}
	var metas []meta
	for i := 0; i < len(r.logs) && err == nil; i++ {
		all.metas = append(all.metas, make(map[uint8]meta))
		err = r.scanShared(i, tableMeta, tableApplied, func(key, value []byte) error { return all.add(i, key, value) })
		metas = slices.AppendSeq(metas, maps.Values(all.metas[i]))
	}
	if err != nil || len(metas) == 0 {
		return err
	}
	union := meta{watermark: origin.NoTime, latest: origin.NoTime, resetAt: origin.NoTime, shape: metas[0].shape}
	for _, m := range metas {
		union.next = max(union.next, m.next) // new results then follow all inherited ones
		union.watermark, union.latest = max(union.watermark, m.watermark), max(union.latest, m.latest)
		union.resetAt = max(union.resetAt, m.resetAt)
		if m.shape != union.shape {
			union.shape = 0 // a reset was interrupted, so every subtask must repeat it
		}
	}
	putAll := func(table keyed.Table, subkey, value []byte) {
		for i := range r.parallelism {
			err = cmp.Or(err, r.put(i, keyed.EntryKey(keyed.Shared(mergedGroup), table, subkey), value))
		}
	}
	if all.inputs.version > 0 {
		putAll(tableMeta, []byte(inputsKey), all.inputs.encode())
	}
	for _, prefix := range slices.Sorted(maps.Keys(all.applied)) {
		all.applied[prefix].Changes(func(page, value []byte) {
			if value != nil {
				putAll(tableApplied, append([]byte(prefix), page...), value)
			}
		})
	}
	return cmp.Or(err, r.shareMeta(union, all.metas))
}

// shareMeta stores union in each subtask, and gives all records of a subtask one new stream. The rows that
// the state stands for are not counted by key group, so only the sum over all subtasks stays right.
func (r *rescaler) shareMeta(union meta, metas []map[uint8]meta) (err error) {
	for i := r.parallelism; i < len(metas); i++ {
		m := union
		for _, one := range metas[i] {
			m.held += one.held
		}
		if m.held != 0 {
			metas[0][uint8(heldGroup+i)] = m
		}
	}
	for i, own := range metas[:r.parallelism] {
		own[mergedGroup] = union
		stream := origin.Stream(rand.Uint64() | 1)
		for _, group := range slices.Sorted(maps.Keys(own)) {
			m := own[group]
			m.stream = stream
			err = cmp.Or(err, r.put(i, keyed.EntryKey(keyed.Shared(group), tableMeta, nil), m.append(nil)))
		}
	}
	return err
}
