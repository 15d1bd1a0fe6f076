// SPDX-License-Identifier: Apache-2.0

package state

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/cockroachdb/pebble/v2"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
)

// room refuses bytes that would leave less than the reserve free. Where the file system cannot tell, a full disk shows when a write fails.
func (g *checkpointDB) room(bytes int) error {
	usage, err := g.fs.GetDiskUsage(g.hooks.dir)
	if err != nil || usage.TotalBytes == 0 || usage.AvailBytes >= reserveBytes+rewriteBytes+uint64(bytes) {
		return nil
	}
	reserve := min(reserveBytes, usage.TotalBytes/reserveShare) + g.rewritable()
	if usage.AvailBytes >= reserve+uint64(bytes) {
		return nil
	}
	g.rejected.Store(int64(bytes))
	return fault.New(fault.StateDiskFull, "state", ident.Ref{}, fmt.Sprintf(
		"the disk of %s has %d MiB free and checkpoints must leave %d MiB; free space, or RESET or DROP a WASM processor", g.hooks.dir, usage.AvailBytes>>20, reserve>>20), nil)
}

// rewritable is the bytes that Pebble may write a second time before it frees them. It begins a flush or a compaction whether or not that fits on
// the disk, and one that does not fails the store.
func (g *checkpointDB) rewritable() uint64 {
	db := g.db.Load()
	if db == nil {
		return 0
	}
	m := db.Metrics()
	return min(m.Table.Local.LiveSize+m.WAL.Size, rewriteBytes)
}

// admit refuses the writes of a round that the disk has no room for, and makes sure of the database for the others.
func (g *checkpointDB) admit(round []*request) (bytes int, err error) {
	for _, r := range round {
		bytes += 2*len(r.key) + 2*entryBytes + len(r.state)
	}
	full := g.room(bytes)
	for _, r := range round {
		if r.entry.revision == 0 || r.entry.file != 0 {
			continue // a deletion, or a state that has its room already
		}
		if r.err = full; full == nil {
			err = g.create()
		}
	}
	return bytes, err
}

// commit writes the checkpoints and deletions of one round as one batch, with one synchronization. No two of them have the same place.
func (g *checkpointDB) commit(round []*request) error {
	bytes, err := g.admit(round)
	db := g.db.Load()
	if err != nil || db == nil {
		return err
	}
	b := db.NewBatchWithSize(bytes+64, pebble.WithMaxRetainedSizeBytes(2*roundBytes))
	sum := g.bytes.Load()
	var unused []uint64
	for _, r := range round {
		var old entry
		if r.err == nil {
			old, r.err = g.replaced(r)
		}
		if r.err != nil {
			unused = append(unused, r.entry.file)
			continue
		}
		unused = append(unused, old.file)
		sum += uint64(r.entry.size) - uint64(old.size)
		err = errors.Join(err, replace(b, r, old))
	}
	if err == nil && !b.Empty() {
		err = errors.Join(b.Set(bytesKey, binary.LittleEndian.AppendUint64(nil, sum), nil), b.Commit(pebble.Sync))
	}
	if err != nil {
		g.hooks.failure("commit", err)
	}
	if err := g.hooks.latch.err(); err != nil {
		return err
	}
	g.bytes.Store(sum)
	for _, file := range unused {
		if file != 0 {
			_ = g.fs.Remove(g.path(file)) // the freezer takes every error but that it is gone already
		}
	}
	return b.Close()
}

// replaced is the entry that a request replaces.
func (g *checkpointDB) replaced(r *request) (entry, error) {
	old, err := g.entry(r.key)
	if err == nil && !r.force && r.entry.revision != 0 && r.entry.revision <= old.revision {
		p, _ := parsePlace(r.key)
		err = fault.New(fault.StateStale, "state.PutCheckpoint", p.Ref(), fmt.Sprintf("revision %d is not beyond %d", r.entry.revision, old.revision), nil)
	}
	return old, err
}

// replace adds to a batch what takes a place from its old entry to that of the request.
func replace(b *pebble.Batch, r *request, old entry) error {
	var errs [4]error
	if r.entry.revision != 0 {
		errs[0] = b.Set(r.key, r.entry.encode(), nil)
	} else if old.revision != 0 {
		errs[0] = b.Delete(r.key, nil)
	}
	if r.entry.inline() {
		errs[1] = b.Set(stateKey(r.key), r.state, nil)
	} else if old.inline() {
		errs[1] = b.DeleteSized(stateKey(r.key), old.size, nil)
	}
	if r.entry.file != 0 {
		errs[2] = b.Set(fileKey(r.entry.file), nil, nil)
	}
	if old.file != 0 {
		errs[3] = b.Delete(fileKey(old.file), nil)
	}
	return errors.Join(errs[:]...)
}
