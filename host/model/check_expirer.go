// SPDX-License-Identifier: Apache-2.0

package model

import (
	"slices"

	"github.com/nervix-go/nervix/host/nspl/ast"
)

// Expirer is the plan of an EXPIRER. Result has the input fields and the weight.
type Expirer struct {
	Relational
	// Until is the input field with the domain time at which a row is retracted.
	Until int
}

func (n *node) expirer() {
	until := n.e.def.(*ast.CreateExpirer).Until
	plan := new(Expirer)
	if !n.relationalInputs(&plan.Relational) {
		return
	}
	rows := n.rowSchema(n.input)
	n.requireUnweighted(rows, "UNTIL", until.Where())
	plan.Until = n.timeOperand(n.input, until, "UNTIL", false)
	if n.resultRoutes(&plan.Relational, append(slices.Clone(rows.Values.Fields()), weightField())) {
		n.relationalState(&plan.Relational, "", n.input)
		n.add(plan)
	}
}
