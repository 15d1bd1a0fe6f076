// SPDX-License-Identifier: Apache-2.0

package bind

import (
	"slices"
	"strings"
	"time"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/sql/plan"
	"github.com/nervix-go/nervix/host/sql/scalar"
)

// from binds an operand of FROM, or the absence of that clause.
func (b *Binder) from(item *ast.FromItem, around enclosing) *scope {
	if item == nil {
		return b.oneRow()
	}
	if item.SystemTime != nil {
		b.FailAt(item.Span, fault.SQLUnsupported, "FOR SYSTEM_TIME is supported only on the right side of a join", temporalHint)
	}
	return b.operand(item, around)
}

// operand binds an operand of FROM with its alias, but without FOR SYSTEM_TIME.
func (b *Binder) operand(item *ast.FromItem, around enclosing) *scope {
	defer b.At(item.Span)()
	b.Spend()
	if (item.Query != nil || item.Values != nil) && !item.Lateral {
		around = around.withoutLateral()
	}
	var s *scope
	switch {
	case item.Path != nil:
		b.Fail(fault.SQLUnsupported, "a quoted path can replace a table only in `nervixd sql`",
			"write CREATE TABLE name (LIKE SOURCE) FROM FILE 'path' DECODE JSON, or CSV, AVRO or PARQUET")
	case item.Call != nil:
		s = b.tableFunction(item, around)
		b.tracePlan(s.node)
		return s
	case item.Query != nil:
		s = b.subquery(item.Query, around)
		s.keepPrimaryKey()
		if around.outer != nil {
			b.rejectLateralRandom(s)
		}
	case item.Join != nil:
		s = b.join(item.Join, around)
	case item.Window != nil:
		s = b.windowTable(item.Window, around)
	case item.Values != nil:
		s = b.valueRows(item.Values, around)
	case item.Pivot != nil:
		s = b.pivot(item.Pivot, around)
	case item.Unpivot != nil:
		s = b.unpivot(item.Unpivot, around)
	case item.Function != nil:
		s = b.functionTable(item.Function, around)
	case item.Match != nil:
		s = b.matchRecognize(item.Match, around)
	case item.Point != nil:
		s = b.atRestorePoint(item)
	default:
		s = b.namedTable(item.Name, around.with)
	}
	b.tracePlan(s.node)
	b.rename(s, item.Alias.Text, item.Columns)
	return s
}

// namedTable binds the name of a query, table, view or relay.
func (b *Binder) namedTable(name ast.SQLName, with *namedQuery) *scope {
	if named := b.findNamed(with, name.Text); named != nil {
		s := b.readNamedQuery(named)
		b.rename(s, name.Text, nil)
		return s
	}
	if b.isSystemRelation(name) {
		s := b.stored(name)
		b.systemRows(s, b.env.AdHoc.Relation(objectName(name)))
		withoutSchema := name.Text[strings.LastIndexByte(name.Text, '.')+1:]
		b.rename(s, withoutSchema, nil)
		return s
	}
	for _, candidate := range []ast.SQLName{name, name.Unqualified()} {
		if b.isSystemRelation(candidate) { // there is no public.pg_class
			break
		}
		if s := b.stored(candidate); s != nil {
			b.rename(s, candidate.Text, nil)
			for i := range s.bindings {
				s.bindings[i].ofStored = true
			}
			return s
		}
	}
	for _, prefix := range []string{"information_schema.", "pg_catalog.", "nervix.", "pg_stat_activity"} {
		if strings.HasPrefix(name.Text, prefix) && !b.hasClient() {
			b.Fail(fault.SQLUnsupported, "reading the catalog is not supported in this query", "use SHOW or DESCRIBE")
		}
	}
	if b.find(ident.KindHashMap, name.Text) != nil {
		b.Fail(fault.SQLUnsupported, "a hash map can only be the right side of a join", lookupHint)
	}
	b.rejectUnknownRelation(name)
	hint := "write a path in single quotes"
	if !strings.ContainsAny(name.Text, "./") {
		hint = scalar.Alternatives("tables", name.Text, b.tableNames(with))
	} else if strings.HasPrefix(name.Text, "nervix.") {
		hint = "the system relations are nervix.relations, nervix.sources and nervix.sinks"
	}
	b.FailNameAt(name.Span, fault.UnknownTable, "there is no table or view `"+name.Text+"`", hint)
	return nil
}

func (b *Binder) tableNames(with *namedQuery) (names []string) {
	if b.env.Catalog != nil {
		for def := range b.env.Catalog.OfKind(ident.KindRelay) {
			name := string(def.DefName())
			if !strings.Contains(name, "__") && !ast.BelongsToSession(name) {
				names = append(names, name)
			}
		}
	}
	for ; with != nil; with = with.around.with {
		names = append(names, with.Name.Text)
	}
	return names
}

var windowKinds = map[string]plan.WindowKind{
	"tumble": plan.Tumble, "hop": plan.Hop, "session": plan.Session, "cumulate": plan.Cumulate,
}

// windowTable binds TUMBLE, HOP, CUMULATE or SESSION.
func (b *Binder) windowTable(table *ast.WindowTable, around enclosing) *scope {
	s := b.from(table.Input, around)
	c := b.scalarClause(strings.ToUpper(table.Function), s)
	w := &plan.TimeWindow{Place: b.step(), Input: s.node, Kind: windowKinds[table.Function]}
	w.Time = c.timestamp(table.Time)
	w.Partition = c.expressions(table.PartitionBy)
	w.Step = c.duration(table.Intervals[0])
	w.Size = c.duration(table.Intervals[len(table.Intervals)-1])
	if w.Kind == plan.Cumulate && w.Size%w.Step != 0 {
		b.Fail(fault.SQLType, "the size of CUMULATE must be a multiple of its step",
			"the order of the arguments is CUMULATE(table, time, step, size)")
	}
	if w.Step > w.Size {
		b.Fail(fault.SQLUnsupported, "HOP with a slide above its size is not supported, because it would omit rows",
			"the order of the arguments is HOP(table, time, slide, size)")
	}
	if table.Alignment != nil {
		restore := b.At(table.Alignment.Span)
		c.AlignWindow(w, c.expression(table.Alignment))
		restore()
	}
	w.Start = b.NewColumn("window_start", w.Time.Type)
	end := plan.Shift(plan.Read(w.Start), w.Size)
	if w.Kind == plan.Session || w.Kind == plan.Cumulate || w.Zone != "" {
		w.End = b.NewColumn("window_end", w.Time.Type)
		end = plan.Read(w.End)
	}

	// The new bounds replace those of an earlier window.
	name := s.bindings[0].table
	bindings := slices.DeleteFunc(s.bindings, func(column binding) bool {
		return column.name == "window_start" || column.name == "window_end" || column.name == "window_time"
	})
	bindings = append(bindings,
		binding{table: name, name: "window_start", value: plan.Read(w.Start)},
		binding{table: name, name: "window_end", value: end},
		binding{table: name, name: "window_time", value: plan.Shift(end, -int64(time.Millisecond)), notInStar: true})
	return &scope{node: w, bindings: bindings}
}

func (c *clause) timestamp(e *ast.SQLExpr) *plan.Expr {
	defer c.At(e.Span)()
	return c.Coerce(c.expression(e), types.Of(types.Datetime))
}

// duration returns the nanoseconds of a positive constant interval.
func (c *clause) duration(e *ast.SQLExpr) int64 {
	defer c.At(e.Span)()
	return c.Duration(c.expression(e), 1)
}
