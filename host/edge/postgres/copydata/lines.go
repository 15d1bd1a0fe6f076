// SPDX-License-Identifier: Apache-2.0

package copydata

import (
	"bytes"
	"cmp"
	"fmt"
	"io"
	"strings"
	"unicode"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/query"
)

func (r *Reader) readTextHeader() error {
	if r.skip("\xff\xfe") || r.skip("\xfe\xff") {
		return query.NewError(fault.ValueEncoding, "the data is UTF-16", "")
	}
	r.skip(byteOrderMark)
	switch {
	case !r.header:
		return nil
	case !r.matchHeader:
		return r.readLine()
	}
	if err := r.readTextFields(); err != nil {
		return err
	}
	for i, column := range r.columns {
		if !strings.EqualFold(string(r.fields[i]), column.Name) {
			return query.NewError(fault.CopyFormat, fmt.Sprintf("field %d of the header is not `%s`", i+1, column.Name),
				"list the columns in the order of the data, as in COPY t (b, a) FROM STDIN")
		}
	}
	return nil
}

// readLine reads up to the next line break that is neither quoted nor escaped. It leaves quotes and
// escapes in row.
func (r *Reader) readLine() error {
	quoted, escaped := false, false
	for {
		if !escaped {
			r.readPlainBytes()
		}
		c, ok := r.readByte()
		if !ok && len(r.row) == 0 {
			return io.EOF
		}
		if !ok {
			break
		}
		if (c == '\n' || c == '\r') && !quoted && !escaped {
			if err := r.endLine(c); err != nil {
				return err
			}
			break
		}
		if c == '\n' {
			r.lines++
		}
		switch {
		case escaped:
			escaped = false
		case !r.csv:
			escaped = c == '\\'
		case c == r.quote:
			quoted = !quoted
		case quoted:
			escaped = c == r.escape
		}
		if len(r.row) == types.MaxPayload {
			return errRowSize
		}
		r.row = append(r.row, c)
	}
	switch {
	case quoted:
		return malformed("a quote is not closed")
	case string(r.row) == endMarker:
		return io.EOF
	}
	return nil
}

// readPlainBytes appends the buffered input to row, up to a line break, quote or escape.
func (r *Reader) readPlainBytes() {
	buffered, _ := r.in.Peek(min(r.in.Buffered(), types.MaxPayload-len(r.row)))
	n := 0
	for n < len(buffered) && !r.special[buffered[n]] {
		n++
	}
	r.row = append(r.row, buffered[:n]...)
	_, _ = r.in.Discard(n)
}

// endLine consumes a line break. If CR and LF both occur alone, one of them belongs to a value.
func (r *Reader) endLine(c byte) error {
	if c == '\r' && r.skip("\n") {
		c = '\n'
	}
	r.lines++
	r.lineBreak = cmp.Or(r.lineBreak, c)
	if c != r.lineBreak {
		return query.NewError(fault.CopyFormat, "the line break differs from that of the first line",
			"quote or escape the line breaks inside values")
	}
	return nil
}

func (r *Reader) readTextFields() error {
	if err := r.readLine(); err != nil {
		return err
	}
	// A field is never longer than its text, so it is unescaped in place.
	rest := r.row
	for i := range r.columns {
		switch {
		case rest == nil && len(r.row) == 0:
			return query.NewError(fault.CopyFormat, "the line is empty", "remove it")
		case rest == nil:
			name := r.columns[i].Name
			return malformed(fmt.Sprintf("the column `%s` is missing; the delimiter is %q", name, r.delimiter))
		}
		after, null := bytes.CutPrefix(rest, []byte(r.null))
		null = null && (len(after) == 0 || after[0] == r.delimiter)
		var field []byte
		if r.csv {
			field, rest = r.cutCSVField(rest)
		} else {
			field, rest = r.cutTextField(rest)
		}
		if null && !r.forceNotNull[i] || !null && r.forceNull[i] && string(field) == r.null {
			field = nil
		}
		r.fields = append(r.fields, field)
	}
	if rest != nil {
		return malformed(fmt.Sprintf("the line has more than %d fields; the delimiter is %q", len(r.columns), r.delimiter))
	}
	return nil
}

// cutCSVField returns the first field of text. rest is nil if no delimiter follows it.
func (r *Reader) cutCSVField(text []byte) (field, rest []byte) {
	plain := 0
	for plain < len(text) && text[plain] != r.delimiter && text[plain] != r.quote {
		plain++
	}
	field, quoted := text[:plain], false
	for i := plain; i < len(text); i++ {
		switch c := text[i]; {
		case quoted && c == r.escape && i+1 < len(text) && (text[i+1] == r.quote || text[i+1] == r.escape):
			i++
			field = append(field, text[i])
		case c == r.quote:
			quoted = !quoted
		case c == r.delimiter && !quoted:
			return field, text[i+1:]
		default:
			field = append(field, c)
		}
	}
	return field, nil
}

// cutTextField is cutCSVField for the text format.
func (r *Reader) cutTextField(text []byte) (field, rest []byte) {
	field = text[:0]
	for len(text) > 0 {
		c := text[0]
		text = text[1:]
		if c == r.delimiter {
			return field, text
		}
		if c == '\\' && len(text) > 0 {
			c, text = unescape(text)
		}
		field = append(field, c)
	}
	return field, nil
}

// unescape reads what follows a backslash: a letter, up to three octal digits, or x and up to two
// hexadecimal digits. Any other byte stands for itself.
func unescape(text []byte) (c byte, rest []byte) {
	if i := strings.IndexByte(escapeLetters, text[0]); i >= 0 {
		return escapedControls[i], text[1:]
	}
	start, digits := 0, "01234567"
	if text[0] == 'x' {
		start, digits = 1, "0123456789abcdef"
	}
	end := start
	for ; end < min(3, len(text)); end++ {
		digit := strings.IndexRune(digits, unicode.ToLower(rune(text[end])))
		if digit < 0 {
			break
		}
		c = c*byte(len(digits)) + byte(digit)
	}
	if end == start {
		return text[0], text[1:]
	}
	return c, text[end:]
}
