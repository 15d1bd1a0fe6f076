// SPDX-License-Identifier: Apache-2.0

package generations

import (
	"fmt"
	"maps"
	"slices"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model/astutil"
	"github.com/nervix-go/nervix/host/model/catalog"
	"github.com/nervix-go/nervix/host/model/sqlparts"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/sql/sqlapi"
)

// newGeneration compiles a view that starts without state.
func (c *compilation) newGeneration(view *ast.CreateView, generation int) *Outcome {
	return c.newGenerationFrom(view, generation, nil)
}

// newGenerationFrom compiles the new operators of a view. keep is nil unless they must read old ones.
func (c *compilation) newGenerationFrom(view *ast.CreateView, generation int, keep *sqlapi.Keep) *Outcome {
	out := c.planFrom(c.After, view, generation, c.hasEarlierRows, keep)
	if out.Compiled == nil {
		return out
	}
	for _, part := range out.Parts {
		if part.DefKind() == ident.KindIngestor { // it must start at the oldest record
			c.rewound = append(c.rewound, c.After.Ref(part))
		}
	}
	for _, input := range out.Compiled.Uses {
		if !c.hasEarlierRows(input.In(c.After.Domain)) || slices.Contains(out.Compiled.Replayed, input) {
			continue
		}
		out.Compiled.Missed = append(out.Compiled.Missed, input)
		if keep != nil { // only the added aggregates lack rows
			continue
		}
		out.Warnings = append(out.Warnings, fault.At(fault.StagePlan, fault.SQLHistory, view.Name.Span,
			fmt.Sprintf("VIEW %s sees only later rows of %s, whose earlier rows cannot be read again", view.DefName(), input),
			"a view covers the history of tables over files, S3, and Kafka with OFFSET BY DOMAIN"))
	}
	return out
}

// plan runs the compiler. The view replays the tables for which wantsReplay holds, if that is possible.
func (c *compilation) plan(
	definitions catalog.Catalog, view *ast.CreateView, generation int, wantsReplay func(ident.Ref) bool,
) *Outcome {
	return c.planFrom(definitions, view, generation, wantsReplay, nil)
}

// planFrom is plan with sqlapi.Environment.Keep.
func (c *compilation) planFrom(
	definitions catalog.Catalog, view *ast.CreateView, generation int, wantsReplay func(ident.Ref) bool, keep *sqlapi.Keep,
) *Outcome {
	env, lookups := c.ViewEnvironment(definitions, view, generation)
	env.Keep = keep
	env.FormerFields = c.formerFields
	env.Serial = c.serialOf(view, generation)
	env.Replay = func(name ident.Name) bool {
		table := c.ref(ident.KindTable, name)
		return wantsReplay(table) && sqlparts.CanReplay(definitions, table)
	}
	env.PreAggregates = func(table *ast.CreateTable) bool {
		// A rescale keeps the state of a view, and therefore its plan.
		if old := astutil.CompiledOf(c.Before.Find(c.After.Ref(view))); old.Generation == generation {
			return slices.Contains(old.PreAggregated, table.DefName())
		}
		return table.Parallelism.Count() > 1 && !env.Paced
	}
	// The plan of the current generation decides whether its state stays valid, which must not depend on the
	// sizes of tables. Nor may a pending generation get statistics that it was staged without.
	isCurrent := astutil.CompiledOf(c.Before.Find(c.After.Ref(view))).Generation == generation
	if isCurrent || c.adopted != nil && len(c.adopted.Statistics) == 0 {
		env.TableBytes = func(ident.Name) int64 { return 0 }
	}
	env.Statistics = map[string]int64{}
	if c.adopted != nil {
		maps.Copy(env.Statistics, c.adopted.Statistics)
	}
	plan, warnings, errs := c.Compiler.API().CompileView(view, env)
	if len(errs) > 0 {
		return &Outcome{Errors: lookups.Relate(errs)}
	}
	compiled := &ast.Compiled{
		Generation: generation, Updating: plan.Updating, Key: plan.Key, Dates: plan.Dates,
		PreAggregated: plan.PreAggregated, Layout: plan.Layout, Computed: plan.Computed,
	}
	out := &Outcome{
		Compiled: compiled, Parts: sqlparts.OwnedBy(view, plan.Definitions), Warnings: warnings, Explain: plan.Explain,
	}

	compiled.Shared = sharedViews(definitions, view, out.Parts)
	compiled.Hashed = plan.Hashed
	out.kept = plan.Kept
	out.statistics = env.Statistics
	if len(compiled.Shared) > 0 || keep != nil {
		compiled.Serial = env.Serial
	}

	// The parts record which of them follow PARALLELISM, so that changing it needs no compiler.
	uses := slices.Clone(plan.Reads)
	for _, part := range out.Parts {
		generated := part.Head().Generated
		generated.Parallel = part.DefKind() == ident.KindBranch && slices.Contains(plan.Parallel, part.DefName())
		if expressions := plan.Expressions[part.DefName()]; part.DefKind().Operator() && len(expressions) > 0 {
			generated.Expressions = expressions
		}
		for _, ref := range c.After.Dependencies(part) {
			if ref.Kind == ident.KindUDF || ref.Kind == ident.KindHashMap {
				uses = append(uses, ref)
			}
		}
	}

	// The view records its inputs, and which of them it replays.
	slices.SortFunc(uses, catalog.CompareRefs)
	for _, ref := range slices.CompactFunc(uses, func(a, b ident.Ref) bool { return catalog.CompareRefs(a, b) == 0 }) {
		compiled.Uses = append(compiled.Uses, astutil.ObjectOf(ref))
		if ast.AsKeyedTable(definitions.Find(ref)) != nil {
			compiled.Serial = env.Serial
		}
		if ref.Kind == ident.KindTable && env.Replay(ref.Name) {
			compiled.Replayed = append(compiled.Replayed, astutil.ObjectOf(ref))
		}
	}
	return out
}

// serialOf returns the ast.Compiled.Serial that a generation of a view has if it reads stored rows.
func (c *compilation) serialOf(view *ast.CreateView, generation int) int {
	if old := astutil.CompiledOf(c.Before.Find(c.Before.Ref(view))); old.Generation == generation {
		return old.Serial
	}
	return c.newSerial()
}
