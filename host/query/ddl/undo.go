// SPDX-License-Identifier: Apache-2.0

package ddl

import (
	"maps"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model/astutil"
	"github.com/nervix-go/nervix/host/model/catalog"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/print"
)

// An Undo follows committed statements, and derives those that reverse them. The zero value is empty.
type Undo struct {
	// Objects lists what the statements have changed.
	Objects []*Object
	// Lost describes the changes that no statement can reverse.
	Lost []string

	catalog catalog.Catalog
	// named has the last holder of each name that was looked up. It is nil after a rename.
	named map[ast.Reference]*Object
	steps []undoStep
	// rebound has the views that outlast a table which Retain has renamed.
	rebound []*Object
}

// An Object is a definition that an Undo follows through renames.
type Object struct {
	// Definition is the first one, and Name the last name.
	Definition       ast.Definition
	Name             ident.Name
	IsNew, IsDropped bool
	// Stays excludes the object from Undo.Statements. The caller may set it.
	Stays bool
	// ChangedByOthers is set by the caller if another session has replaced the object since.
	ChangedByOthers bool
	// AddedColumns must be removed by the caller, because that copies the table.
	AddedColumns []ast.SQLName

	// current is Definition, or the view that has replaced it.
	current ast.Definition
	readers []*Object
	// names has all that it has had.
	names []ident.Name
}

func (o *Object) String() string { return o.Definition.DefKind().String() + " " + string(o.Name) }

func (o *Object) exists() bool { return o != nil && !o.IsDropped }

// quoted returns the kind and the name for a statement.
func (o *Object) quoted() string {
	if kind := o.Definition.DefKind(); ast.InSchema(kind) || ast.IsInlined(kind) {
		return kind.String() + " " + Quote(o.Name)
	}
	return o.String()
}

// An undoStep reverses one change of an object.
type undoStep struct {
	object *Object
	text   string
}

// Begin starts a commit. before has the definitions that precede it.
func (u *Undo) Begin(before catalog.Catalog) {
	u.catalog = before
	if u.named == nil {
		u.named = map[ast.Reference]*Object{}
	}
	// Another session may have taken a name that an earlier commit has freed.
	maps.DeleteFunc(u.named, func(key ast.Reference, o *Object) bool {
		return !o.exists() && before.Find(ident.Ref{Domain: before.Domain, Kind: key.Kind, Name: key.Name}) != nil
	})
}

// Add follows the next statement of the commit.
func (u *Undo) Add(stmt ast.Statement) {
	switch stmt := stmt.(type) {
	case ast.Definition:
		u.create(stmt)
	case *ast.Alter:
		if o := u.find(stmt.Kind, stmt.Name.Name); o.exists() {
			u.alter(o, stmt)
		}
	case *ast.Drop:
		for _, name := range stmt.Names() {
			u.drop(u.find(stmt.Kind, name.Name), stmt.Cascade)
		}
	case *ast.GrantPrivileges:
		u.Lost = append(u.Lost, "a GRANT or REVOKE")
	default:
		u.Lost = append(u.Lost, "a command such as START, STOP or RESET")
	}
}

// Statements returns the reversing statements of some objects, which must be committed together.
func (u *Undo) Statements(objects []*Object) (texts []string) {
	for _, step := range slices.Backward(u.steps) {
		if o := step.object; !o.Stays && !(o.IsNew && o.IsDropped) && slices.Contains(objects, o) {
			texts = append(texts, step.text)
		}
	}
	return texts
}

// Groups partitions Objects, so that those which have had the same name are reversed together.
func (u *Undo) Groups() (groups [][]*Object) {
	for _, o := range u.Objects {
		sharesName := func(other *Object) bool {
			return slices.ContainsFunc(other.names, func(name ident.Name) bool { return slices.Contains(o.names, name) })
		}
		var merged []*Object
		var others [][]*Object
		for _, group := range groups {
			if slices.ContainsFunc(group, sharesName) {
				merged = append(merged, group...)
			} else {
				others = append(others, group)
			}
		}
		groups = append(others, append(merged, o))
	}
	return groups
}

// NeedsAny reports whether a group restores a view or index over one of some objects outside it.
// Until that is restored, its name may belong to another relation.
func NeedsAny(group, objects []*Object) bool {
	isRestored := func(reader *Object) bool { return slices.Contains(group, reader) && !reader.IsNew }
	return slices.ContainsFunc(objects, func(o *Object) bool {
		return !o.IsNew && !slices.Contains(group, o) && slices.ContainsFunc(o.readers, isRestored)
	})
}

