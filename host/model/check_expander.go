// SPDX-License-Identifier: Apache-2.0

package model

import (
	"strconv"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// itemField names the element of the list in the results of an expander.
const itemField ident.Name = "_item"

// Expander is the plan of an EXPANDER. Result has the Repeated fields, followed by the element if there
// is a List.
type Expander struct {
	Relational
	// List is the input field of UNNEST, or NoField.
	List int
	// Repeated lists the input fields of each result. It has List only if a route reads that.
	Repeated []int
}

func (n *node) expander() {
	def := n.e.def.(*ast.CreateExpander)
	plan := &Expander{List: NoField}
	if !n.relationalInputs(&plan.Relational) {
		return
	}
	if def.Unnest != nil {
		plan.List = n.operand(n.input, def.Unnest, "UNNEST")
	}
	var fields []types.Field
	for i, f := range n.input.Fields() {
		if i != plan.List || n.routesRead(f.Name) {
			plan.Repeated = append(plan.Repeated, i)
			fields = append(fields, f)
		}
	}
	if plan.List != NoField {
		list := n.input.Field(plan.List)
		if !list.Type.IsList() {
			n.r.at(fault.StageCheck, fault.ExprType, def.Unnest.Where(), "UNNEST needs a list, not "+list.Type.String(),
				"name a VEC or ARRAY field")
			return
		}
		fields = append(fields, types.Field{
			Name: itemField, Type: list.Type.Item(), Optional: list.Type.Scalar == types.List, Sensitive: list.Sensitive,
		})
	}
	if n.resultRoutes(&plan.Relational, fields) {
		n.relationalState(&plan.Relational, strconv.Itoa(len(fields)), n.input)
		n.add(plan)
	}
}
