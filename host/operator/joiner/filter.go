// SPDX-License-Identifier: Apache-2.0

package joiner

import "slices"

const (
	// A keyFilter has a word for at most keysPerWord keys, which causes about 1 % false positives.
	keysPerWord = 4
	// maxFilterKeys bounds a filter to 3 MiB. A larger one would miss the CPU cache like the lookup that it saves.
	maxFilterKeys = 1 << 19
)

// keyFilter is a Bloom filter of the hashes of join keys. It is kept only in memory. The zero value stands
// for an unknown set, which may have any key.
type keyFilter struct {
	words []uint64
	// hashes has all that were added, to fill larger words.
	hashes []uint32
}

// reset makes the set known and empty.
func (f *keyFilter) reset() { f.words, f.hashes = append(f.words[:0], 0), f.hashes[:0] }

func (f *keyFilter) known() bool { return f.words != nil }

// locate returns the word of a hash, and its bits there.
func (f *keyFilter) locate(hash uint32) (word *uint64, mask uint64) {
	return &f.words[uint64(hash)*uint64(len(f.words))>>32], 1<<(hash%64) | 1<<(hash>>5%64) | 1<<(hash>>10%64)
}

func (f *keyFilter) mayHave(hash uint32) bool {
	if f.words == nil {
		return true
	}
	word, mask := f.locate(hash)
	return *word&mask == mask
}

// selectRows returns the rows in [from, to) whose hashes the set may have, in the memory of dst. It does not
// branch on the words, so that their cache misses overlap.
func (f *keyFilter) selectRows(dst, hashes []uint32, from, to int) []uint32 {
	dst = slices.Grow(dst[:0], to-from)[:to-from]
	var count uint64
	for i, hash := range hashes[from:to] {
		var missing uint64
		if f.known() {
			word, mask := f.locate(hash)
			missing = mask &^ *word
		}
		dst[count] = uint32(from + i)
		count += 1 - (missing|-missing)>>63
	}
	return dst[:count]
}

// add adds a hash. The set becomes unknown if it is too large.
func (f *keyFilter) add(hash uint32) {
	from := len(f.hashes)
	switch {
	case !f.known() || from > 0 && f.hashes[from-1] == hash:
		return
	case from == maxFilterKeys:
		*f = keyFilter{}
		return
	case from == keysPerWord*len(f.words):
		f.words = make([]uint64, 2*len(f.words))
		f.hashes = slices.Grow(f.hashes, from)
		from = 0
	}
	f.hashes = append(f.hashes, hash)
	for _, added := range f.hashes[from:] {
		word, mask := f.locate(added)
		*word |= mask
	}
}
