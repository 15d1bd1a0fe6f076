// SPDX-License-Identifier: Apache-2.0

package bind

import (
	"cmp"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/sql/plan"
	"github.com/nervix-go/nervix/host/sql/sqlapi"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

// A query must agree with the relay that is stored for a table or view, whichever release compiled that.
// So the names and types of its fields come from the stored schema, and the rest from its ast.Layout. Only
// where no layout was recorded is the SQL of the table or view compiled again.

// storedObjects is what a Binder knows about the tables, views and relays that it has read.
type storedObjects struct {
	relays map[ident.Name]*storedRelay
	reads  []ident.Ref
	// viewName is that of the view that reads them.
	viewName ident.Name
	// compileView is the argument of Binder.View. If it is nil, views without a layout are inlined.
	compileView func(*ast.CreateView) *sqlapi.Plan
	// inlinedViews counts the views whose queries are being bound inside that of the statement.
	inlinedViews int
	// onlyOrder is set in the binder of storedOrder.
	onlyOrder bool
	// markedSensitive is the argument of SensitiveResults, or nil.
	markedSensitive func(relation, field ident.Name) bool
	// typeNames has the ast.TableColumn.TypeNames of each scanned column, or nil if no table declares its type.
	typeNames map[*plan.Column][]string
	// origins has the scanned columns that a table declares.
	origins map[*plan.Column]sqlapi.Origin
	// retyped has the scanned columns of which retypedWarning warns.
	retyped []retypedColumn
	// sourceColumns and sourceParameters belong to sourceTracer. sourcesByView caches viewSources.
	sourceParameters map[int64]*descriptor.SourceColumn
	sourceColumns    map[*plan.Column]*descriptor.SourceColumn
	sourcesByView    map[ident.Name][]*descriptor.SourceColumn
}

// A storedRelay is a source with the name and the type that a query sees for each field.
type storedRelay struct {
	plan.Source
	columns []plan.Field
	// order is the ORDER BY of a stored view.
	order []storedSortKey
	// enums has the origins of the columns if ast.Layout.Enums or a restore point decides them.
	enums []*descriptor.SourceColumn
}

func objectName(name ast.SQLName) ident.Name { return ident.Name(strings.ToLower(name.Text)) }

// stored reads a table, view or relay. It returns nil if there is none of that name.
func (b *Binder) stored(name ast.SQLName) *scope {
	defer b.Pin()()
	if known := b.relays[objectName(name)]; known != nil {
		return b.scanRelay(known)
	}
	if b.env.AdHoc != nil {
		return b.storedRows(name)
	}
	for _, kind := range []ident.Kind{ident.KindTable, ident.KindView, ident.KindRelay} {
		def := b.find(kind, name.Text)
		if def == nil {
			continue
		}
		b.dependOn(ident.Ref{Kind: kind, Name: def.DefName()})
		switch def := def.(type) {
		case *ast.CreateTable:
			return b.scanRelay(b.tableRelay(def))
		case *ast.CreateView:
			return b.readView(def)
		}
		return b.scanRelay(b.addRelay(def.DefName(), plan.FieldsOf(b.schemaFields(def)), &ast.Layout{}))
	}
	return nil
}

func (b *Binder) dependOn(refs ...ident.Ref) {
	for _, ref := range refs {
		if !slices.Contains(b.reads, ref) {
			b.reads = append(b.reads, ref)
		}
	}
}

// addRelay describes a relay for all its scans. It takes ownership of fields.
func (b *Binder) addRelay(name ident.Name, fields []plan.Field, layout *ast.Layout) *storedRelay {
	relay := &storedRelay{Source: plan.Source{Name: name, Lateness: layout.Lateness}, columns: fields}
	for i, f := range fields {
		fields[i].Type = plan.TypeIn(layout, f)
		if b.markedSensitive != nil && b.markedSensitive(name, f.Name) {
			fields[i].Type.Sensitive = true
		}
		former := b.env.FormerFields[name][f.Name]
		field := plan.SourceField{Field: cmp.Or(former.Name.Name, f.Name), Stored: fields[i].Type}
		field.ProcessingTime = slices.Contains(layout.ProcessingTimes, f.Name)
		if t, ok := layout.Times[f.Name]; ok {
			field.Time = new(plan.EventTime(t))
		}
		relay.Fields = append(relay.Fields, field)
		if len(layout.Enums) > 0 {
			relay.enums = append(relay.enums, b.enumOrigin(f.SQLName(), layout.Enums[f.Name]))
		}
	}
	if b.relays == nil {
		b.relays = map[ident.Name]*storedRelay{}
		b.typeNames = map[*plan.Column][]string{}
		b.origins = map[*plan.Column]sqlapi.Origin{}
	}
	b.relays[name] = relay
	return relay
}

// addRecompiledRelay is addRelay for a table or view without a stored layout. fields and layout are what this
// compiler makes of it. A stored type prevails, except that a DATE which is stored as DATETIME is still a DATE.
func (b *Binder) addRecompiledRelay(def ast.Definition, fields []plan.Field, layout *ast.Layout) *storedRelay {
	stored := b.storedFields(def)
	if stored == nil {
		return b.addRelay(def.DefName(), slices.Clone(fields), layout)
	}
	relay := b.addRelay(def.DefName(), stored, layout)
	for i, f := range fields[:min(len(fields), len(stored))] {
		if isStoredAs(f.Type.Type, stored[i].Type.Type) {
			relay.columns[i].Type.Type = f.Type.Type
		}
	}
	return relay
}

// isStoredAs reports whether a release without DATE would have given the type t the stored type.
func isStoredAs(t, stored types.Type) bool {
	return t.Replace(types.Date, types.Datetime).Equal(stored)
}

// storedSchema returns the schema of a table or view, or nil if that has not been compiled.
func (b *Binder) storedSchema(def ast.Definition) *ast.CreateSchema {
	if def.Head().Compiled == nil {
		return nil
	}
	schema, _ := b.find(ident.KindSchema, string(def.DefName())).(*ast.CreateSchema)
	return schema
}

// storedFields returns the columns of a table or view, or nil if that has not been compiled.
func (b *Binder) storedFields(def ast.Definition) []plan.Field {
	schema := b.storedSchema(def)
	switch {
	case schema == nil:
		return nil
	case ast.AsKeyedTable(def) != nil: // its first field is _op
		return plan.FieldsOf(schema.Fields[1:])
	}
	return viewColumns(schema, def.Head().Compiled.Updating)
}

// nameInPlan returns the name of the column that scans a field. Private fields are named after it.
func (b *Binder) nameInPlan(relation ident.Name, f plan.Field) string {
	former := b.env.FormerFields[relation][f.Name]
	return cmp.Or(former.ExternalName, string(former.Name.Name), f.SQLName())
}

// scanRelay returns a Scan with new columns.
func (b *Binder) scanRelay(relay *storedRelay) *scope {
	scan := &plan.Scan{Place: b.step(), Source: &relay.Source}
	s := &scope{node: scan}
	position := 0
	for i, f := range relay.columns {
		b.Spend()
		column := b.NewColumn(b.nameInPlan(relay.Name, f), f.Type)
		column.FromParameter = strings.HasPrefix(column.Name, sqlapi.ExcludedPrefix)
		b.typeNames[column] = nil
		if relay.Table != nil && i < len(relay.Table.Columns) {
			b.typeNames[column] = relay.Table.Columns[i].TypeNames
		}
		if relay.Table != nil && i < len(relay.Table.DeclaredColumns()) && !relay.Table.AddedByMirror(i) {
			position++
			origin := sqlapi.Origin{Table: relay.Name, Position: position}
			if b.Dialect.Postgres && f.Type.Scalar == types.String {
				origin.Length = relay.Table.Columns[i].TextLength()
			}
			if b.Dialect.Postgres {
				origin.Precision, origin.HasPrecision = relay.Table.Columns[i].Cast("", nil).TimePrecision()
			}
			b.origins[column] = origin
		}
		scan.Columns = append(scan.Columns, column)
		s.bindings = append(s.bindings, binding{name: f.SQLName(), value: plan.Read(column)})
		s.bindings[i].notInStar = relay.Table.AddedByMirror(i)
	}
	b.traceScan(scan)
	b.noteRetyped(scan)
	if relay.Table != nil && len(relay.Key) > 0 {
		for i := range s.bindings {
			s.bindings[i].keyedScan = scan
			s.bindings[i].inPrimaryKey = slices.Contains(relay.Key, i)
		}
	}
	if relay.Table.HasHiddenKey() {
		s.bindings[len(s.bindings)-1].notInStar = true
	}
	if relay.Key != nil {
		s.key = []*plan.Expr{}
	}
	for _, i := range relay.Key {
		s.key = append(s.key, s.bindings[i].value)
	}
	for _, key := range relay.order {
		key.Value = s.bindings[key.column].value
		s.order = append(s.order, key.SortKey)
	}
	return s
}

// tableRelay describes the relay of a table, or of a private copy that starts at the beginning of the source.
func (b *Binder) tableRelay(t *ast.CreateTable) (relay *storedRelay) {
	if fields := b.storedFields(t); fields != nil && t.Compiled.Layout != nil {
		relay = b.addRelay(t.DefName(), fields, t.Compiled.Layout)
	} else {
		bound := b.Table(t, nil)
		relay = b.addRecompiledRelay(t, bound.Fields, bound.Layout())
	}
	relay.Table = t
	if b.env.AdHoc == nil {
		for _, i := range t.FormerlyNullable() {
			relay.columns[i].Type.Optional, relay.Fields[i].Stored.Optional = true, true
		}
	}
	var names []binding
	for _, f := range relay.columns {
		names = append(names, binding{name: f.SQLName()})
	}
	relay.Key = b.primaryKey(t.Key, names)
	if len(t.Key) > 0 {
		var key []string
		for _, name := range t.Key {
			key = append(key, name.Text)
		}
		relay.Relay, relay.Readers = t.DefName()+ast.WeightedSuffix, ast.ReadersField
		relay.Weighted = true
		relay.Detail = "key: " + strings.Join(key, ", ")
	}
	if len(t.Key) == 0 && b.needsReplay(ident.Ref{Kind: ident.KindTable, Name: t.DefName()}) {
		relay.Replay = b.StoredTable(t)
		if slices.ContainsFunc(relay.Replay.Fields, func(f plan.Field) bool { return f.Value.IsVolatile() }) {
			b.warnOfRecomputing(t.DefName())
		}
	}
	return relay
}

func (b *Binder) needsReplay(ref ident.Ref) bool {
	return ref.Kind == ident.KindTable && b.env.Replay != nil && b.env.Replay(ref.Name)
}

// readView reads the rows that a view stores, or else its relay. It copies the plan of a view that stores
// nothing if its earlier rows are needed.
func (b *Binder) readView(v *ast.CreateView) *scope {
	if shared := b.sharedView(v); shared != nil {
		return b.scanRelay(shared)
	}
	compiled := cmp.Or(v.Compiled, &ast.Compiled{})
	if compiled.Updating || compiled.Computed || compiled.Layout == nil && b.compileView == nil {
		return b.inlineView(v)
	}
	known := &sqlapi.Plan{Layout: compiled.Layout}
	for _, used := range compiled.Uses {
		if ast.IsSQL(used.Kind) || used.Kind == ident.KindRelay {
			known.Reads = append(known.Reads, used.In(""))
		}
	}
	if compiled.Layout == nil {
		known = b.compileView(v)
	}
	hasEarlierRows := func(ref ident.Ref) bool { return b.needsReplay(ref) || b.hasAppendedRows(ref) }
	if known.Updating || known.Layout.Constant || slices.ContainsFunc(known.Reads, hasEarlierRows) {
		return b.inlineView(v)
	}
	b.dependOn(known.Reads...)
	if compiled.Layout != nil {
		return b.scanRelay(b.addRelay(v.DefName(), b.storedFields(v), compiled.Layout))
	}
	return b.scanRelay(b.addRecompiledRelay(v, compiledFields(v, known), known.Layout))
}

// compiledFields returns the columns that a view has in a plan.
func compiledFields(v *ast.CreateView, compiled *sqlapi.Plan) []plan.Field {
	at := slices.IndexFunc(compiled.Definitions, func(def ast.Definition) bool {
		return def.DefKind() == ident.KindSchema && def.DefName() == v.DefName()
	})
	return viewColumns(compiled.Definitions[at].(*ast.CreateSchema), compiled.Updating)
}

// viewColumns returns the fields of a view's schema without those that describe a change.
func viewColumns(schema *ast.CreateSchema, updating bool) []plan.Field {
	return slices.DeleteFunc(plan.FieldsOf(schema.Fields), func(f plan.Field) bool {
		return updating && (f.Name == ast.OpField || f.Name == ast.CopyField)
	})
}

// inlineView binds the query of a view as a subquery.
func (b *Binder) inlineView(v *ast.CreateView) *scope {
	defer func(outer sqlapi.Dialect) { b.Dialect = outer }(b.Dialect)
	b.Dialect = sqlapi.Dialect{Postgres: b.env.Dialect.Postgres} // the view does not have the zone of its reader
	before := b.volatileColumns
	b.inlinedViews++
	q := v.StoredQuery()
	if b.env.AdHoc != nil && b.env.AdHoc.Shielded {
		q = q.WithoutPushdown()
	}
	s := b.subquery(q, enclosing{})
	b.inlinedViews--
	if b.volatileColumns > before {
		b.warnOfRecomputing(v.DefName())
	}
	if len(v.Key) == 0 {
		return s
	}

	// Of several rows with one PRIMARY KEY, the greatest wins, as in the result table of the view.
	key := b.primaryKey(v.Key, s.bindings)
	var order []plan.SortKey
	s.key = nil
	for i, value := range s.values() {
		if slices.Contains(key, i) {
			s.key = append(s.key, value)
		} else {
			order = append(order, plan.SortKey{Value: value, Descending: true})
		}
	}
	s.node = b.topRows(s.node, s.key, order, 1)
	return s
}

// warnOfRecomputing warns that a private copy of a table or view has its own volatile values.
func (b *Binder) warnOfRecomputing(original ident.Name) {
	b.Warn(fault.SQLHistory, "`"+string(b.viewName)+"` computes the rows of `"+string(original)+"` again, so their values "+
		"from now(), uuid() or a hash map can differ; old rows get the current time", "take such values from the source")
}
