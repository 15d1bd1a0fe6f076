// SPDX-License-Identifier: Apache-2.0

package write

import (
	"cmp"
	"context"
	"fmt"
	"iter"
	"slices"
	"strconv"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/parse"
	"github.com/nervix-go/nervix/host/query"
	"github.com/nervix-go/nervix/host/query/exec"
	"github.com/nervix-go/nervix/host/query/pgtypes"
	"github.com/nervix-go/nervix/host/sql/sqlapi"
)

// A valueList is the plan of the VALUES of an INSERT.
//
// Drivers send thousands of rows in one list, so the plan holds no object for each value. It has one byte
// for its kind, and the values of one kind and column wait in a queue. For example:
//
//	(1, '{}'::jsonb, $1)        literal   folded   parameter
//	(2, NULL, now())            literal   null     computed
//
// Planning fills the queues of the literal and folded values, and each execution fills the others. It then
// builds the columns by taking each value from the queue of its kind.
type valueList struct {
	rows int
	// kinds has an element for each value, row by row.
	kinds []valueKind
	// queues has those of each column.
	queues [][queuedKinds]valueQueue
	// parameters has an element for each value of that kind.
	parameters []parameterValue
	// queries have one row each. Their columns are the computed values, in order.
	queries []*exec.Plan
	// laterQueries continues queries, or is nil. It compiles them again, because they are too many to keep.
	laterQueries iter.Seq2[*exec.Plan, error]
	// textBytes is the length of the statement.
	textBytes int
}

type valueKind uint8

const (
	// kindLiteral is converted from its text, without the compiler.
	kindLiteral valueKind = iota
	// kindFolded is a constant in a long list, which the compiler has evaluated in advance.
	kindFolded
	// kindComputed is evaluated by a query in each execution.
	kindComputed
	// kindParameter is a parameter, perhaps inside casts.
	kindParameter
	// kindGenerated is DEFAULT for an identity column.
	kindGenerated
	kindNull

	// queuedKinds counts the kinds that have a queue.
	queuedKinds = kindNull
)

type parameterValue struct {
	// number counts from 1. Unless conversion is nil, the argument is passed to it as $1.
	number     int
	conversion *exec.Plan
}

// parameterPlan converts parameters that have the same declared type, casts and column.
type parameterPlan struct {
	inferred   query.Column
	conversion *exec.Plan
}

const (
	// A query has at most valuesPerQuery values, and ends when their text reaches textBytesPerQuery.
	valuesPerQuery    = 128
	textBytesPerQuery = 16 << 10
	// maxKeptValues is the number of computed values for which a long list keeps the queries.
	maxKeptValues = 512
	// maxFoldedWidth is the greatest size in bytes to which a type may pad a folded value.
	maxFoldedWidth = 64
)

// A valueGroup has the values of one query, each cast to the type of its column.
type valueGroup struct {
	values []*ast.SQLExpr
	// indexes are those in valueList.kinds, and columns those in the table.
	indexes, columns []int
	textBytes        int
	// isDefault records for each computed value whether it was written as DEFAULT.
	isDefault []bool
}

// add appends a value, and reports whether the group is full.
func (g *valueGroup) add(value *ast.SQLExpr, index, column int) (full bool) {
	g.values, g.indexes, g.columns = append(g.values, value), append(g.indexes, index), append(g.columns, column)
	g.textBytes += value.Span.Length
	return len(g.values) == valuesPerQuery || g.textBytes >= textBytesPerQuery
}

