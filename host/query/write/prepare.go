// SPDX-License-Identifier: Apache-2.0

package write

import (
	"fmt"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/query"
	"github.com/nervix-go/nervix/host/query/exec"
	"github.com/nervix-go/nervix/host/query/pgtypes"
	"github.com/nervix-go/nervix/host/registry"
	"github.com/nervix-go/nervix/host/sql/sqlapi"
)

// maxCachedText is the length in bytes up to which the queries of a statement are cached.
const maxCachedText = 4096

// planner builds a Statement. After the first error its methods do nothing useful, but stay safe to call.
type planner struct {
	*Statement
	executor *exec.Executor
	postgres bool
	dialect  sqlapi.Dialect
	system   exec.System
	points   []query.PointRelation
	// shielded is that field of exec.Options.
	shielded bool
	// cacheKey is exec.Options.CacheKey of the last query.
	cacheKey string
	// write has the clauses that the statements share, and target is its table.
	write  ast.Write
	target *table
	err    error
}

// A Lock writes rows again without changing them, so that other writes conflict with its transaction.
// Its Set is empty, and its From includes its table.
type Lock ast.Update

// Prepare plans an *ast.Insert, *ast.Update, *ast.Delete, *ast.Truncate, *ast.RestoreTable or *Lock, or
// an *ast.Copy from the client. graph is that of d, and log has its sequences.
// It ignores the options ForWrite and Inputs. It checks no privileges.
func Prepare(
	executor *exec.Executor, log Log, d *registry.Domain, graph *model.Graph,
	statement ast.Statement, options exec.Options,
) (*Statement, error) {
	p := &planner{
		Statement: &Statement{domain: d, graph: graph, log: log, parameters: slices.Clone(options.Declared)},
		executor:  executor, postgres: options.Postgres, system: options.System, cacheKey: options.CacheKey,
		dialect: options.Dialect, points: options.Points, shielded: options.Shielded,
	}
	switch s := statement.(type) {
	case *ast.Insert:
		p.planWrite(insertCommand, s.Write, func() { p.planInsert(s) })
	case *ast.Update:
		p.planWrite(updateCommand, s.Write, func() {
			p.source = p.planUpdate(s.Set, p.joined(s.From), s.Condition, nil)
			p.checkReturning(s.From)
		})
	case *Lock:
		p.planWrite(updateCommand, s.Write, func() { p.source = p.planUpdate(nil, s.From, s.Condition, nil) })
		p.onlyLocks = true
	case *ast.Delete:
		p.planWrite(deleteCommand, s.Write, func() { p.planDelete(s) })
	case *ast.Copy:
		p.planWrite(copyCommand, ast.Write{Interactive: s.Interactive, Table: s.Table}, func() { p.planCopy(s) })
	case *ast.RestoreTable:
		p.planRestore(s)
	case *ast.Truncate:
		p.command, p.restartsIdentity = truncateCommand, s.RestartIdentity
		for _, target := range s.Tables {
			p.addTarget(target)
		}
	}
	if p.err != nil {
		return nil, p.err
	}
	for i, parameter := range p.parameters {
		if parameter.Type.Scalar == types.Invalid {
			p.parameters[i].Type = types.Of(types.String)
		}
	}
	p.reads = slices.Compact(slices.Sorted(slices.Values(p.reads)))
	p.relations = slices.Compact(slices.Sorted(slices.Values(append(p.relations, p.reads...))))
	return p.Statement, nil
}

func (p *planner) fail(span fault.Span, code fault.Code, message, hint string) {
	if p.err == nil {
		p.err = &query.Error{Diagnostics: fault.Diagnostics{fault.At(fault.StageCheck, code, span, message, hint)}}
	}
}

