// SPDX-License-Identifier: Apache-2.0

package bind

import (
	"cmp"
	"math"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/sql/plan"
	"github.com/nervix-go/nervix/host/sql/scalar"
)

// unnestFunctions are the functions that return a row for each element of a list.
var unnestFunctions = []string{"unnest", "unlist", "generate_subscripts", "regexp_split_to_table"}

// A zip expands several lists side by side. The shorter ones are padded with nulls.
type zip struct {
	place    plan.Place
	lists    []*plan.Expr
	items    []*plan.Column
	position *plan.Column
}

// unnestOptions are the named arguments of UNNEST.
type unnestOptions struct {
	// depth is the number of levels of lists, and then of structs, to expand.
	depth           int64
	keepParentNames bool
}

// unnestColumns binds an UNNEST that is a whole item of SELECT. It can expand a struct into columns.
func (c *clause) unnestColumns(item ast.SelectItem) []binding {
	if c.findColumns(item.Expr) != nil {
		return c.expand(item)
	}
	value, rest := c.unnestLists(item.Expr)
	return c.expandStruct(binding{name: item.Alias.Text, value: value}, "", rest)
}

func (c *clause) expandStruct(column binding, prefix string, options unnestOptions) (columns []binding) {
	if options.depth == 0 || !column.value.Is(types.Struct) {
		return []binding{column}
	}
	options.depth--
	for _, member := range c.members(column.value) {
		if options.keepParentNames {
			member.name = prefix + member.name
		}
		columns = append(columns, c.expandStruct(member, member.name+".", options)...)
	}
	return columns
}

// unnestValue binds one of the unnestFunctions inside an expression.
func (c *clause) unnestValue(e *ast.SQLExpr) *plan.Expr {
	value, rest := c.unnestLists(e)
	if rest.depth > 0 && value.Is(types.Struct) {
		c.Fail(fault.SQLType, "UNNEST of a STRUCT has several columns", "make it an item of SELECT, or read one member")
	}
	return value
}

// unnestLists expands the levels of lists that a call asks for. It returns an element, and the options for
// what remains to be expanded.
func (c *clause) unnestLists(e *ast.SQLExpr) (*plan.Expr, unnestOptions) {
	if c.allowed&allowUnnest == 0 {
		c.Fail(fault.SQLUnsupported, "UNNEST is not supported here", "write FROM t CROSS JOIN UNNEST(list) AS u(x)")
	}
	inner := c.in(c.name, c.allowed)
	inner.unnestDepth++
	value, options := inner.unnestArguments(e)
	if value.Is(types.Struct) {
		return value, options
	}
	value = c.requireList(value)
	levels := 0
	for t := value.Type; t.IsList() && options.depth > 0; t = t.Element() {
		levels++
		options.depth--
	}
	for level := levels - 1; level >= 0; level-- {
		value = c.zipWith(c.unnestDepth+level, value)
	}
	return value, options
}

// unnestArguments returns what a call of one of the unnestFunctions expands.
func (c *clause) unnestArguments(e *ast.SQLExpr) (*plan.Expr, unnestOptions) {
	const usage = "write UNNEST(list), with recursive := true or max_depth := n for nested values"
	options := unnestOptions{depth: 1}
	args := c.expressions(e.Args)
	switch {
	case e.Text == "generate_subscripts":
		return c.Function("generate_series", plan.Integer(1), c.Function("array_length", args...)), options
	case e.Text == "regexp_split_to_table":
		return c.Function("regexp_split_to_array", args...), options
	case len(args) == 0, len(args) > 1 && len(args) != len(e.Names):
		c.Fail(fault.SQLType, "UNNEST takes one list or STRUCT", usage)
	}
	var maxDepth int64
	for i := 1; i < len(args); i++ {
		name := strings.ToLower(e.Names[i].Text)
		setting := c.Cast(args[i], plan.TypeOf(types.I64))
		switch {
		case name == "recursive" && setting.IsInteger():
			if setting.Int != 0 {
				options.depth = math.MaxInt64
			}
		case name == "max_depth" && setting.IsInteger() && setting.Int > 0:
			maxDepth = setting.Int
		case name == "keep_parent_names" && setting.IsInteger():
			options.keepParentNames = setting.Int != 0
		default:
			c.FailAt(args[i].Span, fault.SQLType, "this is not a valid option of UNNEST", usage)
		}
	}
	options.depth = cmp.Or(maxDepth, options.depth)
	return args[0], options
}