func (p *planner) planValues(s *ast.Insert) {
	width := len(p.columns)
	list := &valueList{
		rows: s.RowCount(), kinds: make([]valueKind, s.RowCount()*width),
		queues: make([][queuedKinds]valueQueue, width), textBytes: len(s.Text.Value),
	}
	p.values = list
	decoders := make([]literalDecoder, width)
	plans := map[string]parameterPlan{}
	var text []byte
	var constants valueGroup
	folds := s.Packed != nil && s.With == nil // every query has that clause
	for i, e := range parse.InsertedValues(s, nil) {
		column := p.columns[i%width]
		if e.IsDefault() && p.target.definition.Columns[column].Identity != nil {
			list.kinds[i] = kindGenerated
			continue
		}
		e = p.orDefault(e, column)
		if e.Kind == ast.SQLNull {
			list.kinds[i] = kindNull
			continue
		}
		value := e
		if folds {
			value = p.withoutRedundantCast(e, column)
		}
		if literal, ok := p.literalText(value, column); ok {
			text = append(text[:0], literal...)
			if p.decoderOf(&decoders[i%width], column).add(text) {
				list.kinds[i] = kindLiteral
				continue
			}
		}
		cast := p.assignment(e, column)
		if parameter := p.parameterOf(cast, plans); parameter.number != 0 {
			list.kinds[i] = kindParameter
			list.parameters = append(list.parameters, parameter)
			continue
		}
		list.kinds[i] = kindComputed
		if folds && isConstant(cast) && constants.add(p.assignment(parse.KeepValue(e), column), i, column) {
			p.fold(constants)
			constants = valueGroup{}
		}
	}
	p.fold(constants)
	for i := range decoders {
		decoders[i].flush()
		list.queues[i][kindLiteral] = decoders[i].values
	}
	p.planComputed(s)
}

// withoutRedundantCast returns the operand of a cast to the very type of a column, as psycopg2 writes in
// '2026-01-01'::date. It returns any other value unchanged.
func (p *planner) withoutRedundantCast(e *ast.SQLExpr, column int) *ast.SQLExpr {
	c := &p.target.definition.Columns[column]
	if e.Kind == ast.SQLCast && e.Text == "cast" && e.Type.Equal(p.target.fields[column].Type.Narrowed()) &&
		e.Spelling == c.Spelling && slices.Equal(e.TypeNames, c.TypeNames) && !p.isBareNumeric(column) {
		return e.Args[0]
	}
	return e
}

// literalText returns the text of a literal that needs no compiler for a column, unless it is invalid.
func (p *planner) literalText(e *ast.SQLExpr, column int) (_ string, ok bool) {
	t, definition := p.target.fields[column].Type, &p.target.definition.Columns[column]
	text, spelling := e.Text, definition.Spelling
	if e.Kind == ast.SQLOperator && e.Text == "negate" && e.Args[0].Kind == ast.SQLNumber {
		e = e.Args[0]
		text = "-" + e.Text
		mantissa, _, _ := strings.Cut(strings.ToLower(e.Text), "e")
		if p.dialect.Postgres && strings.Trim(mantissa, "0.") == "" { // the literal is a numeric, which has no -0
			text = e.Text
		}
	}
	switch {
	case refinesType(definition.TypeNames):
	case spelling.Enum != "" && (t.IsList() || !p.isEnumValue(spelling.Enum, text)):
	case p.dialect.Postgres && spelling.HasLength && (len(text) > spelling.Length || spelling.Name != ""):
	case p.dialect.Postgres && (spelling.Name == "NAME" || spelling.Name == "OID"):
	case p.dialect.LiteralZone != "" && t.Has(types.Datetime, types.WideDatetime):
	case p.isBareNumeric(column) && !holdsDigits(t, text):
	case e.Kind == ast.SQLString && (p.postgres || t.Scalar == types.String),
		e.Kind == ast.SQLNumber && (t.Scalar.Numeric() || t.Scalar == types.Decimal),
		e.Kind == ast.SQLBool && t.Scalar == types.Bool:
		return text, true
	}
	return "", false
}

func (p *planner) isEnumValue(name ident.Name, text string) bool {
	enum, ok := p.graph.Catalog().Find(ident.Ref{Kind: ident.KindType, Name: name}).(*ast.CreateType)
	return ok && slices.Contains(enum.Values, text)
}