// planWrite resolves the table of a statement, calls planRows, and plans RETURNING.
func (p *planner) planWrite(command string, w ast.Write, planRows func()) {
	p.command, p.write = command, w
	p.parameters = append(p.parameters, make([]query.Column, max(0, w.Parameters-len(p.parameters)))...)
	p.addTarget(w.Table)
	if p.err != nil {
		return
	}
	if command == insertCommand || command == copyCommand {
		p.planUniques(p.target.all)
	}
	planRows()
	if command != deleteCommand {
		p.planConstraints()
	}
	if w.Returning != nil {
		// This query comes last, because it gives the type STRING to the parameters that have none yet.
		returning := p.selectQuery(w.Returning, p.inputItem(), nil)
		p.returning = p.compile(returning, exec.Options{Inputs: inputs(pick(p.target.fields, p.target.declared))})
	}
}

func (p *planner) addTarget(target ast.Target) {
	p.target = findTable(p.graph, target.Name)
	exists := func(kind ident.Kind) bool {
		return p.graph.Catalog().Find(ident.Ref{Kind: kind, Name: target.Name}) != nil
	}
	lettersHint := func(kind ident.Kind) string {
		letters := ast.ErrorPolicyOf(p.graph.Catalog().Find(ident.Ref{Kind: kind, Name: target.Name})).To.Name
		if letters == "" {
			return ""
		}
		return "; its letters are in " + string(letters)
	}
	name := string(target.Name)
	switch {
	case p.target != nil:
		p.targets = append(p.targets, p.target)
		p.relations = append(p.relations, target.Name)
	case exists(ident.KindTable):
		p.fail(target.Span, fault.WriteTarget, "TABLE "+name+" cannot be changed, because its rows come from a source",
			"change them there, or write to a table that was created without FROM"+lettersHint(ident.KindTable))
	case exists(ident.KindView):
		p.fail(target.Span, fault.WriteTarget, "VIEW "+name+" cannot be changed, because its rows come from a query",
			"write to the tables that it reads"+lettersHint(ident.KindView))
	default:
		p.fail(target.Span, fault.QueryRelation, "there is no table `"+name+"`", "SHOW TABLES lists them")
	}
}

// compile prepares one query of the statement. All of them share the parameters, so the first that
// mentions one decides its type.
func (p *planner) compile(q *ast.Query, options exec.Options) (plan *exec.Plan) {
	if p.err != nil {
		return nil
	}
	options.Postgres, options.Declared = p.postgres, slices.Clone(p.parameters)
	options.Dialect, options.Points, options.Shielded = p.dialect, p.points, p.shielded
	if options.Inputs != nil && p.dialect.Postgres {
		options.Layouts = p.inputLayouts(options.ForWrite && p.command == copyCommand)
	}
	if options.ForWrite { // RETURNING may be evaluated again, so it must send no signals
		options.System = p.system
	}
	// Clients repeat only short statements with parameters.
	if p.cacheKey != "" && len(p.cacheKey) <= maxCachedText && len(p.parameters) > 0 {
		p.cacheKey += "\x00"
		options.CacheKey = p.cacheKey
	}
	plan, p.err = p.executor.Prepare(p.graph, q, options)
	if p.err != nil {
		return nil
	}
	for i, parameter := range plan.Parameters() {
		if parameter.Type.Scalar != types.Invalid {
			p.parameters[i] = parameter
		}
	}
	for _, name := range plan.Relations() {
		if name != inputName {
			p.reads = append(p.reads, name)
		}
	}
	return plan
}

// compileValues prepares a query whose results are values of the given columns of the target. input
// has the fields of inputName, or is nil.
func (p *planner) compileValues(
	values []*ast.SQLExpr, columns []int, from *ast.FromItem, where *ast.SQLExpr, input []types.Field,
) *exec.Plan {
	// The error of a row shows the alias. The quotes keep it apart from the names in the expressions.
	items := selectItems(values)
	for i, column := range columns[:min(len(columns), len(items))] {
		if from == nil || !slices.Contains(columns[i+1:], column) {
			items[i].Alias.Text = "`" + p.target.fields[column].External() + "`"
		}
	}
	plan := p.compile(p.selectQuery(items, from, where), exec.Options{ForWrite: true, Inputs: inputs(input)})
	if plan == nil {
		return nil
	}
	if len(plan.Columns()) != len(columns) {
		p.fail(p.write.Span, fault.SQLType, "a value stands for several columns", "write one expression for each column")
		return nil
	}
	for i, result := range plan.Columns() {
		if f := p.target.fields[columns[i]]; result.Sensitive && !f.Sensitive {
			p.fail(values[i].Span, fault.UserDenied,
				"a sensitive value cannot be written to the column `"+f.External()+"`, which is not SENSITIVE",
				"write it to a SENSITIVE column")
		}
	}
	return plan
}

