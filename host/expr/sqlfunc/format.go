// SPDX-License-Identifier: Apache-2.0

package sqlfunc

import (
	"bytes"
	"cmp"
	"math"
	"strings"
	"unicode/utf8"

	"github.com/nervix-go/nervix/host/expr/builtin"
)

// This file parses the templates of printf and format. Their arguments are of the types int64, uint64,
// float64, bool and []byte.

var (
	invalidTemplate = &builtin.Defect{Text: "the format has an invalid placeholder"}
	missingArgument = &builtin.Defect{Text: "the format has a placeholder without an argument"}
	wrongVerb       = &builtin.Defect{Text: "a placeholder of the format does not suit the type of its argument"}
)

// A template is the state of one call. Its methods fail the row if the text is invalid.
type template struct {
	row  *builtin.Row
	rest []byte
	args []any
	// next is the argument of the next placeholder that names none.
	next int
}

// newTemplate starts a call. As in C, a zero byte ends the format.
func newTemplate(r *builtin.Row, format []byte, args []any) template {
	format, _, _ = bytes.Cut(format, []byte{0})
	return template{row: r, rest: format, args: args}
}

// accept consumes and returns the next byte if it is in a set. Otherwise it returns 0.
func (t *template) accept(set string) byte {
	if len(t.rest) == 0 || strings.IndexByte(set, t.rest[0]) < 0 {
		return 0
	}
	c := t.rest[0]
	t.rest = t.rest[1:]
	return c
}

func (t *template) expect(set string) byte {
	c := t.accept(set)
	if c == 0 {
		t.row.Defect = cmp.Or(t.row.Defect, invalidTemplate)
	}
	return c
}

// number consumes digits. It returns -1 if there are none.
func (t *template) number() int {
	n := -1
	for ; len(t.rest) > 0 && isDigit(t.rest[0]); t.rest = t.rest[1:] {
		n = min(10*max(n, 0)+int(t.rest[0]-'0'), math.MaxInt32)
	}
	return n
}

// argument returns the argument with an index, or the next one if the index is negative.
func (t *template) argument(index int) any {
	if index < 0 {
		index = t.next
		t.next++
	}
	if index >= len(t.args) {
		t.row.Defect = missingArgument
		return nil
	}
	return t.args[index]
}

// countArgument is argument for a width or precision.
func (t *template) countArgument(index int) int {
	n, ok := t.argument(index).(int64)
	if !ok || magnitude(n) > math.MaxInt32 {
		t.row.Defect = cmp.Or(t.row.Defect, wrongVerb)
	}
	return int(n)
}

// nextPlaceholder writes the text before the next placeholder, and reports whether there is one. It
// begins with the first of the special bytes, which stand for themselves if they are doubled.
func (t *template) nextPlaceholder(special string) bool {
	for t.row.Defect == nil {
		i := bytes.IndexAny(t.rest, special)
		if i < 0 {
			t.row.Write(t.rest)
			break
		}
		t.row.Write(t.rest[:i])
		t.rest = t.rest[i:]
		if len(t.rest) == 1 || t.rest[1] != t.rest[0] {
			return t.expect(special[:1]) != 0
		}
		t.row.Write(t.rest[:1])
		t.rest = t.rest[2:]
	}
	return false
}

// Printf writes arguments into placeholders of the form %[n$][flags][width][.precision]verb.
func Printf(r *builtin.Row, format []byte, args []any) {
	t := newTemplate(r, format, args)
	for t.nextPlaceholder("%") {
		start := t.rest
		index := t.number() - 1
		if t.accept("$") == 0 {
			t.rest, index = start, -1
		}
		p := t.printfPlaceholder()
		// Only h and hh, which narrow an integer to 16 and 8 bits, change the result.
		unusedBits := 0
		if t.accept("h") != 0 {
			unusedBits = 48
		}
		if t.accept("hlLjzt") == 'h' {
			unusedBits = 56
		}
		t.accept("l")
		p.verb = t.expect("diuxXobBcseEfFgGaA")
		value := t.argument(index)
		if n, ok := value.(int64); ok {
			value = n << unusedBits >> unusedBits
			if strings.IndexByte("uxXobB", p.verb) >= 0 {
				value = uint64(n) << unusedBits >> unusedBits
			}
			p.alternate = p.alternate && n != 0
		}
		if _, isText := value.([]byte); isText && p.align == '=' {
			p.fill = ' '
		}
		p.write(r, value)
	}
}

// printfPlaceholder consumes flags, a width and a precision.
func (t *template) printfPlaceholder() placeholder {
	p := placeholder{fill: ' ', align: '>', precision: -1}
	const flags = "-+ 0#,_'"
	for flag := t.accept(flags); flag != 0; flag = t.accept(flags) {
		switch flag {
		case '-':
			p.align = '<'
		case '+', ' ':
			p.sign = flag
		case '0':
			p.fill = '0'
		case '#':
			p.alternate = true
		default:
			p.separator = flag
		}
	}
	p.width = t.number()
	if t.accept("*") != 0 {
		p.width = t.countArgument(-1)
		if p.width < 0 {
			p.width, p.align = -p.width, '<'
		}
	}
	if p.fill == '0' {
		p.align = '='
	}
	if t.accept(".") == 0 {
		return p
	}
	p.precision = t.number()
	switch {
	case p.precision >= 0:
	case t.accept("*") != 0:
		p.precision = t.countArgument(-1)
	case bytes.HasPrefix(t.rest, []byte("d")):
		p.separator = '.'
	default:
		p.precision = 0
	}
	return p
}

// Format writes arguments into placeholders of the form
// {[n][:[[fill]align][sign][separator][#][0][width][.precision][verb]]}.
func Format(r *builtin.Row, format []byte, args []any) {
	t := newTemplate(r, format, args)
	for t.nextPlaceholder("{}") {
		value := t.argument(t.number())
		p := placeholder{fill: ' ', precision: -1}
		if t.accept(":") != 0 {
			t.formatOptions(&p)
		}
		t.expect("}")
		p.write(r, value)
	}
}

func (t *template) formatOptions(p *placeholder) {
	const alignments = "<>^="
	fill, size := utf8.DecodeRune(t.rest)
	if size < len(t.rest) && fill != '}' && strings.IndexByte(alignments, t.rest[size]) >= 0 {
		p.fill, t.rest = fill, t.rest[size:]
	}
	p.align = t.accept(alignments)
	t.accept("-")
	p.sign = t.accept("+ ")
	p.separator = t.accept(",_'")
	if t.accept("t") != 0 && len(t.rest) > 0 && t.rest[0] < utf8.RuneSelf {
		p.separator, t.rest = t.rest[0], t.rest[1:]
	}
	p.alternate = t.accept("#") != 0
	if t.accept("0") != 0 {
		p.fill, p.align = '0', '='
	}
	p.width = t.formatCount()
	if t.accept(".") != 0 {
		p.precision = t.formatCount()
	}
	p.verb = t.accept("dnxXobBseEfFgGaA")
}

// formatCount consumes a number, or a placeholder for one. It returns -1 if there is neither.
func (t *template) formatCount() int {
	if t.accept("{") == 0 {
		return t.number()
	}
	n := t.countArgument(t.number())
	t.expect("}")
	return n
}
