// SPDX-License-Identifier: Apache-2.0

package print

import (
	"fmt"
	"strconv"

	"github.com/nervix-go/nervix/host/nspl/ast"
)

func (p *printer) alterWASM(s *ast.AlterWASM) {
	items := make([]string, len(s.Ops))
	for i, op := range s.Ops {
		switch o := op.(type) {
		case *ast.SetMaxFuel:
			items[i] = "SET MAX FUEL " + strconv.FormatUint(o.Fuel.Value, 10)
		case *ast.SetMaxMemory:
			items[i] = "SET MAX MEMORY " + o.Memory.Text
		case *ast.SetRejectedState:
			items[i] = "SET REJECTED STATE " + o.Policy.String()
		case *ast.SetGlobalError:
			items[i] = "SET GLOBAL ERROR " + o.Policy.String()
		case *ast.SetResource:
			items[i] = "SET RESOURCE " + name(o.Resource) + " " + version(o.Version) + " FILE " + text(o.File.Value)
		default:
			panic(fmt.Sprintf("print: no form for %T", op))
		}
	}
	p.list(0, "ALTER WASM PROCESSOR "+name(s.Name), items)
}

func (p *printer) rebind(s *ast.Rebind) {
	line := "REBIND RESOURCE " + name(s.Resource) + " TO " + version(s.Version)
	if s.For == nil {
		p.line(0, line)
		return
	}
	items := make([]string, len(s.For))
	for i, one := range s.For {
		items[i] = "WASM PROCESSOR " + name(one)
	}
	p.list(0, line+" FOR", items)
}

func (p *printer) reset(s *ast.ResetState) {
	line := "RESET WASM PROCESSOR " + name(s.Name) + " STATE IN DOMAIN " + name(s.Domain) + " FOR " + s.Scope.String()
	if s.Scope == ast.ResetBranch {
		line += " { " + bindings(s.Bindings) + " }"
	}
	p.line(0, line)
}