// resolveColumns returns the indexes of distinct columns of the target, or all declared ones for nil.
func (p *planner) resolveColumns(names []ast.SQLName) (columns []int) {
	if names == nil {
		return p.target.declared
	}
	for _, name := range names {
		column := p.target.column(name.Text)
		if column < 0 {
			p.fail(name.Span, fault.QueryColumn, "there is no column `"+name.Text+"` in "+p.target.String(),
				"DESCRIBE "+string(p.target.name())+" lists its columns")
		} else if slices.Contains(columns, column) {
			p.fail(name.Span, fault.SyntaxUnexpected, "the column `"+name.Text+"` is named twice", "remove one of them")
		}
		columns = append(columns, max(column, 0))
	}
	return columns
}

func (p *planner) planInsert(s *ast.Insert) {
	p.columns = p.resolveColumns(s.Columns)
	var width int
	var rows *ast.Query
	if s.Query == nil {
		width = len(s.Values[0])
	} else {
		rows = p.withTypedConstants(s.Query)
		width = p.countColumns(rows)
	}
	if width > len(p.columns) || width < len(s.Columns) {
		p.fail(s.Table.Span, fault.SyntaxUnexpected,
			fmt.Sprintf("INSERT has %d values for %d columns", width, len(p.columns)),
			"give one value for each of: "+p.target.list(p.columns))
	}
	if p.err != nil {
		return
	}
	p.columns = p.columns[:width]
	p.checkInsertedIdentities(s)
	if rows == nil {
		p.planValues(s)
	} else {
		p.planConversion(&ast.FromItem{Node: rows.Node, Query: rows}, nil)
	}
	if s.OnConflict != nil {
		p.planOnConflict(s.OnConflict)
	}
}

// countColumns returns the width of a query, or 0 after an error.
func (p *planner) countColumns(q *ast.Query) int {
	star := ast.SelectItem{Node: q.Node, Expr: &ast.SQLExpr{Node: q.Node, Kind: ast.SQLStar, Star: &ast.Star{}}}
	all := p.selectQuery([]ast.SelectItem{star}, &ast.FromItem{Node: q.Node, Query: q}, nil)
	plan := p.compile(all, exec.Options{ForWrite: true})
	if plan == nil {
		return 0
	}
	return len(plan.Columns())
}

// withTypedConstants returns the query of an INSERT, in which the selected parameters and strings have
// the types of their columns.
func (p *planner) withTypedConstants(q *ast.Query) *ast.Query {
	if len(q.Selects) > 1 {
		return q
	}
	q = cloneTree(q)
	items := q.Selects[0].Items
	for i := 0; i < min(len(items), len(p.columns)) && !expandsToColumns(items[i].Expr); i++ {
		e := items[i].Expr
		if e.Kind == ast.SQLParameter || e.Kind == ast.SQLString || p.repeatsBareNumeric(e, p.columns[i]) {
			items[i].Expr = p.assignment(e, p.columns[i])
		}
	}
	return q
}

// planConversion sets the source to the rows of from, cast by position to the supplied columns.
func (p *planner) planConversion(from *ast.FromItem, input []types.Field) {
	from.Alias = ast.SQLName{Text: "supplied"}
	var values []*ast.SQLExpr
	for i, column := range p.columns {
		from.Columns = append(from.Columns, positionalName(i))
		value := &ast.SQLExpr{Node: from.Node, Kind: ast.SQLColumn, Names: []ast.SQLName{positionalName(i)}}
		if p.dialect.Postgres && input != nil && input[i].Type.Leaf() == types.String {
			value = p.target.definition.Columns[column].Cast("cast", value) // COPY has not parsed this text
			value.Spelling.Length, value.Spelling.HasLength = 0, false
		}
		values = append(values, p.assignment(value, column))
	}
	p.source = p.compileValues(values, p.columns, from, nil, input)
}

