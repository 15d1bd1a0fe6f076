// SPDX-License-Identifier: Apache-2.0

package parse

import (
	"strings"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

// connectorForms are the short forms and, as the zero one, PLUGIN.
var connectorForms = func() (table []choice[ast.ShortForm]) {
	for _, form := range ast.ShortForms {
		table = append(table, choice[ast.ShortForm]{string(form.Type), form})
	}
	return append(table, choice[ast.ShortForm]{phrase: "PLUGIN"})
}()

func (p *parser) source() (s ast.Source) {
	start := p.tok.Span.Offset
	form := choose(p, connectorForms)
	s.Connection = p.connection(form.Type, form.Source, descriptor.AckParallel, descriptor.AckSequential, descriptor.NoAckParallel)
	if s.Mode == descriptor.AckParallel {
		s.MaxParallel = p.count("PARALLEL MAX")
		if s.Form == "" && p.accept("BATCH TIMEOUT") {
			s.BatchTimeout = new(p.duration("BATCH TIMEOUT"))
		}
	}
	if s.Mode != descriptor.NoAckParallel {
		s.Ack = p.ackTail()
	}
	p.expect("ON QUIESCE SUSPEND")
	s.Node = p.from(start)
	return s
}

func (p *parser) sink() (s ast.Sink) {
	start := p.tok.Span.Offset
	form := choose(p, connectorForms)
	s.Connection = p.connection(form.Type, form.Sink, descriptor.Ack, descriptor.NoAck)
	s.Retry = p.retry()
	p.expect("ENCODE USING")
	s.Encode = p.named(ident.KindCodec)
	s.Node = p.from(start)
	return s
}

// connection reads client, options and mode; modes are those of PLUGIN.
func (p *parser) connection(form ast.ClientType, short ast.ShortSide, modes ...descriptor.Mode) ast.Connection {
	c := ast.Connection{Form: form, Client: p.named(ident.KindClient), Mode: short.Mode}
	if form != "" {
		c.Options = p.shortOptions(short)
		p.expect(modePhrase(c.Mode))
		return c
	}
	p.expect("OPTIONS")
	c.Options = p.configMap()
	var table []choice[descriptor.Mode]
	for _, mode := range modes {
		table = append(table, choice[descriptor.Mode]{modePhrase(mode), mode})
	}
	c.Mode = choose(p, table)
	return c
}

func modePhrase(mode descriptor.Mode) string {
	if mode == descriptor.AckParallel {
		mode += " MAX"
	}
	return "MODE " + string(mode)
}

func (p *parser) shortOptions(short ast.ShortSide) (m ast.Map) {
	for word, hint := range short.Hints {
		p.note(word, hint)
	}
	start := p.tok.Span.Offset
	set := func(word string, value ast.Literal) {
		m.Entries = append(m.Entries, ast.MapEntry{Key: ast.Text{Value: strings.ToLower(word), Span: value.Span}, Value: &value})
	}
	for _, word := range short.Texts {
		p.expect(word)
		t := p.text()
		set(word, ast.Literal{Node: ast.Node{Span: t.Span}, Kind: ast.LiteralString, Text: t.Value})
	}
	for _, word := range short.Flags {
		if at := p.tok.Span; p.accept(word) {
			set(word, ast.Literal{Node: ast.Node{Span: at}, Kind: ast.LiteralBool, Bool: true})
		}
	}
	m.Node = p.from(start)
	return m
}
