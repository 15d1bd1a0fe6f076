// SPDX-License-Identifier: Apache-2.0

package exec

import (
	"context"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/query"
	"github.com/nervix-go/nervix/host/sql/sqlapi"
)

// A Catalog is the catalog as one execution of a query sees it.
type Catalog interface {
	// Read returns some fields of all rows of a system relation, or nil if it is empty.
	Read(ctx context.Context, relation ident.Name, fields []ident.Name) (arrow.RecordBatch, error)
	// Call appends the result of a function, and returns its size in bytes. See expr.CatalogCaller.
	Call(ctx context.Context, function int, arguments []any, result array.Builder) (bytes int, _ error)
	// Close releases its memory.
	Close()
}

// functionFinder returns sqlapi.AdHoc.CatalogFunction, which notes in p what the query uses.
func (p *Plan) functionFinder(system System) func(string) []*sqlapi.CatalogFunction {
	return func(name string) []*sqlapi.CatalogFunction {
		overloads := system.Function(name)
		if overloads != nil {
			p.system = system
			p.hasEffects = p.hasEffects || overloads[0].HasEffect
		}
		return overloads
	}
}

// scannedFields returns the fields that any scan of a relation reads.
func (p *Plan) scannedFields(relation ident.Name) (fields []ident.Name) {
	for _, stage := range p.compiled.Stages {
		if stage.Kind == sqlapi.StageScan && stage.Scan.Name == relation {
			fields = append(fields, stage.Scan.Fields...)
		}
	}
	slices.Sort(fields)
	return slices.Compact(fields)
}

// openCatalog returns the catalog of the current attempt.
func (r *run) openCatalog() Catalog {
	if r.catalog == nil {
		r.catalog = r.plan.system.Open(r.ctx)
		r.cleanups = append(r.cleanups, r.catalog.Close)
	}
	return r.catalog
}

// CallCatalog implements expr.CatalogCaller.
func (e *evaluator) CallCatalog(function int, arguments []any, result array.Builder) (bytes int, ok bool) {
	r := e.run
	if r.plan.system == nil { // a user's function has called the kernel
		r.interruption = query.NewError(fault.SQLUnsupported, "this query cannot read the catalog", "")
		return 0, false
	}
	r.hasOutput = r.hasOutput || r.plan.hasEffects
	bytes, err := r.openCatalog().Call(r.ctx, function, arguments, result)
	if err != nil {
		r.interruption = err
	}
	return bytes, err == nil
}
