// SPDX-License-Identifier: Apache-2.0

package stream

import (
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/sql/plan"
	"github.com/nervix-go/nervix/host/sql/sqlapi"
)

// CurrentRows compiles a query of the rows that a view has stored, which have the given schema. The plan
// must be one Scan with filters and projections. It is evaluated once, so now() is an ordinary function.
func CurrentRows(ctx *plan.Context, q *plan.Query, schema *types.Schema) *sqlapi.Scan {
	g := newGenerator(ctx, sqlapi.Environment{}, "")
	var s *stream
	for _, n := range plan.Nodes(q.Root) {
		switch n := n.(type) {
		case *plan.Scan:
			s = g.scan(n, g.Columns(n))
		case *plan.Filter:
			g.where(s, plan.FilterAnd(n.Conditions...))
		case *plan.Project:
			for _, d := range n.Columns {
				g.define(s, d.Column, d.Value)
			}
		}
	}

	result := &sqlapi.Scan{}
	for _, f := range g.outputFields(q) {
		result.Values = append(result.Values, g.compile(g.resolve(s, f.Value), schema).Program)
	}
	if len(s.conditions) > 0 {
		result.Where = g.compile(plan.And(s.conditions...), schema).Program
	}
	result.Columns = g.result.Columns
	result.Order = g.result.Order
	return result
}
