// SPDX-License-Identifier: Apache-2.0

package ddl

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model/astutil"
	"github.com/nervix-go/nervix/host/model/catalog"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/query"
)

// maxExpandedViews limits the views whose queries one statement evaluates.
const maxExpandedViews = 256

// ErrUncommitted means that a statement cannot run until the queued definitions are committed.
var ErrUncommitted = errors.New("the statement needs the queued definitions")

// An UnstagedError means that no committed table has the columns of one in the draft. The session
// must apply a Rewrite, and try again.
type UnstagedError struct{ Table *ast.CreateTable }

func (e UnstagedError) Error() string {
	return "TABLE " + string(e.Table.DefName()) + " is not stored yet"
}

// A Mention is a place where a query or write names a relation. Either item or target is set.
type Mention struct {
	item   *ast.FromItem
	target *ast.Target
	// hidden means that item stands for a named query, unless a relation has exactly its spelling.
	hidden bool
}

// Mentions lists those of a query, write, COPY FROM, SUBSCRIBE or EXPLAIN.
func Mentions(stmt ast.Statement) (mentions []Mention) {
	var with []ast.NamedQuery
	add := func(target *ast.Target, clause []ast.NamedQuery) {
		mentions, with = append(mentions, Mention{target: target}), clause
	}
	switch stmt := stmt.(type) {
	case *ast.Insert:
		add(&stmt.Table, stmt.With)
	case *ast.Update:
		add(&stmt.Table, stmt.With)
	case *ast.Delete:
		add(&stmt.Table, stmt.With)
	case *ast.Copy:
		add(&stmt.Table, nil)
	case *ast.RestoreTable:
		add(&stmt.Table, nil)
	case *ast.Subscribe:
		add(&stmt.Relation, nil)
	case *ast.Truncate:
		for i := range stmt.Tables {
			add(&stmt.Tables[i], nil)
		}
	}
	ast.VisitTables(stmt, with, func(item *ast.FromItem, hidden bool) {
		if item.Path == nil {
			mentions = append(mentions, Mention{item: item, hidden: hidden})
		}
	})
	return mentions
}

func (m Mention) written() ast.SQLName {
	if m.item != nil {
		return m.item.Name
	}
	return m.target.QualifiedName()
}

// A Binding is where the rows for a Mention are. The zero value leaves it as it is written.
type Binding struct {
	// name is that in the draft, and stored that of the committed object.
	name, stored ident.Name
	// query is set in place of stored for a view whose stored rows lack the changes of the transaction.
	query *ast.Query
	// inputs has the bindings that were applied to query. It is a pointer to keep Binding comparable.
	inputs *Bindings
}

// Bindings has an element for each Mention of a statement, or is nil if all of them are zero.
type Bindings []Binding

// Apply returns a statement that names only committed objects. It does not change its argument.
func (bindings Bindings) Apply(stmt ast.Statement) ast.Statement {
	if bindings == nil {
		return stmt
	}
	stmt = astutil.Clone(stmt)
	for i, m := range Mentions(stmt) {
		bindings[i].apply(m)
	}
	return stmt
}

func (b Binding) apply(m Mention) {
	// The alias keeps the spelling by which the statement qualifies columns.
	alias, spelling := string(b.name), ast.LastPart(m.written().Text)
	if schema, ok := strings.CutSuffix(alias, strings.ToLower(spelling)); ok {
		alias = schema + spelling
	}
	switch {
	case b.name == "":
	case m.target != nil:
		m.target.Name, m.target.Alias.Text = b.stored, cmp.Or(m.target.Alias.Text, alias)
	case b.query != nil:
		m.item.Name, m.item.Query = ast.SQLName{}, b.query
		m.item.Alias.Text = cmp.Or(m.item.Alias.Text, alias)
	default:
		m.item.Name.Text = ast.PublicSchema + "." + string(b.stored) // so that no named query hides it
		m.item.Alias.Text = cmp.Or(m.item.Alias.Text, alias)
	}
}

// ExpandsView reports whether Apply replaces a view with its query.
func (bindings Bindings) ExpandsView() bool {
	return slices.ContainsFunc(bindings, func(b Binding) bool { return b.query != nil })
}