// decoderOf sets up the decoder of a column at its first use, and returns it.
func (p *planner) decoderOf(d *literalDecoder, column int) *literalDecoder {
	if d.decode == nil {
		d.t = p.target.fields[column].Type
		d.decode = pgtypes.Style(p.dialect).NewDecoder(d.t, cmp.Or(p.refinedOID(column), pgtypes.OID(d.t)), pgtypes.Text)
	}
	return d
}

// isConstant reports whether a value has only literals, casts and lists, and is not much larger than its text.
func isConstant(e *ast.SQLExpr) bool {
	switch {
	case e.Kind <= ast.SQLInterval:
	case e.Kind == ast.SQLOperator && (e.Text == "negate" || e.Text == "list"):
	case e.Kind != ast.SQLCast, e.Type.FixedBytes() > maxFoldedWidth:
		return false
	case e.Spelling.Name == "CHAR" && e.Spelling.Length > maxFoldedWidth:
		return false
	}
	return !slices.ContainsFunc(e.Args, func(arg *ast.SQLExpr) bool { return !isConstant(arg) })
}

// fold evaluates constants. If that fails they stay computed, so that the error comes in its usual turn.
func (p *planner) fold(g valueGroup) {
	if g.values == nil {
		return
	}
	plan := p.detached(nil).compileValues(g.values, g.columns, nil, nil, nil)
	if plan == nil {
		return
	}
	row, err := oneRow(context.Background(), plan, nil, nil)
	fields := pick(p.target.fields, g.columns)
	if err == nil {
		row, err = convertArrays(row, fields)
	}
	if err != nil || checkTypes(row, fields) != nil {
		return
	}
	for i, index := range g.indexes {
		p.values.kinds[index] = kindFolded
		p.values.queues[index%len(p.columns)][kindFolded].add(row[i])
	}
}

// detached returns a planner with other parameters, whose queries affect neither the statement nor the cache.
func (p *planner) detached(parameters []query.Column) *planner {
	other, statement := *p, *p.Statement
	statement.parameters, statement.reads = slices.Clone(parameters), nil
	other.Statement, other.cacheKey = &statement, ""
	return &other
}

// planComputed compiles the computed values.
func (p *planner) planComputed(s *ast.Insert) {
	list, kept := p.values, 0
	shared := map[string]*exec.Plan{}
	for g := range p.computedGroups(s, 0) {
		var key string
		if s.Packed != nil {
			key = g.sharingKey()
		}
		plan := shared[key]
		if plan == nil {
			plan = p.compileValues(g.values, g.columns, nil, nil, nil)
			// Each plan has a copy of the parameters. Sixteen of them, or bytes of text, weigh as one value.
			kept += max(len(g.values), g.textBytes/16) + len(p.parameters)/16
		}
		switch {
		case plan == nil:
			return
		case s.Packed == nil || kept <= maxKeptValues:
			list.queries = append(list.queries, plan)
			if key != "" {
				shared[key] = plan
			}
		case list.laterQueries == nil:
			list.laterQueries = p.compileAgain(s, g.indexes[0], shared)
		}
	}
}

// sharingKey is equal for groups that can share a plan. It is "" unless each value is the default of its
// column, or a call such as now(). Those are what a list usually repeats in each row.
func (g *valueGroup) sharingKey() string {
	var key []byte
	for i, cast := range g.values {
		e := cast.Args[0]
		isPlainCall := e.Kind == ast.SQLCall && e.Args == nil && e.Over == nil && e.Filter == nil && e.OrderBy == nil
		if !g.isDefault[i] && !isPlainCall {
			return ""
		}
		key = fmt.Appendln(key, g.columns[i], g.isDefault[i], e.Text, e.Callee.Text)
	}
	return string(key)
}

// compileAgain returns valueList.laterQueries for the computed values from an index on.
func (p *planner) compileAgain(s *ast.Insert, first int, shared map[string]*exec.Plan) iter.Seq2[*exec.Plan, error] {
	return func(yield func(*exec.Plan, error) bool) {
		again := p.detached(p.parameters)
		for g := range p.computedGroups(s, first) {
			plan := shared[g.sharingKey()]
			if plan == nil {
				plan = again.compileValues(g.values, g.columns, nil, nil, nil)
			}
			if !yield(plan, again.err) {
				return
			}
		}
	}
}

