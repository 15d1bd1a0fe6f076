// SPDX-License-Identifier: Apache-2.0

package exec

import (
	"context"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/nervix-go/nervix/host/expr"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/query"
	"github.com/nervix-go/nervix/host/registry"
	"github.com/nervix-go/nervix/host/sql/sqlapi"
)

// changeColumns precede the columns of the relation in a subscription.
var changeColumns = []query.Column{{Name: "_epoch", Type: types.Of(types.I64)}, {Name: "_op", Type: types.Of(types.String)}}

// A Subscription is a compiled SUBSCRIBE. It is immutable, and valid as long as its graph is current.
type Subscription struct {
	// plan is that of `SELECT * FROM relation WHERE condition`. Its root copies the fields of a scan.
	plan    *Plan
	columns []query.Column
	schema  *arrow.Schema
}

// PrepareSubscription compiles SUBSCRIBE. It uses only Postgres, Declared and Shielded of the options.
func (e *Executor) PrepareSubscription(graph *model.Graph, s *ast.Subscribe, options Options) (*Subscription, error) {
	star := ast.SelectItem{Expr: &ast.SQLExpr{Kind: ast.SQLStar, Star: &ast.Star{}}}
	q := &ast.Query{Node: s.Node, Selects: []*ast.Select{{
		Node: s.Node, Items: []ast.SelectItem{star}, From: s.Relation.FromItem(), Where: s.Condition,
	}}}
	options = Options{Postgres: options.Postgres, Declared: options.Declared, Shielded: options.Shielded}
	p, err := e.prepare(request{Options: options, graph: graph, query: q, subscription: true})
	if err != nil {
		return nil, err
	}
	root := p.compiled.Root
	if root.Inputs[0].Kind == sqlapi.StageScan {
		if faults := graph.CheckMaintained(root.Inputs[0].Scan.Name, s.Relation.Span); faults != nil {
			return nil, compileError(faults)
		}
	}
	if root.Where != nil || root.Inputs[0].Kind != sqlapi.StageScan {
		return nil, compileError(fault.Diagnostics{fault.At(fault.StageCheck, fault.SQLUnsupported, s.Span,
			"the condition of a subscription cannot have a subquery",
			"create a view with this condition, and subscribe to that")})
	}

	columns := slices.Concat(changeColumns, p.columns)
	var fields []arrow.Field
	for _, c := range columns {
		fields = append(fields, arrow.Field{Name: c.Name, Type: c.Type.Arrow(), Nullable: true})
	}
	return &Subscription{plan: p, columns: columns, schema: arrow.NewSchema(fields, nil)}, nil
}

// Parameters describes $1, $2 and so on.
func (s *Subscription) Parameters() []query.Column { return s.plan.parameters }

// Columns describes the result, which starts with _epoch and _op.
func (s *Subscription) Columns() []query.Column { return s.columns }

// Relation returns the name of the table or view.
func (s *Subscription) Relation() ident.Name { return s.plan.compiled.Root.Inputs[0].Scan.Name }

// Start subscribes to the relation. Sensitive columns are null.
func (s *Subscription) Start(
	ctx context.Context, store query.Store, d *registry.Domain, arguments query.Arguments,
) (query.Rows, error) {
	r, err := s.plan.newRun(nil, arguments)
	if err != nil {
		return nil, err
	}
	defer r.Close()
	r.ctx = ctx

	// The filter has all conditions, so keys and ranges only speed up the first epoch.
	c := &scanCursor{run: r, plan: r.plan.compiled.Root.Inputs[0].Scan}
	scans, err := c.scans()
	if err != nil {
		return nil, err
	}
	if len(scans) != 1 {
		scans = []query.Scan{c.unconstrained()}
	}
	changes, err := store.Subscribe(ctx, d, scans[0])
	if err != nil {
		return nil, err
	}
	return maskedChanges{changes, s}, nil
}

// maskedChanges adds the sensitive columns to the rows of query.Store.Subscribe.
type maskedChanges struct {
	query.Rows
	subscription *Subscription
}

func (m maskedChanges) Next(ctx context.Context) (arrow.RecordBatch, error) {
	rows, err := m.Rows.Next(ctx)
	if err != nil {
		return nil, err
	}
	columns := slices.Clone(rows.Columns())
	for i, c := range m.subscription.columns {
		if c.Sensitive {
			columns = slices.Insert(columns, i, expr.Nulls(memory.DefaultAllocator, c.Type, int(rows.NumRows())))
		}
	}
	return array.NewRecordBatch(m.subscription.schema, columns, rows.NumRows()), nil
}
