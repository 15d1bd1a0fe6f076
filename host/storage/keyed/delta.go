// SPDX-License-Identifier: Apache-2.0

package keyed

import (
	"encoding/binary"
	"fmt"
)

// deltaVersion is the first byte of a delta. Records follow, and a later one overrides an earlier one.
const deltaVersion = 1

// AppendEntry appends an entry to a delta, which it starts if it is empty.
func AppendEntry(delta, key, value []byte) []byte {
	if len(delta) == 0 {
		delta = append(delta, deltaVersion)
	}
	return append(appendHead(delta, 0, key, len(value)), value...)
}

// EmptyDelta returns a delta that changes nothing.
func EmptyDelta() []byte { return []byte{deltaVersion} }

// ReadDelta validates a delta, and passes its records to yield unless that is nil. It fails with
// state.unreadable, possibly after some calls.
func ReadDelta(delta []byte, yield func(key, value []byte, deleted bool)) error {
	return readDelta(delta, func(at int) {
		if yield != nil {
			key, value, _ := splitRecord(delta[at:])
			yield(key, value, delta[at]&flagDeleted != 0)
		}
	})
}

func readDelta(delta []byte, visit func(offset int)) error {
	if len(delta) == 0 {
		return errUnreadable("a delta is empty")
	}
	if delta[0] != deltaVersion {
		return errUnreadable(fmt.Sprintf("a delta has format %d, and this version reads format %d", delta[0], deltaVersion))
	}
	for at := 1; at < len(delta); {
		rest := delta[at+1:]
		if len(rest) >= 2 && rest[0]|rest[1] < 0x80 && delta[at]&^storedFlags == 0 { // short key and value
			if k, v := int(rest[0]), int(rest[1]); 2+k+v <= len(rest) && ValidKey(rest[2:2+k]) {
				visit(at)
				at += 3 + k + v
				continue
			}
		}
		k, n := binary.Uvarint(rest)
		v, m := binary.Uvarint(rest[max(n, 0):])
		if n <= 0 || m <= 0 || delta[at]&^storedFlags != 0 {
			return errUnreadable("a delta has a malformed record")
		}
		rest = rest[n+m:]
		if k > uint64(len(rest)) || v > uint64(len(rest))-k || !ValidKey(rest[:k]) {
			return errUnreadable("a delta has a malformed record")
		}
		visit(at)
		at += 1 + n + m + int(k+v)
	}
	return nil
}
