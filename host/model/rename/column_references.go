// SPDX-License-Identifier: Apache-2.0

package rename

import (
	"cmp"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model/catalog"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/parse"
	"github.com/nervix-go/nervix/host/nspl/print"
)

// WithColumnReferences returns a copy of a view that uses the new names of the columns of a table, and
// keeps the names of its own. If newNames maps a to b,
//
//	SELECT a, sum(t.a) FROM t GROUP BY a
//
// becomes
//
//	SELECT t.b AS a, sum(t.b) FROM t GROUP BY t.b
//
// It reads only the text, and returns nil where that is not enough: for a * or a USING that covers such
// a column, or a name that could belong to another table.
func WithColumnReferences(
	c catalog.Catalog, view *ast.CreateView, table ident.Name, newNames map[string]string,
) *ast.CreateView {
	text := print.Statement(view)
	tree, _ := parse.Statement(text) // it was printed just now
	query := tree.(*ast.CreateView).Query

	r := &columnRenamer{newNames: newNames}
	for _, item := range query.Tables() {
		if c.InputName(item) == table {
			r.uses = append(r.uses, item)
		}
	}
	r.visitQuery(query, nil)
	if r.ambiguous || r.plainUses < len(r.uses) {
		return nil
	}
	return withEditedQuery(view, text, r.edits)
}

// A columnRenamer collects the edits of WithColumnReferences.
type columnRenamer struct {
	newNames map[string]string
	// uses has the operands of FROM that name the table. plainUses counts those that a SELECT reads
	// directly, and under the table's own column names.
	uses      []*ast.FromItem
	plainUses int
	edits     []textEdit
	ambiguous bool
}

// A fromScope has the operands of one FROM clause, and links to those of the enclosing queries.
type fromScope struct {
	operands []*ast.FromItem
	outer    *fromScope
}

// joinOperands returns the operands that the expressions of a SELECT can name. item may be nil.
func joinOperands(item *ast.FromItem) []*ast.FromItem {
	switch {
	case item == nil:
		return nil
	case item.Join != nil && item.Alias.Text == "":
		return slices.Concat(joinOperands(item.Join.Left), joinOperands(item.Join.Right))
	}
	return []*ast.FromItem{item}
}

func qualifierOf(item *ast.FromItem) string {
	return cmp.Or(item.Alias.Text, ast.LastPart(item.Name.Text))
}

func (r *columnRenamer) isUse(item *ast.FromItem) bool { return slices.Contains(r.uses, item) }

// seesTable reports whether the table is in a scope or in one around it.
func (r *columnRenamer) seesTable(scope *fromScope) bool {
	return scope != nil && (slices.ContainsFunc(scope.operands, r.isUse) || r.seesTable(scope.outer))
}

// isAffected reports whether a name is the old or the new one of a renamed column, in any case.
func (r *columnRenamer) isAffected(name ast.SQLName) bool {
	for from, to := range r.newNames {
		if strings.EqualFold(name.Text, from) || strings.EqualFold(name.Text, to) {
			return true
		}
	}
	return false
}

func (r *columnRenamer) visitQuery(q *ast.Query, outer *fromScope) {
	r.visit(q.With, outer)
	r.visit([]*ast.SQLExpr{q.Limit, q.Offset}, outer)
	for _, sel := range q.Selects {
		scope := &fromScope{operands: joinOperands(sel.From), outer: outer}
		r.visitSelect(sel, scope)
		if len(q.Selects) > 1 { // ORDER BY can name only results
			continue
		}
		for _, key := range q.OrderBy {
			r.visitSortKey(key.Expr, sel, scope)
		}
	}
}

func (r *columnRenamer) visitSelect(sel *ast.Select, scope *fromScope) {
	for _, item := range scope.operands {
		if r.isUse(item) && item.Columns == nil {
			r.plainUses++
		}
	}

	// A part of FROM sees only some of the operands. The empty scope keeps a name without a qualifier
	// from being taken for a column of the table.
	r.visit(sel.From, &fromScope{outer: scope})
	for _, item := range sel.Items {
		r.visitSelectItem(item, scope)
	}
	for _, key := range sel.DistinctOn {
		r.visitSortKey(key, sel, scope)
	}
	r.visit(slices.Concat(sel.GroupBy, []*ast.SQLExpr{sel.Where, sel.Having, sel.Qualify}), scope)
	r.visit(sel.Windows, scope)
}

