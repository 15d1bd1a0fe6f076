// SPDX-License-Identifier: Apache-2.0

// Package visible lists the objects of the registry that a user may see in the PostgreSQL catalog.
package visible

import (
	"cmp"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/control/planner"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/model/astutil"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/print"
	"github.com/nervix-go/nervix/host/query/pgcatalog"
	"github.com/nervix-go/nervix/host/query/pgtypes"
	"github.com/nervix-go/nervix/host/registry"
	"github.com/nervix-go/nervix/host/sql/sqlapi"
)

// Definitions returns what user may see from a domain with the given graph. For a session without a
// domain, domain is empty and graph is nil. Of the namespaces of sessions, only temporary is listed.
func Definitions(
	state *registry.State, user ident.Name, domain ident.Domain, graph *model.Graph, temporary string,
) *pgcatalog.Definitions {
	d := &pgcatalog.Definitions{Databases: []string{"postgres"}, DatabaseRules: map[string]ident.LoginRules{}}
	for _, name := range state.DomainNames() {
		if !state.May(user, ident.RightConnect, name) {
			continue
		}
		if name != "postgres" {
			d.Databases = append(d.Databases, string(name))
		}
		d.DatabaseRules[string(name)] = state.Domains[name].LoginRules
	}
	d.Roles, d.HasRight, d.MayAssume = roles(state, user), state.May, state.MayAssume
	if graph == nil || state.Domains[domain] == nil || !state.May(user, ident.RightConnect, domain) {
		return d
	}
	access := reader{state: state, domain: state.Domains[domain], graph: graph, role: user}
	access.readsDefinitions = state.May(user, ident.RightRead, domain)
	d.CanWrite, d.Privileges, d.Grants = state.May(user, ident.RightWrite, domain), access.privileges, access.grants
	postgres := planner.DialectOf(state.Domains[domain]) == ast.Postgres
	for def := range graph.Catalog().All() {
		if ast.IsPrivate(def) || model.IsUncommittedElsewhere(def, temporary) {
			continue
		}
		if ast.SessionOf(def.DefName()) != "" {
			if !strings.HasPrefix(string(def.DefName()), temporary+".") {
				continue
			}
			d.TemporarySchema = temporary
		}
		switch def := def.(type) {
		case *ast.CreateSchema:
			if namespace := ast.NamespaceOf(def); namespace != "" {
				d.Schemas = append(d.Schemas, namespace)
			}
		case *ast.CreateTable:
			d.Relations = append(d.Relations, access.restrict(def, table(graph, def, postgres)))
		case *ast.CreateView:
			d.Relations = append(d.Relations, access.restrict(def, view(graph, def, postgres)))
		case *ast.CreateType:
			d.Enums = append(d.Enums, def)
		case *ast.CreateRoutine:
			d.Functions = append(d.Functions, routine(def, access.readsDefinitions))
		case *ast.CreateUDF:
			d.Functions = append(d.Functions, scalarFunction(def))
		case *ast.CreateFunction:
			d.Functions = append(d.Functions, tableFunction(def))
		}
	}
	return d
}

func table(graph *model.Graph, def *ast.CreateTable, postgres bool) pgcatalog.Relation {
	var hidden []ident.Name
	if len(def.Key) > 0 {
		hidden = append(hidden, ast.OpField)
	}
	if def.HasHiddenKey() {
		hidden = append(hidden, ast.RowIDField)
	}
	for i := range def.Columns {
		if def.AddedByMirror(i) {
			hidden = append(hidden, graph.StoredRelation(def.DefName()).Schema.Field(i).Name)
		}
	}
	r := relation(graph, def, hidden, postgres)
	r.Kind, r.Writable, r.KeyName = pgcatalog.Table, def.Writable, cmp.Or(def.KeyName, def.Labels[ast.LabelPartName+"pkey"])
	for i := range min(len(r.Columns), len(def.Columns)) {
		column, declared := &r.Columns[i], def.Columns[i]
		column.Default, column.Generated = cmp.Or(declared.DefaultText, declared.GeneratedText), declared.Generated != nil
		column.Enum = declared.Spelling.Enum
		if declared.Identity != nil {
			column.Identity, column.Sequence = declared.Identity, def.SequenceName(i)
		}
		switch {
		case !postgres:
		case sqlapi.IsBareNumeric(declared.Type, declared.TypeNames):
			column.Modifier = -1
		case declared.Spelling.HasLength && (declared.Type.Scalar == types.Datetime || declared.Type.Scalar == types.Time):
			column.Modifier, column.WholeSeconds = int32(declared.Spelling.Length), declared.Spelling.Length == 0
		case declared.TextLength() != 0:
			column.OID = cmp.Or(column.OID, pgtypes.WithElement(declared.Type, pgtypes.VarcharOID))
			if length := declared.TextLength(); length > 0 {
				column.Modifier = int32(length) + 4
			}
		}
	}
	if def.IsSequence() {
		namespace, _ := graph.Catalog().SplitName(def.DefName())
		name := strings.TrimPrefix(namespace+"."+def.SequenceName(0), ast.PublicSchema+".")
		return pgcatalog.Relation{Name: name, Kind: pgcatalog.Sequence, Columns: r.Columns}
	}
	for _, key := range def.ForeignKeys {
		key.Name = def.ForeignKeyName(key)
		r.ForeignKeys = append(r.ForeignKeys, key)
	}
	for _, u := range def.Uniques {
		r.Indexes = append(r.Indexes, pgcatalog.Index{
			Name: def.UniqueName(u), Columns: def.ColumnIndexes(u.Columns), Unique: true, Constraint: !u.Index,
		})
	}
	for i, name := range def.CheckNames() {
		r.Checks = append(r.Checks, pgcatalog.Check{Name: name, Condition: def.Checks[i].Text})
	}
	for _, name := range def.Key {
		i := astutil.FindName(r.Columns, name.Text, func(c pgcatalog.Column) string { return c.Name })
		if i >= 0 {
			r.Key = append(r.Key, i)
		}
	}
	return r
}

