// SPDX-License-Identifier: Apache-2.0

package ddl

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/control/planner"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/parse"
	"github.com/nervix-go/nervix/host/nspl/print"
	"github.com/nervix-go/nervix/host/query"
)

// maxHistoryColumns limits ast.ColumnHistory.Columns. A copy of the table starts a new history.
const maxHistoryColumns = 4096

// constantFunctions give all rows of a statement the same result. Any other function is taken for volatile.
var constantFunctions = []string{
	"now", "current_timestamp", "current_date", "localtimestamp", "transaction_timestamp", "timezone", "date_trunc",
	"list_value", "json_build_object", "jsonb_build_object", "json_build_array", "jsonb_build_array",
}

// isConstant reports whether a default has one value for all rows.
func isConstant(e *ast.SQLExpr) bool {
	constant := true
	ast.InspectSQL(e, func(node any) bool {
		if e, ok := node.(*ast.SQLExpr); ok && e.Kind == ast.SQLCall && !e.IsCall(constantFunctions...) {
			constant = false
		}
		return constant
	})
	return constant
}

// A Fill is the default of a new column, which the existing rows get.
type Fill struct {
	// Position is that of the column. Value is a cast to the type that the table stores.
	Position int
	Value    *ast.SQLExpr
}

// PlanInPlace reports whether a rewrite can keep the stored rows and the state of all views. The caller must then pass
// the value of each fill to SetFill. assignmentCast names that function. ok is also false for an invalid change, because
// the copy explains the error.
func (d *Draft) PlanInPlace(r *Rewrite, zone, assignmentCast string) (fills []Fill, ok bool) {
	if r.needsCopy || len(r.before.History().Columns)+len(r.origins) > maxHistoryColumns {
		return nil, false
	}
	var statements []ast.Statement
	for _, text := range r.Redefine(zone) {
		stmt, faults := parse.Statement(text)
		if len(faults) > 0 {
			return nil, false
		}
		statements = append(statements, stmt)
	}
	step, findings := d.planned.Plan(planner.Step{First: 1, Statements: statements}, nil)
	if len(findings) > 0 || !keepsState(step) {
		return nil, false
	}

	// An emitter or another operator of the user has already sent rows with the old columns.
	after := ast.AsWritableTable(step.After.Catalog.Relation(r.before.DefName()))
	fields := model.ColumnFields(step.After.Catalog, after)
	isView := func(reader ast.Definition) bool { return reader.DefKind() == ident.KindView }
	hasOtherReaders := len(slices.DeleteFunc(readersIn(d.Catalog, r.before), isView)) > 0
	sameField := func(a, b ast.FieldDecl) bool { return a.Optional == b.Optional }
	if hasOtherReaders &&
		!(sameColumns(r.before, after) && slices.EqualFunc(model.ColumnFields(d.Catalog, r.before), fields, sameField)) {
		return nil, false
	}

	for i, o := range r.origins {
		if o.fill != nil && r.Source != nil {
			value := after.Columns[i].Cast(assignmentCast, o.fill)
			value.Type = fields[i].Type
			fills = append(fills, Fill{Position: i, Value: value})
		}
	}
	return fills, true
}

// keepsState reports whether all tables and views continue through a step.
func keepsState(step planner.Step) bool {
	for _, put := range step.Change.Puts {
		if ast.IsSQL(put.Ref.Kind) && !continues(step.Former(put.Ref), put.Definition) {
			return false
		}
	}
	return len(step.Change.StateLosses()) == 0
}

// SetFill records the value of a Fill in the format of package rowcodec. It is nil for null.
func (r *Rewrite) SetFill(position int, encoded []byte) {
	r.origins[position].encoded, r.origins[position].mayBeNull = encoded, encoded == nil
}