func (r *columnRenamer) visitSelectItem(item ast.SelectItem, scope *fromScope) {
	if item.Expr.Kind == ast.SQLStar {
		of := item.Expr.Star.Of
		covers := func(operand *ast.FromItem) bool {
			return of == nil || of.Kind != ast.SQLColumn ||
				strings.EqualFold(of.Names[len(of.Names)-1].Text, qualifierOf(operand))
		}
		candidates := r.uses
		if of == nil {
			candidates = scope.operands
		}
		coversTable := slices.ContainsFunc(candidates, func(use *ast.FromItem) bool { return r.isUse(use) && covers(use) })
		r.ambiguous = r.ambiguous || coversTable
		return
	}

	before := len(r.edits)
	r.visit(item.Expr, scope)
	if len(r.edits) == before || item.Alias.Text != "" {
		return
	}
	name, known := resultName(item)
	r.ambiguous = r.ambiguous || !known
	if _, isRenamed := r.newNames[name]; isRenamed {
		end := fault.Span{Offset: item.Span.End()}
		r.edits = append(r.edits, textEdit{end, " AS " + print.SQLName(name)})
	}
}

// resultName returns the name of a selected column, or "" if it has none. known is false if only the
// compiler can tell.
func resultName(item ast.SelectItem) (name string, known bool) {
	e := item.Expr
	for e.Kind == ast.SQLCast {
		e = e.Args[0]
	}
	switch {
	case item.Alias.Text != "":
		return item.Alias.Text, true
	case e.Kind == ast.SQLColumn:
		return e.Names[len(e.Names)-1].Text, true
	case e.Kind == ast.SQLCall:
		return e.Text, e.Text != "list_slice"
	case e.Kind == ast.SQLOperator:
		return "", !slices.Contains([]string{"case", "simple case", "index"}, e.Text)
	}
	return "", e.Kind <= ast.SQLInterval
}

// visitSortKey visits a key of ORDER BY or DISTINCT ON, in which the name of a result hides that of an input.
func (r *columnRenamer) visitSortKey(key *ast.SQLExpr, sel *ast.Select, scope *fromScope) {
	if key != nil && key.Kind == ast.SQLColumn && len(key.Names) == 1 && r.isAffected(key.Names[0]) {
		allKnown := true
		for _, item := range sel.Items {
			name, known := resultName(item)
			if known && name == key.Names[0].Text {
				return
			}
			allKnown = allKnown && known
		}
		r.ambiguous = r.ambiguous || !allKnown && r.seesTable(scope)
	}
	r.visit(key, scope)
}

// visit handles any part of a query. root is as in ast.InspectSQL.
func (r *columnRenamer) visit(root any, scope *fromScope) {
	ast.InspectSQL(root, func(node any) bool {
		switch node := node.(type) {
		case *ast.Query:
			r.visitQuery(node, scope)
			return false
		case *ast.Join:
			comparesByName := node.Natural || slices.ContainsFunc(node.Using, r.isAffected)
			r.ambiguous = r.ambiguous || comparesByName && r.seesTable(scope)
		case *ast.SQLExpr:
			if node.Kind == ast.SQLColumn && r.seesTable(scope) && slices.ContainsFunc(node.Names, r.isAffected) {
				r.visitColumn(node.Names, scope)
			}
		}
		return true
	})
}

// visitColumn handles a dotted name with an affected part.
func (r *columnRenamer) visitColumn(path []ast.SQLName, scope *fromScope) {
	column := path[len(path)-1]
	owners := r.ownersOf(path, scope)
	newName, isRenamed := r.newNames[column.Text]
	switch {
	case len(owners) != 1:
		r.ambiguous = true
	case !r.isUse(owners[0]), !r.isAffected(column):
	case !isRenamed: // it is in another case, or belongs to another operand
		r.ambiguous = true
	case len(path) == 1:
		qualified := print.SQLName(qualifierOf(owners[0])) + "." + print.SQLName(newName)
		r.edits = append(r.edits, textEdit{column.Span, qualified})
	default:
		r.edits = append(r.edits, textEdit{column.Span, print.SQLName(newName)})
	}
}

// ownersOf returns the operands that the qualifier of a column names. Without a qualifier, it returns the
// uses of the table in the innermost scope.
func (r *columnRenamer) ownersOf(path []ast.SQLName, scope *fromScope) (owners []*ast.FromItem) {
	for _, item := range scope.operands {
		if len(path) == 1 && r.isUse(item) || len(path) > 1 && strings.EqualFold(path[len(path)-2].Text, qualifierOf(item)) {
			owners = append(owners, item)
		}
	}
	if owners == nil && len(path) > 1 && scope.outer != nil {
		return r.ownersOf(path, scope.outer)
	}
	return owners
}
