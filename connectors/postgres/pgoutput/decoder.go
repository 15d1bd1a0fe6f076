// SPDX-License-Identifier: Apache-2.0

// Package pgoutput converts the messages of PostgreSQL's logical replication protocol, version 1, to
// JSON change events. It does no I/O.
package pgoutput

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/nervix-go/nervix/host/codec/jsontext"
)

// Epoch is the zero of the protocol's timestamps, in Unix microseconds.
const Epoch = 946_684_800_000_000

// Transaction identifies the transaction whose changes follow.
type Transaction struct {
	// LSN is where its commit record starts.
	LSN uint64
	// Time is when it committed, in Unix nanoseconds.
	Time int64
	XID  uint32
}

// Handler receives what a Decoder finds. The slices are valid during the call.
type Handler interface {
	Begin(Transaction)
	// Change takes one event. unchanged lists, separated by commas, the columns that its row omits
	// because the server did not send their values.
	Change(event, unchanged []byte)
	// Commit takes the LSN at which the commit record ends.
	Commit(end uint64)
}

// Decoder decodes the messages of one replication session. The zero value is ready. The session must
// use the settings of [Settings].
type Decoder struct {
	relations map[uint32]*relation
	types     map[uint32]columnType // of the types that are not built in

	row, old         []field
	event, unchanged []byte
}

type relation struct {
	names   []byte // the members schema and table
	columns []column
}

type column struct {
	name   string
	member []byte // the quoted name and a colon
	key    bool
	columnType
}

// field is one value of a tuple. Its kind is 't' for text, 'n' for null or 'u' for unchanged.
type field struct {
	kind byte
	text []byte
}

// ErrMalformed is wrapped by all errors of a Decoder. The session cannot continue after one.
var ErrMalformed = errors.New("the server sent a malformed replication message")

// Decode passes the content of one message to h.
func (d *Decoder) Decode(message []byte, h Handler) error {
	r := &reader{rest: message}
	kind := r.byte()
	switch kind {
	case 'B':
		t := Transaction{LSN: r.uint64(), Time: (int64(r.uint64()) + Epoch) * 1000, XID: r.uint32()}
		if !r.failed {
			h.Begin(t)
		}
	case 'C':
		r.take(1 + 8) // flags and the LSN that Begin had
		if end := r.uint64(); !r.failed {
			h.Commit(end)
		}
	case 'R':
		d.defineRelation(r)
	case 'Y':
		// For a domain, the name is that of its base type. An empty schema is pg_catalog.
		oid, schema, name := r.uint32(), r.string(), r.string()
		if d.types == nil {
			d.types = make(map[uint32]columnType)
		}
		if delete(d.types, oid); len(schema) == 0 {
			d.types[oid] = typeNamed(string(name))
		}
	case 'I':
		d.change(r, "insert", h)
	case 'U':
		d.change(r, "update", h)
	case 'D':
		d.change(r, "delete", h)
	case 'T':
		d.truncate(r, h)
	case 'O': // the origin of a replicated transaction
	default:
		r.failed = true
	}
	if r.failed {
		return fmt.Errorf("%w of type %q", ErrMalformed, kind)
	}
	return nil
}

// defineRelation stores a table's columns. The server sends them before the table's first change, and
// again after ALTER TABLE.
func (d *Decoder) defineRelation(r *reader) {
	oid, schema, table := r.uint32(), r.string(), r.string()
	if len(schema) == 0 {
		schema = []byte("pg_catalog")
	}
	rel := &relation{names: jsontext.AppendString([]byte(`","schema":`), schema)}
	rel.names = jsontext.AppendString(append(rel.names, `,"table":`...), table)
	r.byte() // the replica identity
	for n := r.uint16(); n > 0 && !r.failed; n-- {
		flags, name, oid := r.byte(), r.string(), r.uint32()
		r.uint32() // the type modifier
		t, ok := d.types[oid]
		if !ok {
			t = typeOf(oid)
		}
		rel.columns = append(rel.columns, column{string(name), append(jsontext.AppendString(nil, name), ':'), flags&1 != 0, t})
	}
	if d.relations == nil {
		d.relations = make(map[uint32]*relation)
	}
	d.relations[oid] = rel
}

// begin starts the event for the relation that r names next.
func (d *Decoder) begin(r *reader, op string) *relation {
	rel := d.relations[r.uint32()]
	if r.failed = r.failed || rel == nil; r.failed {
		return nil
	}
	d.event = append(append(append(d.event[:0], `{"op":"`...), op...), rel.names...)
	d.unchanged = d.unchanged[:0]
	return rel
}

