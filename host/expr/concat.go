// SPDX-License-Identifier: Apache-2.0

package expr

import (
	"github.com/nervix-go/nervix/host/expr/builtin"
	"github.com/nervix-go/nervix/host/expr/loop"
	"github.com/nervix-go/nervix/host/kernel/types"
)

// concat joins texts; a null contributes nothing, so the result is never null except where it is too long. Rows are measured before
// anything is copied.
type concat struct {
	site
	// separated says that the first argument stands between the others; where it is null, so is the result.
	separated bool
	place
}

func joined(separated bool) kernel {
	return func(s site) node { return &concat{site: s, separated: separated} }
}

func (x *concat) eval(r *run, sel []byte) column {
	var room [8]column
	cols := room[:0]
	konst := true
	sizes := loop.View[int64](r.mem.bytes(8 * max(r.n, 1)))
	clear(sizes)
	for _, a := range x.args {
		c := a.eval(r, sel)
		konst = konst && c.konst
		cols = append(cols, c)
		if !x.separated && addSizes(sizes, &c) > types.MaxPayload {
			return r.exhausted(sel, x.name+": "+builtin.TooLong.Text)
		}
	}
	n := r.n
	if konst {
		n = 1
	}
	if x.separated {
		separatedSizes(sizes[:n], cols)
	}
	total := int64(0)
	for _, size := range sizes[:n] {
		if size <= types.MaxPayload {
			total += size
		}
	}
	out := r.newText(types.String, n, min(int(total), r.textLimit()), konst, x.root)
	at := 0
	for i, size := range sizes[:n] {
		switch {
		case size > types.MaxPayload:
			r.reject(&out, sel, i, Overflow, x.name+": "+builtin.TooLong.Text)
		case at+int(size) > len(out.text):
			r.reject(&out, sel, i, noRoom, x.name+": "+builtin.NoRoom.Text)
		case x.separated && !validAt(cols[0].valid, cols[0].at(i)):
			r.blank(&out, i)
		case x.separated:
			eachSeparated(cols, i, func(s []byte) { at += copy(out.text[at:], s) })
		default:
			for j := range cols {
				if c := &cols[j]; validAt(c.valid, c.at(i)) {
					at += copy(out.text[at:], c.span(c.at(i)))
				}
			}
		}
		out.offs[i+1] = int32(at)
	}
	r.cut(&out, at)
	return out
}

// addSizes adds the length of each value of a column to the size of its row, and returns the least size.
func addSizes(sizes []int64, c *column) (least int64) {
	if c.n == 0 {
		return 0
	}
	least = types.MaxPayload + 1
	for i := range sizes {
		if k := c.at(i); validAt(c.valid, k) {
			sizes[i] += int64(c.offs[k+1] - c.offs[k])
		}
		least = min(least, sizes[i])
	}
	return least
}

// eachSeparated yields the texts of a row that are not null, with that of the first column between them.
func eachSeparated(cols []column, row int, yield func([]byte)) {
	var separator []byte
	for j := 1; j < len(cols); j++ {
		if c := &cols[j]; validAt(c.valid, c.at(row)) {
			yield(separator)
			yield(c.span(c.at(row)))
			separator = cols[0].span(cols[0].at(row))
		}
	}
}

func separatedSizes(sizes []int64, cols []column) {
	for row := range sizes {
		if validAt(cols[0].valid, cols[0].at(row)) {
			eachSeparated(cols, row, func(s []byte) { sizes[row] += int64(len(s)) })
		}
	}
}
