// SPDX-License-Identifier: Apache-2.0

package exec

import (
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/model/astutil"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/query"
	"github.com/nervix-go/nervix/host/sql/sqlapi"
)

// A recursion is a query of WITH RECURSIVE, which has the form `seed UNION [ALL] step`. The two terms
// are plans of their own. To the compiler, the name of the query is a supplied input: in step it has
// the rows of the previous round, and elsewhere those of all rounds.
//
// The compiler cannot plan those terms, so it cannot inline a recursive view. That is an input too, whose
// seed is the view's whole query and whose step is nil.
type recursion struct {
	input      ident.Name
	seed, step *Plan
	distinct   bool
}

const recursionHint = "write WITH RECURSIVE r AS (first rows UNION ALL further rows FROM r)"

// planRecursions sets p.recursions, and replaces their queries in r with inputs.
func (p *Plan) planRecursions(r *request) error {
	nested := !r.partial && hasNestedRecursion(r.query)
	if r.subscription || !nested && !r.query.IsRecursive() {
		return nil
	}
	p.recursions = map[ident.Name]*recursion{}

	// The caller owns the query and the maps.
	r.Inputs = maps.Collect(maps.All(r.Inputs))
	r.Layouts = maps.Collect(maps.All(r.Layouts))
	if nested {
		r.query = astutil.Clone(r.query)
		return p.planNestedRecursions(r, nil, r.query)
	}
	r.query = new(*r.query)
	r.query.With = slices.Clone(r.query.With)
	for i := range r.query.With {
		if err := p.planRecursion(r, nil, r.query.With, i); err != nil {
			return err
		}
	}
	return nil
}

// hasNestedRecursion reports whether a subquery of q begins with a recursion.
func hasNestedRecursion(q *ast.Query) (found bool) {
	ast.InspectSQL(q, func(node any) bool {
		switch node := node.(type) {
		case *ast.Query:
			found = found || node != q && node.IsRecursive()
		case *ast.SQLExpr:
			return !found && node.Kind > ast.SQLString // an INSERT can have very many literals
		}
		return !found
	})
	return found
}

// planNestedRecursions plans the recursions of q and of its subqueries. outer has the named queries around q.
//
// The terms of a correlated recursion do not compile on their own. It is left to the compiler, which rejects or unrolls it.
func (p *Plan) planNestedRecursions(r *request, outer []ast.NamedQuery, q *ast.Query) (err error) {
	if q != r.query && q.Zone != "" { // q has replaced a view, whose zone planTerm must give to the terms
		defer func(zone string) { r.query.Zone = zone }(r.query.Zone)
		r.query.Zone = q.Zone
	}
	for i, named := range q.With {
		if named.Recursive {
			err = p.planRecursion(r, outer, q.With, i)
		} else {
			err = p.planNestedRecursions(r, slices.Concat(outer, q.With[:i]), named.Query)
		}
		if err != nil && q != r.query && (r.OnlyCatalog || query.Diagnose(err)[0].Code == fault.SQLName) {
			q.With[i], err = named, nil
		}
		if err != nil {
			return err
		}
	}
	ast.InspectSQL(q, func(node any) bool {
		if subquery, ok := node.(*ast.Query); ok && subquery != q && err == nil {
			err = p.planNestedRecursions(r, slices.Concat(outer, q.With), subquery)
			return false
		}
		_, isNamed := node.(*ast.NamedQuery)
		return !isNamed && err == nil
	})
	return err
}

// planRecursion plans the query with an index in a WITH clause, if it is recursive. outer has the named queries
// around that clause.
func (p *Plan) planRecursion(r *request, outer, clause []ast.NamedQuery, index int) (err error) {
	named := &clause[index]
	if !named.Recursive || !named.Query.ReadsNamed(clause, index) { // the session may have found a table in that spelling
		named.Recursive = false
		return nil
	}
	seed, step, ok := ast.RecursiveTerms(clause, index)
	if !ok {
		return errorAt(named.Name.Span, fault.SQLUnsupported, "this form of WITH RECURSIVE is not supported", recursionHint)
	}

	// The seed decides the columns of the input.
	input := ident.Name("recursive query " + strconv.Itoa(len(p.recursions)+1))
	c := &recursion{input: input, distinct: !step.Selects[0].Operator.All}
	p.recursions[c.input] = c
	c.seed, err = p.planWideTerm(r, slices.Concat(outer, clause[:index]), selectAll(&ast.FromItem{Node: seed.Node, Query: &seed}))
	if err != nil {
		return err
	}
	r.Inputs[c.input] = c.seed.schema.Fields()
	r.Layouts[c.input] = c.seed.compiled.Layout
	named.Query = selectAll(&ast.FromItem{Node: seed.Node, Name: ast.SQLName{Text: string(c.input)}})
	named.Recursive = false

	// DuckDB casts the rows of the step to those columns, and PostgreSQL requires equal types.
	stepQuery := selectAll(&ast.FromItem{Node: step.Node, Query: &step})
	visible := slices.Concat(outer, clause[:index+1])
	c.step, err = p.planWideTerm(r, visible, stepQuery)
	if err == nil && !r.Dialect.Postgres && len(c.seed.columns) == len(c.step.columns) {
		stepQuery.Selects[0].Items = c.convertedColumns()
		c.step, err = p.planTerm(r, visible, stepQuery)
	}
	if err != nil {
		return err
	}
	return c.checkColumns(named.Name.Span, r.Dialect)
}