func (d *Decoder) change(r *reader, op string, h Handler) {
	rel := d.begin(r, op)
	if rel == nil {
		return
	}
	// 'K' is an old tuple with only the key columns, 'O' a whole one, and 'N' the new tuple.
	var oldKind byte
	next := r.byte()
	if next == 'K' || next == 'O' {
		oldKind, d.old = next, r.tuple(d.old[:0], len(rel.columns))
		if next = 0; op != "delete" {
			next = r.byte()
		}
	}
	if next == 'N' {
		d.row = r.tuple(d.row[:0], len(rel.columns))
	}
	if r.failed = r.failed || next != 'N' && (op != "delete" || oldKind == 0); r.failed {
		return
	}
	d.event = append(d.event, `,"row":`...)
	if next == 'N' {
		d.restoreUnchanged(rel, oldKind)
		d.event = appendRow(d.event, rel.columns, d.row, false)
	} else {
		d.event = append(d.event, "null"...)
	}
	d.event = append(d.event, `,"old":`...)
	if oldKind != 0 {
		d.event = appendRow(d.event, rel.columns, d.old, oldKind == 'K')
	} else {
		d.event = append(d.event, "null"...)
	}
	d.event = append(d.event, '}')
	h.Change(d.event, d.unchanged)
}

// restoreUnchanged handles the TOAST values that an UPDATE did not touch, which the server leaves out
// of the new tuple. It takes them from the old tuple if they are there, and otherwise lists them.
func (d *Decoder) restoreUnchanged(rel *relation, oldKind byte) {
	for i := range d.row {
		switch {
		case d.row[i].kind != 'u':
		case oldKind != 0 && d.old[i].kind == 't':
			d.row[i] = d.old[i]
		default:
			if len(d.unchanged) > 0 {
				d.unchanged = append(d.unchanged, ',')
			}
			d.unchanged = append(d.unchanged, rel.columns[i].name...)
		}
	}
}

func (d *Decoder) truncate(r *reader, h Handler) {
	n := r.uint32()
	r.byte() // CASCADE and RESTART IDENTITY
	for ; n > 0 && d.begin(r, "truncate") != nil; n-- {
		d.event = append(d.event, `,"row":null,"old":null}`...)
		h.Change(d.event, nil)
	}
}

// appendRow appends a tuple as an object. In a tuple of key columns, the other ones are null although
// the table had values there, so keysOnly omits them.
func appendRow(dst []byte, columns []column, tuple []field, keysOnly bool) []byte {
	dst = append(dst, '{')
	start := len(dst)
	for i, f := range tuple {
		c := &columns[i]
		if f.kind == 'u' || keysOnly && !c.key {
			continue
		}
		if len(dst) > start {
			dst = append(dst, ',')
		}
		if dst = append(dst, c.member...); f.kind == 'n' {
			dst = append(dst, "null"...)
		} else {
			dst = c.append(dst, f.text)
		}
	}
	return append(dst, '}')
}

// reader reads big-endian fields. Past the end it returns zeros and sets failed.
type reader struct {
	rest   []byte
	failed bool
}

var zeros [8]byte

func (r *reader) take(n int) []byte {
	if n < 0 || n > len(r.rest) {
		r.rest, r.failed = nil, true
		return zeros[:]
	}
	taken := r.rest[:n]
	r.rest = r.rest[n:]
	return taken
}

func (r *reader) byte() byte     { return r.take(1)[0] }
func (r *reader) uint16() uint16 { return binary.BigEndian.Uint16(r.take(2)) }
func (r *reader) uint32() uint32 { return binary.BigEndian.Uint32(r.take(4)) }
func (r *reader) uint64() uint64 { return binary.BigEndian.Uint64(r.take(8)) }

func (r *reader) string() []byte {
	text := r.take(bytes.IndexByte(r.rest, 0))
	r.take(1)
	return text
}

func (r *reader) tuple(dst []field, columns int) []field {
	r.failed = int(r.uint16()) != columns || r.failed
	for len(dst) < columns && !r.failed {
		f := field{kind: r.byte()}
		if f.kind == 't' {
			f.text = r.take(int(r.uint32()))
		} else if f.kind != 'n' && f.kind != 'u' {
			r.failed = true
		}
		dst = append(dst, f)
	}
	return dst
}
