// SPDX-License-Identifier: Apache-2.0

package parse

import (
	"cmp"
	"path"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

func parseCreateMirror(p *parser, _ ast.Ident) created {
	includingTypes := p.accept("INCLUDING TYPES")
	p.expect("FROM")
	s := &ast.CreateMirror{Source: p.mirrorSide(func(f ast.ShortForm) *ast.ShortSide { return f.Source.Mirror })}
	s.IncludingTypes = includingTypes
	s.Tables = p.globs("TABLES")
	s.Except = p.globs("EXCEPT")
	if p.accept("TO") {
		s.Target = new(p.mirrorSide(func(f ast.ShortForm) *ast.ShortSide { return f.Sink.Mirror }))
	}
	if p.accept("VERIFY") {
		p.expect("EVERY")
		s.VerifyEvery = new(p.duration("VERIFY EVERY"))
	}
	return s
}

// mirrorSide parses the source or target of a mirror. sideOf returns nil for a form that cannot be one.
func (p *parser) mirrorSide(sideOf func(ast.ShortForm) *ast.ShortSide) ast.Connection {
	var forms []choice[ast.ShortForm]
	for _, form := range ast.ShortForms {
		if side := sideOf(form); side != nil {
			forms = append(forms, choice[ast.ShortForm]{cmp.Or(side.Keyword, string(form.Type)), form})
		}
	}
	forms = append(forms, choice[ast.ShortForm]{"PLUGIN", ast.PluginForm})
	start := p.tok.Span.Offset
	form := choose(p, forms)
	c := p.connection(form, *sideOf(form), nil)
	c.Node = p.from(start)
	return c
}

// globs parses `[keyword ('glob', ..)]`.
func (p *parser) globs(keyword string) (list []ast.Text) {
	if !p.accept(keyword) {
		return nil
	}
	p.expectSign("(")
	p.list(func() {
		glob := p.text()
		if _, err := path.Match(glob.Value, ""); err != nil {
			p.refuse(fault.SyntaxUnexpected, glob.Span, "the pattern is malformed",
				"use * for any text, ? for one character and [a-z] for a range")
		}
		list = append(list, glob)
	})
	p.expectSign(")")
	return list
}

func parseRefreshMirror(p *parser, start int) ast.Statement {
	s := &ast.RefreshMirror{Name: p.named(ident.KindMirror)}
	p.advising("ALTER MIRROR only refreshes; "+replaceHint, func() { p.expect("REFRESH") })
	s.Node = p.from(start)
	return s
}

func parseVerifyMirror(p *parser, start int) ast.Statement {
	s := &ast.VerifyMirror{Name: p.named(ident.KindMirror)}
	s.Repair = p.accept("REPAIR")
	s.Format = p.format()
	s.Node = p.from(start)
	return s
}
