// SPDX-License-Identifier: Apache-2.0

package jsoncodec

import (
	"bytes"
	"encoding/base64"
	"math"
	"slices"
	"strconv"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/nervix-go/nervix/host/codec"
	builder "github.com/nervix-go/nervix/host/codec/column"
	"github.com/nervix-go/nervix/host/kernel/batch"
)

// Rows are decoded out of order, some more than once, and EACH repeats them. So the values of BYTES
// and list fields are appended to a builder in the order in which they are met, and the field's column
// is a string column whose spans refer to them: Begin is the index in the builder, and Size the length
// of the JSON text, which is 0 only for a null. spliceBuilt puts the values into row order.

// keptScratch is the most memory for one decoded string that a decoder keeps between calls.
const keptScratch = 1 << 20

var strictBase64 = base64.StdEncoding.Strict()

// builtValue decodes the BYTES or nested value at i and returns the position after it, or -1.
func (d *decoder) builtValue(f *field, c *column, index, i int) int {
	b := d.built[index]
	n := b.Len()
	var next int
	if f.composite != nil {
		next = d.compositeValue(f, b, index, i)
	} else {
		next = d.listValue(f, b, 0, index, i)
	}
	if next < 0 {
		b.Truncate(n)
		return -1
	}
	c.spans[d.row] = span{Begin: uint32(n), Size: uint32(next - i)}
	return next
}

// listValue appends the value at i, which lies within level arrays of the field.
func (d *decoder) listValue(f *field, b *builder.Builder, level, index, i int) int {
	if level == len(f.lengths) {
		next := d.leafValue(f.leaf, b, index, i)
		if next < 0 && level > 0 && (d.bad.reason == codec.Type || d.bad.reason == codec.Range) {
			d.bad.text = "has an element that " + d.bad.text
		}
		return next
	}
	if d.buf[i] != '[' {
		if d.failType(i, index); d.bad.reason == codec.Type {
			if d.bad.text = "must be ARRAY"; level > 0 {
				d.bad.text = "has an element that must be ARRAY"
			}
		}
		return -1
	}
	begin, count := i, 0
	if i = d.skipSpace(i + 1); i >= d.end {
		return d.failEndAt(i)
	}
	more := d.buf[i] != ']'
	if !more {
		i++
	}
	for ; more; count++ {
		if i = d.listValue(f, b.Elem(), level+1, index, i); i < 0 {
			return -1
		}
		if i+1 < d.end && d.buf[i] == ',' && d.buf[i+1] > ' ' {
			i++
		} else if i, more = d.separator(i, ']'); i < 0 {
			return -1
		}
	}
	if !b.EndList() {
		return d.failNamed(codec.Type, begin, index, "has an array of length "+strconv.Itoa(count)+" where "+
			d.plan.schema.Field(f.column).Type.String()+" needs "+strconv.Itoa(f.lengths[level]))
	}
	return i
}

// leafValue appends the scalar at i. After a failure the caller must truncate b.
func (d *decoder) leafValue(f *field, b *builder.Builder, index, i int) (next int) {
	var bits uint64
	switch f.form {
	case opString, opBytes, opTemporal:
		return d.leafText(f, b, index, i)
	case opF64:
		bits, next = d.float64(index, i)
		b.AppendFloat(math.Float64frombits(bits))
		return next
	case opF32:
		narrow, next := d.float32(index, i)
		b.AppendFloat(float64(math.Float32frombits(narrow)))
		return next
	case opDecimal:
		v, next := d.fixedPoint(f, index, i)
		b.AppendDecimal(v, f.scale)
		return next
	case opBool:
		v, next := d.boolean(index, i)
		b.AppendBool(v)
		return next
	case opDatetime, opTimeFormat:
		ns, next := d.datetime(f, index, i)
		b.AppendInt(ns)
		return next
	case opEpoch:
		bits, next = d.epoch(f, index, i)
	default:
		bits, next = d.integer(f, index, i)
	}
	b.AppendInt(int64(bits)) // the range has been checked
	return next
}

