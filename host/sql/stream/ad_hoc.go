// SPDX-License-Identifier: Apache-2.0

package stream

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/nervix-go/nervix/host/expr"
	"github.com/nervix-go/nervix/host/expr/construct"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/sql/plan"
	"github.com/nervix-go/nervix/host/sql/scalar"
	"github.com/nervix-go/nervix/host/sql/sqlapi"
)

// A query that runs once is lowered like a view, but each relay becomes a sqlapi.Stage. Its streams have no
// partitioning, no weights and no event time, and only stateful operators get a definition.

// AdHoc generates the stages of a rewritten query. The fields of the root are its outputs. limit and offset may be
// nil. The caller sets the Columns of the result.
func AdHoc(
	ctx *plan.Context, env sqlapi.Environment, q *plan.Query, limit, offset *plan.Expr,
) (_ *sqlapi.AdHocPlan, explain sqlapi.Explainer) {
	g := newGenerator(ctx, env, "query")
	g.adHoc = &sqlapi.AdHocPlan{}
	g.stages = map[ident.Name]*sqlapi.Stage{}
	s := g.lowerQuery(q)

	fields := make([]plan.Field, len(q.Outputs))
	for i, output := range q.Outputs {
		fields[i] = plan.Field{
			Name: ident.Name("_" + strconv.Itoa(i)), Type: output.Column.Type, Value: plan.Read(output.Column),
		}
	}
	result := g.adHoc
	result.Root = g.projectStage(g.name, s, fields)
	for i, output := range q.Outputs {
		if !output.Hidden && !env.AdHoc.Postgres {
			result.Root.Values[i].Label = "the column " + output.Name
		}
	}
	for _, key := range q.Order {
		at := slices.IndexFunc(q.Outputs, func(output plan.Output) bool { return output.Column == key.Value.Column })
		result.Order = append(result.Order, sqlapi.StageOrder{
			Field: at, Descending: key.Descending, NullsFirst: key.NullsFirst,
		})
	}
	result.Limit, result.Offset = g.compile(limit, nil), g.compile(offset, nil)
	result.Definitions = g.result.Definitions
	return result, func(measure func([]*sqlapi.Stage) string) string {
		return g.explainAdHoc(q, limit, offset, measure)
	}
}

func (g *generator) explainAdHoc(q *plan.Query, limit, offset *plan.Expr, measure func([]*sqlapi.Stage) string) string {
	printer := plan.Printer{Written: true, Name: plan.WrittenNames(q), Note: func(n plan.Node) string {
		var phrases []string
		note := cmp.Or(g.notes[n], &note{})
		if _, isScan := n.(*plan.Scan); isScan {
			phrases = slices.Clone(note.details)
		}
		if measure != nil && len(note.stages) > 0 {
			phrases = append(phrases, measure(note.stages))
		}
		return strings.Join(phrases, "; ")
	}}
	first, rest, _ := strings.Cut(printer.Query(q), "\n")
	if limit != nil {
		first += " LIMIT " + cmp.Or(sqlOf(limit), limit.String())
	}
	if offset != nil {
		first += " OFFSET " + cmp.Or(sqlOf(offset), offset.String())
	}
	return first + "\n" + rest
}

// addStage makes a stage the writer of a relay.
func (g *generator) addStage(relay ident.Name, stage *sqlapi.Stage) *sqlapi.Stage {
	g.stages[relay] = stage
	if stage.Kind != sqlapi.StageScan { // a scan may be lowered together with its filter
		g.note.stages = append(g.note.stages, stage)
	}
	g.adHoc.Stages = append(g.adHoc.Stages, stage)
	return stage
}

func stageSchema(fields []plan.Field) *types.Schema {
	list := make([]types.Field, len(fields))
	for i, f := range fields {
		list[i] = types.Field{Name: f.Name, Type: f.Type.Type, Optional: f.Type.Optional, Sensitive: f.Type.Sensitive}
	}
	return types.NewSchema("stage", list)
}

// orPlaceholder returns the fields that generator.schema declares.
func orPlaceholder(fields []plan.Field) []plan.Field {
	if len(fields) > 0 {
		return fields
	}
	return []plan.Field{{Name: placeholderField, Type: plan.TypeOf(types.Bool), Value: plan.Bool(true)}}
}

