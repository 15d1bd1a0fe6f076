// SPDX-License-Identifier: Apache-2.0

package sorted

// node belongs to a treap whose ranks are hashes of the keys, so the same keys always form the same
// tree. It is not generic, because Go compiles the methods of a generic type again in every package
// that can reach an instance of it.
type node struct {
	key, value  any
	rank        uint64
	left, right *node
}

// compareFunc orders two keys, like Key.Compare.
type compareFunc func(a, b any) int

// differ yields the keys that differ between two trees, and reports whether yield wants more.
func differ(a, b *node, compare compareFunc, yield func(key any) bool) bool {
	if a == b {
		return true
	}
	if a == nil || b != nil && b.rank > a.rank {
		a, b = b, a
	}
	left, same, right := b.split(a.key, compare)
	return differ(a.left, left, compare, yield) &&
		(same != nil && same.value == a.value || yield(a.key)) &&
		differ(a.right, right, compare, yield)
}

// over is n with these children; n itself if it has them.
func (n *node) over(left, right *node) *node {
	if left == n.left && right == n.right {
		return n
	}
	return &node{n.key, n.value, n.rank, left, right}
}

// split returns the trees before and after a key, and its node if there is one.
func (n *node) split(key any, compare compareFunc) (left, same, right *node) {
	if n == nil {
		return nil, nil, nil
	}
	switch order := compare(key, n.key); {
	case order < 0:
		left, same, right = n.left.split(key, compare)
		return left, same, n.over(right, n.right)
	case order > 0:
		left, same, right = n.right.split(key, compare)
		return n.over(n.left, left), same, right
	}
	return n.left, n, n.right
}

func (n *node) insert(fresh *node, compare compareFunc) (root, replaced *node) {
	if n == nil || fresh.rank >= n.rank {
		fresh.left, replaced, fresh.right = n.split(fresh.key, compare)
		return fresh, replaced
	}
	if compare(fresh.key, n.key) < 0 {
		root, replaced = n.left.insert(fresh, compare)
		return n.over(root, n.right), replaced
	}
	root, replaced = n.right.insert(fresh, compare)
	return n.over(n.left, root), replaced
}

func (n *node) remove(key any, compare compareFunc) *node {
	if n == nil {
		return nil
	}
	switch order := compare(key, n.key); {
	case order < 0:
		return n.over(n.left.remove(key, compare), n.right)
	case order > 0:
		return n.over(n.left, n.right.remove(key, compare))
	}
	return n.left.join(n.right)
}

// join appends a tree whose keys are all greater.
func (n *node) join(behind *node) *node {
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

func (n *node) walk(first any, compare compareFunc, yield func(*node) bool) bool {
	switch {
	case n == nil:
		return true
	case first != nil && compare(n.key, first) < 0:
		return n.right.walk(first, compare, yield)
	}
	return n.left.walk(first, compare, yield) && yield(n) && n.right.walk(nil, compare, yield)
}
