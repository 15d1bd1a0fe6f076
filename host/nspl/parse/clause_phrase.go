// SPDX-License-Identifier: Apache-2.0

package parse

import (
	"encoding/json"
	"math"
	"strconv"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/lex"
)

// settings receive what the phrases of a short form set. values is nil for a source.
type settings struct {
	connection *ast.Connection
	values     *ast.Values
}

// phrases parses a list of phrases in order.
func (p *parser) phrases(list []ast.Phrase, into settings) {
	for _, phrase := range list {
		if start := p.tok.Span.Offset; p.phraseWords(phrase) {
			p.phraseBody(phrase, start, into)
		}
	}
}

// phraseWords consumes the keywords of a phrase and reports whether the phrase is present.
func (p *parser) phraseWords(phrase ast.Phrase) bool {
	switch rest, on := strings.CutPrefix(phrase.Words, "ON "); {
	case phrase.Operand == ast.Columns:
		return p.acceptSign("(")
	case phrase.Words == "":
	case on && phrase.Optional:
		return p.acceptOn(rest)
	case phrase.Optional:
		return p.accept(phrase.Words)
	case phrase.Missing != "":
		p.advising(phrase.Missing, func() { p.expect(phrase.Words) })
	default:
		p.expect(phrase.Words)
	}
	return true
}

// phraseBody parses what follows the keywords of a phrase that began at offset start.
func (p *parser) phraseBody(phrase ast.Phrase, start int, into settings) {
	switch phrase.Operand {
	case ast.NoOperand:
	case ast.ClientName:
		into.connection.Client = p.clientName(into.connection.Form)
	case ast.StorageName:
		kind := into.connection.Form.Traits().StorageKind
		into.connection.Storage = p.clientName(ast.ClientType(strings.ToUpper(kind)))
	case ast.ValueMap:
		*into.values = p.values(start)
	case ast.Expression:
		key := ast.Text{Value: phrase.Key, Span: p.spanFrom(start)}
		if len(into.values.Entries) > 0 {
			start = into.values.Span.Offset
		}
		into.values.Entries = append(into.values.Entries, ast.Value{Key: key, Expr: p.expr()})
		into.values.Node = p.from(start)
	default:
		value := p.operand(phrase, start)
		entry := ast.MapEntry{Key: ast.Text{Value: phrase.Key, Span: value.Span}, Value: &value}
		into.connection.Options.Entries = append(into.connection.Options.Entries, entry)
	}
	p.phrases(phrase.Then, into)
	if phrase.OneOf != nil {
		table := make([]choice[ast.Phrase], len(phrase.OneOf))
		for i, one := range phrase.OneOf {
			table[i] = choice[ast.Phrase]{one.Words, one}
		}
		p.phraseBody(choose(p, table), start, into)
	}
}

// operand parses the value of the option that a phrase sets.
func (p *parser) operand(phrase ast.Phrase, start int) (value ast.Literal) {
	switch phrase.Operand {
	case ast.Fixed:
		value = *phrase.Constant
		value.Node = p.from(start)
		return value
	case ast.Columns, ast.Fields:
		var names []string
		if phrase.Operand == ast.Fields {
			p.expectSign("(")
			p.list(func() { names = append(names, string(p.field().Name)) })
		} else {
			p.list(func() { names = append(names, p.text().Value) })
		}
		p.expectSign(")")
		array, _ := json.Marshal(names) // strings cannot fail
		return ast.Literal{Node: p.from(start), Kind: ast.LiteralString, Text: string(array)}
	}
	value.Span = p.tok.Span
	switch phrase.Operand {
	case ast.Quoted:
		value.Kind, value.Text = ast.LiteralString, p.text().Value
	case ast.External:
		name := p.external(phrase.Key)
		value.Kind, value.Text, value.Span = ast.LiteralString, name.Value, name.Span
	case ast.Count:
		value.Kind, value.Int = ast.LiteralInt, p.count(phrase.Words).Value
		value.Text = strconv.FormatUint(value.Int, 10)
	case ast.Number:
		value.Kind, value.Int = ast.LiteralInt, p.number().Value
		value.Text = strconv.FormatUint(value.Int, 10)
	case ast.ByteSize:
		size := p.size()
		value.Kind, value.Int, value.Text = ast.LiteralSize, size.Bytes, size.Text
	case ast.Interval:
		d := p.duration(phrase.Words)
		if d.NS > math.MaxInt64 {
			p.refuse(fault.SyntaxNumber, d.Span, phrase.Words+" is too long", "the limit is 106751d")
		}
		value.Kind, value.Int, value.Text = ast.LiteralDuration, d.NS, d.Text
	}
	return value
}

// external parses the name of something outside Nervix, such as a topic. It is a string or a word,
// and keeps its case.
func (p *parser) external(class string) ast.Text {
	if p.tok.Kind == lex.String {
		return p.text()
	}
	text, span := p.spelling(class)
	p.name, p.wordEnd = text, p.end
	return ast.Text{Value: text, Span: span}
}

// values parses `{'key' = expression, ..}` after a VALUES at offset start.
func (p *parser) values(start int) (v ast.Values) {
	p.advising("write VALUES {'name' = input.field, ..}", func() { p.expectSign("{") })
	p.list(func() {
		entry := ast.Value{Key: p.text()}
		p.expectSign("=")
		entry.Expr = p.expr()
		v.Entries = append(v.Entries, entry)
	})
	p.expectSign("}")
	v.Node = p.from(start)
	return v
}
