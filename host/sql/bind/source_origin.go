// SPDX-License-Identifier: Apache-2.0

package bind

import (
	"cmp"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/sql/plan"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

// The origin of a value is the source column whose descriptor.Comparison applies to it. That of a list
// applies to its elements.

// compareMixed is the comparison of a value that may be a source's number or interval, or some other
// text. Unlike with descriptor.CompareOpaque, even equality can differ from the source's, as for 4 and 4.0.
const compareMixed descriptor.Comparison = "mixed"

// isOpaque reports whether a query cannot reproduce the order of a column.
func isOpaque(c *descriptor.SourceColumn) bool {
	return c.Comparison == descriptor.CompareOpaque || c.Comparison == compareMixed
}

// asOpaque returns the origin of a value that may be one of c, but has to be compared as text.
func asOpaque(c *descriptor.SourceColumn) *descriptor.SourceColumn {
	switch c.Comparison {
	case descriptor.CompareNumber, descriptor.CompareInterval, compareMixed:
		return &descriptor.SourceColumn{Name: c.Name, Comparison: compareMixed}
	default:
		return &descriptor.SourceColumn{Name: c.Name, SourceType: c.SourceType, Comparison: descriptor.CompareOpaque}
	}
}

// sourceTracer returns a comparer that knows the origins of what has been bound so far. Casts and
// operators need them before the plan is complete.
func (b *Binder) sourceTracer() sourceComparer {
	return sourceComparer{Binder: b, origins: b.sourceColumns, parameters: b.sourceParameters}
}

// tracePlan adds the columns of a part of the plan to b.sourceColumns.
func (b *Binder) tracePlan(root plan.Node) {
	if len(b.sourceColumns) == 0 {
		return
	}
	plan.Transform(root, func(n plan.Node) plan.Node {
		b.sourceTracer().traceNode(n)
		return n
	})
}

// traceScan adds the columns of a scan to b.sourceColumns.
func (b *Binder) traceScan(scan *plan.Scan) {
	for i, source := range b.scanSources(scan) {
		if source == nil {
			continue
		}
		if b.sourceColumns == nil {
			b.sourceColumns = map[*plan.Column]*descriptor.SourceColumn{}
		}
		b.sourceColumns[scan.Columns[i]] = source
	}
}

// scanSources returns the origin, or nil, of the first columns of a scan.
func (b *Binder) scanSources(scan *plan.Scan) (sources []*descriptor.SourceColumn) {
	if relay := b.relays[scan.Source.Name]; relay != nil && relay.enums != nil {
		sources = relay.enums
	} else if table := scan.Source.Table; table != nil {
		sources = b.tableSources(table)
	} else {
		sources = b.viewSources(scan.Source.Name)
	}
	return sources[:min(len(sources), len(scan.Columns))]
}

func (b *Binder) tableSources(table *ast.CreateTable) (sources []*descriptor.SourceColumn) {
	if table != nil && table.Writable {
		return b.enumSources(table)
	}
	if table == nil || table.Inferred == nil || table.Like == nil {
		return nil
	}
	for i := range table.Inferred.Columns {
		source := &table.Inferred.Columns[i]
		if source.Comparison == "" {
			continue
		}
		at := slices.IndexFunc(table.Columns, func(column ast.TableColumn) bool {
			t := cmp.Or(column.Type.Elem, &column.Type)
			return column.Name.Text == source.Name && column.Computed == nil && t.Scalar == types.String
		})
		if at < 0 || table.Columns[at].SourceTyped && slices.Contains(typedComparisons, source.Comparison) {
			continue
		}
		if sources == nil {
			sources = make([]*descriptor.SourceColumn, len(table.Columns))
		}
		isList := table.Columns[at].Type.Elem != nil
		if isList != strings.HasSuffix(source.Type, "[]") { // it is declared otherwise
			source = &descriptor.SourceColumn{Name: source.Name, Comparison: descriptor.CompareOpaque}
		}
		sources[at] = source
	}
	return sources
}

// viewSources returns the origins of the columns of a stored view. It binds the view again, so that
// they have the current labels of an enum.
func (b *Binder) viewSources(name ident.Name) (sources []*descriptor.SourceColumn) {
	view, _ := b.find(ident.KindView, string(name)).(*ast.CreateView)
	if known, ok := b.sourcesByView[name]; ok || view == nil || view.Compiled == nil {
		return known
	}
	if b.sourcesByView == nil {
		b.sourcesByView = map[ident.Name][]*descriptor.SourceColumn{}
	}
	b.sourcesByView[name] = nil
	if !slices.ContainsFunc(view.Compiled.Uses, b.hasSources) && !slices.ContainsFunc(view.Compiled.Shared, b.hasSources) {
		return nil
	}

	// Another binder keeps the inputs, warnings and limits of that query out of this one.
	var ignored fault.Diagnostics
	defer plan.Recover(&ignored)
	env := b.env
	env.AdHoc = nil
	other := New(plan.NewContext(b.Span()), env)
	other.compileView, other.sourcesByView, other.onlyOrder = b.compileView, b.sourcesByView, true
	q := other.result(other.query(view.StoredQuery(), enclosing{}), false)
	c := other.newSourceComparer()
	plan.Transform(q.Root, c.rewriteNode)
	for _, output := range q.Outputs {
		origin := c.origins[output.Column]
		if origin != nil {
			origin = new(*origin)
			origin.Name = output.Name
		}
		sources = append(sources, origin)
	}
	b.sourcesByView[name] = sources
	return sources
}

// hasSources reports whether a table or view has a column whose origin matters to the statement.
func (b *Binder) hasSources(object ast.Object) bool {
	if object.Kind == ident.KindType {
		return true
	}
	table, _ := b.find(object.Kind, string(object.Name)).(*ast.CreateTable)
	sources := b.tableSources(table)
	if object.Kind == ident.KindView {
		sources = b.viewSources(object.Name)
	}
	return slices.ContainsFunc(sources, func(c *descriptor.SourceColumn) bool {
		// A query that runs once does not warn of collations.
		return c != nil && (b.env.AdHoc == nil || !isText(c) || c.Labels != nil || c.Comparison == descriptor.ComparePadded ||
			declaredEnum(c) != "")
	})
}

// adoptScan records the origins of a scan, which may be a copy of one that traceScan has seen.
func (c sourceComparer) adoptScan(scan *plan.Scan) {
	for i, source := range c.scanSources(scan) {
		if source != nil {
			c.origins[scan.Columns[i]] = source
			c.lookupKeys[source] = c.env.AdHoc != nil && slices.Contains(scan.Source.Key, i)
		}
	}
}

// traceNode records the origins of the columns that a node defines, given those of its inputs.
func (c sourceComparer) traceNode(node plan.Node) {
	switch n := node.(type) {
	case *plan.Scan:
		c.traceScan(n)
	case *plan.Project:
		c.trace(n.Columns...)
	case *plan.Share:
		c.trace(n.Columns...)
	case *plan.Union:
		c.traceRows(n.Columns, n.Values)
	case *plan.Values:
		c.traceRows(n.Columns, n.Rows)
	case *plan.SetOperation:
		c.traceRows(n.Columns, n.Values)
	case *plan.Unnest:
		c.origins[n.Item] = c.originOf(n.List)
	case *plan.Aggregate:
		c.trace(n.Keys...)
		c.traceCalls(n.Calls...)
	case *plan.Over:
		c.traceCalls(n.Calls...)
	case *plan.Apply:
		if n.Kind == plan.ApplyScalar {
			c.origins[n.Result] = c.originOf(n.Values...)
		}
	}
}

// selectingCalls are the aggregates and window functions that return values of their first argument.
var selectingCalls = []string{
	"first", "last", "any_value", "first_value", "last_value", "nth_value", "lag", "lead", "arg_min", "arg_max", "min", "max",
	"mode",
}

func (c sourceComparer) traceCalls(calls ...*plan.Call) {
	for _, call := range calls {
		switch {
		case len(c.origins) == 0:
		case collectsList(call), slices.Contains(selectingCalls, call.Function):
			c.origins[call.Result] = c.originOf(call.Args[0])
		case call.Result.Type.IsNested():
			c.origins[call.Result] = c.opaqueOrigin(call.Args)
		}
	}
}

func (c sourceComparer) trace(definitions ...plan.Definition) {
	if len(c.origins) == 0 {
		return
	}
	for _, d := range definitions {
		c.origins[d.Column] = c.originOf(d.Value)
	}
}

func (c sourceComparer) traceRows(columns []*plan.Column, rows [][]*plan.Expr) {
	for i, column := range columns {
		var values []*plan.Expr
		for _, row := range rows {
			values = append(values, row[i])
		}
		c.origins[column] = c.originOfElements(values)
	}
}

// originOf returns the origin of some values, or nil. A number, interval or enum has its own only
// beside constants and its like, because any other text need not be valid for it.
func (c sourceComparer) originOf(values ...*plan.Expr) (origin *descriptor.SourceColumn) {
	mixed := false
	for _, value := range values {
		switch own := c.ownOrigin(value); {
		case isWrittenConstant(value):
		case own == nil:
			mixed = true
		case own.Comparison == descriptor.ComparePadded, own.Comparison == descriptor.CompareInsensitive:
			return own
		case origin == nil:
			origin = own
		default:
			mixed = mixed || own.Comparison != origin.Comparison || !slices.Equal(own.Labels, origin.Labels)
		}
	}
	if origin != nil && mixed && !isText(origin) {
		return nil
	}
	return origin
}

// ownOrigin follows an expression to the values that it can return.
func (c sourceComparer) ownOrigin(e *plan.Expr) *descriptor.SourceColumn {
	switch {
	case e.Op == plan.OpColumn:
		return c.origins[e.Column]
	case e.Op == plan.OpEnum:
		return c.enumOrigin(e.Text, ident.Name(e.Text))
	case e.Op == plan.OpParameter:
		return c.parameters[e.Int]
	case !holdsText(e) && e.Type.IsNested():
		return c.opaqueOrigin(e.Args)
	case !holdsText(e):
	case e.Op == plan.OpCoalesce, isSelection(e):
		return c.originOfElements(e.Args)
	case e.Op == plan.OpCase:
		var results []*plan.Expr
		for arm := range slices.Chunk(e.Args, 2) {
			results = append(results, arm[len(arm)-1])
		}
		return c.originOfElements(results)
	case isKernel(e, "sql_list_transform", "sql_let"):
		lambda := e.Args[1]
		return c.withParameter(lambda.Args[0], e.Args[0]).ownOrigin(lambda.Args[len(lambda.Args)-1])
	case isKernel(e, "vec", "sql_list", "sql_list_concat"):
		return c.originOfElements(e.Args)
	case selectsElements(e):
		return c.ownOrigin(e.Args[0])
	case e.Type.IsNested(), len(e.Args) > 0 && e.Args[0].Type.IsNested():
		return c.opaqueOrigin(e.Args)
	}
	return nil
}

// opaqueOrigin returns the origin of a value, such as a struct, that is built from others in a way
// that is not traced. It is compared as text, with a warning.
func (c sourceComparer) opaqueOrigin(values []*plan.Expr) *descriptor.SourceColumn {
	for _, value := range values {
		origin := c.ownOrigin(value)
		if origin != nil && (!isText(origin) || isOpaque(origin)) {
			return asOpaque(origin)
		}
	}
	return nil
}

// withoutOrigin makes the result of a cast compare as text. A source's number, interval or enum is a
// VARCHAR already, so the cast alone would leave no trace in the plan. A char(n) loses its padding.
func (b *Binder) withoutOrigin(value *plan.Expr) *plan.Expr {
	if len(b.sourceColumns) == 0 || !holdsText(value) {
		return value
	}
	origin := b.sourceTracer().ownOrigin(value)
	if origin != nil && origin.Comparison == descriptor.ComparePadded {
		return b.mapElements(value, b.withoutPadding)
	}
	if origin == nil || isText(origin) && origin.Comparison != compareMixed && declaredEnum(origin) == "" {
		return value
	}
	return b.mapElements(value, func(x *plan.Expr) *plan.Expr { return b.Operator("||", x, plan.String("")) })
}

// originOfChoice returns the origin of a value that is one of several. With a constant that the source's
// type lacks, as in coalesce(level, 'none'), it can only be compared as text.
func (c sourceComparer) originOfChoice(values []*plan.Expr) *descriptor.SourceColumn {
	origin := c.originOf(values...)
	if origin == nil {
		return nil
	}
	if isText(origin) && origin.Labels != nil { // MySQL sorts only the column itself by its labels
		return &descriptor.SourceColumn{Name: origin.Name, Comparison: origin.Comparison}
	}
	for _, value := range writtenElements(values) {
		isValid := slices.Contains(origin.Labels, value.Text) ||
			origin.Labels == nil && strings.ContainsAny(value.Text, "0123456789")
		if value.Op == plan.OpLiteral && !isText(origin) && !isValid {
			return asOpaque(origin)
		}
	}
	return origin
}

// isText reports whether a query may compare a column with any text.
func isText(c *descriptor.SourceColumn) bool {
	others := []descriptor.Comparison{descriptor.CompareNumber, descriptor.CompareInterval, descriptor.CompareEnum}
	return !slices.Contains(others, c.Comparison)
}
