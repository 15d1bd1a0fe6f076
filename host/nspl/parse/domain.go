// SPDX-License-Identifier: Apache-2.0

package parse

import (
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

func parseUse(p *parser, start int) ast.Statement {
	s := &ast.Use{Name: p.named(ident.KindDomain)}
	s.Node = p.from(start)
	return s
}
