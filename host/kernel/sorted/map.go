// SPDX-License-Identifier: Apache-2.0

// Package sorted has an immutable ordered map for states that are kept in many revisions: a change costs the logarithm of the size, and so does
// finding it again between two revisions.
package sorted

import (
	"hash/maphash"
	"iter"
)

// Key is what orders a Map. Compare is zero exactly for equal keys.
type Key[K any] interface {
	comparable
	Compare(K) int
}

// Map is a value that any number of goroutines may read. The zero value is empty.
type Map[K Key[K], V any] struct {
	root *node
	size int
}

// seed keeps chosen names from making a deep tree. No result depends on it.
var seed = maphash.MakeSeed()

// Len is the number of keys.
func (m Map[K, V]) Len() int { return m.size }

// Get finds the value of a key.
func (m Map[K, V]) Get(key K) (value V, ok bool) {
	for n := m.root; n != nil; {
		switch order := key.Compare(n.key.(K)); {
		case order < 0:
			n = n.left
		case order > 0:
			n = n.right
		default:
			value, _ = n.value.(V) // fails only for a nil interface
			return value, true
		}
	}
	return value, false
}

// At is the value of a key; zero without one.
func (m Map[K, V]) At(key K) V {
	value, _ := m.Get(key)
	return value
}

// Has says whether the key has a value.
func (m Map[K, V]) Has(key K) bool {
	_, ok := m.Get(key)
	return ok
}

// With gives a map in which the key has this value.
func (m Map[K, V]) With(key K, value V) Map[K, V] {
	root, replaced := m.root.insert(&node{key: key, value: value, rank: maphash.Comparable(seed, key)}, compareAs[K])
	if replaced != nil {
		return Map[K, V]{root, m.size}
	}
	return Map[K, V]{root, m.size + 1}
}

// Without gives a map that lacks the key.
func (m Map[K, V]) Without(key K) Map[K, V] {
	if root := m.root.remove(key, compareAs[K]); root != m.root {
		return Map[K, V]{root, m.size - 1}
	}
	return m
}

// All yields the entries in ascending order.
func (m Map[K, V]) All() iter.Seq2[K, V] {
	return entries[K, V](m.root, nil)
}

// From is All without the keys before first.
func (m Map[K, V]) From(first K) iter.Seq2[K, V] {
	return entries[K, V](m.root, first)
}

// Keys yields the keys in ascending order.
func (m Map[K, V]) Keys() iter.Seq[K] {
	return func(yield func(K) bool) { m.root.walk(nil, nil, func(n *node) bool { return yield(n.key.(K)) }) }
}

// Changed yields in ascending order the keys that only one map has or whose values differ. What both have from a common ancestor is not looked at.
func Changed[K Key[K], V comparable](a, b Map[K, V]) iter.Seq[K] {
	return func(yield func(K) bool) {
		differ(a.root, b.root, compareAs[K], func(key any) bool { return yield(key.(K)) })
	}
}

// compareAs is the compareFunc for keys of type K.
func compareAs[K Key[K]](a, b any) int { return a.(K).Compare(b.(K)) }

// entries yields the entries of a tree from the key first on, or all of them if that is nil.
// Inlining it would add its closures to every package that can reach a Map.
//
//go:noinline
func entries[K Key[K], V any](root *node, first any) iter.Seq2[K, V] {
	return func(yield func(K, V) bool) {
		root.walk(first, compareAs[K], func(n *node) bool {
			value, _ := n.value.(V)
			return yield(n.key.(K), value)
		})
	}
}
