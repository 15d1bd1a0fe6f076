// SPDX-License-Identifier: Apache-2.0

package exec

import (
	"cmp"
	"errors"
	"slices"
	"strconv"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/query"
	"github.com/nervix-go/nervix/host/query/pgtypes"
	"github.com/nervix-go/nervix/host/sql"
	"github.com/nervix-go/nervix/host/sql/sqlapi"
)

// A Plan is a compiled query. It is immutable, and valid as long as its graph is current. A cached one must not
// refer to that graph; see planCache.
type Plan struct {
	executor *Executor
	compiled *sqlapi.AdHocPlan
	postgres bool
	// cutsNow cuts now() to microseconds, so that a written time equals what PostgreSQL's clients read.
	cutsNow bool
	// usesWallClock makes now() ignore the clock of a paced domain. See systemRelation.
	usesWallClock bool
	// usesHashMaps is set if an expression of the query itself looks up a hash map.
	usesHashMaps bool
	// system is nil unless the query uses Options.System.
	system System
	// hasEffects is set if it calls a function such as pg_advisory_lock. It then projects one row at a time,
	// so that LIMIT bounds the calls.
	hasEffects bool
	// points has the relations of Options.Points that the query reads, by their labels.
	points map[ident.Name]query.PointRelation

	parameters, columns []query.Column
	relations           []ident.Name
	schema              *types.Schema
	// literals are the arguments that follow those of the parameters.
	literals []arrow.Array
	// literalParameters lists those with sqlapi.Parameter.Literal. request is nil without any, and in the cache.
	literalParameters []int
	request           *request

	operators map[*sqlapi.Stage]*operatorPlan
	// readers counts the stages that read each one.
	readers map[*sqlapi.Stage]int
	// recursions has the queries of WITH RECURSIVE, by the inputs that stand for them.
	recursions map[ident.Name]*recursion
}

// Parameters describes $1, $2 and so on. Like the results of the other methods, it must not be changed.
func (p *Plan) Parameters() []query.Column { return p.parameters }

// Warning returns sqlapi.AdHocPlan.Warning.
func (p *Plan) Warning() fault.Warning { return p.compiled.Warning }

// Columns describes the result.
func (p *Plan) Columns() []query.Column { return p.columns }

// Schema has a field for each column, whose ExternalName is that of the column.
func (p *Plan) Schema() *types.Schema { return p.schema }

// Relations lists the tables and views that the query names, which the snapshot must pin.
// It omits those that the query reads at a restore point.
func (p *Plan) Relations() []ident.Name { return p.relations }

// Prepare compiles a query. graph is nil without a domain. An invalid query gives a *query.Error.
func (e *Executor) Prepare(graph *model.Graph, q *ast.Query, options Options) (*Plan, error) {
	return e.prepare(request{Options: options, graph: graph, query: q})
}

// A request is all that a plan depends on.
type request struct {
	Options
	graph        *model.Graph
	query        *ast.Query
	subscription bool
	// partial is set for a term of WITH RECURSIVE, which gives no type to the parameters that it lacks.
	partial bool
	// values has the arguments for Plan.literalParameters, once they are known.
	values map[int]arrow.Array
}

func (e *Executor) prepare(r request) (*Plan, error) {
	p, err := e.cache.get(r, func() (*Plan, error) {
		p, _, err := e.compile(r)
		return p, err
	})
	if err == nil && p.usesHashMaps && r.Shielded {
		return nil, query.NewError(fault.UserDenied, "a hash map can be read only with the privilege ROWS on its domain",
			fault.Lookup(fault.UserDenied).Hint)
	}
	if err != nil || len(p.literalParameters) == 0 {
		return p, err
	}
	uncached := *p
	uncached.request = &r
	return &uncached, nil
}

// specialize returns the plan for some arguments. That is p, unless a parameter stands for a constant.
func (p *Plan) specialize(arguments query.Arguments) (*Plan, error) {
	if p.request == nil {
		return p, nil
	}
	special, err := p.executor.prepare(p.withValues(*p.request, arguments))
	if err == nil && !special.schema.Arrow().Equal(p.schema.Arrow()) {
		err = query.NewError(fault.SQLUnsupported, "the type of the result depends on a parameter", "write its value")
	}
	return special, err
}

// withValues adds the types of the parameters to a request, and the arguments that stand for constants.
func (p *Plan) withValues(r request, arguments query.Arguments) request {
	r.Declared, r.values = p.parameters, map[int]arrow.Array{}
	for _, i := range p.literalParameters {
		r.values[i] = arguments[i]
	}
	return r
}

// Explain returns the plan of a query as a tree.
func (e *Executor) Explain(graph *model.Graph, q *ast.Query, options Options) (string, error) {
	_, explain, err := e.compile(request{Options: options, graph: graph, query: q})
	if err != nil {
		return "", err
	}
	return explain(nil), nil
}