func (d *decoder) leafText(f *field, b *builder.Builder, index, i int) int {
	if d.buf[i] != '"' {
		return d.failType(i, index)
	}
	quote, escaped := d.text(i + 1)
	if quote < 0 {
		return -1
	}
	value := d.buf[i+1 : quote]
	if d.decoded = d.decoded[:0]; escaped {
		d.decoded = slices.Grow(d.decoded, len(value))[:len(value)]
		value = d.decoded[:unescape(d.decoded, value)]
	}
	if f.form == opTemporal {
		if problem := b.ParseTemporal(value); problem != "" {
			return d.failNamed(codec.Type, i, index, problem)
		}
		return quote + 1
	}
	if f.form == opBytes {
		// Go's decoder skips line breaks, which can only get here as escapes.
		from, breaks := len(d.decoded), escaped && bytes.ContainsAny(value, "\r\n")
		var err error
		if d.decoded, err = strictBase64.AppendDecode(d.decoded, value); err != nil || breaks {
			return d.failNamed(codec.Type, i, index, "is a string that is not padded base64 in the standard alphabet")
		}
		value = d.decoded[from:]
	}
	b.AppendBytes(value)
	return quote + 1
}

// spliceBuilt returns the column of a BYTES or list field, or false if it would exceed 2 GiB.
func (d *decoder) spliceBuilt(mem memory.Allocator, index, rows int) (arrow.Array, bool) {
	values, err := d.built[index].Finish(mem)
	if err != nil {
		return nil, false
	}
	var spans []batch.Span
	text := 0
	for _, s := range d.cols[index].spans[:rows] {
		from := 0
		if s.Size == 0 {
			from = batch.NullColumn
		}
		spans, text = batch.AppendSpan(spans, from, int(s.Begin), int(s.Begin)+1), text+int(s.Size)
	}
	if len(spans) == 1 && spans[0] == (batch.Span{To: values.Len()}) {
		return values, true
	}
	defer values.Release()
	if d.plan.fields[index].composite != nil {
		text = 0
		for _, s := range spans {
			if s.Column != batch.NullColumn {
				text += batch.ValueBytes(values.Data(), s.From, s.To)
			}
		}
	}
	if text > math.MaxInt32 { // every element and every byte comes from at least one byte of text
		return nil, false
	}
	return batch.Splice(values.DataType(), []arrow.ArrayData{values.Data()}, spans, mem), true
}

// list writes row r of a list column, whose scalars are in leaf.
func (e *encoder) list(lists arrow.ArrayData, r int, leaf *source, index int) bool {
	first, end := batch.Items(lists, r, r+1)
	items := lists.Children()[0]
	nested := batch.IsNested(items.DataType())
	e.grow(e.rowMost)
	e.out[e.w] = '['
	e.w++
	for k := first; k < end; k++ {
		if e.grow(2*maxScalar + e.rowMost); k > first {
			e.out[e.w] = ','
			e.w++
		}
		if nested && !e.list(items, k, leaf, index) || !nested && !e.value(leaf.field, leaf, index, k) || !e.fits(1, index) {
			return false
		}
	}
	e.grow(1 + e.rowMost)
	e.out[e.w] = ']'
	e.w++
	return true
}

// temporal writes a DATE, TIME or INTERVAL.
func (e *encoder) temporal(values arrow.Array, r int) {
	e.time = builder.AppendQuotedTemporal(e.time[:0], values, r, e.plan.Dates)
	e.grow(len(e.time) + e.rowMost)
	e.w += copy(e.out[e.w:], e.time)
}

func (e *encoder) base64(value []byte, index int) bool {
	n := strictBase64.EncodedLen(len(value))
	if !e.fits(n+2, index) {
		return false
	}
	e.grow(n + 2 + e.rowMost)
	strictBase64.Encode(e.out[e.w+1:], value)
	e.out[e.w], e.out[e.w+n+1] = '"', '"'
	e.w += n + 2
	return true
}
