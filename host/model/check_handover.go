// SPDX-License-Identifier: Apache-2.0

package model

import (
	"maps"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/model/generations"
	"github.com/nervix-go/nervix/host/model/retired"
	"github.com/nervix-go/nervix/host/model/sinkid"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/storage/keyed/rowcodec"
)

// TableHandover is the part that a result table has in moving the emitters of a changed view.
type TableHandover struct {
	// Public means that the table writes to sinks: it has the relay of its view, or it withdraws.
	Public bool
	// Withdraws means that its view has another key now, so that it deletes its rows through retired emitters.
	Withdraws bool
	// Export is nil unless the table sends the rows of its sinks to the next generation.
	Export *TableExport

	// Imports means that its second input has such rows: some columns, a weight and ast.OpField. Mapping
	// converts them to the table's own.
	Imports bool
	Mapping rowcodec.Mapping
	// ResendsAll means that the sinks need even the rows that seem unchanged.
	ResendsAll bool
	// Corrected has the backfills of the emitters that get the differences, and Completed those among them that
	// need nothing else.
	Corrected, Completed []string
}

// TableExport describes the route to the table of the next generation.
type TableExport struct {
	Route int
	// Relay is its target. Name is the storage name of that, which no other export of the table has.
	Relay ident.Name
	Name  string
	// Backfills has those of the sinks that are handed over.
	Backfills []string
	// ResendsCopies is ResendsAll of a next table with NUMBER COPIES.
	ResendsCopies bool
}

// Active reports whether the table takes part in a handover.
func (h *TableHandover) Active() bool { return h.Imports || h.Export != nil || h.Withdraws }

// Retired reports whether the table exports the rows of sinks that it no longer writes.
func (h *TableHandover) Retired() bool { return h.Export != nil && !h.Public }

// exclusionMark follows the operation in a result of CorrectionOp.
const exclusionMark = "!"

// CorrectionOp returns a value of ast.OpField that is meant for all emitters but those with some backfills.
func CorrectionOp(op string, except []string) string {
	if len(except) == 0 {
		return op
	}
	return op + exclusionMark + strings.Join(except, " ")
}

// CorrectsSink reports whether a value of ast.OpField excludes some emitters, but not the one with a backfill.
func CorrectsSink(op, backfill string) bool {
	except, ok := strings.CutPrefix(op[min(len(op), len(OpInsert)):], exclusionMark)
	return ok && !strings.Contains(except, backfill)
}

// ownInputs returns the inputs of an operator, without that for the rows of a previous result table.
func ownInputs(def ast.Definition) ast.Inputs {
	inputs := ast.ProcessorOf(def).Inputs
	if generations.HandoverOf(def) != nil {
		inputs.From = inputs.From[:1]
	}
	return inputs
}

// planHandover sets plan.Handover for an updating table that has been added to the graph.
func (n *node) planHandover(def *ast.CreateResultTable, plan *ResultTable) {
	definitions, h := n.b.c.now, &plan.Handover
	h.Withdraws = retired.IsAttachedTo(definitions, def)
	h.Public = def.Routes[0].To.Name == ast.OwnerOf(def).Name || h.Withdraws
	for i, route := range def.Routes {
		if !generations.IsExportRoute(def, route) {
			continue
		}
		plan.Routes[i].Addressed = true
		h.Export = &TableExport{Route: i, Relay: route.To.Name, Name: string(plan.Routes[i].Relay.StorageName())}
		next := n.b.c.ref(ident.KindResultTable, generations.Importer(route))
		if handover := generations.HandoverOf(definitions.Find(next)); handover != nil {
			h.Export.Backfills = slices.Collect(maps.Values(handover.Sinks))
			h.Export.ResendsCopies = plan.Multiset && handover.Table == ""
		}
	}

	handover := generations.HandoverOf(def)
	if handover == nil {
		return
	}
	input := n.b.g.Relay(def.Inputs.From[1].Relay.Name)
	if input == nil {
		return
	}
	plan.Inputs = append(plan.Inputs, Input{Relay: input})
	h.Imports, h.ResendsAll = generations.IsImporting(definitions, def), handover.Table == ""
	h.Mapping = importMapping(input.Schema, plan.Rows.Values)
	for id, emitter := range sinkid.Emitters(definitions, def.Routes[0].To.Name) {
		before, inherited := handover.Sinks[id]
		if !inherited || !h.Imports {
			continue
		}
		op := sinkid.BackfillOp(definitions, emitter)
		h.Corrected = append(h.Corrected, op)
		if op == before || h.ResendsAll {
			h.Completed = append(h.Completed, op)
		}
	}
	plan.Fingerprint = plan.Fingerprint.with(h.Imports)
}

// importMapping returns TableHandover.Mapping. The sinks see the values of the added columns only in deletes.
func importMapping(input, columns *types.Schema) rowcodec.Mapping {
	const controlFields = 2
	m := rowcodec.Mapping{Defaults: map[int][]byte{}}
	for _, f := range input.Fields()[:input.Len()-controlFields] {
		m.Columns = append(m.Columns, rowcodec.EncodingOf(f.Type.Arrow()))
	}
	for i, f := range columns.Fields() {
		source, shared := input.Index(f.Name)
		if !shared {
			source = -1
		}
		if !shared && !f.Optional {
			m.Defaults[i] = new(rowcodec.EncodingOf(f.Type.Arrow())).AppendZero(nil)
		}
		m.Sources = append(m.Sources, source)
	}
	return m
}