// Keep makes an object stay, together with the new objects that it needs in a catalog.
func (u *Undo) Keep(o *Object, definitions catalog.Catalog) {
	o.Stays = true
	def := definitions.Find(ident.Ref{Domain: definitions.Domain, Kind: o.Definition.DefKind(), Name: o.Name})
	if def == nil {
		return
	}
	for _, used := range def.References() {
		if other := u.find(used.Kind, used.Name); other.exists() && other.IsNew && !other.Stays {
			u.Keep(other, definitions)
		}
	}
}

// HasOtherReaders reports whether a table has readers in a catalog that the statements have not changed.
func (u *Undo) HasOtherReaders(table *Object, definitions catalog.Catalog) bool {
	def := definitions.Relation(table.Name)
	return def != nil && slices.ContainsFunc(readersIn(definitions, def), func(reader ast.Definition) bool {
		return !slices.Contains(u.Objects, u.find(reader.DefKind(), reader.DefName()))
	})
}

// find returns the last holder of a name, or nil.
func (u *Undo) find(kind ident.Kind, name ident.Name) *Object {
	key := ast.Reference{Kind: kind, Name: ast.NameIn(u.catalog.Domain, name)}
	if o, known := u.named[key]; known {
		return o
	}
	def := u.catalog.Find(ident.Ref{Domain: u.catalog.Domain, Kind: kind, Name: key.Name})
	if def == nil {
		return nil
	}
	o := &Object{Definition: def, current: def, Name: key.Name, IsNew: IsStaged(key.Name), names: []ident.Name{key.Name}}
	u.named[key] = o
	if !ast.IsSQL(kind) {
		return o
	}
	for ref := range u.catalog.Indexes(key.Name) {
		o.readers = append(o.readers, u.find(ref.Kind, ref.Name))
	}
	for _, reader := range readersIn(u.catalog, def) {
		o.readers = append(o.readers, u.find(reader.DefKind(), reader.DefName()))
	}
	return o
}

// touch lists an object as changed.
func (u *Undo) touch(o *Object) {
	if !slices.Contains(u.Objects, o) {
		u.Objects = append(u.Objects, o)
	}
}

func (u *Undo) record(o *Object, reversal string) {
	u.touch(o)
	u.steps = append(u.steps, undoStep{o, reversal})
}

// assign names an object. The successor of a lost object stays, because readers may need it.
func (u *Undo) assign(o *Object, name ident.Name) {
	o.Name = ast.NameIn(u.catalog.Domain, name)
	o.names = append(o.names, o.Name)
	key := ast.Reference{Kind: o.Definition.DefKind(), Name: o.Name}
	if former := u.named[key]; former != nil && former.Stays {
		o.Stays = true
	}
	u.named[key] = o
}

func (u *Undo) create(def ast.Definition) {
	o := u.find(def.DefKind(), def.DefName())
	view, isView := def.(*ast.CreateView)
	switch {
	case !o.exists():
		o = &Object{Definition: def, IsNew: true}
		u.assign(o, def.DefName())
		u.record(o, "DROP "+o.quoted())
	case !isView || !view.OrReplace: // IF NOT EXISTS has found it
		return
	case !o.IsNew:
		u.record(o, o.creation(true))
	}
	o.current = def

	// The statement is not compiled, so its inputs are known only by name.
	var inputs []ident.Name
	if isView {
		for _, item := range view.Query.Tables() {
			inputs = append(inputs, u.catalog.InputName(item))
		}
	}
	for _, used := range def.References() {
		inputs = append(inputs, used.Name)
	}
	for _, name := range inputs {
		for _, kind := range []ident.Kind{ident.KindTable, ident.KindView} {
			if input := u.find(kind, name); input.exists() {
				input.readers = append(input.readers, o)
			}
		}
	}
}

// creation returns the statement that creates the object as it is now.
func (o *Object) creation(orReplace bool) string {
	def := astutil.Clone(o.current)
	def.Head().Name.Name = o.Name
	if view, ok := def.(*ast.CreateView); ok {
		view.OrReplace = orReplace
	}
	return print.Statement(def)
}

