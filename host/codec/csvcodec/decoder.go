// SPDX-License-Identifier: Apache-2.0

package csvcodec

import (
	"bytes"
	"encoding/base64"
	"fmt"
	"unicode/utf8"

	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/nervix-go/nervix/host/codec"
	"github.com/nervix-go/nervix/host/codec/charset"
	"github.com/nervix-go/nervix/host/codec/column"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
)

// maxLayouts bounds the layouts that a decoder remembers.
const maxLayouts = 64

// decoder implements codec.LayoutDecoder.
type decoder struct {
	plan    *Plan
	options codec.Options
	layout  *layout
	layouts map[string]*layout
	columns column.Set
	invalid column.InvalidValues

	// ascii and oneLine hold for all payloads of the current call, which spares checks per field.
	ascii, oneLine bool
	// unquoted and converted are scratch space for one field.
	unquoted, converted []byte
	// decoded is the current row in UTF-8, if its encoding is MultiByte.
	decoded []byte
	bad     codec.Reject
}

// NewDecoder returns a decoder, which implements codec.LayoutDecoder.
func (p *Plan) NewDecoder() codec.Decoder {
	d := &decoder{plan: p, columns: column.NewSet(p.schema), layouts: make(map[string]*layout)}
	d.SetLayout(nil)
	return d
}

// SetLayout implements codec.LayoutDecoder. It takes a serialized framing.CSVLayout.
func (d *decoder) SetLayout(serialized []byte) {
	if d.layout = d.layouts[string(serialized)]; d.layout != nil {
		return
	}
	if len(d.layouts) == maxLayouts || len(serialized) > 1<<20 {
		clear(d.layouts)
	}
	d.layout = d.plan.newLayout(serialized)
	d.layouts[string(serialized)] = d.layout
}

// MissingFields names the optional fields for which the selected header has no column.
func (d *decoder) MissingFields() []string { return d.layout.missing }

// Configure serves codec.Configure.
func (d *decoder) Configure(o codec.Options) { d.options, d.invalid.Options = o, o }

// Decode implements codec.Decoder.
func (d *decoder) Decode(mem memory.Allocator, payloads *array.Binary, rows []int32) (out codec.Decoded, err error) {
	count := len(rows)
	if rows == nil {
		count = payloads.Len()
	}
	out.Rows = make([]int32, 0, count)
	if count > 0 {
		d.decode(payloads, rows, count, &out)
	}
	if out.Columns, err = d.columns.Finish(mem); err != nil {
		return codec.Decoded{}, fault.New(fault.CodecSize, "csvcodec.Decode", ident.Ref{}, err.Error(), nil)
	}
	return out, nil
}

func (d *decoder) decode(payloads *array.Binary, rows []int32, count int, out *codec.Decoded) {
	offsets, first, last := payloads.ValueOffsets(), int32(0), int32(count-1)
	if rows != nil {
		first, last = rows[0], rows[0]
		for _, r := range rows {
			first, last = min(first, r), max(last, r)
		}
	}
	values, base := payloads.ValueBytes(), offsets[0]
	all := values[offsets[first]-base : offsets[last+1]-base]
	d.ascii, d.oneLine = isASCII(all), bytes.IndexByte(all, '\n') < 0
	read := d.plainColumns(all)
	for n := range int32(count) {
		if rows != nil {
			n = rows[n]
		}
		// The capacity lets the scan load whole words at the end of a row.
		row := values[offsets[n]-base : offsets[n+1]-base : len(values)]
		if read != nil {
			if d.plainRow(row, read) {
				out.Rows = append(out.Rows, n)
				continue
			}
			d.columns.Truncate(len(out.Rows))
		}
		if d.row(row) {
			if d.invalid.Any() {
				d.invalid.Commit(d.columns, len(out.Rows), n, out)
			}
			out.Rows = append(out.Rows, n)
			continue
		}
		d.columns.Truncate(len(out.Rows))
		d.invalid.Discard()
		d.bad.Row = n
		out.Rejects = append(out.Rejects, d.bad)
	}
}

