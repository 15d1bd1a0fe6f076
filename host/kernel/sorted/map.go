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
	root *node[K, V]
	size int
}

// node belongs to a treap whose ranks are hashes of the keys. So the same keys have the same tree, whatever their history.
type node[K Key[K], V any] struct {
	key         K
	value       V
	rank        uint64
	left, right *node[K, V]
}

// seed keeps chosen names from making a deep tree. No result depends on it.
var seed = maphash.MakeSeed()

// Len is the number of keys.
func (m Map[K, V]) Len() int { return m.size }

// Get finds the value of a key.
func (m Map[K, V]) Get(key K) (value V, ok bool) {
	for n := m.root; n != nil; {
		switch order := key.Compare(n.key); {
		case order < 0:
			n = n.left
		case order > 0:
			n = n.right
		default:
			return n.value, true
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
	root, replaced := m.root.insert(&node[K, V]{key: key, value: value, rank: maphash.Comparable(seed, key)})
	if replaced != nil {
		return Map[K, V]{root, m.size}
	}
	return Map[K, V]{root, m.size + 1}
}

// Without gives a map that lacks the key.
func (m Map[K, V]) Without(key K) Map[K, V] {
	if root := m.root.remove(key); root != m.root {
		return Map[K, V]{root, m.size - 1}
	}
	return m
}

// All yields the entries in ascending order.
func (m Map[K, V]) All() iter.Seq2[K, V] {
	return func(yield func(K, V) bool) { m.root.walk(nil, yield) }
}

// From is All without the keys before first.
func (m Map[K, V]) From(first K) iter.Seq2[K, V] {
	return func(yield func(K, V) bool) { m.root.walk(&first, yield) }
}

// Keys yields the keys in ascending order.
func (m Map[K, V]) Keys() iter.Seq[K] {
	return func(yield func(K) bool) { m.root.walk(nil, func(key K, _ V) bool { return yield(key) }) }
}

// Changed yields in ascending order the keys that only one map has or whose values differ. What both have from a common ancestor is not looked at.
func Changed[K Key[K], V comparable](a, b Map[K, V]) iter.Seq[K] {
	return func(yield func(K) bool) { differ(a.root, b.root, yield) }
}

func differ[K Key[K], V comparable](a, b *node[K, V], yield func(K) bool) bool {
	if a == b {
		return true
	}
	if a == nil || b != nil && b.rank > a.rank {
		a, b = b, a
	}
	left, same, right := b.split(a.key)
	return differ(a.left, left, yield) && (same != nil && same.value == a.value || yield(a.key)) && differ(a.right, right, yield)
}

// over is n with these children; n itself if it has them.
func (n *node[K, V]) over(left, right *node[K, V]) *node[K, V] {
	if left == n.left && right == n.right {
		return n
	}
	return &node[K, V]{n.key, n.value, n.rank, left, right}
}

// split gives the trees before and behind a key, and its node if there is one.
func (n *node[K, V]) split(key K) (left, same, right *node[K, V]) {
	if n == nil {
		return nil, nil, nil
	}
	switch order := key.Compare(n.key); {
	case order < 0:
		left, same, right = n.left.split(key)
		return left, same, n.over(right, n.right)
	case order > 0:
		left, same, right = n.right.split(key)
		return n.over(n.left, left), same, right
	}
	return n.left, n, n.right
}

func (n *node[K, V]) insert(fresh *node[K, V]) (root, replaced *node[K, V]) {
	if n == nil || fresh.rank >= n.rank {
		fresh.left, replaced, fresh.right = n.split(fresh.key)
		return fresh, replaced
	}
	if fresh.key.Compare(n.key) < 0 {
		root, replaced = n.left.insert(fresh)
		return n.over(root, n.right), replaced
	}
	root, replaced = n.right.insert(fresh)
	return n.over(n.left, root), replaced
}

func (n *node[K, V]) remove(key K) *node[K, V] {
	if n == nil {
		return nil
	}
	switch order := key.Compare(n.key); {
	case order < 0:
		return n.over(n.left.remove(key), n.right)
	case order > 0:
		return n.over(n.left, n.right.remove(key))
	}
	return n.left.join(n.right)
}

// join appends a tree whose keys are all greater.
func (n *node[K, V]) join(behind *node[K, V]) *node[K, V] {
	switch {
	case n == nil:
		return behind
	case behind == nil:
		return n
	case n.rank >= behind.rank:
		return n.over(n.left, n.right.join(behind))
	}
	return behind.over(n.join(behind.left), behind.right)
}

func (n *node[K, V]) walk(first *K, yield func(K, V) bool) bool {
	switch {
	case n == nil:
		return true
	case first != nil && n.key.Compare(*first) < 0:
		return n.right.walk(first, yield)
	}
	return n.left.walk(first, yield) && yield(n.key, n.value) && n.right.walk(nil, yield)
}
