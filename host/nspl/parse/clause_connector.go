// SPDX-License-Identifier: Apache-2.0

package parse

import (
	"fmt"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/lex"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

// The forms that may follow TYPE, FROM and TO.
var (
	clientForms = connectorForms(func(f ast.ShortForm) bool { return f.Descriptor != nil })
	sourceForms = connectorForms(func(f ast.ShortForm) bool { return f.Source.Modes != nil })
	sinkForms   = connectorForms(func(f ast.ShortForm) bool { return f.Sink.Modes != nil })
)

// connectorForms returns the short forms that pass keep, and PLUGIN as a form without a type.
func connectorForms(keep func(ast.ShortForm) bool) (table []choice[ast.ShortForm]) {
	for _, form := range ast.ShortForms {
		if keep(form) {
			table = append(table, choice[ast.ShortForm]{string(form.Type), form})
		}
	}
	plugin := ast.ShortForm{Source: ast.ShortSide{Modes: ast.SourceModes}, Sink: ast.ShortSide{Modes: ast.SinkModes}}
	return append(table, choice[ast.ShortForm]{"PLUGIN", plugin})
}

func (p *parser) source() (s ast.Source) {
	start := p.tok.Span.Offset
	form := choose(p, sourceForms)
	s.Connection = p.connection(form, form.Source)
	if s.Mode == descriptor.AckParallel {
		s.MaxParallel = p.count("PARALLEL MAX")
		if s.Form == "" && p.accept("BATCH TIMEOUT") {
			s.BatchTimeout = new(p.duration("BATCH TIMEOUT"))
		}
	}
	if s.Mode != descriptor.NoAckParallel {
		s.Ack = p.ackTail()
	}
	s.QuiesceOmitted = !p.acceptOn("QUIESCE SUSPEND")
	s.Node = p.from(start)
	return s
}

func (p *parser) sink() (s ast.Sink) {
	start := p.tok.Span.Offset
	form := choose(p, sinkForms)
	s.Connection = p.connection(form, form.Sink)
	s.Retry = p.retry()
	p.advising("name the format of the output: ENCODE JSON or ENCODE USING codec", func() { p.expect("ENCODE") })
	s.Encode = p.coding()
	s.Node = p.from(start)
	return s
}

// connection parses the client, options and mode of a source or sink.
func (p *parser) connection(form ast.ShortForm, side ast.ShortSide) ast.Connection {
	c := ast.Connection{Form: form.Type}
	p.advice = "" // it was about the choice of form
	switch {
	case form.Type == "":
		c.Client, c.Options = p.named(ident.KindClient), p.optionalMap("OPTIONS")
	case form.Inline != nil && (form.Descriptor == nil || p.tok.Kind == lex.String):
		c.Options = p.shortOptions(side, true)
	default:
		if form.Inline != nil {
			p.expected.add("string", groupClass)
			p.advice = fmt.Sprintf("write %[1]s '..', or %[1]s client %s '..'", form.Type, side.Texts[0])
		}
		c.Client = p.named(ident.KindClient)
		p.name = "" // the advice is more useful than a guess that the name is missing
		c.Options, p.advice = p.shortOptions(side, false), ""
	}
	if p.accept("MODE") {
		c.Mode = p.mode(side.Modes)
	}
	return c
}

// mode parses what follows MODE, up to the number of ACK PARALLEL MAX.
func (p *parser) mode(modes []descriptor.Mode) descriptor.Mode {
	table := make([]choice[descriptor.Mode], len(modes))
	for i, mode := range modes {
		if table[i] = (choice[descriptor.Mode]{string(mode), mode}); mode == descriptor.AckParallel {
			table[i].phrase += " MAX"
		}
	}
	return choose(p, table)
}

// shortOptions parses the options of a short form. If inline, the first string has no keyword.
func (p *parser) shortOptions(short ast.ShortSide, inline bool) (m ast.Map) {
	for word, hint := range short.Hints {
		p.note(word, hint)
	}
	start := p.tok.Span.Offset
	set := func(word string, value ast.Literal) {
		m.Entries = append(m.Entries, ast.MapEntry{Key: ast.Text{Value: strings.ToLower(word), Span: value.Span}, Value: &value})
	}
	for i, word := range short.Texts {
		if i > 0 || !inline {
			p.expect(word)
		}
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
