// SPDX-License-Identifier: Apache-2.0

package state

import (
	"bytes"
	"errors"

	"github.com/nervix-go/nervix/host/storage/keyed"
)

// ErrImportedKey is returned for an imported key that is malformed, or not greater than the one before.
var ErrImportedKey = errors.New("a key is malformed or out of order")

// KeyedImport replaces the state of one ID with sorted entries from a backup. It writes them straight to
// disk, so its memory does not depend on their number. It is not safe for concurrent use, and must be
// closed before the store. Its methods block on the disk. After an error, only Close may be called.
type KeyedImport struct {
	d         *keyedDB
	entries   *snapshotOutput // nil once committed
	lastKey   []byte
	probe     []byte // a delta with only the newest key
	unchecked int    // bytes added since the free space was checked
}

// ImportKeyed begins an import in an ownership epoch, which is 0 on a node without peers. Nothing else
// may write the state of id until it ends.
func (s *Store) ImportKeyed(id keyed.ID, ownerEpoch uint64) (*KeyedImport, error) {
	d := s.keyed
	if !validKeyedID(id) {
		return nil, misuse("keyed state with an invalid name or generation")
	}
	if err := d.enter(); err != nil {
		return nil, err
	}
	// Copies with the same stamp must be equal, so the stamp follows that of the state it replaces.
	// It skips one number, which the first commit of the ownership epoch may give to that state meanwhile.
	var old Stamp
	d.mu.Lock()
	if st := d.mu.streams[id]; st != nil {
		old = st.durable
	}
	d.mu.Unlock()
	at := Stamp{OwnerEpoch: max(ownerEpoch, old.OwnerEpoch), Revision: old.Revision + 2}
	entries, err := d.createSnapshot(id, at)
	if err != nil {
		d.users.Done()
		return nil, err
	}
	return &KeyedImport{d: d, entries: entries}, nil
}

// Add copies the next entry. It returns ErrImportedKey unless key is valid and greater than the last.
func (im *KeyedImport) Add(key, value []byte) error {
	im.probe = keyed.AppendEntry(im.probe[:0], key, nil)
	if keyed.ReadDelta(im.probe, nil) != nil || bytes.Compare(key, im.lastKey) <= 0 {
		return ErrImportedKey
	}
	im.lastKey = append(im.lastKey[:0], key...)
	if im.unchecked += len(key) + len(value); im.unchecked >= keyedRecordBytes {
		if err := im.d.checkSpace(im.unchecked); err != nil {
			return err
		}
		im.unchecked = 0
	}
	return im.entries.add(key, value)
}

// Commit atomically and durably replaces the state. Logs that are open for it can no longer be used.
func (im *KeyedImport) Commit() error {
	if err := im.entries.finish(); err != nil {
		return err
	}
	next := im.entries.st
	err := im.d.replace(&commitRequest{replacements: []replacement{{id: next.id, next: next}}})
	if err == nil {
		im.entries = nil
	}
	return err
}

// Close discards the entries unless they were committed. It must be called exactly once.
func (im *KeyedImport) Close() {
	if im.entries != nil {
		im.entries.discard()
	}
	im.d.users.Done()
}