func (e *Executor) compile(r request) (_ *Plan, explain sqlapi.Explainer, err error) {
	defer query.RecoverPanic(&err)
	p := &Plan{executor: e, postgres: r.Postgres, cutsNow: r.ForWrite || r.Postgres || r.Dialect.Postgres}
	if err := p.planRecursions(&r); err != nil {
		return nil, nil, err
	}
	graph, options := r.graph, r.Options
	if graph == nil {
		graph = &model.Graph{}
	}
	usesHashMaps := false
	env := graph.QueryEnvironment(func() { usesHashMaps = true })
	env.Dialect = options.Dialect
	parameters := declaredParameters(r.query, options)
	for i, value := range r.values {
		parameters[i].Value = value
	}
	var viewFailure error
	env.AdHoc = &sqlapi.AdHoc{
		Domain: graph.Domain, Parameters: parameters, Relation: p.relationFinder(graph, options, r.subscription, &viewFailure),
		Postgres: options.Postgres, ForWrite: options.ForWrite, Subscription: r.subscription, Shielded: options.Shielded,
		NumericText: options.Postgres && !options.ForWrite && !r.subscription && !r.partial,
		ParseLiteral: func(t types.Type, text string) (int, error) {
			style := pgtypes.Style{OtherDateOrder: options.Dialect.OtherDateOrder}
			value, err := style.ParseText(t, pgtypes.OID(t), text)
			if invalid, ok := errors.AsType[*query.Error](err); ok {
				return 0, fault.New(invalid.Diagnostics[0].Code, "", ident.Ref{}, invalid.Error(), nil)
			}
			p.literals = append(p.literals, value)
			return len(parameters) + len(p.literals) - 1, err
		},
	}
	env.AdHoc.OnlyCatalog, env.AdHoc.Intermediate = options.OnlyCatalog, r.partial
	env.AdHoc.UnrolledRounds = options.UnrolledRounds
	if options.System != nil && !r.subscription {
		env.AdHoc.CatalogFunction = p.functionFinder(options.System)
	}
	if options.System != nil && !options.OnlyCatalog {
		env.AdHoc.Session = func() sqlapi.Session {
			p.system = options.System
			return p.system.Session()
		}
	}

	var faults fault.Diagnostics
	p.compiled, explain, faults = sql.CompileAdHoc(r.query, env)
	if viewFailure != nil {
		return nil, nil, viewFailure
	}
	if len(faults) == 0 {
		faults = p.planStages(graph)
	}
	if len(faults) > 0 {
		return nil, nil, compileError(faults)
	}
	p.usesHashMaps = usesHashMaps
	usesHashMaps = usesHashMaps || len(graph.HashMaps) > 0 && p.readsSources() // a computed column may use one
	if usesHashMaps && e.LoadHashMaps != nil {
		if err := e.LoadHashMaps(graph); err != nil {
			return nil, nil, err
		}
	}
	if p.sendsSignals() {
		p.system = options.System
	}
	p.describe(parameters, r)
	return p, explain, nil
}

// declaredParameters returns an entry for each parameter that is declared, or up to the last that q mentions.
func declaredParameters(q *ast.Query, options Options) []sqlapi.Parameter {
	count := len(options.Declared)
	if options.CacheKey == "" || strings.Contains(options.CacheKey, "$") {
		ast.InspectSQL(q, func(node any) bool {
			if e, ok := node.(*ast.SQLExpr); ok && e.Kind == ast.SQLParameter {
				number, _ := strconv.Atoi(e.Text)
				count = max(count, number)
			}
			return true
		})
	}
	parameters := make([]sqlapi.Parameter, count)
	for i, declared := range options.Declared {
		parameters[i] = sqlapi.Parameter{Type: declared.Type, Fallback: declared.Fallback, MayBeBytes: declared.MayBeBytes}
		if options.Dialect.Postgres {
			if t, refinement := pgtypes.RefinementOf(declared.OID); refinement != "" {
				parameters[i].Type, parameters[i].Refinement = t, refinement
			}
			// Only the native protocol declares a DATETIME, for an argument with nanoseconds.
			if options.Postgres || declared.Type.Has(types.WideDatetime) {
				parameters[i].Type = parameters[i].Type.Widened()
			}
		}
		switch declared.OID {
		case pgtypes.NumericOID:
			parameters[i].Fallback = sqlapi.AnyDecimal
		case pgtypes.NumericArrayOID:
			parameters[i].Fallback = types.ListOf(sqlapi.AnyDecimal)
		}
	}
	for i, p := range parameters {
		hasOID := i < len(options.Declared) && options.Declared[i].OID != 0
		if options.Postgres && !hasOID && p.Type.Scalar == types.Invalid {
			parameters[i].MayBeBytes = true
		}
	}
	return parameters
}

