// SPDX-License-Identifier: Apache-2.0

package model

import (
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model/catalog"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// WithoutDefaultValues returns a copy without VALUES of an emitter that writes all columns of a table or
// view under their own names. Applying that copy later includes the columns that were added meanwhile.
// It returns any other definition itself.
func WithoutDefaultValues(c catalog.Catalog, def ast.Definition) ast.Definition {
	emitter, ok := def.(*ast.CreateEmitter)
	if !ok || len(emitter.Sink.Values.Entries) == 0 || len(emitter.Inputs.From) == 0 {
		return def
	}
	input := c.Find(ident.Ref{Kind: ident.KindRelay, Name: emitter.Inputs.From[0].Relay.Name})
	short := *emitter
	short.Sink.Values = ast.Values{}
	if !ast.IsGenerated(input) || !Equivalent(Expand(c, &short), def) {
		return def
	}
	return &short
}

// warnOfNewColumns reports an unchanged emitter that wrote all columns of its input, and no longer does.
func (n *node) warnOfNewColumns() {
	def, c := n.e.def, n.b.c
	if c.early || n.e.written != nil || WithoutDefaultValues(c.base, def) == def || WithoutDefaultValues(c.now, def) != def {
		return
	}
	input := c.now.Declared(c.ref(ident.KindRelay, def.(*ast.CreateEmitter).Inputs.From[0].Relay.Name))
	change, touched := c.touched[input]
	if !touched {
		return
	}
	warning := fault.At(fault.StageCheck, fault.SQLName, nameSpan(c.changes[change]),
		object(n.e.ref)+" keeps its VALUES, and so does not write the new columns of "+object(input),
		"drop the emitter, and create it again without VALUES")
	c.warnings = append(c.warnings, finding{change, input, warning})
}
