// SPDX-License-Identifier: Apache-2.0

package jsoncodec

import (
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/nervix-go/nervix/host/codec"
	builder "github.com/nervix-go/nervix/host/codec/column"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
)

// maxDepth is the deepest nesting of a payload, its own object counted.
const maxDepth = 128

// decoder implements codec.Decoder. Only guesses outlive a call: next, skeletons and days.
type decoder struct {
	plan    *Plan
	options codec.Options
	buf     []byte // the values of the whole payload column: reading ahead of a payload is allowed
	end     int    // where the payload in work ends
	row     int    // the row of the payload in work
	cols    []column
	// attempt numbers the payloads of this decoder's life, from 1; seen holds the attempt in which a field was last met.
	attempt uint64
	seen    []uint64
	// next is, for each field and for the start of an object, the field that followed last time. It only guesses.
	next    []int
	bad     failure
	scratch []byte
	lowered []byte // buffer of fieldIgnoringCase

	skeletons   []*skeleton
	rest        int // blocks until the next skeleton may be learnt
	setbacks    int
	tracing     bool
	traced      []member // of the payload in work, while tracing
	days        []day    // by field
	block, live [blockRows]cursor
	discarded   *discarded // nil until a sweep skips a member
	refused     []int      // rows of rejected payloads

	// nulled has the invalid values that became null, by row of the columns, in ascending order.
	nulled []codec.Reject
	// keepsText is set while skipValue validates text that a field will hold.
	keepsText bool

	entered  []uint64 // by node of a tree: the attempt in which it was last met
	repeated uint64   // the last attempt in which a node was met twice
	list     *list    // nil unless it reads the envelopes of EACH

	built   []*builder.Builder // by field; nil unless it is BYTES or nested
	decoded []byte             // buffer of leafText
	maxRows int

	// composite is set if a field is. nullBytes is the memory that the nulls inside such fields take in
	// this call, and nullLimit what it may reach within the current value.
	composite            bool
	nullBytes, nullLimit int
}

// NewDecoder makes a decoder for one lane.
func (p *Plan) NewDecoder() codec.Decoder {
	if p.element != nil {
		return p.newUnfolder()
	}
	return p.newDecoder()
}

func (p *Plan) newDecoder() *decoder {
	d := &decoder{plan: p, cols: make([]column, len(p.fields)), seen: make([]uint64, len(p.fields)), next: make([]int, len(p.fields)+1)}
	d.built = make([]*builder.Builder, len(p.fields))
	d.maxRows = builder.RowLimit(p.schema.Len(), p.schema.ArrayBytes())
	for i, f := range p.fields {
		d.next[i] = (i + 1) % len(p.fields)
		d.composite = d.composite || f.composite != nil
		if f.leaf != nil || f.composite != nil {
			d.built[i] = builder.New(p.schema.Field(f.column).Type)
		}
	}
	if p.tree != nil {
		d.entered = make([]uint64, p.tree.nodes)
	}
	d.days = make([]day, len(p.fields))
	return d
}

// Configure serves codec.Configure.
func (d *decoder) Configure(o codec.Options) { d.options = o }

// Decode implements codec.Decoder. A rejected payload drops only its own partial row.
func (d *decoder) Decode(mem memory.Allocator, payloads *array.Binary, rows []int32) (codec.Decoded, error) {
	out := codec.Decoded{Rows: slices.Clone(rows)}
	if rows == nil {
		out.Rows = allRows(payloads)
	}
	if len(out.Rows) > d.maxRows {
		out.Rows, out.Left = out.Rows[:d.maxRows], len(out.Rows)-d.maxRows
	}
	d.open(mem, payloads, len(out.Rows))
	defer d.drop()
	for from := 0; from < len(out.Rows); from += blockRows {
		block := d.cursors(payloads, out.Rows, from)
		if !d.composite { // those rows are read in order, so that the group can end after any of them
			block = d.bySkeletons(block)
		}
		for _, c := range block {
			if d.nullBytes > groupNullBytes {
				out.Left += len(out.Rows) - int(c.Row)
				out.Rows = out.Rows[:c.Row]
				break
			}
			if !d.general(c) {
				d.refused = append(d.refused, int(c.Row))
				out.Rejects = append(out.Rejects, d.reject(out.Rows[c.Row], int(c.At), ""))
			}
		}
	}
	out.Nulled = d.appendNulled(nil, func(row int32) int32 { return out.Rows[row] })
	out.Rows = d.removeRefused(out.Rows)
	return finish(mem, out, d)
}

func allRows(payloads *array.Binary) []int32 {
	rows := make([]int32, payloads.Len())
	for r := range rows {
		rows[r] = int32(r)
	}
	return rows
}