func selectAll(from *ast.FromItem) *ast.Query {
	star := ast.SelectItem{Node: from.Node, Expr: &ast.SQLExpr{Node: from.Node, Kind: ast.SQLStar, Star: &ast.Star{}}}
	return &ast.Query{Node: from.Node, Selects: []*ast.Select{{Node: from.Node, Items: []ast.SelectItem{star}, From: from}}}
}

// planTerm compiles a query that sees some named queries of r. It adds the types that it infers
// for parameters to r.
func (p *Plan) planTerm(r *request, visible []ast.NamedQuery, q *ast.Query) (*Plan, error) {
	q.With, q.Text, q.Zone, q.OfView = visible, r.query.Text, r.query.Zone, r.query.OfView
	options := r.Options
	options.CacheKey = ""
	term, err := p.executor.prepare(request{Options: options, graph: r.graph, query: q, partial: true})
	if err != nil {
		return nil, err
	}
	r.Declared = term.parameters
	p.dependOn(term)
	return term, nil
}

// planWideTerm is planTerm for a result of selectAll. In PostgreSQL's dialect it widens all timestamps, so
// that those of the two terms have the same type.
func (p *Plan) planWideTerm(r *request, visible []ast.NamedQuery, q *ast.Query) (*Plan, error) {
	term, err := p.planTerm(r, visible, q)
	isNarrow := func(c query.Column) bool { return c.Type.Leaf() == types.Datetime }
	if err != nil || !r.Dialect.Postgres || !slices.ContainsFunc(term.columns, isNarrow) {
		return term, err
	}
	from := q.Selects[0].From
	from.Alias = ast.SQLName{Text: "term"}
	var items []ast.SelectItem
	for i, column := range term.columns {
		name := ast.SQLName{Text: "c" + strconv.Itoa(i)}
		from.Columns = append(from.Columns, name)
		value := &ast.SQLExpr{Node: q.Node, Kind: ast.SQLColumn, Names: []ast.SQLName{name}}
		if isNarrow(column) {
			wide := ast.TableColumn{Type: column.Type.Widened(), TypeNames: []string{"TIMESTAMPTZ"}}
			if term.compiled.Columns[i].Refinement != "" {
				wide.TypeNames[0] = "TIMESTAMP"
			}
			value = wide.Cast("cast", value)
		}
		items = append(items, ast.SelectItem{Node: q.Node, Expr: value, Alias: ast.SQLName{Text: column.Name}})
	}
	q.Selects[0].Items = items
	return p.planTerm(r, visible, q)
}

// dependOn records what a plan that p runs has read.
func (p *Plan) dependOn(term *Plan) {
	p.addRelations(term.relations...)
	if term.system != nil {
		p.system = term.system
	}
}

// planRecursiveView adds a view to p.recursions, and describes the input that stands for it.
func (p *Plan) planRecursiveView(graph *model.Graph, view *ast.CreateView, options Options) (*sqlapi.Relation, error) {
	q := astutil.CloneWithoutSpans(view.StoredQuery())
	q.OfView = true
	options = Options{
		Dialect:  sqlapi.Dialect{Postgres: options.Dialect.Postgres}, // the view does not have the zone of its reader
		ForWrite: options.ForWrite, Shielded: options.Shielded, System: options.System,
	}
	term, err := p.executor.prepare(request{Options: options, graph: graph, query: q, partial: true})
	if err != nil {
		return nil, err
	}
	p.dependOn(term)
	if p.recursions == nil {
		p.recursions = map[ident.Name]*recursion{}
	}
	name := view.DefName()
	p.recursions[name] = &recursion{input: name, seed: term}
	fields := slices.Clone(term.schema.Fields())
	for i, declared := range graph.Relay(name).Schema.Fields() {
		fields[i].ExternalName = declared.External()
	}
	return &sqlapi.Relation{Schema: types.NewSchema(name, fields), Supplied: true, Layout: term.compiled.Layout}, nil
}

// convertedColumns selects the columns of the step with the types of the seed.
func (c *recursion) convertedColumns() (items []ast.SelectItem) {
	for i, column := range c.seed.columns {
		value := &ast.SQLExpr{Kind: ast.SQLPosition, Text: strconv.Itoa(i + 1)}
		if !column.Type.Equal(c.step.columns[i].Type) && !column.Type.Has(types.Struct, types.Map) {
			value = ast.TableColumn{Type: column.Type, TypeNames: []string{""}}.Cast("cast", value)
		}
		items = append(items, ast.SelectItem{Expr: value})
	}
	return items
}

func (c *recursion) checkColumns(span fault.Span, dialect sqlapi.Dialect) error {
	sameType := func(a, b query.Column) bool { return a.Type.Equal(b.Type) }
	sameLogicals := !dialect.Postgres || maps.Equal(c.seed.compiled.Layout.Logical, c.step.compiled.Layout.Logical)
	if !slices.EqualFunc(c.seed.columns, c.step.columns, sameType) || !sameLogicals {
		return errorAt(span, fault.SQLType, "the two terms of WITH RECURSIVE have different columns",
			"select the same number in both, and cast them to the same types")
	}
	for _, column := range slices.Concat(c.seed.compiled.Columns, c.step.compiled.Columns) {
		switch {
		case column.Sensitive:
			return errorAt(span, fault.ConstructSensitive, "WITH RECURSIVE cannot select a sensitive column", "use other columns")
		case c.distinct && strings.HasPrefix(string(column.Refinement), "json"):
			return errorAt(span, fault.SQLUnsupported, "UNION of JSON values is not supported", recursionHint)
		}
	}
	return nil
}
