// SPDX-License-Identifier: Apache-2.0

package exec

import (
	"slices"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/model/sqlparts"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/query"
	"github.com/nervix-go/nervix/host/sql"
	"github.com/nervix-go/nervix/host/sql/sqlapi"
)

// PrepareView compiles the view that stands for the query of `nervixd sql`; see sql.CompileViewOnce. tableBytes
// returns the size of a table's files. The plan is not cached.
func (e *Executor) PrepareView(
	graph *model.Graph, view *ast.CreateView, tableBytes func(table ident.Name) int64,
) (_ *Plan, err error) {
	defer query.RecoverPanic(&err)
	p := &Plan{executor: e}
	env := graph.QueryEnvironment(func() {})
	env.Bare, env.Sorted, env.TableBytes = true, view.DefName() == sqlparts.SortedView, tableBytes
	env.AdHoc = &sqlapi.AdHoc{Domain: graph.Domain, Relation: p.relationFinder(graph, Options{}, false, &err)}
	compiled, faults := sql.CompileViewOnce(view, env)
	if err != nil {
		return nil, err
	}
	if len(faults) == 0 {
		p.compiled = compiled
		faults = p.planStages(graph)
	}
	if len(faults) > 0 {
		return nil, compileError(faults)
	}
	p.describe(nil, request{})
	return p, nil
}

// HasUnorderedLimit reports whether the query has a LIMIT that takes any rows. The steps before that then skip the
// rest of their input.
func (p *Plan) HasUnorderedLimit() bool {
	return slices.ContainsFunc(p.compiled.Stages, func(stage *sqlapi.Stage) bool { return stage.Kind == sqlapi.StageLimit })
}

// Scans returns how often the query reads a relation, unless it restarts, and the fields that it reads. Those
// may repeat.
func (p *Plan) Scans(relation ident.Name) (count int, fields []ident.Name) {
	for _, stage := range p.compiled.Stages {
		if stage.Kind == sqlapi.StageScan && stage.Scan.Name == relation {
			count += p.readers[stage]
			fields = append(fields, stage.Scan.Fields...)
		}
	}
	return count, fields
}
