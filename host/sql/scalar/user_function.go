// SPDX-License-Identifier: Apache-2.0

package scalar

import (
	"strings"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/sql/plan"
)

// findUserFunction returns the definition of a user's function, or nil.
func (b *Builder) findUserFunction(name string) *ast.CreateUDF {
	if b.env.Catalog == nil {
		return nil
	}
	ref := ident.Ref{Kind: ident.KindUDF, Name: ident.Name(strings.ToLower(strings.TrimPrefix(name, ast.UDFPrefix)))}
	def, _ := b.env.Catalog.Find(ref).(*ast.CreateUDF)
	return def
}

func (b *Builder) userFunction(def *ast.CreateUDF, args []*plan.Expr) *plan.Expr {
	for i, p := range def.Args[:min(len(args), len(def.Args))] {
		args[i] = b.Coerce(args[i], p.Type)
	}
	return b.Call(ast.UDFPrefix+string(def.DefName()), args...)
}

// CallsGuest reports whether e is the call of a WASM function, or of a function that uses one.
func (b *Builder) CallsGuest(e *plan.Expr) bool {
	if e.Op != plan.OpCall || !strings.HasPrefix(e.Text, ast.UDFPrefix) {
		return false
	}
	visited := map[*ast.CreateUDF]bool{}
	for names := []string{e.Text}; len(names) > 0; names = names[1:] {
		def := b.findUserFunction(names[0])
		if def == nil || visited[def] {
			continue
		}
		if def.Module != nil {
			return true
		}
		visited[def] = true
		for _, callee := range ast.UDFCalls(def.Body) {
			names = append(names, string(callee.Name))
		}
	}
	return false
}
