// SPDX-License-Identifier: Apache-2.0

package bind

import (
	"slices"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/sql/plan"
	"github.com/nervix-go/nervix/host/sql/scalar"
	"github.com/nervix-go/nervix/host/sql/sqlapi"
)

// checkGenerated binds the expressions of generated columns, only to report their errors. Each write compiles them again.
func (t *tableBinder) checkGenerated(columns []binding) {
	definitions := t.table.Definition.Columns
	for i, column := range definitions {
		if column.Generated == nil {
			continue
		}
		fail := func(code fault.Code, message, hint string) {
			t.FailAt(column.Generated.Span, code, "the generated column `"+column.Name.Text+"` "+message, hint)
		}

		// Each column is read from a place of its own, which shows whether the expression uses it.
		inputs := slices.Clone(columns)
		for n, input := range inputs {
			inputs[n].value = plan.Read(t.NewColumn(input.name, input.value.Type))
		}
		clause := t.scalarClause("a generated column", &scope{node: t.from.node, bindings: inputs})
		value := clause.expression(column.Cast(sqlapi.AssignmentCast, column.Generated))
		for n, input := range inputs {
			if plan.Reads(value).ReadBy(input.value) && (definitions[n].Generated != nil || definitions[n].Hidden) {
				fail(fault.SQLType, "cannot read `"+input.name+"`, which is generated too", "repeat its expression")
			}
		}
		if value.Contains(func(e *plan.Expr) bool { return e.Volatile || e.Op == plan.OpNow || scalar.IsRandom(e) }) {
			fail(fault.SQLType, "may depend only on its row, not on the time or on chance", "use DEFAULT")
		}
		if value.HasSensitivePart() && !columns[i].value.Type.Sensitive {
			fail(fault.ConstructSensitive, "reads a sensitive column", "declare it SENSITIVE too")
		}
	}
}
