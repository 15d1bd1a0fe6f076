// SPDX-License-Identifier: Apache-2.0

package jsoncodec

import "github.com/nervix-go/nervix/host/codec"

// nested is payload for a plan with a tree.
func (d *decoder) nested(i int) bool {
	column := d.buf
	if d.plan.tree.root.field >= 0 { // no brace parts a bare number from the digits of the next payload
		d.buf = column[:d.end]
	}
	i = d.walk(d.plan.tree.root, i)
	if d.buf = column; i < 0 {
		return false
	}
	if rest := d.skipSpace(i); rest < d.end {
		return d.failFound(codec.Trailing, rest, noField, "unexpected data after the value; a payload is one JSON value")
	}
	// An envelope without elements gives no row that could lack a field.
	return d.list != nil && d.list.count() == 0 || d.complete(i, 0) >= 0
}

// walk reads the value of a node at i and returns what is behind it; -1 if it failed. It recurses no deeper than paths are long.
func (d *decoder) walk(n *node, i int) int {
	if n.field >= 0 {
		d.seen[n.field] = d.attempt
		if next := d.value(&d.plan.fields[n.field], &d.cols[n.field], n.field, i); next >= 0 {
			return next
		}
		return d.nullInvalid(n.field, i)
	}
	if n.field == inParent {
		return d.skipValue(i, n.depth)
	}
	if n.field == eachList {
		d.list.matched = true
	}
	opener := byte('{')
	if n.array || n.field == eachList {
		opener = '['
	}
	switch {
	case d.buf[i] != opener:
		if d.word(i, "null") && (n != d.plan.tree.root || n.field == eachList) {
			return i + 4
		}
		if n.field == eachList && d.list.wildcards > 0 && d.buf[i] == '{' { // as in 'edges[*].node'
			return d.element(n, i)
		}
		return d.failContainer(n, opener, i)
	case n.depth >= maxDepth:
		return d.failDepth(i)
	}
	switch i = d.skipSpace(i + 1); {
	case i >= d.end:
		return d.failEndAt(i)
	case d.buf[i] == opener+2:
		if n.wildcard {
			d.list.matched = true
		}
		return i + 1
	case n.field == eachList:
		return d.elements(n, i)
	case n.wildcard:
		return d.wildcard(n, i)
	case n.array:
		return d.items(n, i)
	}
	return d.object(n, i)
}

// object reads from the first member to behind `}`.
func (d *decoder) object(n *node, i int) int {
	var expected *node
	if len(n.children) > 0 {
		expected = n.children[0]
	}
	for after, more := noSibling, true; more; i, more = d.separator(after, '}') {
		child, name := expected, i
		if child != nil && child.key.at(d.buf[:d.end], i) {
			i += child.key.n
		} else if child, i = d.childAt(n, i); i < 0 {
			return -1
		}
		if i < d.end && d.buf[i] == ':' {
			i++
		} else if i = d.colon(i); i < 0 {
			return -1
		}
		if i = d.skipSpace(i); i >= d.end {
			return d.failEndAt(i)
		}
		if child != nil {
			if d.entered[child.id] == d.attempt {
				if d.plan.strict {
					return d.failNamed(codec.DuplicateField, name, noField, child.name()+" appears twice (MODE STRICT)")
				}
				child.visit(d.forget)
			}
			d.entered[child.id], expected = d.attempt, child.sibling
		}
		if after = d.part(n, child, i, after); after < 0 {
			return -1
		}
	}
	return i
}

// childAt reads a key. The child is nil for a member to be skipped; next is -1 if it failed.
func (d *decoder) childAt(n *node, i int) (child *node, next int) {
	key, next := d.key(i)
	if next < 0 {
		return nil, -1
	}
	if child = n.byKey[string(key)]; child == nil && d.plan.strict {
		return nil, d.failUnknown(i, key)
	}
	return child, next
}

// forget takes back what was read for a node: of members with one key the last counts.
func (d *decoder) forget(n *node) {
	d.entered[n.id], d.repeated = 0, d.attempt
	if n.field >= 0 {
		d.seen[n.field] = 0
	} else if n.field == eachList {
		d.list.truncate(d.list.scope)
	}
}

// items reads from the first element to behind `]`. Those that no path names are skipped in either mode.
func (d *decoder) items(n *node, i int) int {
	for index, more := uint32(0), true; more; index++ {
		if i = d.part(n, n.byIndex[index], i, noSibling); i < 0 {
			return -1
		}
		i, more = d.separator(i, ']')
	}
	return i
}

// part reads a value within n, that of a child or, for nil, one to be skipped.
func (d *decoder) part(n, child *node, i, after int) (next int) {
	if child == nil {
		next = d.skipValue(i, n.depth+1)
		d.trace(member{noField, i, next, after, n.depth + 1})
	} else if next = d.walk(child, i); child.field >= 0 {
		d.trace(member{child.field, i, next, after, child.depth})
	}
	return next
}

// separator goes from behind a value to the next one, or behind the closer; next is -1 if it failed.
func (d *decoder) separator(i int, closer byte) (next int, more bool) {
	switch i = d.skipSpace(i); {
	case i >= d.end:
		return d.failEndAt(i), false
	case d.buf[i] == closer:
		return i + 1, false
	case d.buf[i] != ',':
		d.failFound(codec.Syntax, i, noField, "expected ',' or '"+string(rune(closer))+"'")
		return -1, false
	}
	if i = d.skipSpace(i + 1); i >= d.end {
		return d.failEndAt(i), false
	}
	return i, true
}
