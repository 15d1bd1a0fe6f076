// SPDX-License-Identifier: Apache-2.0

package csvcodec

import (
	"bytes"
	"encoding/base64"
	"fmt"
	"math"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/bitutil"
	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/nervix-go/nervix/host/codec"
	"github.com/nervix-go/nervix/host/codec/column"
	"github.com/nervix-go/nervix/host/codec/framing"
	"github.com/nervix-go/nervix/host/kernel/batch"
	"github.com/nervix-go/nervix/host/kernel/decimal"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/types"
)

// encoder implements codec.Encoder.
type encoder struct {
	codec.NonFiniteOption

	plan    *Plan
	special *byteSet
	sources []source
	out     column.Payloads
	scratch []byte
	problem string // why the last row was rejected
}

// source is a view of the column that a field is written from.
type source struct {
	*field
	array arrow.Array
	nulls bool
	// inspect reports that the text of a value may need quotes or conversion.
	inspect bool
	words   []uint64 // 64-bit values
	offsets []int32  // of STRING and BYTES
	data    []byte   // their content, or other values from index first on
	first   int
}

// NewEncoder returns an encoder. Its payloads are rows without a line ending.
func (p *Plan) NewEncoder() codec.Encoder {
	return &encoder{plan: p, special: specialBytes(p.written), sources: make([]source, len(p.fields)), out: column.NewPayloads()}
}

// Encode implements codec.Encoder.
func (e *encoder) Encode(mem memory.Allocator, record arrow.RecordBatch, rows []int32) (out codec.Encoded, err error) {
	defer clear(e.sources)
	if err := e.bind(record); err != nil {
		return out, fault.New(fault.CodecMisuse, "csvcodec.Encode", ident.Ref{}, err.Error(), nil)
	}
	count := len(rows)
	if rows == nil {
		count = int(record.NumRows())
	}
	out.Rows = make([]int32, 0, count)
	for r := range int32(count) {
		if rows != nil {
			r = rows[r]
		}
		if b := e.row(e.out.Buffer(), int(r)); b != nil {
			e.out.Commit(b)
			out.Rows = append(out.Rows, r)
		} else {
			out.Rejects = append(out.Rejects, codec.Reject{Row: r, Reason: codec.Unwritable, Text: e.problem})
		}
	}
	if out.Payloads, err = e.out.Finish(mem); err != nil {
		return codec.Encoded{}, fault.New(fault.CodecSize, "csvcodec.Encode", ident.Ref{}, err.Error(), nil)
	}
	return out, nil
}

func (e *encoder) bind(record arrow.RecordBatch) error {
	p := e.plan
	if int(record.NumCols()) != p.schema.Len() {
		return fmt.Errorf("the record has %d columns, but SCHEMA %s has %d", record.NumCols(), p.schema.Name(), p.schema.Len())
	}
	// Numbers, base64 and RFC 3339 contain none of the usual delimiters.
	unusual := !strings.Contains(framing.Delimiters, string(p.written)) || p.written == p.point
	for i := range p.fields {
		f, s := &p.fields[i], &e.sources[i]
		a := record.Column(f.column)
		if want := p.schema.Field(f.column).Type.Arrow(); !arrow.TypeEqual(a.DataType(), want) {
			return fmt.Errorf("column %s is %s, not %s", f.name, a.DataType(), want)
		}
		*s = source{
			field: f, array: a, nulls: a.NullN() > 0, first: a.Data().Offset(),
			inspect: unusual || f.formatted || p.cleans(),
		}
		if a.Len() == 0 {
			continue
		}
		buffers := a.Data().Buffers()
		switch s.data = buffers[1].Bytes(); {
		case f.op == opString || f.op == opBytes:
			if s.offsets, s.data = arrow.GetData[int32](s.data)[s.first:][:a.Len()+1], nil; buffers[2] != nil {
				s.data = buffers[2].Bytes()
			}
			if f.op == opString {
				s.inspect = p.EscapeFormulas || p.cleans() || !e.plain(s.data[s.offsets[0]:s.offsets[a.Len()]])
			}
		case a.DataType().(arrow.FixedWidthDataType).BitWidth() == 64:
			s.words = arrow.GetData[uint64](s.data)[s.first:]
		}
	}
	return nil
}