func (u *Undo) alter(o *Object, stmt *ast.Alter) {
	if name := ast.NameIn(u.catalog.Domain, stmt.NewName().Name); name != o.Name {
		former := o.Name
		u.named[ast.Reference{Kind: stmt.Kind, Name: former}] = nil
		u.assign(o, name)
		u.record(o, "ALTER "+o.quoted()+" RENAME TO "+Quote(former))
		if len(stmt.Ops) == 1 {
			return
		}
	}
	table := ast.AsWritableTable(o.Definition)
	for _, op := range stmt.Ops {
		added, addsColumn := op.Value.(ast.AddedColumn)
		switch {
		case o.IsNew:
		case !addsColumn || table == nil:
			u.Lost = append(u.Lost, "ALTER "+o.String())
		case table.ColumnIndex(added.Column.Name.Text) < 0:
			u.touch(o)
			o.AddedColumns = append(o.AddedColumns, added.Column.Name)
		}
	}
}

func (u *Undo) drop(o *Object, cascade bool) {
	if !o.exists() {
		return
	}
	o.IsDropped = true
	if !o.IsNew && !u.isRecomputable(o.current) {
		o.Stays = true
		u.Lost = append(u.Lost, "DROP "+o.String())
	}
	for _, reader := range o.readers {
		if reader.exists() && (cascade || reader.Definition.DefKind() == ident.KindIndex) {
			reader.Stays = reader.Stays || o.Stays
			u.drop(reader, cascade)
		}
	}
	u.record(o, o.creation(false))
}

// isRecomputable reports whether creating an object again restores all that it had.
func (u *Undo) isRecomputable(def ast.Definition) bool {
	switch def := def.(type) {
	case *ast.CreateView:
		lacksRows := func(used ast.Reference) bool {
			input := u.catalog.Relation(used.Name)
			isOtherRelation := ast.IsSQL(used.Kind) && used.Name != def.DefName()
			return used.Kind == ident.KindRelay ||
				isOtherRelation && ast.AsKeyedTable(input) == nil && !u.isRecomputable(input)
		}
		return !ast.IsLetters(def) && !slices.ContainsFunc(def.References(), lacksRows)
	case *ast.CreateIndex, *ast.CreateSchema, *ast.CreateCodec, *ast.CreateType, *ast.CreateRoutine:
		return true
	}
	return false
}

// Retain returns statements that replace a DROP of one name, and keep the table under the name that hide
// returns. It returns nil unless that is an older writable table whose readers are dropped with it, or
// can be computed again. The statements of Rebindings must follow all others.
func (u *Undo) Retain(name ident.Name, cascade bool, hide func(ident.Name) ident.Name) (texts []string) {
	o := u.find(ident.KindTable, name)
	if !o.exists() || o.IsNew || ast.AsWritableTable(o.Definition) == nil {
		return nil
	}
	var rebound []*Object
	for _, reader := range o.readers {
		switch {
		case !reader.exists(), reader == o, slices.Contains(rebound, reader):
		case reader.Definition.DefKind() == ident.KindIndex:
			texts = append(texts, "DROP INDEX IF EXISTS "+Quote(reader.Name))
		case reader.Definition.DefKind() == ident.KindView && cascade && reader.current == reader.Definition:
			texts = append(texts, "DROP VIEW IF EXISTS "+Quote(reader.Name)+" CASCADE")
		case !cascade && u.isRecomputable(reader.current):
			rebound = append(rebound, reader)
		default:
			return nil
		}
	}
	u.rebound = append(u.rebound, rebound...)
	return append(texts, Rename(o.Name, hide(o.Name)))
}

// Rebindings returns statements that make views read the successors of the tables that Retain has renamed.
// ok is false if another rename may have outdated their texts.
func (u *Undo) Rebindings() (texts []string, ok bool) {
	for i, view := range u.rebound {
		if view.exists() && slices.Index(u.rebound, view) == i {
			texts = append(texts, view.creation(true))
		}
	}
	isRenamed := func(o *Object) bool { return o.Name != o.Definition.DefName() && !o.IsNew }
	return texts, texts == nil || !slices.ContainsFunc(u.Objects, isRenamed)
}

// IsStaged reports whether a table has a hidden name that lasts until the end of its transaction.
func IsStaged(name ident.Name) bool { return strings.HasPrefix(string(name), ast.StagingPrefix) }
