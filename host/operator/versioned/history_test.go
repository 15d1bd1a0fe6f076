// SPDX-License-Identifier: Apache-2.0

package versioned

import (
	"bytes"
	"testing"
)

// Any bytes must decode to an error, or to a history whose encoding is stable.
func FuzzHistory(f *testing.F) {
	shared := []byte("shared")
	h := History{versions: []pastVersion{{Version{}, 2}, {Version{shared, 1}, 5}, {Version{[]byte("own"), 3}, 300}}}
	f.Add(h.Flags()|flagQueued, h.Append(nil, shared))
	f.Add(h.Flags(), h.Append(nil, shared)[:5])
	recode := func(flags byte, value []byte) (_ byte, _ []byte, err error) {
		var h History
		versions, _, err := CutVersions(flags, value)
		if err == nil {
			err = h.Decode(flags, versions, shared)
		}
		return h.Flags(), h.Append(nil, shared), err
	}
	f.Fuzz(func(t *testing.T, flags byte, value []byte) {
		flags, value, err := recode(flags, value)
		if err != nil {
			return
		}
		nextFlags, next, err := recode(flags, value)
		if err != nil || nextFlags != flags || !bytes.Equal(next, value) {
			t.Fatalf("%x %x became %x %x: %v", flags, value, nextFlags, next, err)
		}
	})
}
