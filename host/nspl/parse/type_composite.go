// SPDX-License-Identifier: Apache-2.0

package parse

import (
	"slices"
	"strconv"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/nspl/lex"
)

func (p *parser) atCompositeType() bool { return p.tok.IsWord("STRUCT", "MAP", "LIST") }

// compositeType parses a STRUCT, MAP or LIST of NSPL or SQL. inner parses a type inside it. Both
// parentheses and angle brackets are accepted, because dialects differ.
func (p *parser) compositeType(inner func() types.Type) (t types.Type) {
	word, start := p.keyword(), p.tok.Span.Offset
	p.advance()
	closer := ">"
	if !p.acceptSign("<") {
		p.advising("write STRUCT(name type, ...), MAP(STRING, type) or LIST<type>", func() { p.expectSign("(") })
		closer = ")"
	}
	switch word {
	case "LIST":
		t = types.ListOf(inner())
	case "MAP":
		key := p.tok.Span
		if inner().Scalar != types.String {
			if p.tok.InSQL() {
				p.unsupportedAt(key, "a MAP whose keys are not strings", "write MAP(VARCHAR, type), or use a list of structs")
			}
			p.refuse(fault.SyntaxUnexpected, key, "the keys of a MAP must be strings", "write MAP(STRING, type)")
		}
		p.expectSign(",")
		t = types.MapOf(inner())
	default:
		t = p.structMembers(inner)
	}
	if p.tok.IsWord("OPTIONAL", "NOT", "SENSITIVE") {
		p.refuse(fault.SyntaxUnexpected, p.tok.Span, "the parts of a "+word+" take no modifiers, and can always be null",
			"write it after `"+closer+"` to apply it to the whole field")
	}
	p.expectSign(closer)
	if t.Elem != nil && t.Elem.FixedBytes() > types.MaxArrayBytes {
		p.refuse(fault.SyntaxLimit, p.spanFrom(start), "each element would take more than 16 MiB", "use VEC in place of ARRAY")
	}
	return t
}

func (p *parser) structMembers(inner func() types.Type) types.Type {
	var members []types.Member
	count := 0
	for more := true; more; more = p.acceptSign(",") {
		span := p.tok.Span
		name := p.memberName()
		if slices.ContainsFunc(members, func(m types.Member) bool { return m.Name == name }) {
			p.refuse(fault.SyntaxName, span, "the STRUCT has two members named `"+name+"`", "remove or rename one")
		}
		t := inner()
		members = append(members, types.Member{Name: name, Type: t})
		count += 1 + t.MemberCount()
		if count > types.MaxMembers {
			p.refuse(fault.SyntaxLimit, span, "the type has more than "+strconv.Itoa(types.MaxMembers)+" members",
				"declare only those that you need, or use a MAP")
		}
	}
	return types.StructOf(members...)
}

// memberName parses a word, which it converts to lower case, or an exact name in quotes.
func (p *parser) memberName() string {
	p.expected.add("name of a member", groupClass)
	name := p.tok.Text
	if p.tok.Kind == lex.Word {
		name = strings.ToLower(name)
	} else if p.tok.Kind != lex.Backquoted && p.tok.Kind != lex.String {
		p.fail()
	}
	if !types.ValidMemberName(name) {
		p.refuse(fault.SyntaxName, p.tok.Span, "this is not a valid name of a member",
			"a name has 1 to 255 bytes, without double quotes or control characters; a MAP takes any key")
	}
	p.advance()
	return name
}
