// SPDX-License-Identifier: Apache-2.0

package exec

import (
	"context"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/sql/sqlapi"
)

// A System gives the queries of one client access to the catalog and to other sessions. It checks
// the privileges of that client.
type System interface {
	// Session describes the client.
	Session() sqlapi.Session
	// IsPaced reports whether the client's domain has a clock of its own.
	IsPaced() bool
	// Relation describes a system relation, or returns nil if there is none of that name.
	Relation(name ident.Name) *sqlapi.Relation
	// Function is sqlapi.AdHoc.CatalogFunction.
	Function(name string) []*sqlapi.CatalogFunction
	// Open returns the catalog for one execution. Its memory is reserved in the account of ctx.
	Open(ctx context.Context) Catalog
	// Signal interrupts a session, and reports whether it was found.
	Signal(ctx context.Context, signal sqlapi.Signal, processID int64) (bool, error)
}

// systemRelation returns nil unless a name stands for a system relation. Objects of the domain take
// precedence. system may be nil.
func (p *Plan) systemRelation(graph *model.Graph, system System, name ident.Name) *sqlapi.Relation {
	if system == nil || graph.Catalog().InputKind(name) != ident.KindNone {
		return nil
	}
	relation := system.Relation(name)
	if relation == nil {
		return nil
	}
	p.system = system
	// System relations have wall-clock times. By a paced clock, every statement could seem old enough to cancel.
	isTime := func(f types.Field) bool { return f.Type.Scalar == types.Datetime }
	p.usesWallClock = p.usesWallClock || system.IsPaced() && slices.ContainsFunc(relation.Schema.Fields(), isTime)
	return relation
}

// scanSystem returns the selected fields of a system relation, or nil if it is empty. A query reads
// each relation once, so that all its scans agree.
func (r *run) scanSystem(scan *sqlapi.StoredScan) (_ arrow.RecordBatch, err error) {
	rows, known := r.systemRows[scan.Name]
	if !known {
		rows, err = r.openCatalog().Read(r.ctx, scan.Name, r.plan.scannedFields(scan.Name))
		if rows != nil {
			err = r.reserve(batchBytes(rows))
		}
		if r.systemRows == nil {
			r.systemRows = map[ident.Name]arrow.RecordBatch{}
		}
		r.systemRows[scan.Name] = rows
	}
	if rows == nil || err != nil {
		return nil, err
	}
	var fields []arrow.Field
	var columns []arrow.Array
	for _, name := range scan.Fields {
		i := rows.Schema().FieldIndices(string(name))[0]
		fields = append(fields, rows.Schema().Field(i))
		columns = append(columns, rows.Column(i))
	}
	return array.NewRecordBatch(arrow.NewSchema(fields, nil), columns, rows.NumRows()), nil
}

func (p *Plan) sendsSignals() bool {
	return slices.ContainsFunc(p.compiled.Columns, func(c sqlapi.ResultColumn) bool { return c.Signal != "" })
}

// signalled sends the signals of each row, and replaces their process IDs with the results. input
// must have the final rows of the query, after ORDER BY and LIMIT.
func (r *run) signalled(input cursor) cursor {
	return cursorFunc(func() (arrow.RecordBatch, error) {
		rows, err := r.pull(input)
		if rows == nil {
			return nil, err
		}
		fields, columns := rows.Schema().Fields(), slices.Clone(rows.Columns())
		for _, c := range r.plan.compiled.Columns {
			if c.Signal == "" || c.Field == sqlapi.None {
				continue
			}
			fields[c.Field].Type = arrow.FixedWidthTypes.Boolean
			columns[c.Field], err = r.sendSignals(c.Signal, columns[c.Field].(*array.Int64))
			if err != nil {
				return nil, err
			}
		}
		return array.NewRecordBatch(arrow.NewSchema(fields, nil), columns, rows.NumRows()), nil
	})
}

func (r *run) sendSignals(signal sqlapi.Signal, processIDs *array.Int64) (arrow.Array, error) {
	r.hasOutput = true
	results := array.NewBooleanBuilder(memory.DefaultAllocator)
	for i, processID := range processIDs.Int64Values() {
		if processIDs.IsNull(i) {
			results.AppendNull()
			continue
		}
		delivered, err := r.plan.system.Signal(r.ctx, signal, processID)
		if err != nil {
			return nil, err
		}
		results.Append(delivered)
	}
	return results.NewArray(), nil
}
