// SPDX-License-Identifier: Apache-2.0

package sql

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// from binds an operand of FROM.
func (c *compiler) from(item *ast.FromItem, with *namedQueries) *scope {
	if item == nil {
		c.fail(fault.SQLUnsupported, "SELECT without FROM is not supported", "select from a table or a quoted path")
	}
	defer c.at(item.Span)()
	c.spend()
	var s *scope
	switch {
	case item.Path != nil:
		c.fail(fault.SQLUnsupported, "a quoted path can replace a table only in `nervixd sql`",
			"write CREATE TABLE name (columns) FROM FILE 'path' DECODE JSON")
	case item.Unnest != nil:
		c.fail(fault.SQLUnsupported, "UNNEST without a table is not supported", unnestHint)
	case item.Query != nil:
		s = c.subquery(item.Query, with)
	case item.Join != nil:
		s = c.join(item.Join, with)
	case item.Window != nil:
		s = c.windowTable(item.Window, with)
	default:
		s = c.named(item.Name, with)
	}
	c.rename(s, cmp.Or(item.Alias.Text, item.Name.Text), item.Columns)
	return s
}

func (c *compiler) subquery(q *ast.Query, with *namedQueries) *scope {
	s := c.query(q, with)
	c.materialize(s, needsOwnStep)
	return s
}

// rename sets the table name of all columns, unless it is empty, and the names of the first ones.
func (c *compiler) rename(s *scope, table string, columns []ast.SQLName) {
	if table != "" {
		s.bindings = slices.DeleteFunc(s.bindings, func(b binding) bool { return b.qualifiedOnly })
	}
	if len(columns) > len(s.bindings) {
		c.failAt(columns[len(s.bindings)].Span, fault.SQLName, "there are more names than columns", "remove this one")
	}
	for i := range s.bindings {
		b := &s.bindings[i]
		b.table = cmp.Or(table, b.table)
		if i < len(columns) {
			b.name = columns[i].Text
		}
	}
}

func (w *namedQueries) find(name string) *namedQueries {
	for w != nil && !strings.EqualFold(w.Name.Text, name) {
		w = w.outer
	}
	return w
}

func (c *compiler) named(name ast.SQLName, with *namedQueries) *scope {
	if named := with.find(name.Text); named != nil {
		s := c.subquery(named.Query, named.outer)
		c.rename(s, "", named.Columns)
		return s
	}
	var known []string
	for _, kind := range []ident.Kind{ident.KindTable, ident.KindView, ident.KindRelay} {
		switch def := c.find(kind, name.Text).(type) {
		case *ast.CreateTable:
			return c.readTable(def)
		case *ast.CreateView:
			return c.readView(def)
		case *ast.CreateRelay:
			c.dependOn(ident.Ref{Kind: kind, Name: def.DefName()})
			return c.readRelay(c.newScan(def.DefName()), c.fieldsOf(def))
		}
	}
	if c.find(ident.KindHashMap, name.Text) != nil {
		c.fail(fault.SQLUnsupported, "a hash map can only be the right side of a join", lookupHint)
	}
	if strings.ContainsAny(name.Text, "./") {
		c.failAt(name.Span, fault.SQLName, "there is no table or view `"+name.Text+"`", "write a path in single quotes")
	}
	for def := range c.env.Catalog.OfKind(ident.KindRelay) {
		if !strings.Contains(string(def.DefName()), "__") {
			known = append(known, string(def.DefName()))
		}
	}
	for ; with != nil; with = with.outer {
		known = append(known, with.Name.Text)
	}
	c.failAt(name.Span, fault.SQLName, "there is no table or view `"+name.Text+"`", alternatives("tables", name.Text, known))
	return nil
}

// fieldsOf returns the fields of the schema that a relay or codec names. Their values have only a type.
func (c *compiler) fieldsOf(def ast.Definition) (fields []field) {
	for _, ref := range def.References() {
		if schema, ok := c.find(ref.Kind, string(ref.Name)).(*ast.CreateSchema); ok {
			for _, f := range schema.Fields {
				t := valueType{typ: f.Type, optional: f.Optional, sensitive: f.Sensitive}
				fields = append(fields, field{name: f.Name.Name, externalName: f.ExternalName, value: &value{valueType: t}})
			}
			return fields
		}
	}
	c.fail(fault.SQLName, "the schema of `"+string(def.DefName())+"` does not exist", "create it before the query")
	return nil
}

func (c *compiler) newScan(relay ident.Name) *stream {
	s := newStream(relay)
	s.unbounded = c.env.Endless != nil && c.env.Endless(relay)
	c.endless = c.endless || s.unbounded
	return s
}

// readRelay adds a column to a stream for each field of its relay.
func (c *compiler) readRelay(source *stream, fields []field) *scope {
	s := &scope{}
	var columns []*column
	for _, f := range fields {
		c.spend()
		col := c.newColumn(string(f.name), f.value.valueType)
		columns = append(columns, col)
		source.columns[col] = inputField(f.name)
		s.bindings = append(s.bindings, binding{name: f.sqlName(), value: c.read(col)})
	}
	s.relation = c.newRelation(scan{source}, columns)
	return s
}

// windowTable binds TUMBLE, HOP or SESSION.
func (c *compiler) windowTable(table *ast.WindowTable, with *namedQueries) *scope {
	s := c.from(table.Input, with)
	b := &binder{compiler: c, from: s, clause: strings.ToUpper(table.Function)}
	restore := c.at(table.Time.Span)
	w := &windowing{input: s.relation, time: c.coerce(b.bind(table.Time), datetimeType), session: table.Function == "session"}
	restore()
	w.partition = b.bindAll(table.PartitionBy)
	w.slide = c.duration(b.bind(table.Intervals[0]), 1)
	w.size = c.duration(b.bind(table.Intervals[len(table.Intervals)-1]), 1)
	if w.slide > w.size {
		c.fail(fault.SQLUnsupported, "HOP with a slide above its size is not supported, because it would omit rows",
			"the order of the arguments is HOP(table, time, slide, size)")
	}

	bound := w.time.valueType
	bound.local = bound.local || bound.date
	bound.date = false
	w.start = c.newColumn("window_start", bound)
	w.end = c.newColumn("window_end", bound)
	end := c.read(w.end)
	if !w.session {
		end = c.shift(c.read(w.start), w.size)
	}
	// The new bounds replace those of an earlier window.
	name := s.bindings[0].table
	s.bindings = slices.DeleteFunc(s.bindings, func(b binding) bool {
		return b.name == "window_start" || b.name == "window_end" || b.name == "window_time"
	})
	s.bindings = append(s.bindings,
		binding{table: name, name: "window_start", value: c.read(w.start)},
		binding{table: name, name: "window_end", value: end},
		binding{table: name, name: "window_time", value: c.shift(end, -int64(time.Millisecond)), notInStar: true})
	return &scope{relation: c.newRelation(w, []*column{w.start, w.end}, w.input), bindings: s.bindings}
}

// unnest repeats each row of s for the elements of a list, and returns the element.
func (c *compiler) unnest(s *scope, list *value) *value {
	if !list.typ.IsList() {
		c.failIn(list, fault.SQLType, "UNNEST needs a list, not "+typeName(list.typ),
			"string_split(s, ',') makes one of a string")
	}
	item := c.newColumn("item", valueType{typ: list.typ.Item(), optional: list.is(types.List), sensitive: list.sensitive})
	s.relation = c.newRelation(&unnesting{input: s.relation, list: list, item: item}, []*column{item}, s.relation)
	s.key = nil
	return c.read(item)
}
