// SPDX-License-Identifier: Apache-2.0

package nested

import (
	"bytes"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/expr/builtin"
	"github.com/nervix-go/nervix/host/kernel/types"
)

var malformedText = &builtin.Defect{
	Unparsable: true, Text: "the text does not have the form of the type, such as [1, 2], {'a': 1} or {key=1}",
}

// fromText reads what toText writes. If its third argument is true, malformed text gives null.
func fromText(c *Call) {
	p := textParser{Call: c, rest: c.Args[0].bytes()}
	c.allocate(len(p.rest)) // for the stack of brackets
	var ok bool
	switch kind := c.Out.typ.Scalar; {
	case kind == types.List:
		ok = p.accept('[') && p.sequence(']', func() bool { return p.value(c.Out.Elements(), ",]") })
	case kind == types.Map:
		ok = p.accept('{') && p.entries()
	case p.accept('('):
		ok = p.tuple()
	default:
		ok = p.accept('{') && p.sequence('}', p.member)
	}
	if ok && len(bytes.TrimLeft(p.rest, whitespace)) == 0 {
		c.Out.padMembers()
		c.Out.End()
	} else if !c.Args[2].IsTrue() {
		c.Defect = malformedText
	}
}

// memberNamed returns the builder of the member with exactly that name, or nil.
func (b *Builder) memberNamed(name []byte) *Builder {
	b.account.row.Spend(len(b.children))
	i := slices.IndexFunc(b.typ.Members, func(m types.Member) bool { return m.Name == string(name) })
	if i < 0 {
		return nil
	}
	return b.children[i]
}

// padMembers makes the missing members of an incomplete struct null, and reports whether there were any.
func (b *Builder) padMembers() (padded bool) {
	for _, member := range b.children[:len(b.typ.Members)] {
		if member.length == b.length {
			member.AppendNull()
			padded = true
		}
	}
	return padded
}

// A textParser reads one level of a nested value. Its methods report whether the text is well formed.
type textParser struct {
	*Call
	rest []byte
}

func (p *textParser) accept(char byte) (found bool) {
	p.rest, found = bytes.CutPrefix(bytes.TrimLeft(p.rest, whitespace), []byte{char})
	return found
}

// sequence reads items that are separated by commas, and the closing bracket.
func (p *textParser) sequence(closer byte, item func() bool) bool {
	if p.accept(closer) {
		return true
	}
	for item() {
		if !p.accept(',') {
			return p.accept(closer)
		}
	}
	return false
}

func (p *textParser) tuple() bool {
	for _, member := range p.Out.children {
		if p.accept(')') {
			return true
		}
		if !p.value(member, ",)") {
			return false
		}
		p.accept(',')
	}
	return p.accept(')')
}

func (p *textParser) member() bool {
	name, ok := p.token(":", false)
	if !ok || spellsNull(name) {
		return false
	}
	member := p.Out.memberNamed(p.unquote(name, false))
	return member != nil && member.length == p.Out.length && p.accept(':') && p.value(member, ",}")
}

func (p *textParser) entries() bool {
	seen := map[string]bool{}
	return p.sequence('}', func() bool {
		key, ok := p.token("=", true)
		if !ok || spellsNull(key) {
			return false
		}
		key = p.unquote(key, true)
		p.requireUnique(seen, key)
		return p.accept('=') && p.value(p.Out.appendKey(key), ",}")
	})
}

func (p *textParser) value(out *Builder, delimiters string) bool {
	token, ok := p.token(delimiters, true)
	if spellsNull(token) {
		out.AppendNull()
	} else {
		out.appendBytes(p.unquote(token, true))
	}
	return ok
}

// token reads the text before the next delimiter that is outside quotes and, if they nest, brackets.
func (p *textParser) token(delimiters string, nesting bool) (token []byte, ok bool) {
	for i := 0; i < len(p.rest); i += unitLength(p.rest[i:], nesting) {
		if strings.IndexByte(delimiters, p.rest[i]) >= 0 {
			token, p.rest = p.rest[:i], p.rest[i:]
			return bytes.Trim(token, whitespace), true
		}
	}
	return nil, false
}

// unquote removes the quotes and escapes outside brackets. The result is valid until the next call.
func (p *textParser) unquote(token []byte, nesting bool) []byte {
	p.Text = p.Text[:0]
	for len(token) > 0 {
		unit := token[:unitLength(token, nesting)]
		token = token[len(unit):]
		switch {
		case isQuote(unit[0]):
			for i := 1; i < len(unit)-1; i++ {
				if unit[i] == '\\' {
					i++
				}
				p.write(unit[i])
			}
		case unit[0] == '\\':
			p.write(unit[len(unit)-1])
		default:
			p.write(unit...)
		}
	}
	return p.Text
}

func isQuote(char byte) bool { return char == '\'' || char == '"' }

// unitLength returns the length of the byte, escaped quote, quoted string or bracketed group at the
// start of text. One that is not closed extends to the end.
func unitLength(text []byte, nesting bool) int {
	var closers []byte
	var quote byte
	for i := 0; i < len(text); i++ {
		char := text[i]
		switch bracket := strings.IndexByte("[{(", char); {
		case char == '\\' && i+1 < len(text) && (quote != 0 || isQuote(text[i+1])):
			i++
		case quote != 0:
			if char == quote {
				quote = 0
			}
		case isQuote(char):
			quote = char
		case nesting && bracket >= 0:
			closers = append(closers, "]})"[bracket])
		case len(closers) > 0 && char == closers[len(closers)-1]:
			closers = closers[:len(closers)-1]
		}
		if quote == 0 && len(closers) == 0 {
			return i + 1
		}
	}
	return len(text)
}
