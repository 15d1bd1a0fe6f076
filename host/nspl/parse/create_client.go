// SPDX-License-Identifier: Apache-2.0

package parse

import (
	"math"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

func parseCreateClient(p *parser, _ ast.Ident) created {
	s := &ast.CreateClient{}
	p.expect("TYPE")
	p.rejectUnsupported("a client")
	if s.Type = choose(p, clientForms).Type; s.Type == "" {
		kind := p.text()
		if s.Type = ast.ClientType(strings.ToUpper(kind.Value)); !descriptor.ValidKind(s.Type.Kind()) {
			p.refuse(fault.SyntaxUnexpected, kind.Span, "invalid connector kind",
				"a kind is a letter and up to 62 letters, digits and _, for example 'csv'")
		}
		s.Plugin = s.Type != ast.ClientFile && s.Type.Short().Descriptor != nil
	}
	p.note("POOL", "only POSTGRES, MYSQL and REDIS clients have POOL SIZE, directly after the type")
	if start := p.tok.Span.Offset; s.Type.Short().Pooled && !s.Plugin && p.accept("POOL SIZE") {
		s.Pool = p.pool(start)
	}
	s.Config = p.optionalMap("CONFIG")
	return s
}

// pool parses what follows POOL SIZE.
func (p *parser) pool(start int) *ast.Pool {
	pool := &ast.Pool{}
	p.expect("MIN")
	pool.Min = p.number()
	p.expect("MAX")
	pool.Max = p.number()
	pool.Node = p.from(start)
	if pool.Max.Value < max(1, pool.Min.Value) || pool.Max.Value > math.MaxUint32 {
		p.refuse(fault.SyntaxNumber, pool.Span, "POOL SIZE is out of range",
			"MAX is a number from 1 to 4294967295, and MIN is at most MAX")
	}
	return pool
}