// projectStage applies the conditions of a stream, and computes some fields.
func (g *generator) projectStage(relay ident.Name, s *stream, fields []plan.Field) *sqlapi.Stage {
	input := g.stages[s.relay]
	fields = orPlaceholder(fields)
	stage := &sqlapi.Stage{Kind: sqlapi.StageProject, Schema: stageSchema(fields), Inputs: []*sqlapi.Stage{input}}
	for _, f := range fields {
		value := g.resolve(s, f.Value)
		if value.Op != plan.OpColumn {
			stage.Values = append(stage.Values, g.compile(value, input.Schema))
			continue
		}
		at, _ := input.Schema.Index(ident.Name(value.Column.Name))
		stage.Values = append(stage.Values, &sqlapi.Value{Field: at, Argument: sqlapi.None})
	}
	if len(s.conditions) > 0 {
		stage.Where = g.compile(plan.FilterAnd(s.conditions...), input.Schema)
		stage.Where.Label = "WHERE"
	}
	return g.addStage(relay, stage)
}

// compile returns the program of a resolved expression, or nil for nil. input is nil for a constant.
func (g *generator) compile(resolved *plan.Expr, input *types.Schema) *sqlapi.Value {
	if resolved == nil {
		return nil
	}
	scope := construct.FilterScope(construct.Records{Place: "query", Input: input})
	if g.env.Extend != nil {
		scope = g.env.Extend(scope)
	}
	checked, errs := expr.Check(g.translate(resolved, readInput), scope, expr.Options{Want: resolved.Type.Type})
	if len(errs) > 0 {
		g.FailAt(resolved.Span, fault.SQLType, scalar.InSQLTerms(errs[0].Message), scalar.InSQLTerms(errs[0].Hint))
	}
	value := &sqlapi.Value{
		Program: expr.Compile(checked), Field: sqlapi.None, Argument: sqlapi.None,
		Label: cmp.Or(sqlOf(resolved), "an expression"), Span: resolved.Span,
	}
	if resolved.Op == plan.OpArgument {
		value.Argument = int(resolved.Int)
	}
	if resolved.Op == plan.OpCast && resolved.Is(types.I64) {
		if x := resolved.Args[0]; x.Op == plan.OpColumn && x.Is(types.I32) {
			value.Field, value.Widened = input.Index(ident.Name(x.Column.Name))
		}
	}
	return value
}

// operatorStage adds the stage of a complete definition, whose route writes some fields.
func (g *generator) operatorStage(relay ident.Name, op step, fields []plan.Field) {
	stage := &sqlapi.Stage{
		Kind: sqlapi.StageOperator, Schema: stageSchema(orPlaceholder(fields)), Operator: op.definition,
		Retracts: op.weighted, SQL: g.result.Expressions[op.definition.DefName()][""],
	}
	from := ast.ProcessorOf(op.definition).Inputs.From
	switch def := op.definition.(type) {
	case *ast.CreateJoiner:
		from = slices.Concat(def.Left.From, def.Right.From)
	case *ast.CreateExpander:
		// These two exist in a view only to give their rows an origin.
		if len(from) == 0 {
			stage.Kind = sqlapi.StageOneRow
		} else if def.Unnest == nil && def.Series == nil && def.Assert == nil {
			stage.Kind = sqlapi.StageUnion
		}
	}
	for _, input := range from {
		stage.Inputs = append(stage.Inputs, g.stages[input.Relay.Name])
	}
	g.addStage(relay, stage)
}

// anyRows returns a stream with some rows of s. Unlike a ranker, it does not read the others.
func (g *generator) anyRows(s *stream, limit int64, needed plan.ColumnSet) *stream {
	out := g.flush(s, needed)
	input := g.stages[out.relay]
	out.relay = g.privateName()
	g.addStage(out.relay, &sqlapi.Stage{
		Kind: sqlapi.StageLimit, Schema: input.Schema, Inputs: []*sqlapi.Stage{input}, Limit: limit,
	})
	return out
}

// assumeEventTime lets an operator of an ad-hoc query use any column of times as its event time. No row is
// late, because the watermark moves only after the last one. Unless keepNulls is set, rows without a time are dropped.
func (g *generator) assumeEventTime(s *stream, time *plan.Expr, keepNulls bool) {
	base, _ := scalar.SplitShift(time)
	if g.adHoc == nil || base.Op != plan.OpColumn || !base.Type.Scalar.Timestamp() && !base.Is(types.Date) {
		return
	}
	s.times[base.Column] = plan.EventTime{Exact: true}
	if base.Type.Optional && !keepNulls {
		g.where(s, plan.IsNotNull(base))
	}
}