func (b *Binder) requireList(value *plan.Expr) *plan.Expr {
	switch {
	case value.Type.IsList():
	case value.Op == plan.OpNull:
		return plan.Null(plan.ListOf(value.Type))
	default:
		b.FailAt(value.Span, fault.SQLType, "UNNEST needs a list, not "+scalar.TypeName(value.Type),
			"string_split(s, ',') makes one of a string")
	}
	return value
}

// zipWith adds a list to the others at its depth, and returns its element.
func (c *clause) zipWith(depth int, list *plan.Expr) *plan.Expr {
	// A list that is computed from the elements of others, through an alias, is expanded after them.
	for c.zips[depth] != nil && c.dependsOn(list, plan.SetOf(c.zips[depth].items...)) {
		depth--
	}
	z := c.zips[depth]
	if z == nil {
		z = &zip{place: c.step(), position: c.positionColumn()}
		c.zips[depth] = z
	}
	if i := slices.IndexFunc(z.lists, list.Equal); i >= 0 {
		return plan.Read(z.items[i]).TypedAs(list.Type.Element())
	}
	t := list.Type.Element()
	t.Optional = t.Optional || c.severalLists
	item := c.NewColumn("item", t, list)
	z.lists = append(z.lists, list)
	z.items = append(z.items, item)
	z.position.Type.Sensitive = anySensitive(z.lists)
	c.deferStep(c.zipNode(z), z.position)
	return plan.Read(item)
}

// zipNode plans a zip over a placeholder. Several lists become one list of rows.
func (b *Binder) zipNode(z *zip) plan.Node {
	if len(z.lists) == 1 {
		return &plan.Unnest{Place: z.place, Input: b.placeholder(), List: z.lists[0], Item: z.items[0], Ordinal: z.position}
	}
	b.spend(len(z.lists))
	rows := b.Function("list_zip", z.lists...)
	row := b.NewColumn("items", rows.Type.Element())
	var items []plan.Definition
	for i, item := range z.items {
		value := b.Operator("index", plan.Read(row), plan.Integer(int64(i+1)))
		if value.Type.Sensitive && !item.Type.Sensitive { // only another of the lists is sensitive
			value = b.SafeCall("leak_sensitive", value)
		}
		items = append(items, plan.Definition{Column: item, Value: b.Cast(value, item.Type)})
	}
	unnest := &plan.Unnest{Place: z.place, Input: b.placeholder(), List: rows, Item: row, Ordinal: z.position}
	return plan.Extend(unnest, items...)
}

func (b *Binder) positionColumn() *plan.Column {
	return b.NewColumn("position", plan.TypeOf(types.I64))
}

// hasSeveralLists reports whether the items of a SELECT may expand lists side by side.
func (b *Binder) hasSeveralLists(sel *ast.Select, orderBy []ast.SortKey) bool {
	count := 0
	for _, root := range []any{sel.Items, sel.GroupBy, sel.DistinctOn, orderBy} {
		inspectParts(root, func(part *ast.SQLExpr) bool {
			returnsSet := b.Dialect.Postgres && part.Kind == ast.SQLCall && scalar.ReturnsSet(part.Text)
			returnsSet = returnsSet || part.Kind == ast.SQLCall && b.CatalogReturnsSet(part.Text)
			if returnsSet || part.IsCall(unnestFunctions...) || part.Kind == ast.SQLColumns {
				count++
			}
			return true
		})
	}
	return count > 1
}