// Sources returns the committed object for each operand of FROM among some mentions, and the view itself for
// one that Apply replaces with its query.
func (bindings Bindings) Sources(mentions []Mention, committed catalog.Catalog) (names []ident.Name) {
	for i, m := range mentions {
		switch {
		case m.item == nil:
		case bindings != nil && bindings[i].name != "":
			names = append(names, cmp.Or(bindings[i].stored, bindings[i].name))
		default:
			names = append(names, committed.InputName(m.item))
		}
	}
	return names
}

// ViewQueries returns the queries that replace views, including those of the views that they read.
func (bindings Bindings) ViewQueries() (queries []*ast.Query) {
	for _, b := range bindings {
		if b.query != nil {
			queries = append(queries, b.query)
			queries = append(queries, b.inputs.ViewQueries()...)
		}
	}
	return queries
}

// CacheKey returns the key for the plan of a statement after Apply, or "" if that must not be cached.
func (bindings Bindings) CacheKey(text string) string {
	for _, b := range bindings {
		if b.query != nil || text == "" {
			return ""
		}
		text += "\x00" + string(b.name) + " " + string(b.stored)
	}
	return text
}

// A Resolver binds the names in one execution of a statement. Names must have the catalog of Draft.
type Resolver struct {
	Names Names
	Draft *Draft
	// Written reports whether the transaction has uncommitted writes to a committed table.
	Written func(table ident.Name) bool
	// Postgres is set in that dialect, where a view has a time zone.
	Postgres bool
	// Eager makes Bind also return the errors for the relations of the draft that are not mentioned.
	Eager bool
	// Shielded applies ast.Query.WithoutPushdown to the queries that replace views.
	Shielded bool

	// current caches isCurrent.
	current  map[ident.Name]bool
	expanded int
}

// Bind may return ErrUncommitted or an UnstagedError.
func (r *Resolver) Bind(mentions []Mention) (bindings Bindings, _ error) {
	if slices.ContainsFunc(r.Draft.pending, affectsAnyStatement) {
		return nil, ErrUncommitted
	}
	if r.Eager {
		if err := r.checkAllBindable(); err != nil {
			return nil, err
		}
	}
	committed := r.Draft.Committed().Catalog()
	for i, m := range mentions {
		// literal is the object that the executor would take the written name for.
		written := m.written()
		if m.hidden && !(r.Postgres && r.Names.hasSpelling(written.Text)) {
			continue
		}
		name, literal := r.Names.Find(written.Text), committed.InputName(&ast.FromItem{Name: written})
		if !r.Postgres { // DuckDB has further qualifiers, such as main
			name = r.Draft.Catalog.InputName(&ast.FromItem{Name: written})
		}
		if r.Draft.awaitsCommit(name) || r.Draft.usesRedefined(r.Draft.Catalog.Relation(name)) {
			return nil, ErrUncommitted
		}
		if r.Draft.Catalog.InputKind(name) == ident.KindNone {
			if committed.InputKind(literal) != ident.KindNone {
				return nil, UnknownRelation(written.Text, written.Span)
			}
			continue // the executor reports it, or finds a system relation
		}
		b, err := r.bind(name, m.item != nil)
		if err != nil {
			return nil, err
		}
		if m.hidden || b != (Binding{name: literal, stored: literal}) {
			bindings = append(bindings, make(Bindings, len(mentions)-len(bindings))...)
			bindings[i] = b
		}
	}
	return bindings, nil
}

// checkAllBindable fails if any table or view needs to be staged or committed before it can be read.
func (r *Resolver) checkAllBindable() error {
	if !r.Draft.Complete() {
		return ErrUncommitted
	}
	for def := range r.Draft.Catalog.OfKind(ident.KindView) {
		view, ok := def.(*ast.CreateView)
		if ok && r.Draft.Stored(view) == nil && !r.Draft.canExpand(view) {
			return ErrUncommitted
		}
	}
	for table := range r.Draft.Catalog.OfKind(ident.KindTable) {
		if _, err := r.bind(table.DefName(), true); err != nil {
			return err
		}
	}
	return nil
}