// Redefine returns the statements that change the table in place. zone is that of the session.
func (r *Rewrite) Redefine(zone string) (statements []string) {
	const head = "CREATE TABLE t "
	elements := WithFixedInstants(head+print.TableElements(r.table), zone)
	change := ast.Redefinition{Elements: ast.SQLText{Value: strings.TrimPrefix(elements, head)}}
	for _, o := range r.origins {
		switch {
		case o.previous >= 0:
			change.Kept = append(change.Kept, o.previous)
		case o.encoded != nil:
			change.Added = append(change.Added, ast.ColumnFill{SQL: o.value, Encoded: o.encoded})
		default:
			change.Added = append(change.Added, ast.ColumnFill{})
		}
	}
	alter := func(verb ast.Verb, value any) string {
		ops := []ast.AlterOp{{Verb: verb, Value: value}}
		return print.Statement(&ast.Alter{Kind: ident.KindTable, Name: ast.Ident{Name: r.table.DefName()}, Ops: ops})
	}
	altered := []string{alter(ast.AlterColumns, change)}
	if labels := changedLabels(r.before.Labels, r.table.Labels); len(labels) > 0 {
		altered = append(altered, alter(ast.SetLabels, labels))
	}

	// An index on a renamed column is defined again. It keeps its entries, which depend on no name.
	var created []string
	for _, old := range r.indexesBefore {
		i := slices.IndexFunc(r.indexes, func(index *ast.CreateIndex) bool { return index.DefName() == old.DefName() })
		if i >= 0 && print.Statement(r.indexes[i]) == print.Statement(old) {
			continue
		}
		statements = append(statements, "DROP INDEX "+Quote(old.DefName()))
		if i >= 0 {
			created = append(created, print.Statement(r.indexes[i]))
		}
	}
	return slices.Concat(statements, altered, r.adaptedViews, created)
}

// changedLabels returns the value of the ast.SetLabels that leads from some labels to others.
func changedLabels(before, after ast.Labels) ast.Labels {
	changes := ast.Labels{}
	for _, labels := range []ast.Labels{before, after} {
		for key := range labels {
			if before[key] != after[key] {
				changes[key] = after[key]
			}
		}
	}
	return changes
}

// Validation returns a query that has a row if the rows of Source violate a new constraint, or "" if none can. Its
// only column is a BIGINT, the index of an error in violations.
func (r *Rewrite) Validation() (text string, violations []error) {
	var cases, items []string
	addCase := func(condition string, violation error) {
		cases = append(cases, fmt.Sprintf("WHEN %s THEN %d", condition, len(violations)))
		violations = append(violations, violation)
	}
	table := "TABLE " + string(r.table.DefName())
	if ast.BelongsToSession(string(r.table.DefName())) {
		table = "TABLE " + ast.LastPart(string(r.table.DefName()))
	}
	for i, o := range r.origins {
		column, value := r.table.Columns[i], o.value
		name := print.SQLName(column.Name.Text)
		if o.previous < 0 {
			value = cast(value, column)
		}
		items = append(items, value+" AS "+name)
		if column.NotNull && o.mayBeNull {
			addCase(name+" IS NULL", query.NewError(fault.WriteNull,
				"the column `"+column.Name.Text+"` of "+table+" cannot be null", "give it a value in every row"))
		}
	}
	for _, check := range r.table.Checks {
		if !slices.Contains(r.satisfied, check.Condition) {
			name := cmp.Or(check.Name, "CHECK ("+check.Text+")")
			addCase("NOT ("+check.Text+")", query.NewError(fault.WriteCheck,
				"a row of "+table+" violates the constraint "+name, fault.Lookup(fault.WriteCheck).Hint))
		}
	}
	if cases == nil {
		return "", nil
	}
	rows := fmt.Sprintf("(SELECT %s FROM %s AS t)", strings.Join(items, ", "), r.rowsBefore)
	return fmt.Sprintf("SELECT n FROM (SELECT CAST(CASE %s END AS bigint) AS n FROM %s AS t) AS t WHERE n IS NOT NULL LIMIT 1",
		strings.Join(cases, " "), rows), violations
}
