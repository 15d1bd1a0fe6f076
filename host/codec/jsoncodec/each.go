// SPDX-License-Identifier: Apache-2.0

package jsoncodec

import (
	"bytes"
	"slices"
	"strconv"

	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/nervix-go/nervix/host/codec"
	"github.com/nervix-go/nervix/host/kernel/heap"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/internal/simd"
)

// All rows of a payload are decoded at once, and an element of two bytes can make a wide row or an
// error message. These constants bound the memory that one payload can claim that way.
const (
	maxUnfoldedBytes = 512 << 20
	bytesPerElement  = 256
	bytesPerValue    = 8
	minElementLimit  = 65536
)

// MaxElements returns the most rows that EACH makes of one payload on this node.
func MaxElements(schema *types.Schema) int {
	scalars, arrays := bytesPerElement+bytesPerValue*schema.Len(), schema.ArrayBytes()
	limit := min(max(minElementLimit, maxUnfoldedBytes/scalars), maxUnfoldedBytes/max(arrays, 1))
	// Arrays count twice, because they are built and then put into row order.
	affordable := heap.Limit() / 4 / int64(scalars+2*arrays)
	return int(max(min(int64(limit), affordable), 1))
}

// list holds the positions of the elements of some payloads. The row of each is its index.
type list struct {
	elements  []cursor
	parents   []parent
	limit     int  // most elements per payload
	first     int  // first element of the current payload
	scope     int  // first element within the current element of the innermost [*], else first
	wildcards int  // number of [*] around the current value
	matched   bool // the path of EACH exists in the current payload
	// guess makes objects be delimited by their braces alone. Decoding them proves or refutes the
	// guess, so no byte is validated twice.
	guess bool
}

func (l *list) count() int { return len(l.elements) - l.first }

// drop forgets the elements of the current payload.
func (l *list) drop() { l.truncate(l.first) }

// truncate keeps the first n elements and their parents.
func (l *list) truncate(n int) {
	l.elements = l.elements[:n]
	for i := range l.parents {
		l.parents[i].truncate(n)
	}
}

// elements records the elements of an array of EACH, from the first to after `]`.
func (d *decoder) elements(n *node, i int) int {
	l := d.list
	for more := true; more; {
		var end int
		if l.guess && d.buf[i] == '{' && l.count() < l.limit {
			end = l.objects(d.buf, i, d.end)
		} else {
			end = d.element(n, i)
		}
		if end < 0 {
			return -1
		}
		i, more = d.separator(end, ']')
	}
	return i
}

// element validates and records the element at i. It returns its end, or -1.
func (d *decoder) element(n *node, i int) int {
	if l := d.list; l.count() == l.limit {
		return d.failNamed(codec.Size, i, noField, n.name()+" has more than "+strconv.Itoa(l.limit)+
			" elements, the limit of EACH for this schema (split the document, or write one element per line)")
	}
	return d.list.add(i, d.skipValue(i, n.depth+1))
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
	room := l.elements[have:min(cap(l.elements), l.first+l.limit)]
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
	plan              *Plan
	envelope, element *decoder
	list              list
	// owners has for each element the row of its envelope; begins has for each envelope where its payload begins.
	owners []int32
	begins []int
	// decoders are those of the envelope, the element and the parents.
	decoders []*decoder
	// spare holds the columns that repeat builds, to reuse their spans.
	spare     []column
	selector  string
	unmatched int
}

func (p *Plan) newUnfolder() *unfolder {
	u := &unfolder{
		plan:     p,
		envelope: p.envelope.newDecoder(), element: p.element.newDecoder(),
		spare: make([]column, len(p.fields)), selector: p.selector,
	}
	u.envelope.list, u.list.limit = &u.list, MaxElements(p.schema)
	u.decoders = []*decoder{u.envelope, u.element}
	for _, plan := range p.parents {
		d := plan.newDecoder()
		u.decoders, u.list.parents = append(u.decoders, d), append(u.list.parents, parent{decoder: d})
	}
	return u
}