// plain reports whether text is ASCII and needs no quotes.
func (e *encoder) plain(text []byte) bool {
	for _, c := range [...]byte{e.plan.written, '"', '\n', '\r'} {
		if bytes.IndexByte(text, c) >= 0 {
			return false
		}
	}
	return isASCII(text)
}

// row appends a row to b. It returns nil after setting e.problem if CSV cannot express it.
func (e *encoder) row(b []byte, r int) []byte {
	start, delimiter := len(b), e.plan.written
	for i := range e.sources {
		s, from := &e.sources[i], len(b)
		if s.nulls && s.array.IsNull(r) {
			b = append(append(b, e.plan.writtenNull()...), delimiter)
			continue
		}
		switch s.op {
		case opString:
			b = append(b, s.data[s.offsets[r]:s.offsets[r+1]]...)
		case opInteger:
			b = s.appendInteger(b, r)
		case opFloat:
			switch finite := s.appendFloat(b, r, e.plan.point); {
			case finite != nil:
				b = finite
			case e.NonFinite:
				e.scratch = batch.CodecStyle.AppendValue(e.scratch[:0], s.array, r)
				b = append(b, bytes.Trim(e.scratch, `"`)...)
			default:
				return e.fail(s, "is NaN or infinite, which CSV cannot express")
			}
		case opDecimal:
			b = decimal.View(s.data)[s.first+r].Append(b, s.scale)
			usePoint(b[from:], e.plan.point)
		case opBool:
			if bitutil.BitIsSet(s.data, s.first+r) {
				b = append(b, "true"...)
			} else {
				b = append(b, "false"...)
			}
		case opTemporal:
			e.scratch = column.AppendQuotedTemporal(e.scratch[:0], s.array, r, e.plan.Dates)
			b = append(b, e.scratch[1:len(e.scratch)-1]...)
		case opTime:
			b = s.appendTime(b, r, e.plan.point)
		default:
			b = base64.StdEncoding.AppendEncode(b, s.data[s.offsets[r]:s.offsets[r+1]])
		}
		if len(b) == from { // an empty field would be null
			b = append(b, `""`...)
		} else if s.inspect {
			if b = e.escape(b, from, s); b == nil {
				return nil
			}
		}
		b = append(b, delimiter)
	}
	if len(e.sources) > 1 && bytes.Equal(b[start:len(b)-1], e.plan.header) {
		return e.limit(e.quoteBare(b[:len(b)-1], start), start)
	}
	if first := b[start]; first <= ' ' || first == delimiter || first == 0xef {
		return e.protect(b[:len(b)-1], start)
	}
	return e.limit(b[:len(b)-1], start)
}

// quoteBare quotes the first unquoted value of the row b[start:], so that a reader does not take a
// row of the column names for a repeated header.
func (e *encoder) quoteBare(b []byte, start int) []byte {
	for at := start; at < len(b); at++ {
		if b[at] == '"' {
			_, at = unquote(b, at, &e.scratch)
			continue
		}
		end := fieldEnd(b, at, e.plan.written)
		return slices.Insert(slices.Insert(b, end, '"'), at, '"')
	}
	return b
}

func (e *encoder) limit(b []byte, start int) []byte {
	if len(b)-start > types.MaxPayload {
		e.problem = "the row is " + types.BeyondMaxPayload
		return nil
	}
	return b
}

func (e *encoder) fail(s *source, problem string) []byte {
	e.problem = fmt.Sprintf("field %q %s", s.name, problem)
	return nil
}

