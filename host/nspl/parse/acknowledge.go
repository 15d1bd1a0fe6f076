// SPDX-License-Identifier: Apache-2.0

package parse

import (
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

var acknowledgedKinds = kindTable(ident.KindTable, ident.KindView, ident.KindEmitter)

func parseAcknowledge(p *parser, start int) ast.Statement {
	s := &ast.Acknowledge{Kind: choose(p, acknowledgedKinds)}
	s.Name = p.named(s.Kind)
	s.Node = p.from(start)
	return s
}
