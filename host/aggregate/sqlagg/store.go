// SPDX-License-Identifier: Apache-2.0

package sqlagg

import (
	"bytes"
	"slices"
)

// A Store is an ordered map with the entries of one accumulator. No key is empty. It copies what it keeps.
// What it returns is valid until its next call, and what it yields until yield returns.
type Store interface {
	Get(key []byte) (value []byte, ok bool)
	Put(key, value []byte)
	Delete(key []byte)
	// Scan visits the keys from bound upwards or, if descending is set, those below bound downwards, until
	// yield returns false. An empty bound selects all keys. yield does not use the Store.
	Scan(bound []byte, descending bool, yield func(key, value []byte) bool)
}

// maxBlockPairs bounds the pairs that one change of a memoryStore moves.
const maxBlockPairs = 128

// memoryStore is a sorted list that is divided into blocks, none of which is empty.
type memoryStore struct{ blocks [][]pair }

type pair struct{ key, value []byte }

func (s *memoryStore) reset() {
	clear(s.blocks)
	s.blocks = s.blocks[:0]
}

// find returns the place that a key has or would have.
func (s *memoryStore) find(key []byte) (block, at int, found bool) {
	if len(s.blocks) == 0 {
		return 0, 0, false
	}
	block, _ = slices.BinarySearchFunc(s.blocks[:len(s.blocks)-1], key, func(pairs []pair, key []byte) int {
		return bytes.Compare(pairs[len(pairs)-1].key, key)
	})
	at, found = slices.BinarySearchFunc(s.blocks[block], key, func(p pair, key []byte) int {
		return bytes.Compare(p.key, key)
	})
	return block, at, found
}

func (s *memoryStore) Get(key []byte) (value []byte, ok bool) {
	if block, at, found := s.find(key); found {
		return s.blocks[block][at].value, true
	}
	return nil, false
}

func (s *memoryStore) Put(key, value []byte) {
	block, at, found := s.find(key)
	if found {
		p := &s.blocks[block][at]
		p.value = append(p.value[:0], value...)
		return
	}
	if len(s.blocks) == 0 {
		s.blocks = append(s.blocks, nil)
	}
	both := slices.Concat(key, value)
	pairs := slices.Insert(s.blocks[block], at, pair{slices.Clip(both[:len(key)]), both[len(key):]})
	if len(pairs) > maxBlockPairs {
		half := len(pairs) / 2
		s.blocks = slices.Insert(s.blocks, block+1, slices.Clone(pairs[half:]))
		pairs = slices.Clone(pairs[:half])
	}
	s.blocks[block] = pairs
}

func (s *memoryStore) Delete(key []byte) {
	switch block, at, found := s.find(key); {
	case !found:
	case len(s.blocks[block]) == 1:
		s.blocks = slices.Delete(s.blocks, block, block+1)
	default:
		s.blocks[block] = slices.Delete(s.blocks[block], at, at+1)
	}
}

func (s *memoryStore) Scan(bound []byte, descending bool, yield func(key, value []byte) bool) {
	first, at, _ := s.find(bound)
	if !descending {
		for _, pairs := range s.blocks[first:] {
			for _, p := range pairs[at:] {
				if !yield(p.key, p.value) {
					return
				}
			}
			at = 0
		}
		return
	}
	if len(bound) == 0 {
		first = len(s.blocks)
	}
	for block := min(first, len(s.blocks)-1); block >= 0; block-- {
		pairs := s.blocks[block]
		if block == first {
			pairs = pairs[:at]
		}
		for _, p := range slices.Backward(pairs) {
			if !yield(p.key, p.value) {
				return
			}
		}
	}
}