// bind returns the binding for an object of the draft. inFrom means that a subquery can replace it.
func (r *Resolver) bind(name ident.Name, inFrom bool) (Binding, error) {
	def := r.Draft.Catalog.Relation(name)
	if def == nil { // a relay or hash map
		return Binding{name: name, stored: name}, nil
	}
	stored := r.Draft.Stored(def)
	switch def := def.(type) {
	case *ast.CreateTable:
		if stored != nil && canStandFor(stored.(*ast.CreateTable), def, !inFrom) {
			break
		}
		if !def.Writable || !r.Draft.Complete() || stored != nil && r.Draft.CheckReplaceable(def) != nil {
			return Binding{}, ErrUncommitted
		}
		return Binding{}, UnstagedError{def}
	case *ast.CreateView:
		isReadable := r.isCurrent(name) && r.Draft.Catalog.ResultTable(name) != nil // a view of constants stores nothing
		// The executor computes a recursive view from the committed definitions, and can nest it in other recursions.
		isLeftToExecutor := def.Query.IsRecursive() && (stored == nil || r.isUnchanged(name, map[ident.Name]bool{}))
		if inFrom && !isReadable && r.Draft.canExpand(def) && !isLeftToExecutor {
			return r.expand(def)
		}
		if stored == nil {
			return Binding{}, ErrUncommitted
		}
	}
	return Binding{name: name, stored: stored.DefName()}, nil
}

// canStandFor reports whether a statement can use a committed table in place of its definition in the draft. One that
// writes also needs the defaults and constraints.
func canStandFor(stored, def *ast.CreateTable, writes bool) bool {
	if stored == def || !def.Writable {
		return len(stored.Columns) == len(def.Columns)
	}
	return sameColumns(stored, def) && (!writes || stored.Text.Value == def.Text.Value)
}

// isCurrent reports whether the committed rows of a relation are those that the transaction must see.
func (r *Resolver) isCurrent(name ident.Name) bool {
	def := r.Draft.Catalog.Relation(name)
	if current, known := r.current[name]; known || def == nil {
		return current || def == nil
	}
	if r.current == nil {
		r.current = map[ident.Name]bool{}
	}
	stored := r.Draft.Stored(def)
	r.current[name] = stored != nil && !r.Written(stored.DefName())
	for _, used := range def.References() {
		if ast.IsSQL(used.Kind) && (!r.isCurrent(used.Name) || r.Draft.hasOutdatedReaders(used)) {
			r.current[name] = false
		}
	}
	return r.current[name]
}

// isUnchanged reports whether a relation and all that it reads have their committed definitions. It skips those
// in visited.
func (r *Resolver) isUnchanged(name ident.Name, visited map[ident.Name]bool) bool {
	def := r.Draft.Catalog.Relation(name)
	if def == nil || visited[name] {
		return true
	}
	visited[name] = true
	isChanged := func(used ast.Reference) bool { return ast.IsSQL(used.Kind) && !r.isUnchanged(used.Name, visited) }
	return r.Draft.Stored(def) == def && !slices.ContainsFunc(def.References(), isChanged)
}

// expand binds a view to its query over committed objects.
func (r *Resolver) expand(view *ast.CreateView) (Binding, error) {
	r.expanded++
	if r.expanded > maxExpandedViews {
		return Binding{}, query.NewError(fault.SQLLimit,
			fmt.Sprintf("the statement reads more than %d views that its transaction has changed", maxExpandedViews),
			"COMMIT first")
	}
	q := astutil.CloneWithoutSpans(view.StoredQuery())
	if r.Postgres {
		q.Zone = cmp.Or(q.Zone, "UTC")
	} else {
		q.OfView = true // otherwise the names of its columns would depend on the port
	}
	if r.Shielded {
		q = q.WithoutPushdown()
	}
	var inputs Bindings
	for _, item := range q.Tables() {
		name := r.Draft.Catalog.InputName(item)
		if r.Draft.Catalog.Relation(name) == nil {
			continue
		}
		b, err := r.bind(name, true)
		if err != nil {
			return Binding{}, err
		}
		b.apply(Mention{item: item})
		inputs = append(inputs, b)
	}
	return Binding{name: view.DefName(), query: q, inputs: &inputs}, nil
}
