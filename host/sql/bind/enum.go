// SPDX-License-Identifier: Apache-2.0

package bind

import (
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/sql/plan"
	"github.com/nervix-go/nervix/host/sql/sqlapi"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

// The values of an ast.CreateType are text with an origin, like those of a source's enum; see sourceComparer. A cast
// to the type has no column that could carry the origin, so it is a plan.OpEnum. Where the origin is lost, a query of a
// source compares the text. For a declared type it fails instead.

// declaredPrefix and the name of the type are the SourceType of such an origin.
const declaredPrefix = "TYPE "

// declaredEnum returns the type of the values that an origin has or contains, or "". origin may be nil.
func declaredEnum(origin *descriptor.SourceColumn) ident.Name {
	if origin == nil || !strings.HasPrefix(origin.SourceType, declaredPrefix) {
		return ""
	}
	return ident.Name(origin.SourceType[len(declaredPrefix):])
}

// findEnum returns a type, and records the dependency.
func (b *Binder) findEnum(name ident.Name) *ast.CreateType {
	enum, ok := b.find(ident.KindType, string(name)).(*ast.CreateType)
	if !ok {
		b.FailName(fault.UnknownType, "there is no type `"+string(name)+"`", "LIST TYPES shows the enums")
	}
	b.dependOn(ident.Ref{Kind: ident.KindType, Name: name})
	return enum
}

// Inlined returns the types and routines that have been bound.
func (b *Binder) Inlined() []ident.Ref {
	return slices.DeleteFunc(slices.Clone(b.reads), func(ref ident.Ref) bool { return !ast.IsInlined(ref.Kind) })
}

// enumOrigin returns the origin of a column of a type, or nil if there is no such type. name may be empty.
func (b *Binder) enumOrigin(column string, name ident.Name) *descriptor.SourceColumn {
	if name == "" {
		return nil
	}
	enum, ok := b.find(ident.KindType, string(name)).(*ast.CreateType)
	if !ok {
		return nil
	}
	return &descriptor.SourceColumn{
		Name: column, SourceType: declaredPrefix + string(name), Comparison: descriptor.CompareEnum,
		Labels: append([]string{}, enum.Values...),
	}
}

// enumSources returns the origins of the columns of a writable table, or nil if none is an enum.
func (b *Binder) enumSources(table *ast.CreateTable) (sources []*descriptor.SourceColumn) {
	for i, column := range table.Columns {
		if column.Spelling.Enum == "" {
			continue
		}
		if sources == nil {
			sources = make([]*descriptor.SourceColumn, len(table.Columns))
		}
		sources[i] = b.enumOrigin(column.Name.Text, column.Spelling.Enum)
	}
	return sources
}

// asEnum converts a text, or an array of them, to a type. isStored means that no comparison will see the result.
func (b *Binder) asEnum(x *plan.Expr, name ident.Name, isStored bool) *plan.Expr {
	enum := b.findEnum(name)
	origin := b.sourceTracer().ownOrigin(x)
	if declaredEnum(origin) == name && origin.Comparison == descriptor.CompareEnum && x.Op == plan.OpColumn {
		return x
	}
	x = b.PostgresEnum(x, enum)
	if isStored {
		return x
	}
	b.noteEnumCast()
	return &plan.Expr{Op: plan.OpEnum, Type: x.Type, Text: string(name), Args: []*plan.Expr{x}}
}

// noteEnumCast makes the binder trace origins, which it otherwise does only once a scan has some.
func (b *Binder) noteEnumCast() {
	if b.sourceColumns == nil {
		b.sourceColumns = map[*plan.Column]*descriptor.SourceColumn{}
	}
	b.sourceColumns[nil], b.castsToEnum = nil, true
}

// withoutEnumCasts replaces each plan.OpEnum with its argument.
func withoutEnumCasts(root plan.Node) plan.Node {
	var unwrap func(*plan.Expr) *plan.Expr
	unwrap = func(e *plan.Expr) *plan.Expr {
		e = e.MapArgs(unwrap)
		if e.Op == plan.OpEnum {
			return e.Args[0].WrittenAs(e)
		}
		return e
	}
	return plan.Transform(root, func(n plan.Node) plan.Node {
		if _, isScan := n.(*plan.Scan); isScan {
			return n
		}
		return plan.Mapper{Expr: unwrap}.Map(n)
	})
}

// checkEnumConstants rejects a comparison of a declared enum with a constant that is none of its values.
func (c sourceComparer) checkEnumConstants(origin *descriptor.SourceColumn, values []*plan.Expr) {
	enum := declaredEnum(origin)
	if enum == "" || origin.Comparison != descriptor.CompareEnum {
		return
	}
	for _, x := range writtenElements(values) {
		if x.Op == plan.OpLiteral && x.Is(types.String) {
			c.CheckEnumValue(x.Text, string(enum), origin.Labels)
		}
	}
}

// rejectTextOrder fails if values that would be sorted as text are, or contain, those of a declared enum.
func (c sourceComparer) rejectTextOrder(origin *descriptor.SourceColumn) {
	if enum := declaredEnum(origin); enum != "" {
		c.Fail(fault.SQLUnsupported, "the order of the enum "+string(enum)+" is not supported here",
			"cast both sides to the enum, or to text for the order of the text")
	}
}

// resultEnums returns ast.Layout.Enums for the selected columns of a query that runs once.
func (b *Binder) resultEnums(q *plan.Query, selected int) map[ident.Name]ident.Name {
	if len(b.sourceColumns) == 0 {
		return nil
	}
	b.tracePlan(q.Root)
	enums := map[ident.Name]ident.Name{}
	for i, output := range q.Outputs[:selected] {
		if origin := b.sourceColumns[output.Column]; declaredEnum(origin) != "" && !isOpaque(origin) {
			enums[sqlapi.ResultField(i)] = declaredEnum(origin)
		}
	}
	return enums
}

// checkTableEnums checks the types of the columns. It must follow the binding of the expressions of the table.
func (b *Binder) checkTableEnums(def *ast.CreateTable) {
	for _, column := range def.Columns {
		if column.Spelling.Enum != "" {
			restore := b.At(column.Span)
			b.findEnum(column.Spelling.Enum)
			restore()
		}
	}
	if !def.Writable && slices.ContainsFunc(b.reads, func(ref ident.Ref) bool { return ref.Kind == ident.KindType }) {
		b.Fail(fault.SQLUnsupported, "an enum in a table with a source is not supported",
			"declare the column as text, and cast it in a view")
	}
}
