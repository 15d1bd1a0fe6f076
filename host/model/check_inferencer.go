// SPDX-License-Identifier: Apache-2.0

package model

import (
	"fmt"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/expr"
	"github.com/nervix-go/nervix/host/expr/construct"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// MaxModelThreads limits THREADS of an inferencer.
const MaxModelThreads = 256

// Inferencer is the plan of an INFERENCER. Its routes read the model's outputs as expr.RecordModel.
type Inferencer struct {
	Node
	// Definition is that of Node, with its type.
	Definition *ast.CreateInferencer
	Model      Module
	// Values compute the tensors of Definition.TensorInputs.
	Values []*expr.Program
	// Outputs has a field for each tensor of Definition.TensorOutputs.
	Outputs *types.Schema
}

// TensorField returns the name by which routes read an output tensor: its name in lower case, with an
// underscore for each character that a field name cannot have.
func TensorField(tensor string) ident.Name {
	return ident.Name(strings.Map(func(r rune) rune {
		switch {
		case r >= 'A' && r <= 'Z':
			return r + 'a' - 'A'
		case r >= 'a' && r <= 'z', r >= '0' && r <= '9', strings.ContainsRune("-~.", r):
			return r
		}
		return '_'
	}, tensor))
}

// inferencer checks an inferencer. The node that runs it compares the tensors with the model's.
func (n *node) inferencer() {
	def := n.e.def.(*ast.CreateInferencer)
	plan := &Inferencer{Definition: def, Model: checkModule(n.r, def.ModelResource, def.ModelVersion, def.ModelFile)}
	if threads := def.Limits.Threads; threads.Value > MaxModelThreads {
		n.r.check(fault.ModelRange, threads.Span, fmt.Sprintf("THREADS is at most %d", MaxModelThreads))
	}
	if !n.tensors(def) {
		return
	}
	n.setOnly = func(route ast.Route, output *types.Schema) *construct.Plan {
		if plan.Outputs == nil {
			n.tensorValues(plan)
		}
		rec := n.records()
		rec.Model = plan.Outputs
		made, faults := construct.CheckSet(construct.Route{
			Construct: route.Construct, Records: rec, Output: output, Span: route.To.Span,
		})
		n.r.all(faults)
		return made
	}
	if n.processor(&plan.Node) {
		n.add(plan)
	}
}

// tensors checks the declarations of the tensors, and reports whether they are valid.
func (n *node) tensors(def *ast.CreateInferencer) bool {
	r := &report{c: n.r.c, e: n.e}
	batched := slices.Contains(def.TensorInputs[0].Dims, ast.DimBatch)
	seen := map[string]bool{}
	check := func(t ast.Tensor, key string) {
		switch at := slices.Index(t.Dims, ast.DimBatch); {
		case t.Name.Value == "":
			r.check(fault.ModelEmpty, t.Name.Span, "the name of a tensor must not be empty")
		case seen[key]:
			r.check(fault.ModelDuplicate, t.Name.Span, "an earlier tensor has the same name")
		case at >= 0 && slices.Contains(t.Dims[at+1:], ast.DimBatch):
			r.at(fault.StageCheck, fault.ONNXSignature, t.Span, "a tensor has at most one BATCH axis",
				"write DYNAMIC for the other")
		case at >= 0 != batched:
			r.at(fault.StageCheck, fault.ONNXSignature, t.Span, "either every tensor has a BATCH axis or none has",
				"without BATCH the model runs once for each row; write 1 for that axis")
		default:
			checkValueBytes(r, t.RowType(), t.Span)
		}
		seen[key] = true
	}
	for _, in := range def.TensorInputs {
		check(in.Tensor, in.Name.Value)
	}
	clear(seen)
	for _, out := range def.TensorOutputs {
		check(out, string(TensorField(out.Name.Value)))
	}
	return !r.failed
}

// tensorValues compiles the expressions of INPUTS and sets the schema of the outputs, which are sensitive
// if an input is.
func (n *node) tensorValues(plan *Inferencer) {
	scope, sensitive := construct.FilterScope(n.records()), false
	for _, in := range plan.Definition.TensorInputs {
		want := in.RowType()
		checked, faults := expr.Check(in.Value, scope, expr.Options{Want: want, Warn: n.r.warn})
		if n.r.all(faults); len(faults) > 0 {
			continue
		}
		if !checked.Type.Equal(want) {
			hint := "each row gives the tensor without its BATCH axis: a fixed axis is an ARRAY, a DYNAMIC one a VEC"
			if checked.Type.Leaf() != in.Element || checked.Type.IsComposite() {
				hint = "convert the elements, as in input.x AS " + in.Element.String()
			}
			n.r.at(fault.StageCheck, fault.ExprType, in.Value.Where(),
				in.Declaration()+" needs "+want.String()+", not "+checked.Type.String(), hint)
		}
		plan.Values, sensitive = append(plan.Values, expr.Compile(checked)), sensitive || checked.Sensitive
	}
	var fields []types.Field
	for _, out := range plan.Definition.TensorOutputs {
		fields = append(fields, types.Field{Name: TensorField(out.Name.Value), Type: out.RowType(), Sensitive: sensitive})
	}
	plan.Outputs = types.NewSchema("OUTPUT SCHEMA", fields)
}
