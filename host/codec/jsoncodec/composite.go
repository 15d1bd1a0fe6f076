// SPDX-License-Identifier: Apache-2.0

package jsoncodec

import (
	"strings"

	"github.com/nervix-go/nervix/host/codec"
	builder "github.com/nervix-go/nervix/host/codec/column"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/kernel/vtime"
)

// An absent member takes memory but no text. A group of rows ends when such nulls exceed groupNullBytes.
// A value is rejected if its own exceed types.MaxPayload, or with EACH, those of the call maxNullBytes.
const (
	groupNullBytes = types.MaxArrayBytes
	maxNullBytes   = 4 * types.MaxPayload
)

// A part describes a composite value, or a member or element at any level inside it.
type part struct {
	typ types.Type
	// path names the part in messages, as in items[].price.
	path string
	// scalar is nil if typ is nested.
	scalar *field
	// elem describes the elements of a list or the values of a MAP.
	elem    *part
	members []*part
	byName  map[string]int
	// key is the name of a member as JSON, followed by a colon.
	key string
}

var mapKey = newPart(types.Of(types.String), "")

func newPart(t types.Type, path string) *part {
	p := &part{typ: t, path: path}
	switch {
	case t.Scalar == types.Struct:
		p.byName = make(map[string]int, len(t.Members))
		for i, m := range t.Members {
			member := newPart(m.Type, path+"."+m.Name)
			member.key = `"` + strings.ReplaceAll(m.Name, `\`, `\\`) + `":`
			p.members = append(p.members, member)
			p.byName[m.Name] = i
		}
	case t.IsNested():
		p.elem = newPart(t.Item(), path+"[]")
	default:
		f := &field{want: wireFor(t.Scalar).String(), whole: t.Scalar.Integer()}
		f.bindType(t.Scalar)
		f.precision, f.scale = t.Digits()
		f.form = f.op
		if t.Scalar == types.Bytes {
			f.form = opBytes
		} else if t.Scalar.Temporal() {
			f.form = opTemporal
		}
		p.scalar = f
	}
	return p
}

// The following methods append the value at i to b and return the position after it. After a failure
// they return -1, and the caller must truncate b. index is that of the field.

func (d *decoder) compositeValue(f *field, b *builder.Builder, index, i int) int {
	before := d.nullBytes
	d.nullLimit = min(before+types.MaxPayload, maxNullBytes)
	next := d.partValue(f.composite, b, index, i)
	if next < 0 {
		d.nullBytes = before
	}
	return next
}

func (d *decoder) optionalPart(p *part, b *builder.Builder, index, i int) int {
	if !d.word(i, "null") {
		return d.partValue(p, b, index, i)
	}
	return d.nullPart(b, index, i+len("null"))
}

// nullPart appends a null and consumes no text.
func (d *decoder) nullPart(b *builder.Builder, index, i int) int {
	d.nullBytes += b.ZeroSize()
	if d.nullBytes > d.nullLimit {
		return d.failNamed(codec.Size, i, index,
			"has too many null or absent members to hold in memory; declare a MAP or fewer members")
	}
	b.AppendNull()
	return i
}

func (d *decoder) partValue(p *part, b *builder.Builder, index, i int) int {
	if p.scalar != nil {
		return d.scalarPart(p, b, index, i)
	}
	opener, closer := p.brackets()
	if d.buf[i] != opener {
		d.failType(i, index)
		return d.locate(p, kindOf(opener))
	}
	begin := i
	if i = d.skipSpace(i + 1); i >= d.end {
		return d.failEndAt(i)
	}
	more := d.buf[i] != closer
	if !more {
		i++
	}
	for expected := 0; more; {
		switch p.typ.Scalar {
		case types.Struct:
			i = d.structMember(p, b, &expected, index, i)
		case types.Map:
			i = d.mapEntry(p, b.Elem(), index, i)
		case types.List:
			i = d.optionalPart(p.elem, b.Elem(), index, i)
		default: // the elements of other lists cannot be null
			i = d.partValue(p.elem, b.Elem(), index, i)
		}
		if i < 0 {
			return -1
		}
		if i, more = d.separator(i, closer); i < 0 {
			return -1
		}
	}
	if p.members != nil {
		return d.endStruct(b, index, i)
	}
	if !b.EndList() {
		d.failNamed(codec.Type, begin, index, "does not have the length of "+p.typ.String())
		return d.locate(p, "")
	}
	return i
}

func (p *part) brackets() (opener, closer byte) {
	if p.typ.IsList() {
		return '[', ']'
	}
	return '{', '}'
}

func (d *decoder) scalarPart(p *part, b *builder.Builder, index, i int) int {
	next := d.leafValue(p.scalar, b, index, i)
	if next < 0 && p.scalar.form == opDatetime && d.buf[i] == '"' && d.bad.reason == codec.Type {
		b.Truncate(b.Len() - 1)
		next = d.sqlTime(b, i)
	}
	if next < 0 {
		return d.locate(p, p.scalar.want)
	}
	return next
}

// sqlTime reads a valid string as a date, or as a time with a space or without an offset. SQL accepts
// those in a TIMESTAMP column, and cannot convert them later inside a composite value.
func (d *decoder) sqlTime(b *builder.Builder, i int) int {
	const dateLength = len("2006-01-02")
	quote, _ := d.text(i + 1)
	for _, omitted := range [...]string{"Z", "T00:00:00Z", "", ":00Z"} {
		d.decoded = append(append(d.decoded[:0], d.buf[i+1:quote]...), omitted...)
		if len(d.decoded) > dateLength && d.decoded[dateLength] == ' ' {
			d.decoded[dateLength] = 'T'
		}
		if ns, flaw := vtime.Parse(d.decoded); flaw == vtime.Sound {
			b.AppendInt(ns)
			return quote + 1
		}
	}
	return -1
}

// locate rewrites a failure that describes the whole field, so that it describes p. It returns -1.
func (d *decoder) locate(p *part, want string) int {
	if d.bad.reason == codec.Type && d.bad.found {
		d.bad.text = "must be " + want
	} else if strings.HasPrefix(d.bad.text, outsideRange) {
		d.bad.text = outsideRange + p.typ.String()
	}
	d.bad.path = p.path
	return -1
}

// structMember reads a name and its value. expected is the member after the previous one, which
// usually comes next.
func (d *decoder) structMember(p *part, b *builder.Builder, expected *int, index, i int) int {
	m, begin := *expected, i
	if m < len(p.members) && d.word(i, p.members[m].key) {
		i = d.valueStart(i + len(p.members[m].key) - 1)
	} else {
		m, i = d.findMember(p, b, i)
	}
	if i < 0 {
		return -1
	}
	if m < 0 {
		return d.skipValue(i, d.plan.fields[index].depth+1)
	}
	member := b.Members()[m]
	if member.Len() > b.Len() {
		if d.plan.strict {
			d.failNamed(codec.DuplicateField, begin, index, "appears twice (MODE STRICT)")
			return d.locate(p.members[m], "")
		}
		member.Truncate(b.Len())
	}
	*expected = m + 1
	return d.optionalPart(p.members[m], member, index, i)
}

// findMember reads a name. It returns the member, or noField for one to skip, and the position of its
// value. Names match by the rules for fields.
func (d *decoder) findMember(p *part, b *builder.Builder, i int) (m, next int) {
	name, next := d.key(i)
	if next < 0 {
		return noField, -1
	}
	m, known := p.byName[string(name)]
	if !known && d.plan.strict {
		return noField, d.failUnknown(i, append([]byte(p.path+"."), name...))
	}
	if !known && d.plan.ignoreCase {
		d.lowered = append(d.lowered[:0], name[:min(len(name), ident.MaxNameBytes+1)]...)
		for k, c := range d.lowered {
			if 'A' <= c && c <= 'Z' {
				d.lowered[k] = c + 'a' - 'A'
			}
		}
		m, known = p.byName[string(d.lowered)]
		known = known && b.Members()[m].Len() == b.Len()
	}
	if !known {
		m = noField
	}
	return m, d.valueStart(next)
}

// valueStart skips the colon after a name, and the space around it.
func (d *decoder) valueStart(i int) int {
	if i = d.colon(i); i < 0 {
		return -1
	}
	if i = d.skipSpace(i); i >= d.end {
		return d.failEndAt(i)
	}
	return i
}

// endStruct makes the absent members null.
func (d *decoder) endStruct(b *builder.Builder, index, i int) int {
	for _, member := range b.Members() {
		if member.Len() == b.Len() && d.nullPart(member, index, i) < 0 {
			return -1
		}
	}
	b.EndStruct()
	return i
}

func (d *decoder) mapEntry(p *part, entries *builder.Builder, index, i int) int {
	if d.buf[i] != '"' {
		d.failFound(codec.Syntax, i, noField, "expected a field name in quotes")
		return -1
	}
	if i = d.leafText(mapKey.scalar, entries.Members()[0], index, i); i < 0 {
		return -1
	}
	if i = d.valueStart(i); i < 0 {
		return -1
	}
	entries.EndStruct()
	return d.optionalPart(p.elem, entries.Members()[1], index, i)
}
