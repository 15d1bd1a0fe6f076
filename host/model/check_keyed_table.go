// SPDX-License-Identifier: Apache-2.0

package model

import (
	"slices"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/model/catalog"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/sql/sqlapi"
)

// TableChanges is the part of a ResultTable that concerns APPLY CHANGES. Its input has the columns, and
// then the operation, number, omitted fields and record key of package descriptor. Its first route takes the
// changes of each key, and its second is a feed for views.
type TableChanges struct {
	// Partitioned means that the changes are Kafka records, which are in order only within a partition.
	Partitioned bool
	// Debezium means that they are change events, whose record keys name the key of the source table.
	Debezium bool
	// Captured means that they come from a database. A record key is then a count; see TableCodec.
	Captured bool
	// WriteTag is set if they come from the write log. A change has it as its record key, unless it was
	// meant for a dropped table of the same name.
	WriteTag string
}

func (n *node) keyedTable(def *ast.CreateResultTable, plan *ResultTable) {
	if !ast.IsGenerated(def) || len(def.Routes) != 2 {
		n.r.at(fault.StageCheck, fault.SQLOwned, n.r.name(), "APPLY CHANGES is reserved for tables with a key",
			"write CREATE TABLE with a PRIMARY KEY")
		return
	}
	public := n.b.g.Relay(def.Routes[0].To.Name)
	if public == nil {
		return
	}
	fields := public.Schema.Fields()
	values := types.NewSchema(n.input.Name(), slices.Clone(fields[1:]))
	plan.Rows, plan.Changes = RowSchema{Values: values, Weight: NoField}, new(TableChanges)
	plan.Key = n.operands(values, def.Key, "KEY")
	if !n.resultRoutes(&plan.Relational, slices.Clone(fields)) {
		return
	}
	definitions := n.b.c.now
	table := keyedOwner(definitions, def)
	layouts, ok := newRowLayouts(table, values.Fields())
	if !ok {
		n.r.at(fault.StageCheck, fault.ControlCorrupt, n.r.name(), "the stored history of its columns does not fit them", "")
		return
	}
	plan.Layouts = layouts
	// The layout omits the key, because a new one resets the table.
	n.setState(&plan.Node, stateLayout{meaning: "changes", rows: []*types.Schema{values}, history: layouts})
	if !n.add(plan) {
		return
	}
	if layouts != nil {
		plan.Fingerprint = plan.Fingerprint.with(layouts.Current)
	}
	if table != nil {
		plan.Changes.Partitioned = sqlapi.ReadsKeyedRecords(table)
		plan.Changes.Captured = table.Captured()
		plan.Changes.Debezium = table.Decode.Format == ast.InlineDebezium
		if table.Writable {
			plan.Changes.WriteTag = writeTag(table)
		}
	}
	n.planFeed(&plan.Relational)
	n.planIndexes(plan)
	planRetention(n, plan)
	plan.adaptToEmitters(definitions, public.Ref, values)
	plan.Fingerprint = plan.Fingerprint.with(*plan.Changes)
}

// keyedOwner returns the table with a key that def, which may be nil, is a part of, or nil.
func keyedOwner(definitions catalog.Catalog, def ast.Definition) *ast.CreateTable {
	return ast.AsKeyedTable(definitions.Find(ast.OwnerOf(def).In(definitions.Domain)))
}
