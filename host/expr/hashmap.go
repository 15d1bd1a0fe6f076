// SPDX-License-Identifier: Apache-2.0

package expr

import (
	"encoding/binary"
	"math"
	"math/bits"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/zeebo/xxh3"

	"github.com/nervix-go/nervix/host/expr/builtin"
	"github.com/nervix-go/nervix/host/expr/loop"
	"github.com/nervix-go/nervix/host/kernel/batch"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// HashMap is a table that LOOKUP_HASH_MAP reads.
type HashMap struct {
	Schema *types.Schema
	// Key is the index of the key field, which is a required scalar.
	Key int
	// Index holds the entries. It is nil while programs are only checked, and must be set before one
	// of them runs.
	Index *Index
}

// HashMapScope is a Scope in which hash maps can be read.
type HashMapScope interface {
	// HashMap returns a hash map of the domain. If it cannot be read here, it returns the reason.
	HashMap(name ident.Name) (m *HashMap, reason string)
}

// Index finds the rows of a table by one column. It is immutable and safe for concurrent use.
type Index struct {
	columns []arrow.Array
	views   []column
	keys    column
	slots   []uint32 // open addressing; a row number plus one, or zero
	entries int
}

// NewIndex indexes columns that have the schema of m. Of rows with equal keys, the last wins. The
// columns must stay valid as long as the Index.
func NewIndex(m *HashMap, columns []arrow.Array) *Index {
	r, x := &run{mem: NewScratch()}, &Index{columns: columns}
	for i, c := range columns {
		x.views = append(x.views, r.input(c, m.Schema.Field(i).Type, false))
	}
	x.keys = x.views[m.Key]
	x.slots = make([]uint32, 2<<bits.Len(uint(x.keys.n)))
	for row := range x.keys.n {
		slot := x.slot(&x.keys, row)
		if *slot == 0 {
			x.entries++
		}
		*slot = uint32(row) + 1
	}
	return x
}

// Len returns the number of distinct keys.
func (x *Index) Len() int { return x.entries }

// Columns returns the table, including rows that later ones replaced.
func (x *Index) Columns() []arrow.Array { return x.columns }

// Find returns the row whose key equals the first value of key, which has the type of the keys.
func (x *Index) Find(key arrow.Array) (row int, ok bool) {
	c := (&run{mem: NewScratch()}).input(key, types.Of(x.keys.kind), false)
	row = int(*x.slot(&c, 0)) - 1
	return row, row >= 0
}

// slot returns the slot that holds the key c[row], or the free one where it belongs.
func (x *Index) slot(c *column, row int) *uint32 {
	var mine, theirs [8]byte
	key, mask := keyBytes(c, row, &mine), uint64(len(x.slots)-1)
	for i := xxh3.Hash(key); ; i++ {
		slot := &x.slots[i&mask]
		if *slot == 0 || string(keyBytes(&x.keys, int(*slot-1), &theirs)) == string(key) {
			return slot
		}
	}
}

// keyBytes returns bytes that are equal for equal values. Both zeros are one key, and so are all NaNs.
func keyBytes(c *column, row int, buf *[8]byte) []byte {
	var f float64
	switch c.kind {
	case types.String, types.Bytes:
		return c.span(row)
	case types.Bool:
		buf[0] = byte(loop.Bit(bitAt(c.bits, row)))
		return buf[:1]
	case types.Interval:
		key := intervalKey(c, row)
		return key[:]
	case types.F32:
		f = float64(loop.View[float32](c.fixed)[row])
	case types.F64:
		f = loop.View[float64](c.fixed)[row]
	default:
		w := width(c.kind)
		return c.fixed[row*w:][:w]
	}
	if f != f {
		f = math.NaN()
	} else if f == 0 {
		f = 0
	}
	binary.LittleEndian.PutUint64(buf[:], math.Float64bits(f))
	return buf[:]
}

// lookup checks LOOKUP_HASH_MAP('map', key, 'field').
func (c *checker) lookup(e *ast.Call) operand {
	const usage = "write LOOKUP_HASH_MAP('map', key, 'field')"
	if len(e.Args) != 3 {
		return c.report(e.Where(), fault.ExprArguments, "LOOKUP_HASH_MAP takes 3 arguments", usage)
	}
	key := c.expr(e.Args[1])
	var names [2]ident.Name
	for i, arg := range []ast.Expr{e.Args[0], e.Args[2]} {
		var ok bool
		if names[i], ok = ast.NameLiteral(arg); !ok {
			return c.report(arg.Where(), fault.ExprConstant, "the map and the field must be string literals", usage)
		}
	}
	m, reason := (*HashMap)(nil), "LOOKUP_HASH_MAP cannot be called in "+c.place()
	if s, ok := c.scope.(HashMapScope); ok && !c.opts.Constant {
		m, reason = s.HashMap(names[0])
	}
	if m == nil {
		return c.report(e.Args[0].Where(), fault.ExprPlace, reason,
			"look the value up in a filter or a route, after CREATE HASH MAP")
	}
	index, ok := m.Schema.Index(names[1])
	if !ok {
		return c.report(e.Args[2].Where(), fault.ExprField,
			"HASH MAP "+string(names[0])+" has no field `"+string(names[1])+"`", FieldHint(names[1], m.Schema))
	}
	field, keyType := m.Schema.Field(index), m.Schema.Field(m.Key).Type
	c.promoteForEquality(&key, keyType)
	if !c.typed(key) {
		return bad(e.Where())
	}
	if !key.typ.Equal(keyType) {
		return c.report(key.span, fault.ExprType, "the key of HASH MAP "+string(names[0])+" is "+keyType.String()+
			", not "+key.typ.String(), ConversionHint(key.typ, keyType))
	}
	at := newSite("LOOKUP_HASH_MAP", field.Type, []operand{key})
	v := c.derived(field.Type, &lookup{site: at, table: m, field: index}, key)
	v.optional, v.constant, v.sensitive = true, false, v.sensitive || field.Sensitive
	return v
}

// lookup is the node of LOOKUP_HASH_MAP.
type lookup struct {
	site
	table *HashMap
	field int
}

func (x *lookup) eval(r *run, sel []byte) column {
	key, index := x.args[0].eval(r, sel), x.table.Index
	values, limit := index.columns[x.field], r.textLimit()
	room := limit
	rows := loop.View[int32](r.mem.bytes(4 * r.n))
	sized := textual(x.result.Scalar) || x.result.IsNested()
	for i := range rows {
		if rows[i] = -1; validAt(sel, i) && validAt(key.valid, key.at(i)) {
			rows[i] = int32(*index.slot(&key, key.at(i))) - 1
		}
		if row := int(rows[i]); sized && row >= 0 {
			size := batch.ValueBytes(values.Data(), row, row+1)
			if size > room {
				r.fail(i, noRoom, x.name+": "+builtin.NoRoom.Text)
				rows[i], size = -1, 0
			}
			room, r.made = room-size, r.made+size
		}
	}
	if x.result.IsNested() {
		r.Charge(limit - room)
		var spans []batch.Span
		for _, row := range rows {
			if row < 0 {
				spans = batch.AppendSpan(spans, batch.NullColumn, 0, 1)
			} else {
				spans = batch.AppendSpan(spans, 0, int(row), int(row)+1)
			}
		}
		lists := batch.Splice(x.result.Arrow(), []arrow.ArrayData{values.Data()}, spans, r.env.alloc())
		return r.own(lists, x.result, false)
	}
	return r.takeScalars(&index.views[x.field], rows)
}

// takeScalars returns from[rows[i]] for each i, and null where rows[i] is negative.
func (r *run) takeScalars(from *column, rows []int32) column {
	var out column
	switch {
	case from.kind == types.Bool:
		out = column{kind: from.kind, n: r.n, bits: r.mem.zeros(r.n)}
	case textual(from.kind):
		size := 0
		for _, row := range rows {
			if row >= 0 {
				size += len(from.span(int(row)))
			}
		}
		out = r.newText(from.kind, r.n, size, false, false)
		out.text = out.text[:0]
	default:
		out = r.newFixed(from.kind, r.n, false, false)
		clear(out.fixed)
	}
	out.valid, out.ownValid = r.mem.zeros(r.n), true
	for i, row := range rows {
		if row >= 0 && validAt(from.valid, int(row)) {
			setBit(out.valid, i)
			out.take(i, from, int(row))
		}
		if out.offs != nil {
			out.offs[i+1] = int32(len(out.text))
		}
	}
	return out
}
