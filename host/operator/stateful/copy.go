// SPDX-License-Identifier: Apache-2.0

package stateful

import (
	"bytes"
	"encoding/binary"
	"maps"
	"slices"

	"github.com/zeebo/xxh3"

	"github.com/nervix-go/nervix/host/flow/origin"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/storage/keyed"
)

// A Copier rewrites the stored entries of one subtask for another operator, which continues from them.
// It takes and emits them in ascending order.
type Copier struct {
	// Salt applies to the operator's own stream, and InputSalt to those of the rows that it has applied.
	Salt, InputSalt origin.Salt
	// Unsent, if set, is a relay whose entries in the outbox are left out.
	Unsent *model.Relay
	// Reloader is nil unless an input of the new operator will send all its rows again.
	Reloader Reloader
	// Emit receives the entries, which are valid only during the call.
	Emit func(key, value []byte) error

	// queued has the entries of tableQueued in branch, by subkey, until all its earlier tables have passed.
	branch keyed.Branch
	queued map[string][]byte
}

// A Reloader prepares the state of a machine for an input that sends all its rows again.
type Reloader interface {
	// Side returns the side of that input.
	Side() model.Side
	// Keep is called for each entry of the machine, and reports whether it stays.
	Keep(t keyed.Table, subkey, value []byte) (bool, error)
	// Retract yields the rows and weights that the input has sent to the branch of the last entries.
	// They are queued as retractions, so the results change only where the rows have changed.
	Retract(yield func(row []byte, weight int64))
}

// Add takes the next entry, and may modify it.
func (c *Copier) Add(key, value []byte) error {
	branch, table, subkey, err := keyed.SplitEntryKey(key)
	if err != nil {
		return err
	}
	if branch != c.branch || table > tableQueued {
		if err := c.Flush(); err != nil {
			return err
		}
		c.branch = branch
	}

	keep := true
	switch {
	case table < tableMeta && c.Reloader != nil:
		keep, err = c.Reloader.Keep(table, subkey, value)
	case table == tableQueued && c.Reloader != nil:
		keep = false
		if len(subkey) > 0 && subkey[0]&^deferredBit != byte(c.Reloader.Side()) {
			c.enqueue(subkey, bytes.Clone(value))
		}
	case table == tableLoadQueue && c.Reloader != nil:
		keep = len(subkey) > 0 && loadQueueSide(subkey) != c.Reloader.Side()
	case table == tableMeta && len(subkey) == 0:
		var m meta
		m, err = decodeMeta(value)
		m.stream = c.Salt.Apply(m.stream)
		value = m.append(nil)
	case table == tableApplied && len(subkey) >= origin.KeyBytes:
		saltStream(subkey[len(subkey)-origin.KeyBytes:], c.InputSalt)
	case table == tableOutbox:
		keep = c.Unsent == nil || (&ValueReader{Rest: value}).Fixed() != relayID(c.Unsent)
		if _, inherited, _, _ := parseOutboxKey(subkey); inherited != 0 {
			saltStream(subkey[len(subkey)-8:], c.Salt)
		}
	}
	if err != nil || !keep {
		return err
	}
	return c.Emit(key, value)
}

// saltStream replaces the big-endian stream at the start of b.
func saltStream(b []byte, salt origin.Salt) {
	binary.BigEndian.PutUint64(b, uint64(salt.Apply(origin.Stream(binary.BigEndian.Uint64(b)))))
}

func (c *Copier) enqueue(subkey, value []byte) {
	if c.queued == nil {
		c.queued = map[string][]byte{}
	}
	c.queued[string(subkey)] = value
}

// Flush emits the input queue of the current branch. It must be called after the last entry.
func (c *Copier) Flush() error {
	if c.Reloader == nil {
		return nil
	}
	c.Reloader.Retract(func(row []byte, weight int64) {
		digest := xxh3.Hash128(row).Bytes()
		c.enqueue(append([]byte{byte(c.Reloader.Side())}, digest[:]...), append(AppendWords(nil, -weight), row...))
	})
	for _, subkey := range slices.Sorted(maps.Keys(c.queued)) {
		if err := c.Emit(keyed.EntryKey(c.branch, tableQueued, []byte(subkey)), c.queued[subkey]); err != nil {
			return err
		}
	}
	c.queued = nil
	return nil
}
