// SPDX-License-Identifier: Apache-2.0

package model

import (
	"fmt"
	"slices"
	"strconv"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/model/astutil"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// itemField names the element of the list in the results of an expander.
const itemField ident.Name = "_item"

// Expander is the plan of an EXPANDER. Result has the Repeated fields, then the item if there is a List or
// a Series, and then its position if Ordinal is set. Without Inputs, it emits one row without fields.
type Expander struct {
	Relational
	// List is the input field of UNNEST, or NoField.
	List int
	// Series has the input fields of the start, the stop and the step, or is nil.
	Series    []int
	Inclusive bool
	Ordinal   bool
	// Repeated lists the input fields of each result. It has List and Series only if a route reads them.
	Repeated []int

	// Condition is the input field of ASSERT, or NoField. Message and Rows are set with it.
	Condition int
	Message   string
	Rows      RowSchema

	// Letters is nil unless the operator is a letter store, which has none of the clauses above.
	Letters *LetterStore
	// Logged is nil unless the operator is the write log. It then has the table of each route.
	Logged []LoggedTable
	// routesDigest combines the routeDigest of all routes of the write log. lists is nil unless they are shared.
	routesDigest Fingerprint
	lists        *routeLists
}

func (n *node) expander() {
	def := n.e.def.(*ast.CreateExpander)
	plan := &Expander{List: NoField, Condition: NoField, Inclusive: def.Inclusive}
	switch {
	case ast.LetterStoreOf(def) != nil:
		n.letterStore(def, plan)
		return
	case ast.IsWriteLog(def):
		n.writeLog(def, plan)
		return
	case astutil.EmitsOneRow(def) && def.Branch.Branch != nil:
		n.r.at(fault.StageCheck, fault.ModelBranch, def.Branch.Span, "an expander without inputs has no key for a branch",
			"add FROM, or make it UNBRANCHED")
		return
	case astutil.EmitsOneRow(def):
		n.input = types.NewSchema("empty", nil)
	case !n.relationalInputs(&plan.Relational):
		return
	}

	var added []types.Field
	switch unnest, series, assert := def.Unnest != nil, len(def.Series) > 0, len(def.Assert) > 0; {
	case unnest && series, assert && (unnest || series), def.Inclusive && !series:
		n.r.at(fault.StageCheck, fault.ModelRange, n.r.name(),
			"an expander takes only one of UNNEST, SERIES [INCLUSIVE] and ASSERT", "use one expander for each")
	case unnest:
		added = append(added, n.unnestItem(plan, def.Unnest))
	case series:
		added = append(added, n.seriesItem(plan, def.Series))
	case assert:
		n.assertion(plan, def.Assert)
	}
	_, shadowed := n.input.Index(ast.OrdinalField)
	plan.Ordinal = added != nil && !shadowed && n.routesRead(ast.OrdinalField)
	if plan.Ordinal {
		added = append(added, types.Field{Name: ast.OrdinalField, Type: types.Of(types.I64), Sensitive: added[0].Sensitive})
	}

	var fields []types.Field
	for i, f := range n.input.Fields() {
		if i != plan.List && !slices.Contains(plan.Series, i) || n.routesRead(f.Name) {
			plan.Repeated = append(plan.Repeated, i)
			fields = append(fields, f)
		}
	}
	fields = append(fields, added...)
	variant := strconv.Itoa(len(fields))
	if plan.Ordinal || plan.Series != nil {
		variant += fmt.Sprint(plan.Repeated)
	}
	if n.resultRoutes(&plan.Relational, fields) {
		n.relationalState(&plan.Relational, variant, n.input)
		n.add(plan)
	}
}

// unnestItem checks UNNEST, and returns the field of its items.
func (n *node) unnestItem(plan *Expander, x ast.Expr) (item types.Field) {
	plan.List = n.operand(n.input, x, "UNNEST")
	if plan.List == NoField {
		return item
	}
	list := n.input.Field(plan.List)
	if !list.Type.IsList() {
		n.r.at(fault.StageCheck, fault.ExprType, x.Where(), "UNNEST needs a list, not "+list.Type.String(),
			"name a VEC or ARRAY field")
		return item
	}
	return types.Field{
		Name: itemField, Type: list.Type.Item(), Optional: list.Type.Scalar == types.List, Sensitive: list.Sensitive,
	}
}

// seriesItem checks SERIES, and returns the field of its items.
func (n *node) seriesItem(plan *Expander, operands []ast.Expr) types.Field {
	plan.Series = n.operands(n.input, operands, "SERIES")
	item := types.Field{Name: itemField}
	var kinds []types.Scalar
	for _, at := range plan.Series {
		kinds = append(kinds, n.input.Field(at).Type.Scalar)
		item.Sensitive = item.Sensitive || n.input.Field(at).Sensitive
	}
	switch {
	case slices.Equal(kinds, []types.Scalar{types.I64, types.I64, types.I64}),
		slices.Equal(kinds, []types.Scalar{types.Datetime, types.Datetime, types.Interval}):
		item.Type = types.Of(kinds[0])
	case !n.r.failed:
		n.r.at(fault.StageCheck, fault.ExprType, operands[0].Where(), "SERIES needs a start, a stop and a step",
			"name three I64 fields, or two DATETIME fields and an INTERVAL")
	}
	return item
}

// assertion checks ASSERT.
func (n *node) assertion(plan *Expander, operands []ast.Expr) {
	plan.Rows = n.rowSchema(n.input)
	plan.Condition = n.operand(n.input, operands[0], "ASSERT")
	if message, ok := operands[len(operands)-1].(*ast.Literal); ok && message.Kind == ast.LiteralString {
		plan.Message = message.Text
	}
	switch {
	case plan.Condition == NoField:
	case len(operands) != 2 || plan.Message == "" || n.input.Field(plan.Condition).Type.Scalar != types.Bool:
		n.r.at(fault.StageCheck, fault.ExprType, operands[0].Where(), "ASSERT needs a BOOL field and a message",
			"write ASSERT is_valid, 'the row is invalid'")
	case len(plan.Inputs) != 1:
		n.r.at(fault.StageCheck, fault.ModelRange, operands[0].Where(), "ASSERT takes one input",
			"merge the inputs in another expander")
	}
}