func (p *planner) planCopy(s *ast.Copy) {
	p.columns = p.copiedColumns(s)
	p.copyFields = pick(p.target.fields, p.columns)
	converts := false
	for i, column := range p.columns {
		field := &p.copyFields[i]
		field.Optional = true // NOT NULL is checked after the conversion
		oid := p.refinedOID(column)
		switch {
		case !p.isBareNumeric(column):
		case p.dialect.Postgres && p.postgres: // only text has all the digits
			oid = pgtypes.OID(field.Type)
			field.Type = textLike(field.Type)
		default:
			field.Type = sqlapi.UnroundedType(field.Type)
		}
		p.copyOIDs = append(p.copyOIDs, oid)
		converts = converts || p.isBareNumeric(column) || p.refines(p.target.definition.Columns[column].Cast("cast", nil))
	}
	if converts {
		p.planConversion(p.inputItem(), p.copyFields)
	}
}

// textLike returns STRING, or a list of it if t is a list.
func textLike(t types.Type) types.Type {
	if t.IsList() {
		return types.ListOf(types.Of(types.String))
	}
	return types.Of(types.String)
}

func (p *planner) planOnConflict(c *ast.OnConflict) {
	t := p.target
	p.planArbiters(c)
	if c.Set == nil {
		p.skipsDuplicates = true
		return
	}

	// The proposed row follows the stored one in the same input, which saves a join.
	fields := slices.Clone(t.fields)
	for i, f := range t.fields {
		f.Name, f.ExternalName, f.StorageName = excludedField(i), "", ""
		fields = append(fields, f)
	}
	c = cloneTree(c)
	p.renameExcluded(c)
	p.upsertInput = fields
	p.upsert = p.planUpdate(c.Set, p.inputItem(), c.Condition, fields)
	p.reads = append(p.reads, t.name())
}

// planUpdate returns a query for the old key and the new row of each selected row.
func (p *planner) planUpdate(
	set []ast.ColumnAssignment, from *ast.FromItem, where *ast.SQLExpr, input []types.Field,
) *exec.Plan {
	names := []ast.SQLName{}
	for _, a := range set {
		names = append(names, a.Column)
		if expandsToColumns(a.Value) {
			p.fail(a.Value.Span, fault.SQLUnsupported, "SET needs one value for each row", "move UNNEST or * into a subquery")
		}
	}
	columns := slices.Concat(p.target.key, p.target.all)
	values := p.storedValues(columns)
	assigned := p.resolveColumns(names)
	if p.command == updateCommand {
		p.planUniques(slices.Concat(assigned, p.target.generatedColumns()))
	}
	for i, column := range assigned {
		p.checkUpdatedIdentity(column, set[i].Value)
		if !set[i].Value.IsDefault() {
			p.checkNotGenerated(column, set[i].Value.Span)
		}
		values[len(p.target.key)+column] = p.assignment(p.orDefault(set[i].Value, column), column)
	}
	return p.compileValues(values, columns, from, where, input)
}

func (p *planner) planDelete(s *ast.Delete) {
	columns := p.target.key
	if s.Returning != nil {
		columns = slices.Concat(columns, p.target.all)
	}
	p.source = p.compileValues(p.storedValues(columns), columns, p.joined(s.Using), s.Condition, nil)
	p.checkReturning(s.Using)
}

// joined returns the target, crossed with the operand of FROM or USING unless that is nil.
func (p *planner) joined(other *ast.FromItem) *ast.FromItem {
	target := p.write.Table.FromItem()
	for _, named := range p.write.With {
		if strings.EqualFold(named.Name.Text, target.Name.Text) {
			target.Name.Text = ast.PublicSchema + "." + target.Name.Text // a named query cannot be the target
		}
	}
	if other == nil {
		return target
	}
	return &ast.FromItem{Node: other.Node, Join: &ast.Join{Left: target, Right: other}}
}