func view(graph *model.Graph, def *ast.CreateView, postgres bool) pgcatalog.Relation {
	var hidden []ident.Name
	if def.Compiled != nil && def.Compiled.Updating {
		hidden = []ident.Name{ast.OpField, ast.CopyField}
	}
	r := relation(graph, def, hidden, postgres)
	r.Kind = pgcatalog.View
	if def.Materialized {
		r.Kind = pgcatalog.MaterializedView
	}
	for i := range r.Columns {
		r.Columns[i].NotNull = false // as in PostgreSQL, a view has no constraints
	}
	if def.Query != nil {
		r.Query = print.ViewQuery(def)
	}
	for _, name := range model.NamedInputs(graph.Catalog(), def) {
		if input := graph.Catalog().Relation(name); input != nil {
			r.Reads = append(r.Reads, input.Head().SpelledName())
		}
	}
	return r
}

// relation returns the name, columns and indexes of a table or view.
func relation(graph *model.Graph, def ast.Definition, hidden []ident.Name, postgres bool) pgcatalog.Relation {
	name := def.DefName()
	r := pgcatalog.Relation{Name: def.Head().SpelledName(), Labels: def.Head().Labels}
	positions := map[ident.Name]int{}
	if relay := graph.Relay(name); relay != nil {
		for _, f := range relay.Schema.Fields() {
			if slices.Contains(hidden, f.Name) {
				continue
			}
			positions[f.Name] = len(r.Columns)
			notNull := !f.Optional && !f.Sensitive // a sensitive column reads as null
			column := pgcatalog.Column{Name: f.External(), Type: f.Type, NotNull: notNull}
			if compiled := def.Head().Compiled; postgres && compiled != nil {
				column.OID = pgtypes.RefinedOID(f.Type, sqlapi.RefinementIn(compiled.Layout, f.Name))
			}
			r.Columns = append(r.Columns, column)
		}
	}
	if stored := graph.StoredRelation(name); stored != nil {
		for _, index := range stored.Indexes {
			if index.Name == "" { // it belongs to a constraint or a retention
				continue
			}
			var columns []int
			for _, field := range index.Fields {
				columns = append(columns, positions[stored.Schema.Field(field).Name])
			}
			head := graph.Catalog().Find(ident.Ref{Kind: ident.KindIndex, Name: index.Name}).Head()
			r.Indexes = append(r.Indexes, pgcatalog.Index{Name: head.SpelledName(), Columns: columns, Labels: head.Labels})
		}
	}
	return r
}

func scalarFunction(def *ast.CreateUDF) pgcatalog.Function {
	f := pgcatalog.Function{Name: string(def.DefName()), Language: "nspl", Results: []pgcatalog.Column{{Type: def.Result}}}
	if def.Module != nil {
		f.Language = "wasm"
	}
	for _, arg := range def.Args {
		name := cmp.Or(arg.ExternalName, string(arg.Name.Name))
		f.Parameters = append(f.Parameters, pgcatalog.Column{Name: name, Type: arg.Type})
	}
	return f
}

// routine describes a function in SQL. Like the query of a view, its body needs the privilege READ.
func routine(def *ast.CreateRoutine, showsBody bool) pgcatalog.Function {
	column := func(c ast.TableColumn) pgcatalog.Column {
		return pgcatalog.Column{
			Name: c.Name.Text, Type: c.Type, OID: pgcatalog.DeclaredOID(c), Enum: c.Spelling.Enum, Default: c.DefaultText,
		}
	}
	f := pgcatalog.Function{Name: def.SpelledName(), Language: "sql", Results: []pgcatalog.Column{column(def.Result)}}
	f.Routine = new(*def)
	if !showsBody {
		f.Routine.BodyText = ""
	}
	for _, parameter := range def.Parameters {
		f.Parameters = append(f.Parameters, column(parameter))
	}
	return f
}

func tableFunction(def *ast.CreateFunction) pgcatalog.Function {
	f := pgcatalog.Function{Name: string(def.DefName()), Language: "wasm", ReturnsTable: true}
	for _, column := range def.Columns {
		f.Results = append(f.Results, pgcatalog.Column{Name: column.Name.Text, Type: column.Type})
	}
	return f
}