// computedGroups yields the computed values from an index on.
func (p *planner) computedGroups(s *ast.Insert, first int) iter.Seq[valueGroup] {
	return func(yield func(valueGroup) bool) {
		kinds := p.values.kinds
		if !slices.Contains(kinds, kindComputed) {
			return
		}
		var g valueGroup
		for i, e := range parse.InsertedValues(s, func(i int) bool { return i >= first && kinds[i] == kindComputed }) {
			column := p.columns[i%len(p.columns)]
			g.isDefault = append(g.isDefault, e.IsDefault())
			if !g.add(p.assignment(p.orDefault(parse.KeepValue(e), column), column), i, column) {
				continue
			}
			if !yield(g) {
				return
			}
			g = valueGroup{}
		}
		if g.values != nil {
			yield(g)
		}
	}
}

// holdsDigits reports whether t is a DECIMAL that would not round a number.
func holdsDigits(t types.Type, number string) bool {
	wider, err := pgtypes.Widen(t, pgtypes.NumericOID, pgtypes.Text, []byte(number))
	return t.Scalar == types.Decimal && err == nil && wider.Equal(t)
}

// parameterOf returns the zero value unless e is a parameter inside casts. It caches its plans.
func (p *planner) parameterOf(e *ast.SQLExpr, plans map[string]parameterPlan) parameterValue {
	var casts []*ast.SQLExpr
	for ; e.Kind == ast.SQLCast; e = e.Args[0] {
		casts = append(casts, e)
	}
	if e.Kind != ast.SQLParameter || p.err != nil {
		return parameterValue{}
	}
	n, _ := strconv.Atoi(e.Text) // the parser has checked it
	declared := p.parameters[n-1]
	key := fmt.Sprintln(declared.Type, declared.OID)
	for _, cast := range casts {
		key += fmt.Sprintln(cast.Text, cast.Type, cast.TypeNames, cast.Spelling)
	}
	plan, ok := plans[key]
	if !ok {
		plan = p.planParameter(casts, declared)
		plans[key] = plan
	}
	p.parameters[n-1] = plan.inferred
	return parameterValue{number: n, conversion: plan.conversion}
}

// planParameter plans the casts of a parameter, which are listed from the outside in.
func (p *planner) planParameter(casts []*ast.SQLExpr, declared query.Column) parameterPlan {
	inferred := declared
	if inferred.Type.Scalar == types.Invalid {
		inferred.Type, inferred.MayBeBytes = casts[0].Type, false
	}
	converts := func(cast *ast.SQLExpr) bool {
		return !cast.Type.Equal(inferred.Type) || p.refines(cast) ||
			cast.Type.Has(types.WideDatetime) ||
			p.dialect.Postgres && (cast.Type.Has(types.Datetime) || cast.Text != exec.AssignmentCast || declared.OID != 0) ||
			sqlapi.IsBareNumeric(cast.Type, cast.TypeNames)
	}
	if !slices.ContainsFunc(casts, converts) {
		return parameterPlan{inferred: inferred}
	}
	e := &ast.SQLExpr{Node: casts[0].Node, Kind: ast.SQLParameter, Text: "1"}
	for _, cast := range slices.Backward(casts) {
		outer := *cast
		outer.Args = []*ast.SQLExpr{e}
		e = &outer
	}
	q := p.selectQuery(selectItems([]*ast.SQLExpr{e}), nil, nil)
	q.With = nil
	options := exec.Options{Postgres: p.postgres, Dialect: p.dialect, Declared: []query.Column{declared}}
	plan, err := p.executor.Prepare(p.graph, q, options)
	if err != nil {
		p.err = err
		return parameterPlan{}
	}
	return parameterPlan{inferred: plan.Parameters()[0], conversion: plan}
}
