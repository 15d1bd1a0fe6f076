// SPDX-License-Identifier: Apache-2.0

package parse

import (
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// wasmOps are the operations of ALTER WASM PROCESSOR by their first words. Node stands last, because it ends with what was read before it.
var wasmOps = []choice[func(p *parser, start int) ast.WASMOp]{
	{"SET MAX FUEL", func(p *parser, start int) ast.WASMOp {
		return &ast.SetMaxFuel{Fuel: p.count("MAX FUEL"), Node: p.from(start)}
	}},
	{"SET MAX MEMORY", func(p *parser, start int) ast.WASMOp {
		return &ast.SetMaxMemory{Memory: p.size(), Node: p.from(start)}
	}},
	{"SET REJECTED STATE", func(p *parser, start int) ast.WASMOp {
		return &ast.SetRejectedState{Policy: choose(p, rejectedPolicies), Node: p.from(start)}
	}},
	{"SET GLOBAL ERROR", func(p *parser, start int) ast.WASMOp {
		return &ast.SetGlobalError{Policy: choose(p, generalPolicies), Node: p.from(start)}
	}},
	{"SET RESOURCE", parseSetResource},
}

func parseAlterWASM(p *parser, start int) ast.Statement {
	s := &ast.AlterWASM{Name: p.named(ident.KindWASM)}
	p.note("ON", "the policies are set without ON: SET REJECTED STATE .., SET GLOBAL ERROR ..")
	p.list(func() {
		from := p.tok.Span.Offset
		s.Ops = append(s.Ops, choose(p, wasmOps)(p, from))
	})
	s.Node = p.from(start)
	return s
}

func parseSetResource(p *parser, start int) ast.WASMOp {
	op := &ast.SetResource{Resource: p.named(ident.KindResource), Version: p.version()}
	p.advising("FILE 'module.wasm' names the module inside the version; REBIND RESOURCE changes the version alone", func() { p.expect("FILE") })
	op.File = p.text()
	op.Node = p.from(start)
	return op
}
