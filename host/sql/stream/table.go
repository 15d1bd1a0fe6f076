// SPDX-License-Identifier: Apache-2.0

package stream

import (
	"cmp"
	"maps"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/sql/plan"
	"github.com/nervix-go/nervix/host/sql/sqlapi"
)

// sourceSuffix names the schema of the records that a table decodes.
const sourceSuffix = "__source"

// Table generates the schema, relay and ingestor of a table, which all have its name. A table with a key
// has further definitions, and no ingestor if it is captured; see Capture.
func Table(ctx *plan.Context, env sqlapi.Environment, t *plan.Table) *sqlapi.Plan {
	g := newGenerator(ctx, env, t.Definition.DefName())
	if len(t.Key) > 0 {
		g.keyedTable(t)
	} else {
		g.ingest(g.name, t)
	}
	g.result.Layout = t.Layout()
	g.result.Layout.KeyedRecords = g.pluginHasKeyedRecords(t)
	g.result.Timing = t.Timing
	return &g.result
}

// ingest generates the definitions of an append-only table under a name.
func (g *generator) ingest(name ident.Name, t *plan.Table) {
	g.schema(name, t.Fields, false)
	relay := g.relay(name, name, "")
	relay.Parallelism = t.Definition.Parallelism
	columns := decodedColumns(t)
	var set []ast.Assignment
	for _, f := range t.Fields {
		set = append(set, assign(f.Name, g.translateOver(f.Value, columns)))
	}
	def := g.tableIngestor(name, t, route(name, set))
	if name != t.Definition.DefName() {
		def.Generated = cmp.Or(def.Generated, &ast.Generated{})
		def.Generated.Table = t.Definition.StoredAs()
	}
	if t.TimeField < 0 {
		return
	}
	def.Timestamp = &ast.Timestamp{}
	if time := t.Fields[t.TimeField].Value; time.Op != plan.OpNow {
		def.Timestamp.Expr = g.translateOver(g.timeOperand(time, 0), columns)
		if g.env.Paced && !time.IsVolatile() {
			g.pace(def, relay, t)
		}
	}
}

// decodedColumns returns the expressions by which an ingestor reads the columns that the values of a table use.
func decodedColumns(t *plan.Table) map[*plan.Column]ast.Expr {
	columns := map[*plan.Column]ast.Expr{}
	maps.Copy(columns, t.Metadata)
	for _, f := range t.Decoded {
		columns[f.Value.Column] = path(ast.ScopeInput, f.Name)
	}
	return columns
}

// tableIngestor adds an ingestor with the source and coding of a table, and the schema of an inline format.
func (g *generator) tableIngestor(name ident.Name, t *plan.Table, to ast.Route) *ast.CreateIngestor {
	decode := t.Definition.Decode
	decode.Protobuf = nil // the ingestor gets the descriptors
	if decode.Format != "" && decode.Schema.Name == "" {
		decode.Schema.Name = name + sourceSuffix
		g.schema(decode.Schema.Name, t.Decoded, false)
	}
	def := g.ingestor(name, t.Definition.Source, decode, to)
	def.Parallelism = t.Definition.Parallelism
	var raw []ident.Name
	for _, f := range t.Decoded {
		if f.Type.Logical == plan.JSON {
			raw = append(raw, f.Name)
		}
	}
	if raw != nil {
		def.Generated = &ast.Generated{JSONFields: raw}
	}
	if source := t.Definition.Inferred; source != nil && decode.Format == ast.InlineProtobuf {
		def.Generated = &ast.Generated{Layout: source.Layout, Message: source.Message}
	}
	return def
}

func (g *generator) ingestor(name ident.Name, from ast.Source, decode ast.Coding, routes ...ast.Route) *ast.CreateIngestor {
	for i := range routes {
		routes[i].Branch.Omitted = true
	}
	def := &ast.CreateIngestor{Source: from, Decode: decode, Routes: routes, OnGeneral: ast.GeneralPolicy{Omitted: true}}
	g.add(name, def)
	return def
}