// open begins columns of count rows.
func (d *decoder) open(mem memory.Allocator, payloads *array.Binary, count int) {
	d.refused = d.refused[:0]
	if values := payloads.Data().Buffers()[2]; values != nil {
		d.buf = values.Bytes()
	}
	for i := range d.cols {
		f := &d.plan.fields[i]
		d.cols[i].open(mem, f.op, f.optional || d.options.NullsInvalid(f.column), count)
	}
}

// drop lets go of the payloads, and of columns that were not handed over.
func (d *decoder) drop() {
	d.buf = nil
	d.nullBytes = 0
	d.nulled = nil
	for i := range d.cols {
		if d.cols[i].drop(); d.built[i] != nil {
			d.built[i].Truncate(0)
		}
	}
	if cap(d.decoded) > keptScratch {
		d.decoded = nil
	}
}

// removeRefused takes the refused rows out of the columns and out of rows, which has an entry for each.
func (d *decoder) removeRefused(rows []int32) []int32 {
	if len(d.refused) == 0 {
		return rows
	}
	for i := range d.cols {
		d.cols[i].remove(d.plan.fields[i].op, d.refused, len(rows))
	}
	return without(rows, d.refused)
}

// cursors stand at the beginnings of the block of payloads that starts with rows[from]. A null payload is an empty one.
func (d *decoder) cursors(payloads *array.Binary, rows []int32, from int) []cursor {
	offsets, nulls := payloads.ValueOffsets(), payloads.Data().NullN() != 0
	block := d.block[:min(blockRows, len(rows)-from)]
	for k, r := range rows[from:][:len(block)] {
		begin, end := offsets[r], offsets[r+1]
		if begin|end < 0 || nulls && payloads.IsNull(int(r)) {
			begin, end = 0, 0
		}
		block[k] = cursor{At: uint32(begin), End: uint32(end), Row: uint32(from + k)}
	}
	return block
}

// general reads a payload of any shape, whatever its row holds. It alone refuses payloads.
func (d *decoder) general(c cursor) bool {
	d.end, d.row = int(c.End), int(c.Row)
	d.attempt++
	if d.payload(int(c.At)) {
		return true
	}
	d.forgetNulled()
	return false
}

// finish adds the columns, in schema order, from decoders that have all fields between them.
func finish(mem memory.Allocator, out codec.Decoded, parts ...*decoder) (codec.Decoded, error) {
	out.Columns = make([]arrow.Array, parts[0].plan.schema.Len())
	for _, d := range parts {
		for i := range d.cols {
			f, fits := &d.plan.fields[i], true
			if d.built[i] == nil && d.options.IsUnread(f.column) {
				clear(d.cols[i].spans)
			}
			if d.built[i] != nil {
				out.Columns[f.column], fits = d.spliceBuilt(mem, i, out.Len())
			} else if fits = f.op != opString || d.cols[i].copyStrings(mem, d.buf, out.Len()); fits {
				out.Columns[f.column] = d.cols[i].array(d.plan.schema.Field(f.column).Type.Arrow(), f.op, out.Len())
			}
			if !fits {
				out.Columns = slices.DeleteFunc(out.Columns, func(c arrow.Array) bool { return c == nil })
				out.Release()
				return codec.Decoded{}, fault.New(fault.CodecSize, "jsoncodec.Decode", ident.Ref{}, "a text column would be beyond 2 GiB", nil)
			}
		}
	}
	return out, nil
}

// payload reads one payload into its row. If it returns false, d.bad says why.
func (d *decoder) payload(i int) bool {
	buf := d.buf
	if i = d.skipSpace(i); i >= d.end {
		return d.fail(codec.Empty, i, "the payload is empty")
	}
	if d.plan.tree != nil {
		return d.nested(i)
	}
	if buf[i] != '{' {
		if d.plan.arrays && buf[i] == '[' {
			return d.failArray(i)
		}
		return d.failFound(codec.Syntax, i, noField, "expected a JSON object")
	}
	if i = d.skipSpace(i + 1); i >= d.end {
		return d.failEnd(i)
	}
	if i = d.members(i); i < 0 {
		return false
	}
	if i < d.end {
		if i = d.skipSpace(i); i < d.end {
			return d.failFound(codec.Trailing, i, noField, "unexpected data after the object")
		}
	}
	return true
}

