// SPDX-License-Identifier: Apache-2.0

package versioned

import (
	"bytes"
	"testing"
)

// Any bytes must decode to an error, or to a history whose encoding is stable.
func FuzzHistory(f *testing.F) {
	shared := []byte("shared")
	h := History{versions: []pastVersion{
		{Version{}, 2, false}, {Version{shared, 1}, 5, false}, {Version{[]byte("own"), 3}, 300, false},
		{Version{[]byte("shaped"), 1}, 301, true},
	}}
	f.Add(h.Flags()|flagQueued, h.Append(nil, shared, shared))
	f.Add(h.Flags(), h.Append(nil, shared, shared)[:5])
	recode := func(flags byte, value []byte) (_ byte, _ []byte, err error) {
		var h History
		versions, _, err := CutVersions(flags, value)
		if err == nil {
			err = h.Decode(flags, versions, shared, shared)
		}
		if _, changed := h.At(4); err == nil && changed && UnchangedSince(4, flags, value) {
			panic("UnchangedSince has missed a version")
		}
		return h.Flags(), h.Append(nil, shared, shared), err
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