// row appends one value to each column. If it returns false, d.bad says why, and some columns may
// have a value.
func (d *decoder) row(row []byte) bool {
	l := d.layout
	if l.failure.Text != "" {
		d.bad = l.failure
		return false
	}
	if l.message {
		if row = trimMessage(row); len(row) == 0 || bytes.Equal(row, l.Header) {
			return d.explain(row)
		}
	} else {
		if !d.ascii && l.Charset == nil { // concatenated files have a byte order mark each
			row = bytes.TrimPrefix(row, []byte("\ufeff"))
		}
		if l.Repeats(row) {
			return d.explain(row)
		}
	}
	if !d.ascii && l.multiByte {
		d.decoded = l.Charset.Decode(d.decoded[:0], row)
		row = d.decoded
	}
	at, n, cleans := 0, 0, d.plan.cleans()
	for ; at <= len(row); n++ {
		f := ignored
		if n < len(l.columns) {
			f = l.columns[n]
		} else if d.plan.TrailingDelimiters && onlyDelimiters(row[at:], l.Delimiter) {
			break
		} else if !l.open {
			return d.explain(row)
		}
		var text []byte
		start, quoted := at, at < len(row) && row[at] == '"'
		if cleans {
			text, at, quoted = d.cleanField(row, at)
			if at < 0 {
				return false
			}
		} else if quoted {
			if text, at = d.quoted(row, at); at < 0 {
				return false
			}
		} else {
			at = fieldEnd(row, at, l.Delimiter)
			if text = row[start:at]; !d.oneLine && bytes.IndexByte(text, '\n') >= 0 {
				return d.explain(row)
			}
		}
		if at++; !d.value(f, text, quoted) {
			d.locate(f, n, start)
			if !d.tolerate(f, row) {
				return false
			}
		}
	}
	if n < len(l.columns) {
		if n < l.least || n == 1 && d.otherDelimiter(row) != 0 {
			return d.explain(row)
		}
		d.appendNulls(l.columns[n:])
	}
	d.appendNulls(l.absent)
	return true
}

func (d *decoder) appendNulls(fields []*field) {
	for _, f := range fields {
		if f.op > opUnnamed {
			d.columns[f.column].AppendNull()
		}
	}
}

// trimMessage removes what a producer that writes one row per message may put around it.
func trimMessage(row []byte) []byte {
	if line, ok := bytes.CutSuffix(row, []byte{'\n'}); ok {
		row = bytes.TrimSuffix(line, []byte{'\r'})
	}
	return bytes.TrimPrefix(row, []byte("\ufeff"))
}

// quoted reads the field whose opening quote is at row[at]. It returns the content and the offset
// after the closing quote, or -1 after setting d.bad.
func (d *decoder) quoted(row []byte, at int) (text []byte, next int) {
	switch text, next = unquote(row, at, &d.unquoted); {
	case next < 0:
		d.fail(codec.Truncated, at, "the quote at byte %d is not closed", at)
	case next < len(row) && row[next] != d.layout.Delimiter:
		d.failAfterQuote(row, next)
		next = -1
	}
	return text, next
}