// members reads from the first byte after `{` (space skipped) to behind `}`; -1 if it failed.
func (d *decoder) members(i int) int {
	buf, end, attempt := d.buf, d.end, d.attempt
	fields := d.plan.fields
	last, met := len(fields), 0
	if buf[i] == '}' {
		return d.complete(i+1, met)
	}
	for {
		// 1. The name: first the one that followed last time.
		f, name := d.next[last], i
		if fields[f].key.at(buf, i) {
			i += fields[f].key.n
		} else if f, i = d.name(i, last); i < 0 {
			return -1
		}
		// 2. The colon.
		if i < end && buf[i] == ':' {
			i++
		} else if i = d.colon(i); i < 0 {
			return -1
		}
		if i >= end || buf[i] <= ' ' {
			if i = d.skipSpace(i); i >= end {
				return d.failEndAt(i)
			}
		}
		// 3. The value.
		begin := i
		if f < 0 {
			i = d.skipValue(i, 1)
		} else {
			if d.seen[f] != attempt {
				d.seen[f] = attempt
				met++
			} else if d.plan.strict {
				return d.failNamed(codec.DuplicateField, name, f, "appears twice (MODE STRICT)")
			}
			last = f
			i = d.value(&fields[f], &d.cols[f], f, i)
			if i < 0 {
				i = d.nullInvalid(f, begin)
			}
		}
		if i < 0 {
			return -1
		}
		if d.tracing {
			d.traceFlat(f, begin, i)
		}
		// 4. What follows.
		if i = d.skipSpace(i); i >= end {
			return d.failEndAt(i)
		}
		if buf[i] == '}' {
			return d.complete(i+1, met)
		}
		if buf[i] != ',' {
			d.failFound(codec.Syntax, i, noField, "expected ',' or '}'")
			return -1
		}
		if i++; i >= end || buf[i] <= ' ' {
			if i = d.skipSpace(i); i >= end {
				return d.failEndAt(i)
			}
		}
	}
}

// complete checks that nothing required is absent and writes the nulls of what is. i is handed through.
func (d *decoder) complete(i, met int) int {
	if met == len(d.seen) {
		return i
	}
	for f, at := range d.seen {
		if at == d.attempt {
			continue
		}
		if !d.plan.fields[f].optional {
			return d.failNamed(codec.Missing, i-1, f, "is required and absent")
		}
		d.cols[f].setNull(d.plan.fields[f].op, d.row)
	}
	return i
}

// value reads the value of a field at i into its row and returns what is behind it; -1 if it failed.
func (d *decoder) value(f *field, c *column, index, i int) int {
	if d.buf[i] == 'n' {
		return d.null(f, c, index, i)
	}
	if c.valid != nil {
		c.setValid(d.row)
	}
	switch f.form {
	case opJSON:
		d.keepsText = true
		j := d.skipValue(i, f.depth)
		d.keepsText = false
		c.spans[d.row] = newSpan(i, max(i, j), false)
		return j
	case opTemporal:
		if d.isBlankTime(f, i) {
			c.setNull(f.op, d.row)
			return i + 2
		}
		return d.builtValue(f, c, index, i)
	case opBytes, opList, opComposite:
		return d.builtValue(f, c, index, i)
	case opEpoch:
		v, j := d.epoch(f, index, i)
		c.u64[d.row] = v
		return j
	case opString:
		if d.buf[i] != '"' {
			return d.failType(i, index)
		}
		j, escaped := d.text(i + 1)
		if j >= 0 {
			c.spans[d.row] = newSpan(i+1, j, escaped)
			return j + 1
		}
		return -1
	case opInt64:
		v, j := d.integer(f, index, i)
		c.u64[d.row] = v
		return j
	case opF64:
		v, j := d.float64(index, i)
		c.u64[d.row] = v
		return j
	case opBool:
		v, j := d.boolean(index, i)
		c.setBit(d.row, v)
		return j
	case opDatetime, opTimeFormat:
		if d.isBlankTime(f, i) {
			c.setNull(f.op, d.row)
			return i + 2
		}
		v, j := d.datetime(f, index, i)
		c.u64[d.row] = uint64(v)
		return j
	case opDecimal:
		v, j := d.fixedPoint(f, index, i)
		c.decimals[d.row] = v
		return j
	case opF32:
		v, j := d.float32(index, i)
		c.u32[d.row] = v
		return j
	case opInt32:
		v, j := d.integer(f, index, i)
		c.u32[d.row] = uint32(v)
		return j
	case opInt16:
		v, j := d.integer(f, index, i)
		c.u16[d.row] = uint16(v)
		return j
	default:
		v, j := d.integer(f, index, i)
		c.data[d.row] = uint8(v)
		return j
	}
}

// null reads the word null for a field.
func (d *decoder) null(f *field, c *column, index, i int) int {
	if !d.word(i, "null") {
		return d.failWord(i)
	}
	if !f.optional {
		return d.failNamed(codec.Missing, i, index, "is required and null")
	}
	c.setNull(f.op, d.row)
	return i + 4
}

// boolean reads true or false.
func (d *decoder) boolean(index, i int) (v bool, next int) {
	switch {
	case d.word(i, "true"):
		return true, i + 4
	case d.word(i, "false"):
		return false, i + 5
	case d.buf[i] == 't' || d.buf[i] == 'f':
		return false, d.failWord(i)
	default:
		return false, d.failType(i, index)
	}
}

// word says whether a literal stands at i.
func (d *decoder) word(i int, w string) bool {
	return i+len(w) <= d.end && string(d.buf[i:i+len(w)]) == w
}
