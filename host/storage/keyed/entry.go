// SPDX-License-Identifier: Apache-2.0

package keyed

// This file lets entries be moved between logs without loading them into Tables.

// EntryKey returns the key under which a Log has an entry.
func EntryKey(b Branch, t Table, subkey []byte) []byte {
	return append(appendPrefix(nil, b, t), subkey...)
}

// SplitEntryKey is the inverse of EntryKey. The subkey shares the bytes of key.
func SplitEntryKey(key []byte) (b Branch, t Table, subkey []byte, err error) {
	if !ValidKey(key) {
		return 0, 0, nil, errUnreadable("an entry has a malformed key")
	}
	return branchOf(key), tableOf(key), key[prefixLen(key):], nil
}

// AppendDeletion is like AppendEntry, but deletes the key.
func AppendDeletion(delta, key []byte) []byte {
	if len(delta) == 0 {
		delta = append(delta, deltaVersion)
	}
	return appendHead(delta, flagDeleted, key, 0)
}
