// SPDX-License-Identifier: Apache-2.0

package parse

import (
	"cmp"
	"fmt"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/lex"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

// The forms that may follow TYPE, FROM and TO.
var (
	clientForms = connectorForms(func(f ast.ShortForm) (string, bool) { return "", f.Descriptor != nil })
	sourceForms = append(connectorForms(func(f ast.ShortForm) (string, bool) {
		return f.Source.Keyword, f.Source.Modes != nil
	}), rowsForm)
	sinkForms = append(connectorForms(func(f ast.ShortForm) (string, bool) {
		return f.Sink.Keyword, f.Sink.Modes != nil
	}), rowsForm)
	rowsForm = choice[ast.ShortForm]{string(ast.ClientRows), ast.ClientRows.Short()}
)

// connectorForms returns the short forms that pass keep, and PLUGIN as a form without a type.
func connectorForms(keep func(ast.ShortForm) (keyword string, ok bool)) (table []choice[ast.ShortForm]) {
	for _, form := range ast.ShortForms {
		if keyword, ok := keep(form); ok {
			table = append(table, choice[ast.ShortForm]{cmp.Or(keyword, string(form.Type)), form})
		}
	}
	return append(table, choice[ast.ShortForm]{"PLUGIN", ast.PluginForm})
}

// source parses what follows FROM in an ingestor.
func (p *parser) source() (s ast.Source) {
	start := p.tok.Span.Offset
	p.rejectUnsupported("a source")
	form := choose(p, sourceForms)
	s.Connection = p.connection(form, form.Source, nil)
	if form.Source.FixedMode {
		s.Mode = form.Source.Modes[0]
	} else if p.accept("MODE") {
		s.Mode = p.mode(form.Source.Modes)
	}
	if s.Mode == descriptor.AckParallel {
		s.AutoWindow = choose(p, []choice[bool]{{"AUTO", true}, {"MAX", false}})
		if !s.AutoWindow {
			s.MaxParallel = p.count("PARALLEL MAX")
		}
		if form.Inline == nil && form.Type != ast.ClientRows && p.accept("BATCH TIMEOUT") {
			s.BatchTimeout = new(p.duration("BATCH TIMEOUT"))
		}
	}
	if s.Mode == "" || ast.Windowed(s.Mode) {
		s.Ack = p.ackTail()
	}
	if p.acceptOn("QUIESCE") {
		s.Quiesce = p.quiesce(form.Source.Quiesce)
	}
	if s.Form == ast.ClientRows && p.is("DECODE") {
		p.refuse(fault.SyntaxUnexpected, p.tok.Span, "an ingestor FROM CLIENT has no DECODE clause",
			"remove it: producers send rows of the schema")
	}
	s.Node = p.from(start)
	return s
}

// sink parses what follows TO in an emitter.
func (p *parser) sink() (s ast.Sink) {
	start := p.tok.Span.Offset
	p.rejectUnsupported("a sink")
	form := choose(p, sinkForms)
	p.noteAll(missingInSinks)
	s.Connection = p.connection(form, form.Sink, &s.Values)
	var prefix ast.ModePrefix
	if p.accept("MODE") {
		if form.Type == "" || form.Descriptor != nil && form.Descriptor.Sink.Tokens {
			p.expected.add(string(descriptor.ExactlyOnce), groupNone)
		}
		prefix, s.Mode = p.prefixedMode(form.Sink.ModePrefixes, form.Sink.Modes, false)
	}
	s.SetMode(p.sinkMode(prefix, s.Mode, form.Sink.Modes))
	switch payload := form.Sink.Payload; {
	case payload == ast.NoPayload:
	case p.accept("ENCODE"):
		s.Encode = p.encoding()
	case payload != ast.Encoded && p.accept("WITHOUT BODY"):
		s.WithoutBody = true
	case payload != ast.AnyPayload:
		p.advising("name the format of the output: ENCODE JSON or ENCODE USING codec", p.fail)
	}
	s.Node = p.from(start)
	return s
}

// connection parses the client and options of a source or sink. A sink also has values.
func (p *parser) connection(form ast.ShortForm, side ast.ShortSide, values *ast.Values) ast.Connection {
	c := ast.Connection{Form: form.Type}
	p.advice = "" // it was about the choice of form
	p.noteAll(side.Hints)
	inline := form.Inline != nil && (form.Descriptor == nil || p.tok.Kind == lex.String)
	switch {
	case inline, side.LateClient:
	case form.Type == ast.ClientRows:
		const hint = "applications exchange rows with CLIENT SCHEMA name; to use a client, write its type, as in KAFKA name"
		p.advising(hint, func() { p.expect("SCHEMA") })
		c.Client = p.named(ident.KindSchema)
	case form.Type == ast.ClientEndpoint:
		c.Client = p.named(ident.KindEndpoint)
	case form.Inline != nil:
		p.expected.add("string", groupClass)
		p.advice = fmt.Sprintf("write %[1]s '..', or %[1]s client %s '..'", form.Type, side.Phrases[0].Words)
		c.Client = p.named(ident.KindClient)
		p.wordEnd = p.end
		p.name = "" // the advice is more useful than a guess that the name is missing
	default:
		c.Client = p.clientName(form.Type)
	}
	start, phrases, into := p.tok.Span.Offset, side.Phrases, settings{&c, values}
	if form.Type == "" {
		c.Options = p.optionalMap("OPTIONS")
	} else if inline && len(phrases) > 0 {
		p.phraseBody(phrases[0], start, into)
		phrases = phrases[1:]
	}
	p.phrases(phrases, into)
	p.advice = ""
	if form.Type != "" || c.Options.Omitted && len(c.Options.Entries) > 0 {
		c.Options.Node, c.Options.Omitted = p.from(start), false
	}
	return c
}

// clientName parses the name of a client of the given type, which is empty for PLUGIN.
func (p *parser) clientName(t ast.ClientType) ast.Ident {
	if t != "" && p.tok.Kind == lex.String {
		p.refuse(fault.SyntaxUnexpected, p.tok.Span, "expected a client name, found a string",
			fmt.Sprintf("the address belongs in a client: CREATE CLIENT name TYPE %s CONFIG {'%s' = '..'}",
				t, t.Short().Descriptor.Client[0].Name))
	}
	return p.named(ident.KindClient)
}