// Decode implements codec.Decoder. A payload that is not JSON or whose envelope does not match is
// one reject, as is each parent or element that does not match.
func (u *unfolder) Decode(mem memory.Allocator, payloads *array.Binary, rows []int32) (codec.Decoded, error) {
	if rows == nil {
		rows = allRows(payloads)
	}
	defer u.drop()
	// Parents are decoded from positions that only a validating pass finds reliably.
	rejects, right := u.read(mem, payloads, rows, len(u.list.parents) == 0)
	if !right {
		u.drop()
		rejects, _ = u.read(mem, payloads, rows, false)
	}
	rejects = append(rejects, u.readParents(mem, payloads)...)
	slices.SortStableFunc(rejects, func(a, b codec.Reject) int { return int(a.Row - b.Row) })
	for i := range rejects {
		rejects[i].Row = rows[rejects[i].Row]
	}
	nulled := u.nulled(rows)
	owners := u.element.removeRefused(u.owners)
	out := codec.Decoded{
		Rows: make([]int32, len(owners)), Rejects: rejects, Nulled: nulled, Left: len(rows) - len(u.begins),
		Unmatched: u.unmatched, Selector: u.selector,
	}
	take(out.Rows, rows, owners)
	u.repeat(mem, u.envelope, owners)
	return finish(mem, out, u.decoders...)
}

// drop releases the columns, and the buffers that an unusually long array has grown.
func (u *unfolder) drop() {
	long := cap(u.list.elements) > 2*minElementLimit
	for _, d := range u.decoders {
		if d.drop(); long {
			clear(d.cols)
			d.refused = nil
		}
	}
	if long {
		u.list.elements, u.owners = nil, nil
		clear(u.spare)
	}
}

// repeat replaces the columns of d by ones that hold the given rows, one for each element.
func (u *unfolder) repeat(mem memory.Allocator, d *decoder, rows []int32) {
	for i := range d.cols {
		f := &d.plan.fields[i]
		u.spare[f.column].gather(mem, f, &d.cols[i], rows)
		d.cols[i].drop()
		d.cols[i], u.spare[f.column] = u.spare[f.column], d.cols[i]
	}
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
	l, text, groupRows := &u.list, 0, min(codec.GroupRows, u.element.maxRows)
	l.truncate(0)
	u.owners, u.begins, u.unmatched = u.owners[:0], u.begins[:0], 0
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
		} else if !l.matched {
			u.unmatched++
		}
		if text += u.repeatedText(k) + l.parentBytes(); l.first > 0 && l.count() > 0 &&
			(len(l.elements) > groupRows || text > types.MaxPayload) {
			l.drop()
			break
		}
		u.begins = append(u.begins, int(c.At))
		owners := u.owners
		for range l.count() {
			owners = append(owners, int32(k))
		}
		u.owners = owners
		if len(l.elements)+l.count() > groupRows { // another one like it would be read in vain
			break
		}
	}
	return rejects
}

// delimit reads one envelope and notes its elements. Only without a guess does a failure say why.
func (u *unfolder) delimit(c cursor, guess bool) bool {
	d := u.envelope
	u.list.drop()
	u.list.guess, u.list.scope, u.list.matched = guess, u.list.first, false
	if !d.general(c) || guess && d.repeated == d.attempt { // nobody would check the elements of a list that a later one replaced
		d.forgetNulled()
		return false
	}
	return u.repeatedText(int(c.Row)) <= types.MaxPayload ||
		d.fail(codec.Size, int(c.At), tooMuchRepeated)
}

const tooMuchRepeated = "the strings read from $ exceed 64 MiB when repeated for each element " +
	"(omit the long fields, or split the document)"

// repeatedText returns the bytes that the strings of the current envelope take in all its rows.
func (u *unfolder) repeatedText(row int) int { return u.envelope.textBytes(row) * u.list.count() }

// textBytes returns the size of the strings in a decoded row.
func (d *decoder) textBytes(row int) (size int) {
	for i := range d.cols {
		if d.plan.fields[i].op == opString {
			size += int(d.cols[i].spans[row].Size)
		}
	}
	return size
}
