// SPDX-License-Identifier: Apache-2.0

package parse

import (
	"strings"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

func parseCreateClient(p *parser, _ ast.Ident) created {
	s := &ast.CreateClient{}
	p.expect("TYPE")
	if s.Type = choose(p, clientForms).Type; s.Type == "" {
		kind := p.text()
		if s.Type = ast.ClientType(strings.ToUpper(kind.Value)); !descriptor.ValidKind(s.Type.Kind()) {
			p.refuse(fault.SyntaxUnexpected, kind.Span, "invalid connector kind", "a kind is a letter and up to 62 letters, digits and _, for example 'csv'")
		}
	}
	s.Config = p.optionalMap("CONFIG")
	return s
}
