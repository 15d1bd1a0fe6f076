// SPDX-License-Identifier: Apache-2.0

package jsoncodec

import (
	"slices"

	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/nervix-go/nervix/host/codec"
	"github.com/nervix-go/nervix/host/codec/jsonpath"
	"github.com/nervix-go/nervix/host/kernel/types"
)

const strayWildcard = "has [*] in its path, but a field holds one value: use EACH in the codec to make a row of " +
	"every element; a path from $ may then repeat the [*] of EACH"

func hasWildcard(p jsonpath.Path) bool {
	prefix, _ := p.CutWildcard()
	return len(prefix) > 0
}

// checkWildcards reports the fields that use [*] on an array that EACH does not iterate over.
func (p *Plan) checkWildcards(each *jsonpath.Path) (bad []Mismatch) {
	var iterated []jsonpath.Step
	if each != nil {
		iterated = slices.Clone(each.Steps)
		if n := len(iterated); n == 0 || !iterated[n-1].Wildcard {
			iterated = append(iterated, jsonpath.Step{Indexed: true, Wildcard: true})
		}
	}
	for _, f := range p.fields {
		prefix, _ := f.path.CutWildcard()
		if n := len(prefix); n > 0 && !(f.path.Absolute && n <= len(iterated) && slices.Equal(prefix, iterated[:n])) {
			bad = append(bad, Mismatch{Field: f.name, Text: strayWildcard})
		}
	}
	return bad
}

// parentAt returns the plan for the elements at the [*] that ends a path of so many steps. It is
// always loose, because the envelope has already applied MODE to these objects.
func (p *Plan) parentAt(depth int) *Plan {
	for _, parent := range p.parents {
		if parent.tree.depth == depth {
			return parent
		}
	}
	parent := &Plan{schema: p.schema, tree: &tree{depth: depth}}
	p.parents = append(p.parents, parent)
	return parent
}

// parent holds the elements at one [*] of EACH that fields are read from. Its groups are in order
// and together cover every row.
type parent struct {
	decoder *decoder
	groups  []group
}

// group is a value at a [*] that contains at least one row: those from first up to end.
type group struct {
	value      cursor
	first, end int
}

func (p *parent) truncate(rows int) {
	for len(p.groups) > 0 && p.groups[len(p.groups)-1].end > rows {
		p.groups = p.groups[:len(p.groups)-1]
	}
}

// parentBytes returns an upper bound of the text that parents repeat in the current payload's rows.
func (l *list) parentBytes() (size int) {
	for _, p := range l.parents {
		for _, g := range slices.Backward(p.groups) {
			if g.first < l.first {
				break
			}
			size += int(g.value.End-g.value.At) * (g.end - g.first)
		}
	}
	return size
}

// wildcard follows the rest of the path of EACH in every element, from the first to after `]`.
func (d *decoder) wildcard(n *node, i int) int {
	l, child, outer := d.list, n.children[0], d.list.scope
	l.wildcards++
	defer func() { l.wildcards, l.scope = l.wildcards-1, outer }()
	for more := true; more; {
		// The same keys in the next element are not duplicates.
		child.visit(func(n *node) { d.entered[n.id] = 0 })
		l.scope = len(l.elements)
		end := d.walk(child, i)
		if end < 0 {
			return -1
		}
		for k := range l.parents {
			if p := &l.parents[k]; p.decoder.plan.tree.depth == child.depth && len(l.elements) > l.scope {
				value := cursor{At: uint32(i), End: uint32(end), Row: uint32(len(p.groups))}
				p.groups = append(p.groups, group{value, l.scope, len(l.elements)})
			}
		}
		i, more = d.separator(end, ']')
	}
	return i
}

// readParents decodes the fields of the parents and repeats them for each row. A parent that does
// not match is one reject, and the rows within it are removed.
func (u *unfolder) readParents(mem memory.Allocator, payloads *array.Binary) (rejects []codec.Reject) {
	refused := u.element.refused
	for _, p := range u.list.parents {
		d, text := p.decoder, 0
		d.open(mem, payloads, len(p.groups))
		for row, g := range p.groups {
			if d.general(g.value) {
				if size := d.textBytes(row) * (g.end - g.first); text+size <= types.MaxPayload {
					text += size
					continue
				}
				d.fail(codec.Size, int(g.value.At), tooMuchRepeated)
			}
			owner := u.owners[g.first]
			rejects = append(rejects, d.reject(owner, u.begins[owner], ""))
			for r := g.first; r < g.end; r++ {
				refused = append(refused, r)
			}
		}
	}
	slices.Sort(refused)
	u.element.refused = slices.Compact(refused)
	for _, p := range u.list.parents {
		rows := make([]int32, len(u.owners))
		for row, g := range p.groups {
			for r := g.first; r < g.end; r++ {
				rows[r] = int32(row)
			}
		}
		if len(u.element.refused) > 0 {
			rows = without(rows, u.element.refused)
		}
		u.repeat(mem, p.decoder, rows)
	}
	return rejects
}
