// SPDX-License-Identifier: Apache-2.0

// Package hashtrie has a persistent hash map, for indexes that are kept in many revisions. Unlike package
// sorted, it accepts any comparable key, and a lookup compares only one.
package hashtrie

import (
	"hash/maphash"
	"iter"
)

// Map is an unordered map that an assignment copies in constant time. The zero value is empty.
//
//	next := previous
//	next.Set("a", 1) // previous is unaffected
//
// It is a trie over the hashes of the keys, whose nodes are immutable. A change replaces the nodes on one
// path, and shares all others. So any number of goroutines may read a Map while its copies change.
//
// The shape depends only on the keys, unless their hashes collide. Tests may thus use reflect.DeepEqual.
type Map[K comparable, V any] struct {
	root slot[K, V]
	size int
}

// Each level of the trie consumes levelBits of a hash, starting with the lowest.
const (
	levelBits = 4
	fanOut    = 1 << levelBits
)

// slot is empty, or has either the entries of one hash or the children for several.
type slot[K comparable, V any] struct {
	entry    *entry[K, V]
	children *[fanOut]slot[K, V]
}

type entry[K comparable, V any] struct {
	hash  uint64
	key   K
	value V
	next  *entry[K, V] // with the same hash
}

// seed keeps chosen names from making a deep trie.
var seed = maphash.MakeSeed()

// Of returns a Map with the entries of a built-in one.
func Of[K comparable, V any](entries map[K]V) (m Map[K, V]) {
	for key, value := range entries {
		m.Set(key, value)
	}
	return m
}

// Len returns the number of keys.
func (m Map[K, V]) Len() int { return m.size }

// Get returns the value of a key, and whether it has one.
func (m Map[K, V]) Get(key K) (value V, ok bool) {
	if e := m.find(key); e != nil {
		return e.value, true
	}
	return value, false
}

// At returns the value of a key, or zero.
func (m Map[K, V]) At(key K) (value V) {
	if e := m.find(key); e != nil {
		return e.value
	}
	return value
}

// Has reports whether a key has a value.
func (m Map[K, V]) Has(key K) bool { return m.find(key) != nil }

func (m Map[K, V]) find(key K) *entry[K, V] {
	if m.size == 0 {
		return nil
	}
	return m.root.find(maphash.Comparable(seed, key), 0, key)
}

// Set adds a key, or replaces its value.
func (m *Map[K, V]) Set(key K, value V) {
	hash := maphash.Comparable(seed, key)
	if m.root.find(hash, 0, key) == nil {
		m.size++
	}
	m.root = m.root.with(&entry[K, V]{hash: hash, key: key, value: value}, 0)
}

// Delete removes a key, if it is present.
func (m *Map[K, V]) Delete(key K) {
	if e := m.find(key); e != nil {
		m.root = m.root.without(e, 0)
		m.size--
	}
}

// All yields the entries in an unspecified order. It does not see changes that happen meanwhile.
func (m Map[K, V]) All() iter.Seq2[K, V] {
	return func(yield func(K, V) bool) {
		m.root.walk(func(e *entry[K, V]) bool { return yield(e.key, e.value) })
	}
}

// Keys is All without the values.
func (m Map[K, V]) Keys() iter.Seq[K] {
	return func(yield func(K) bool) {
		m.root.walk(func(e *entry[K, V]) bool { return yield(e.key) })
	}
}

// Changed yields, once each, the keys that have been set or deleted in either map since they were copies of
// each other. Their values may be equal. It does not visit the nodes that the maps share.
func Changed[K comparable, V any](a, b Map[K, V]) iter.Seq[K] {
	return func(yield func(K) bool) { differ(a.root, b.root, 0, yield) }
}

// differ implements Changed for two slots at the same position. It reports whether to continue.
func differ[K comparable, V any](a, b slot[K, V], shift int, yield func(K) bool) bool {
	if a == b {
		return true
	}
	if a.children == nil || b.children == nil {
		return a.walk(func(e *entry[K, V]) bool { return b.find(e.hash, shift, e.key) == e || yield(e.key) }) &&
			b.walk(func(e *entry[K, V]) bool { return a.find(e.hash, shift, e.key) != nil || yield(e.key) })
	}
	for i := range fanOut {
		if !differ(a.children[i], b.children[i], shift+levelBits, yield) {
			return false
		}
	}
	return true
}

// childIndex returns the child that leads to a hash. The levels above have consumed shift bits.
func childIndex(hash uint64, shift int) uint64 { return hash >> shift % fanOut }

func (s slot[K, V]) find(hash uint64, shift int, key K) *entry[K, V] {
	for ; s.children != nil; shift += levelBits {
		s = s.children[childIndex(hash, shift)]
	}
	e := s.entry
	for e != nil && (e.hash != hash || e.key != key) {
		e = e.next
	}
	return e
}

// with returns a copy of s that has a new entry, instead of any other with its key.
func (s slot[K, V]) with(e *entry[K, V], shift int) slot[K, V] {
	if s.children == nil && (s.entry == nil || s.entry.hash == e.hash) {
		e.next = s.entry.without(e.key)
		return slot[K, V]{entry: e}
	}
	children := new([fanOut]slot[K, V])
	if s.children != nil {
		*children = *s.children
	} else {
		children[childIndex(s.entry.hash, shift)] = s
	}
	i := childIndex(e.hash, shift)
	children[i] = children[i].with(e, shift+levelBits)
	return slot[K, V]{children: children}
}

// without returns a copy of s that lacks one of its entries.
func (s slot[K, V]) without(e *entry[K, V], shift int) slot[K, V] {
	if s.children == nil {
		return slot[K, V]{entry: s.entry.without(e.key)}
	}
	children, i := *s.children, childIndex(e.hash, shift)
	children[i] = children[i].without(e, shift+levelBits)

	// The last entry moves up to where it would be had the others never existed.
	var last slot[K, V]
	used := 0
	for _, child := range children {
		if child != (slot[K, V]{}) {
			last = child
			used++
		}
	}
	if used == 1 && last.children == nil {
		return last
	}
	return slot[K, V]{children: new(children)}
}

// without returns a copy of a list that lacks a key. e may be nil.
func (e *entry[K, V]) without(key K) *entry[K, V] {
	switch {
	case e == nil:
		return nil
	case e.key == key:
		return e.next
	}
	return &entry[K, V]{e.hash, e.key, e.value, e.next.without(key)}
}

// walk visits the entries below s until visit returns false, and reports whether it never did.
func (s slot[K, V]) walk(visit func(*entry[K, V]) bool) bool {
	for e := s.entry; e != nil; e = e.next {
		if !visit(e) {
			return false
		}
	}
	if s.children != nil {
		for _, child := range s.children {
			if child != (slot[K, V]{}) && !child.walk(visit) {
				return false
			}
		}
	}
	return true
}