// escape converts and quotes the value b[from:] as needed.
func (e *encoder) escape(b []byte, from int, s *source) []byte {
	text := b[from:]
	formula := s.op == opString && e.plan.EscapeFormulas && IsFormula(text)
	ascii := isASCII(text)
	if !ascii && !utf8.Valid(text) {
		return e.fail(s, "is not valid UTF-8")
	}
	convert, quote := !ascii && e.plan.Charset != nil, e.special.in(text) || e.plan.wouldClean(text)
	if !formula && !convert && !quote {
		return b
	}
	if e.scratch = e.scratch[:0]; formula {
		e.scratch = append(e.scratch, '\'')
	}
	if ok := true; !convert {
		e.scratch = append(e.scratch, text...)
	} else if e.scratch, ok = e.plan.Charset.Encode(e.scratch, text); !ok {
		return e.fail(s, "has a character that "+e.plan.Charset.Name+" cannot express; remove ENCODING to write UTF-8")
	}
	if quote {
		return appendQuoted(b[:from], e.scratch)
	}
	return append(b[:from], e.scratch...)
}

// IsFormula reports whether a spreadsheet may evaluate text. Some skip leading spaces.
func IsFormula(text []byte) bool {
	text = bytes.TrimLeft(text, " ")
	return len(text) > 0 && strings.IndexByte("=+-@\t\r\n", text[0]) >= 0
}

// protect quotes a value of the row b[start:] if a reader would otherwise skip the row as blank, or
// take its start for a byte order mark or a gap in the file.
func (e *encoder) protect(b []byte, start int) []byte {
	row, delimiter := b[start:], string(e.plan.written)
	if len(row) == 0 {
		if s := &e.sources[0]; s.op == opString || s.op == opBytes {
			return e.fail(s, "is null and the only column, so the row would be a blank line, which readers skip")
		}
		return append(b, `""`...)
	}
	blank := len(bytes.Trim(row, delimiter+" \t\x1a")) == 0
	if value := bytes.TrimLeft(row, delimiter); len(value) > 0 &&
		(blank || row[0] == 0 || bytes.HasPrefix(row, []byte("\ufeff"))) {
		end := fieldEnd(value, 0, e.plan.written)
		e.scratch = append(e.scratch[:0], value...)
		b = append(appendQuoted(b[:len(b)-len(value)], e.scratch[:end]), e.scratch[end:]...)
	}
	return e.limit(b, start)
}

func (s *source) appendInteger(b []byte, r int) []byte {
	var v int64
	switch i := s.first + r; s.scalar {
	case types.I64:
		v = int64(s.words[r])
	case types.U64:
		return appendUint(b, s.words[r])
	case types.I32:
		v = int64(arrow.GetData[int32](s.data)[i])
	case types.U32:
		v = int64(arrow.GetData[uint32](s.data)[i])
	case types.I16:
		v = int64(arrow.GetData[int16](s.data)[i])
	case types.U16:
		v = int64(arrow.GetData[uint16](s.data)[i])
	case types.I8:
		v = int64(int8(s.data[i]))
	default:
		v = int64(s.data[i])
	}
	if v < 0 {
		return appendUint(append(b, '-'), -uint64(v))
	}
	return appendUint(b, uint64(v))
}

func (s *source) appendFloat(b []byte, r int, point byte) []byte {
	if s.scalar == types.F32 {
		return appendShortest(b, float64(s.array.(*array.Float32).Value(r)), 32, point)
	}
	return appendFloat64(b, math.Float64frombits(s.words[r]), point)
}

// appendTime rounds an INTEGER down to its unit, as the JSON codec does.
func (s *source) appendTime(b []byte, r int, point byte) []byte {
	ns, from := int64(s.words[r]), len(b)
	if s.tick == 0 {
		if b = s.time.Append(b, ns); s.epoch {
			usePoint(b[from:], point)
		}
		return b
	}
	ticks := ns / s.tick
	if ns%s.tick < 0 {
		ticks--
	}
	if ticks < 0 {
		return appendUint(append(b, '-'), -uint64(ticks))
	}
	return appendUint(b, uint64(ticks))
}
