// SPDX-License-Identifier: Apache-2.0

package inspect

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"

	"github.com/nervix-go/nervix/host/control"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/model/catalog"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/observe/describe"
	"github.com/nervix-go/nervix/host/observe/inspect/picture"
	"github.com/nervix-go/nervix/host/registry"
	"github.com/nervix-go/nervix/host/sql"
	"github.com/nervix-go/nervix/host/sql/plan"
	"github.com/nervix-go/nervix/host/sql/scalar"
)

// showRelations answers SHOW TABLES and SHOW VIEWS.
func showRelations(graph *model.Graph, stmt *ast.ShowRelations, status func(ast.Definition) string) control.Inspection {
	var list []describe.RelationEntry
	for def := range graph.Catalog().OfKind(stmt.Kind) {
		if ast.SessionOf(def.DefName()) != "" { // it is temporary or staged
			continue
		}
		entry := describe.RelationEntry{Name: def.DefName(), Updating: isUpdating(def), Status: status(def)}
		switch def := def.(type) {
		case *ast.CreateTable:
			entry.Inputs = []string{describe.WritableSource}
			if !def.Writable {
				entry.Inputs[0] = picture.SourceName(def.Source.Connection)
			}
		case *ast.CreateView:
			if owner := model.OwnerOfLetters(graph.Catalog(), def.DefName()); owner != nil {
				entry.Inputs = []string{string(owner.DefName())}
			}
			for _, name := range model.NamedInputs(graph.Catalog(), def) {
				entry.Inputs = append(entry.Inputs, string(name))
			}
		}
		list = append(list, entry)
	}
	return Render(describe.Relations(stmt.Kind, list), stmt.Format)
}

func compiledOf(def ast.Definition) *ast.Compiled {
	return cmp.Or(def.Head().Compiled, &ast.Compiled{})
}

func isUpdating(def ast.Definition) bool {
	return ast.AsKeyedTable(def) != nil || compiledOf(def).Updating
}

// describeColumns answers DESCRIBE of a bare name.
func describeColumns(definitions catalog.Catalog, stmt *ast.DescribeColumns) (control.Inspection, error) {
	relay, ok := definitions.Find(ident.Ref{Kind: ident.KindRelay, Name: stmt.Name.Name}).(*ast.CreateRelay)
	if !ok || ast.IsPrivate(relay) {
		hint := "SHOW TABLES and SHOW VIEWS list them; for another object, put its kind before the name"
		unknown := unknownRelation("table or view", stmt.Name, hint)
		return control.Inspection{}, fault.Diagnostics{unknown.WithCause(fault.UnknownTable)}
	}
	ref := definitions.Declared(definitions.Ref(relay))
	def := definitions.Find(ref)
	compiled := compiledOf(def)
	layout := cmp.Or(compiled.Layout, &ast.Layout{})
	schema := definitions.Find(ident.Ref{Kind: ident.KindSchema, Name: relay.Schema.Name}).(*ast.CreateSchema)

	h := describe.Heading{Ref: ref, Updating: isUpdating(def)}
	names := map[ident.Name]string{}
	for i, f := range plan.FieldsOf(schema.Fields) {
		if h.Updating && (f.Name == ast.OpField || f.Name == ast.CopyField) {
			continue
		}
		if f.Name == ast.RowIDField && ast.AsWritableTable(def) != nil {
			continue
		}
		if ast.AsKeyedTable(def).AddedByMirror(i - 1) { // the first field is ast.OpField
			continue
		}
		t := plan.TypeIn(layout, f)
		column := describe.SQLColumn{Name: f.SQLName(), Type: scalar.TypeName(t), Nullable: t.Optional, Sensitive: t.Sensitive}
		if slices.Contains(compiled.Dates, f.Name) { // an earlier release stored it as a DATETIME
			column.Type = "DATE"
		} else if t.Scalar.Timestamp() && t.Logical == plan.Instant {
			column.Type = "TIMESTAMPTZ"
		}
		h.Columns, names[f.Name] = append(h.Columns, column), column.Name
		if time, ok := layout.Times[f.Name]; ok && (h.EventTime == "" || time == ast.EventTime{Exact: true}) {
			h.EventTime = column.Name
		}
	}
	if table, ok := def.(*ast.CreateTable); ok && !table.HasHiddenKey() && !table.MirrorsKeyless() {
		for _, column := range table.Key {
			h.Key = append(h.Key, column.Text)
		}
		if table.Watermark != nil {
			h.EventTime = table.Watermark.Column.Text
		}
	} else if !slices.Contains(compiled.Key, ast.CopyField) { // a view without a key numbers its equal rows
		for _, field := range compiled.Key {
			h.Key = append(h.Key, names[field])
		}
	}
	return Render(describe.Columns(h), stmt.Format), nil
}

// explainView answers EXPLAIN VIEW. Only operators are stored, so the query is planned again.
// That plan can differ from the one that runs, so ANALYZE lists the operators separately.
func (i *Inspector) explainView(
	ctx context.Context, d *registry.Domain, graph *model.Graph, stmt *ast.ExplainView,
) (out control.Inspection, err error) {
	definitions := graph.Catalog()
	view, ok := definitions.Find(ident.Ref{Kind: ident.KindView, Name: stmt.Name.Name}).(*ast.CreateView)
	if !ok {
		return out, fault.Diagnostics{unknownRelation("view", stmt.Name, "SHOW VIEWS lists them")}
	}
	if owner := model.OwnerOfLetters(definitions, view.DefName()); owner != nil {
		out.Text = "Dead letters of " + string(owner.DefName()) + "\n"
	} else {
		compiled, errs := model.CompileView(sql.Compiler(), definitions, view)
		if len(errs) > 0 {
			errs[0].Span = stmt.Name.Span
			return out, errs[:1]
		}
		out.Text = compiled.Explain()
	}
	if stmt.Analyze {
		parts, err := i.newLister(d, graph).inspector.observeParts(ctx, d, graph, view)
		if err != nil {
			return control.Inspection{}, err
		}
		out.Text += describe.RunningSteps(graph, parts)
	}
	if stmt.Format == ast.FormatJSON {
		out.JSON, err = json.Marshal(map[string]string{"view": string(view.DefName()), "plan": out.Text})
	}
	return out, err
}

func unknownRelation(what string, name ast.Ident, hint string) fault.Diagnostic {
	message := "there is no " + what + " `" + string(name.Name) + "`"
	return fault.At(fault.StageResolve, fault.SQLName, name.Span, message, hint)
}
