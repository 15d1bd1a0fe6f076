// SPDX-License-Identifier: Apache-2.0

package jsoncodec

import (
	"bytes"
	"slices"
	"strconv"

	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/nervix-go/nervix/host/codec"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/internal/simd"
)

// MaxElements is the length of the longest list that EACH unfolds.
const MaxElements = 65536

// list is where the elements of some payloads stand. The row of each is its index.
type list struct {
	elements []cursor
	first    int // of the payload in work
	// guess says that objects are delimited by their braces alone. Reading them proves or refutes it, so no byte is checked twice.
	guess bool
}

func (l *list) count() int { return len(l.elements) - l.first }

func (l *list) drop() { l.elements = l.elements[:l.first] }

// elements notes the elements of the list of EACH, from the first to behind `]`.
func (d *decoder) elements(n *node, i int) int {
	l := d.list
	for more := true; more; {
		if l.count() == MaxElements {
			return d.failNamed(codec.Size, i, noField, n.name()+" has more than 65,536 elements, the limit of EACH (divide it, or write one element a line)")
		}
		var end int
		if l.guess && d.buf[i] == '{' {
			end = l.objects(d.buf, i, d.end)
		} else {
			end = l.add(i, d.skipValue(i, n.depth+1))
		}
		if end < 0 {
			return -1
		}
		i, more = d.separator(end, ']')
	}
	return i
}

// add notes an element, unless its end is -1, and hands the end through.
func (l *list) add(at, end int) int {
	if end >= 0 {
		l.elements = append(l.elements, cursor{At: uint32(at), End: uint32(end), Row: uint32(len(l.elements))})
	}
	return end
}

// objects guesses one or more elements from the brace at i on, and returns the end of the last; -1 if the payload ends before.
func (l *list) objects(buf []byte, i, end int) int {
	have := len(l.elements)
	room := l.elements[have:min(cap(l.elements), l.first+MaxElements)]
	if n := simd.SplitObjects(buf, cursor{At: uint32(i), End: uint32(end), Row: uint32(have)}, room); n > 0 {
		l.elements = l.elements[:have+n]
		return int(room[n-1].End)
	}
	return l.add(i, balanced(buf[:end], i))
}

// balanced returns what is behind the brace that matches the one at i, those in strings counted too; -1 if there is none.
func balanced(buf []byte, i int) int {
	for open := 0; ; {
		n := bytes.IndexByte(buf[i:], '}')
		if n < 0 {
			return -1
		}
		open += bytes.Count(buf[i:i+n], []byte{'{'}) - 1
		if i += n + 1; open == 0 {
			return i
		}
	}
}

// unfolder implements codec.Decoder for a plan with EACH.
type unfolder struct {
	envelope, element *decoder
	list              list
	// owners has for each element the row of its envelope; begins has for each envelope where its payload begins.
	owners []int32
	begins []int
	// spread is where the envelope's columns are made with a row an element.
	spread []column
}

func (p *Plan) newUnfolder() *unfolder {
	u := &unfolder{envelope: p.envelope.newDecoder(), element: p.element.newDecoder(), spread: make([]column, len(p.envelope.fields))}
	u.envelope.list = &u.list
	return u
}

// Decode implements codec.Decoder. A payload that is no JSON or whose envelope does not fit is one reject, as is each element that does not fit.
func (u *unfolder) Decode(mem memory.Allocator, payloads *array.Binary, rows []int32) (codec.Decoded, error) {
	if rows == nil {
		rows = allRows(payloads)
	}
	defer u.envelope.drop()
	defer u.element.drop()
	rejects, right := u.read(mem, payloads, rows, true)
	if !right {
		u.envelope.drop()
		u.element.drop()
		rejects, _ = u.read(mem, payloads, rows, false)
	}
	slices.SortStableFunc(rejects, func(a, b codec.Reject) int { return int(a.Row - b.Row) })
	for i := range rejects {
		rejects[i].Row = rows[rejects[i].Row]
	}
	owners := u.element.removeRefused(u.owners)
	out := codec.Decoded{Rows: make([]int32, len(owners)), Rejects: rejects, Left: len(rows) - len(u.begins)}
	take(out.Rows, rows, owners)
	for i := range u.spread {
		u.spread[i].gather(mem, &u.envelope.plan.fields[i], &u.envelope.cols[i], owners)
		u.envelope.cols[i].drop()
	}
	u.envelope.cols, u.spread = u.spread, u.envelope.cols
	return finish(mem, out, u.envelope, u.element)
}

// read fills the columns of both decoders. The rows of the rejects are those of envelopes. right is false if a guess was wrong.
func (u *unfolder) read(mem memory.Allocator, payloads *array.Binary, rows []int32, guess bool) (rejects []codec.Reject, right bool) {
	u.envelope.open(mem, payloads, len(rows))
	rejects = u.envelopes(payloads, rows, guess)
	d := u.element
	d.open(mem, payloads, len(u.owners))
	for block := range slices.Chunk(u.list.elements, blockRows) {
		for _, c := range d.bySkeletons(block) {
			if d.general(c) {
				continue
			}
			owner := u.owners[c.Row]
			first, _ := slices.BinarySearch(u.owners, owner)
			rejects = append(rejects, d.reject(owner, u.begins[owner], "element ["+strconv.Itoa(int(c.Row)-first)+"]: "))
			d.refused = append(d.refused, int(c.Row))
			if guess && d.skipValue(int(c.At), d.plan.tree.depth) != int(c.End) {
				return nil, false
			}
		}
	}
	return rejects, true
}

// envelopes reads payloads as long as their elements fit into a group.
func (u *unfolder) envelopes(payloads *array.Binary, rows []int32, guess bool) (rejects []codec.Reject) {
	l, text := &u.list, 0
	l.elements, u.owners, u.begins = l.elements[:0], u.owners[:0], u.begins[:0]
	var block []cursor
	for k := range rows {
		if k%blockRows == 0 {
			block = u.envelope.cursors(payloads, rows, k)
		}
		c := block[k%blockRows]
		l.first = len(l.elements)
		if !(guess && u.delimit(c, true)) && !u.delimit(c, false) {
			l.drop()
			rejects = append(rejects, u.envelope.reject(int32(k), int(c.At), ""))
		}
		if text += u.repeatedText(k); l.first > 0 && (len(l.elements) > codec.GroupRows || text > types.MaxPayload) {
			l.drop()
			break
		}
		u.begins = append(u.begins, int(c.At))
		owners := u.owners
		for range l.count() {
			owners = append(owners, int32(k))
		}
		u.owners = owners
		if len(l.elements)+l.count() > codec.GroupRows { // another one like it would be read in vain
			break
		}
	}
	return rejects
}

// delimit reads one envelope and notes its elements. Only without a guess does a failure say why.
func (u *unfolder) delimit(c cursor, guess bool) bool {
	d := u.envelope
	u.list.drop()
	u.list.guess = guess
	if !d.general(c) || guess && d.repeated == d.attempt { // nobody would check the elements of a list that a later one replaced
		return false
	}
	return u.repeatedText(int(c.Row)) <= types.MaxPayload ||
		d.fail(codec.Size, int(c.At), "the texts from $, repeated for each element, are more than 64 MiB (leave the long ones out, or divide the list)")
}

// repeatedText is the bytes that the texts of the envelope in work take in all its rows.
func (u *unfolder) repeatedText(row int) (size int) {
	for i := range u.envelope.cols {
		if u.envelope.plan.fields[i].op == opString {
			size += int(u.envelope.cols[i].spans[row].Size)
		}
	}
	return size * u.list.count()
}