// relationFinder returns sqlapi.AdHoc.Relation, which adds to p.relations. If a recursive view does not compile, it
// sets *failure.
func (p *Plan) relationFinder(
	graph *model.Graph, options Options, subscription bool, failure *error,
) func(ident.Name) *sqlapi.Relation {
	known := map[ident.Name]*sqlapi.Relation{}
	for name, fields := range options.Inputs {
		known[name] = &sqlapi.Relation{Schema: types.NewSchema(name, fields), Supplied: true, Layout: options.Layouts[name]}
	}
	return func(name ident.Name) *sqlapi.Relation {
		if known[name] != nil {
			return known[name]
		}
		if i := slices.IndexFunc(options.Points, func(r query.PointRelation) bool { return r.Label == name }); i >= 0 {
			known[name] = p.pointRelation(graph, options.Dialect, options.Points[i])
			return known[name]
		}
		known[name] = p.executor.cache.storedRelation(graph, name)
		view, _ := graph.Catalog().Relation(name).(*ast.CreateView)
		switch {
		case known[name] != nil:
		case view != nil && view.Query != nil && view.Query.IsRecursive() && !subscription:
			relation, err := p.planRecursiveView(graph, view, options)
			known[name], *failure = relation, cmp.Or(*failure, err)
			return relation
		case subscription && graph.Relay(name) != nil:
			known[name] = &sqlapi.Relation{Schema: graph.Relay(name).Schema}
		case graph.ReadableFromSources(name):
			known[name] = &sqlapi.Relation{Schema: graph.Relay(name).Schema, Supplied: true, FromSource: true}
		default:
			known[name] = p.systemRelation(graph, options.System, name)
			return known[name]
		}
		p.addRelations(name)
		return known[name]
	}
}

// readsSources reports whether the query reads a table from its source.
func (p *Plan) readsSources() bool {
	return slices.ContainsFunc(p.compiled.Stages, func(s *sqlapi.Stage) bool {
		return s.Kind == sqlapi.StageScan && s.Scan.Relation.FromSource
	})
}

func (p *Plan) addRelations(names ...ident.Name) {
	for _, name := range names {
		if !slices.Contains(p.relations, name) {
			p.relations = append(p.relations, name)
		}
	}
}

// planStages sets p.readers and p.operators.
func (p *Plan) planStages(graph *model.Graph) (faults fault.Diagnostics) {
	p.readers = map[*sqlapi.Stage]int{}
	var operators *model.Graph
	for _, stage := range p.compiled.Stages {
		for _, input := range stage.Inputs {
			p.readers[input]++
		}
		if stage.Kind != sqlapi.StageOperator {
			continue
		}
		if operators == nil {
			operators, faults = graph.QueryOperators(p.compiled.Definitions)
			if len(faults) > 0 {
				return faults
			}
			p.operators = map[*sqlapi.Stage]*operatorPlan{}
		}
		p.operators[stage] = newOperatorPlan(operators.Node(stage.Operator.DefKind(), stage.Operator.DefName()))
	}
	return nil
}

// describe sets the parameters, the columns and the schema.
func (p *Plan) describe(parameters []sqlapi.Parameter, r request) {
	p.parameters = make([]query.Column, len(parameters))
	copy(p.parameters, r.Declared)
	for i, parameter := range parameters {
		p.parameters[i].Type, p.parameters[i].MayBeBytes = parameter.Type, parameter.MayBeBytes
		p.parameters[i].OID = cmp.Or(p.parameters[i].OID, pgtypes.RefinedOID(parameter.Type, parameter.Refinement))
		if parameter.Literal {
			p.literalParameters = append(p.literalParameters, i)
		}
		if parameter.Type.Scalar == types.Invalid && !r.ForWrite && !r.partial {
			p.parameters[i].Type = types.Of(types.String)
		}
	}
	var fields []types.Field
	p.columns = make([]query.Column, 0, len(p.compiled.Columns)) // nil would mean that there are no rows
	for i, c := range p.compiled.Columns {
		oid := pgtypes.RefinedOID(c.Type, c.Refinement)
		if oid == 0 && c.Origin.Length != 0 {
			oid = pgtypes.VarcharOID
		}
		p.columns = append(p.columns, query.Column{
			Name: c.Name, Type: c.Type, OID: oid, Sensitive: c.Sensitive, Origin: c.Origin,
			Padded: p.compiled.Layout.Logical[string(sqlapi.ResultField(i))] == "padded",
			Enum:   p.compiled.Layout.Enums[sqlapi.ResultField(i)],
		})
		fields = append(fields, types.Field{
			Name: sqlapi.ResultField(i), ExternalName: c.Name, Type: c.Type, Optional: true, Sensitive: c.Sensitive,
		})
	}
	p.schema = types.NewSchema("result", fields)
}