// value appends the value of a field. If it returns false, d.bad continues "field x ".
func (d *decoder) value(f *field, text []byte, quoted bool) bool {
	if f.op <= opUnnamed {
		return f.op == opIgnore || len(text) == 0 ||
			d.fail(codec.UnknownField, 0, "has a value but no name in the header (MODE STRICT)")
	}
	to := d.columns[f.column]
	// Programs that quote every field write a missing number as "".
	if len(text) == 0 && (!quoted || f.op != opString && f.op != opBytes) {
		to.AppendNull()
		return f.optional || d.fail(codec.Missing, 0, "is empty, which means null; declare it OPTIONAL")
	}
	switch f.op {
	case opString:
		if !d.ascii {
			return d.text(to, text)
		}
		if d.options.IsUnread(f.column) {
			text = nil
		}
		to.AppendBytes(text)
	case opInteger:
		if v, ok := shortDigits(text); !ok || !to.AppendInt(int64(v)) {
			return d.integer(f, to, text, ok)
		}
	case opFloat:
		return d.float(f, to, text)
	case opDecimal:
		return d.decimal(f, to, text)
	case opBool:
		v, ok := parseBool(text)
		to.AppendBool(v)
		return ok || d.fail(codec.Type, 0, "must be true or false, in any case%s", paddingHint(text))
	case opTemporal:
		problem := to.ParseTemporal(text)
		return problem == "" || d.fail(codec.Type, 0, "%s", problem)
	case opTime:
		return d.time(f, to, text)
	default:
		var err error
		d.converted, err = base64.StdEncoding.Strict().AppendDecode(d.converted[:0], text)
		to.AppendBytes(d.converted)
		return err == nil && !bytes.ContainsAny(text, "\r\n") || d.fail(codec.Type, 0, "is not standard, padded base64")
	}
	return true
}

func (d *decoder) text(to *column.Builder, text []byte) bool {
	switch l := d.layout; {
	case l.Charset == nil:
		if !utf8.Valid(text) {
			return d.fail(codec.Text, 0, "is not valid UTF-8%s", d.plan.advise(encodingAdvice))
		}
	case l.Charset == charset.Windows1252 && looksUTF8(text):
		return d.fail(codec.Text, 0, notWindows1252)
	default:
		if !l.multiByte { // otherwise the whole row has been converted
			d.converted = l.Charset.Decode(d.converted[:0], text)
			text = d.converted
		}
		if l.Charset != charset.Windows1252 && !utf8.Valid(text) {
			return d.fail(codec.Text, 0, "is not valid %s; check the encoding of the input", l.Charset.Name)
		}
	}
	to.AppendBytes(text)
	return true
}

// looksUTF8 reports whether text is UTF-8 with an accented Latin letter or typographic punctuation.
// In Windows-1252 those bytes are Â, Ã or â followed by a symbol, which real text does not contain.
func looksUTF8(text []byte) bool {
	for _, c := range text {
		if c == 0xc2 || c == 0xc3 || c == 0xe2 {
			return utf8.Valid(text)
		}
	}
	return false
}

func (d *decoder) time(f *field, to *column.Builder, text []byte) bool {
	if parse := d.options.LenientTime; parse != nil {
		ns, ok := parse(text)
		to.AppendInt(ns)
		return ok || d.fail(codec.Type, 0, codec.NotATime)
	}
	if f.epoch && d.plan.DecimalComma {
		if bytes.IndexByte(text, '.') >= 0 {
			return d.failNumber("a Unix time", text)
		}
		text = bytes.Replace(text, []byte{','}, []byte{'.'}, 1)
	}
	ns, reason, problem := f.time.Parse(text)
	if problem != "" && d.plan.inline && reason == codec.Type {
		problem += " (nervix init writes a codec)"
	}
	if problem != "" {
		return d.fail(reason, 0, "%s", problem)
	}
	to.AppendInt(ns)
	return f.tick == 0 || ns%f.tick == 0 || d.fail(codec.Type, 0, "must be INTEGER, found a number with a fraction")
}

// fail sets d.bad and returns false.
func (d *decoder) fail(reason codec.Reason, offset int, format string, args ...any) bool {
	d.bad = codec.Reject{Reason: reason, Offset: offset, Text: fmt.Sprintf(format, args...)}
	return false
}

// locate completes the message about a value.
func (d *decoder) locate(f *field, column, offset int) {
	if d.bad.Offset = offset; f.name == "" {
		d.bad.Text = fmt.Sprintf("column %d %s", column+1, d.bad.Text)
	} else {
		d.bad.Text = fmt.Sprintf("field %q (column %d) %s", f.name, column+1, d.bad.Text)
	}
}
