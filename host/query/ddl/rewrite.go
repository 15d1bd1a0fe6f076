// SPDX-License-Identifier: Apache-2.0

package ddl

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/control/planner"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/model/astutil"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/parse"
	"github.com/nervix-go/nervix/host/nspl/print"
	"github.com/nervix-go/nervix/host/query"
)

// A Rewrite describes a change of a writable table, and how its rows are computed from the committed ones. The session
// applies it in one of two ways:
//
//	in place   Redefine returns statements that keep the stored rows. Validation returns the query that checks them.
//	as a copy  Table, Copy and Swap create a new table, fill it, and give it the name of the old one.
type Rewrite struct {
	// Source is the committed table that has the rows, or nil if there are none yet.
	Source *ast.CreateTable
	// Preconditions cover what the rewrite has copied from the committed definitions.
	Preconditions []planner.Precondition
	// table has no hidden key. origins has an element for each of its columns.
	table   *ast.CreateTable
	origins []origin
	indexes []*ast.CreateIndex
	// before and indexesBefore are those of the draft.
	before        *ast.CreateTable
	indexesBefore []*ast.CreateIndex
	// rowsBefore is an operand of FROM that has the rows of Source with the columns of before.
	rowsBefore string
	// satisfied has the conditions of the checks that the rows are known to pass.
	satisfied []*ast.SQLExpr
	// adoptions has the sequences of CREATE SEQUENCE that columns take over.
	adoptions []Adoption
	// adaptedViews has the statements that replace views; see Draft.AdaptViews.
	adaptedViews []string
	// changed is set once a change has had an effect, and needsCopy once one cannot be made in place.
	changed, needsCopy bool
}

// An origin is where the values of a column come from.
type origin struct {
	// value is SQL over Rewrite.rowsBefore. It is empty for a new identity.
	value string
	// column is the position in the source, and previous that in the table of the draft. Either may be -1.
	column, previous int
	// restarts means that the identity of the column, if any, is not that of the source.
	restarts bool
	// mayBeNull is false if all values are known to be present.
	mayBeNull bool
	// narrow is set if the column is one of model.NarrowColumns, and keeps its type.
	narrow bool
	// fill is the default of a new column, or nil. encoded is its value, once SetFill has been called.
	fill    *ast.SQLExpr
	encoded []byte
}

// NewRewrite returns a rewrite that keeps a table of the draft as it is.
func (d *Draft) NewRewrite(table *ast.CreateTable) *Rewrite {
	r := &Rewrite{Source: ast.AsWritableTable(d.Stored(table)), table: astutil.Clone(table), before: table}
	r.Preconditions = append(d.expect(table, planner.SameDefinition), d.expect(table, planner.SameReaders)...)
	if table.HasHiddenKey() {
		r.table.Columns, r.table.Key = r.table.DeclaredColumns(), nil
	}
	var sourceNumbers []int
	if r.Source != nil {
		sourceNumbers = r.Source.History().Numbers()
	}
	narrow := model.NarrowColumns(d.Catalog, table.DefName())
	for i, number := range table.History().Numbers() {
		r.origins = append(r.origins, origin{
			value: print.SQLName(table.Columns[i].Name.Text), column: slices.Index(sourceNumbers, number), previous: i,
			mayBeNull: !table.Columns[i].NotNull && !r.mentions(r.table.Key, i),
			narrow:    slices.Contains(narrow, table.Columns[i].Name.Text),
		})
	}
	if r.Source != nil {
		r.rowsBefore = r.selectRowsBefore()
	}
	for _, check := range r.table.Checks {
		r.satisfied = append(r.satisfied, check.Condition)
	}
	for ref := range d.Catalog.Indexes(table.DefName()) {
		r.indexesBefore = append(r.indexesBefore, d.Catalog.Find(ref).(*ast.CreateIndex))
	}
	r.indexes = astutil.Clone(r.indexesBefore)
	return r
}

// selectRowsBefore returns rowsBefore. No change must have been applied.
func (r *Rewrite) selectRowsBefore() string {
	if sameColumns(r.Source, r.before) {
		return Quote(r.Source.DefName())
	}
	var items []string
	history := r.before.History()
	for i, number := range history.Numbers() {
		value := cast(cmp.Or(history.Columns[number].Fill.SQL, "NULL"), r.table.Columns[i])
		if position := r.origins[i].column; position >= 0 {
			value = print.SQLName(r.Source.Columns[position].Name.Text)
		}
		items = append(items, value+" AS "+r.origins[i].value)
	}
	return "(SELECT " + strings.Join(items, ", ") + " FROM " + Quote(r.Source.DefName()) + ")"
}

func cast(value string, column ast.TableColumn) string {
	return "CAST(" + value + " AS " + column.TypeText + ")"
}

// sameColumns reports whether a query finds the same columns in two definitions of one table.
func sameColumns(stored, def *ast.CreateTable) bool {
	sameName := func(a, b ast.TableColumn) bool { return a.Name.Text == b.Name.Text }
	return slices.EqualFunc(stored.Columns, def.Columns, sameName) &&
		slices.Equal(stored.History().Numbers(), def.History().Numbers())
}

// Changed reports whether the new table differs from the old one.
func (r *Rewrite) Changed() bool { return r.changed }

// Table returns the new table. Only its name, labels, PARALLELISM, RETENTION and Text are meant to be used.
func (r *Rewrite) Table() *ast.CreateTable {
	if r.changed {
		r.table.Text.Value = print.TableElements(r.table)
	}
	return r.table
}

// NarrowColumns returns the names of the columns of the new table that must remain a DATETIME.
func (r *Rewrite) NarrowColumns() (names []string) {
	for i, o := range r.origins {
		if o.narrow {
			names = append(names, r.table.Columns[i].Name.Text)
		}
	}
	return names
}

// Copy returns the INSERT that fills the new table, under a committed name. Source must not be nil.
func (r *Rewrite) Copy(staged ident.Name) string {
	var columns, values []string
	for i, o := range r.origins {
		if o.value != "" && r.table.Columns[i].GeneratedText == "" {
			columns = append(columns, print.SQLName(r.table.Columns[i].Name.Text))
			values = append(values, o.value)
		}
	}
	return fmt.Sprintf("INSERT INTO %s (%s) OVERRIDING SYSTEM VALUE SELECT %s FROM %s AS %s", Quote(staged),
		strings.Join(columns, ", "), strings.Join(values, ", "), r.rowsBefore, Quote(r.table.DefName()))
}

// Sequences yields the new and the old position of each identity column that the source has too.
func (r *Rewrite) Sequences(yield func(column, sourceColumn int) bool) {
	for i, o := range r.origins {
		continues := o.column >= 0 && !o.restarts && r.Source.Columns[o.column].Identity != nil
		if r.table.Columns[i].Identity != nil && continues && !yield(i, o.column) {
			return
		}
	}
}

// Swap returns the definitions that put the new table in the place of the old one.
func (r *Rewrite) Swap(staged ident.Name) []string {
	// The views are replaced while the table is missing, because each text compiles with only one of the two.
	name := r.table.DefName()
	statements := slices.Concat([]string{"DROP TABLE " + Quote(name)}, r.adaptedViews, []string{Rename(staged, name)})
	for _, index := range r.indexes {
		statements = append(statements, print.Statement(index))
	}
	for _, a := range r.adoptions {
		statements = append(statements, "DROP TABLE "+Quote(a.name))
	}
	return statements
}

// Rename returns the statement that renames a table.
func Rename(from, to ident.Name) string {
	return "ALTER TABLE " + Quote(from) + " RENAME TO " + Quote(to)
}

// Apply adds a change. After an error, the rewrite must not be used.
func (r *Rewrite) Apply(c ast.TableChange) error {
	i := r.table.ColumnIndex(c.Name.Text)
	switch {
	case c.Action == ast.AddElement:
		return r.add(astutil.Clone(&c.Added), c.Optional)
	case c.Action == ast.DropConstraint:
		return r.dropConstraint(c)
	case c.Action == ast.RenameConstraint:
		return r.renameConstraint(c)
	case c.Action == ast.ValidateConstraint: // a CHECK was validated when it was added
		if r.declareNames()[c.Name.Text] == nil {
			return errUnknownConstraint(c.Name)
		}
		return nil
	case c.Optional && !r.hasExactColumn(c.Name.Text):
		return nil
	case i < 0:
		return errUnknownColumn(c.Name)
	}
	r.changed = true
	return r.changeColumn(i, c)
}

func (r *Rewrite) changeColumn(i int, c ast.TableChange) error {
	column := &r.table.Columns[i]
	if err := r.checkGenerated(i, c); err != nil {
		return err
	}
	switch c.Action {
	case ast.AddIdentity, ast.DropIdentity, ast.SetSequenceName, ast.AttachSequence, ast.DetachSequence:
		return r.changeIdentity(i, c)
	case ast.DropColumn:
		return r.dropColumn(i, c.Name.Span)
	case ast.RenameColumn:
		return r.renameColumn(i, ast.SQLName{Text: c.Text, Span: c.Name.Span})
	case ast.SetColumnType:
		column.TypeText, r.needsCopy = c.Text, true
		r.origins[i].value, r.origins[i].narrow = cmp.Or(c.Using, r.origins[i].value), false
		if column.Identity != nil { // SERIAL would determine the type
			column.Identity.Serial = false
		}
	case ast.SetColumnDefault:
		if column.Identity != nil && !column.Identity.Serial {
			return errorAt(c.Name.Span, fault.SyntaxUnexpected, "an identity column has no default", "")
		}
		column.DefaultText, column.Identity = c.Text, nil
	case ast.DropNotNull:
		if column.Identity != nil || r.mentions(r.table.Key, i) {
			return errorAt(c.Name.Span, fault.SQLUnsupported, "a key or identity column cannot be null", "")
		}
		column.NotNull = false
	default:
		column.NotNull = true
	}
	return nil
}

// add adds the column and the constraints of another table. optional is IF NOT EXISTS.
func (r *Rewrite) add(added *ast.CreateTable, optional bool) error {
	if err := r.checkNew(added); err != nil {
		if optional {
			return nil
		}
		return err
	}
	t := r.table
	for _, column := range added.Columns {
		o := origin{column: -1, previous: -1, mayBeNull: true, fill: column.Default}
		if column.Identity == nil {
			o.value = cmp.Or(column.DefaultText, "NULL")
		}
		t.Columns, r.origins = append(t.Columns, column), append(r.origins, o)
		r.needsCopy = r.needsCopy || column.Identity != nil || column.Generated != nil ||
			column.Default != nil && !isConstant(column.Default)
	}
	r.needsCopy = r.needsCopy || len(added.Key) > 0 || len(added.Uniques) > 0
	if len(added.Key) > 0 {
		if len(t.Key) > 0 {
			return errorAt(added.Key[0].Span, fault.SQLName, "the table already has a PRIMARY KEY", "drop that constraint first")
		}
		t.Key, t.KeyName = added.Key, added.KeyName
	}
	t.Uniques, t.Checks = append(t.Uniques, added.Uniques...), append(t.Checks, added.Checks...)
	t.ForeignKeys = append(t.ForeignKeys, added.ForeignKeys...)
	r.changed = true
	return CheckStarts(added.Columns...)
}

// checkNew fails if the table has a column or constraint with the name of an added one.
func (r *Rewrite) checkNew(added *ast.CreateTable) error {
	for _, column := range added.Columns {
		if r.hasExactColumn(column.Name.Text) || r.usesSpelling(column.Name.Text) {
			return errDuplicateColumn(column.Name)
		}
	}
	for _, u := range added.Uniques {
		if r.uniqueIndex(u.Name) >= 0 {
			return ConstraintExists(u.Name)
		}
	}
	return nil
}

func (r *Rewrite) hasExactColumn(name string) bool {
	return slices.ContainsFunc(r.table.Columns, func(c ast.TableColumn) bool { return c.Name.Text == name })
}

// usesSpelling reports whether a constraint or index names a column in this spelling. If that is not the
// column's own, a new column of the name would take its place there.
func (r *Rewrite) usesSpelling(name string) bool {
	names := slices.Concat(r.table.Key, r.retentionColumns())
	for _, u := range r.table.Uniques {
		names = append(names, u.Columns...)
	}
	for _, check := range r.table.Checks {
		names = append(names, columnsIn(check.Text)...)
	}
	for _, column := range r.table.Columns {
		names = append(names, columnsIn(column.GeneratedText)...)
	}
	for _, key := range r.table.ForeignKeys {
		names = append(names, key.Columns...)
	}
	for _, index := range r.indexes {
		names = append(names, index.Columns...)
	}
	isUsed := slices.ContainsFunc(names, func(used ast.SQLName) bool { return used.Text == name })
	return isUsed && r.table.ColumnIndex(name) >= 0
}

func errUnknownColumn(name ast.SQLName) error {
	return nameError(name.Span, fault.UnknownColumn, "there is no column `"+name.Text+"`", "DESCRIBE lists the columns")
}

func errDuplicateColumn(name ast.SQLName) error {
	return nameError(name.Span, fault.DuplicateColumn, "the column `"+name.Text+"` exists already", "choose another name")
}

func (r *Rewrite) uniqueIndex(name string) int {
	return slices.IndexFunc(r.table.Uniques, func(u ast.Unique) bool { return r.table.UniqueName(u) == name })
}

func (r *Rewrite) dropConstraint(c ast.TableChange) error {
	t, name := r.table, c.Name.Text
	unique := r.uniqueIndex(name)
	check := slices.Index(t.CheckNames(), name)
	foreign := r.foreignKeyIndex(name)
	switch {
	case foreign >= 0:
		t.ForeignKeys = slices.Delete(t.ForeignKeys, foreign, foreign+1)
	case unique >= 0:
		t.Uniques = slices.Delete(t.Uniques, unique, unique+1)
	case check >= 0:
		r.declareNames()
		t.Checks = slices.Delete(t.Checks, check, check+1)
	case len(t.Key) > 0 && t.PrimaryKeyName() == name:
		r.dropKey()
	case c.Optional:
		return nil
	default:
		return errUnknownConstraint(c.Name)
	}
	r.changed = true
	return nil
}

// HasForeignKey reports whether the new table has one with a name.
func (r *Rewrite) HasForeignKey(name string) bool { return r.foreignKeyIndex(name) >= 0 }

func (r *Rewrite) foreignKeyIndex(name string) int {
	return slices.IndexFunc(r.table.ForeignKeys, func(k ast.ForeignKey) bool { return r.table.ForeignKeyName(k) == name })
}

func errUnknownConstraint(name ast.SQLName) error {
	return errorAt(name.Span, fault.QueryConstraint, "the table has no constraint `"+name.Text+"`", "")
}

// declareNames writes the derived names of the constraints into the table, and returns their places.
func (r *Rewrite) declareNames() map[string]*string {
	t, places := r.table, map[string]*string{}
	declare := func(place *string, name string) { *place, places[name] = name, place }
	if len(t.Key) > 0 {
		declare(&t.KeyName, t.PrimaryKeyName())
	}
	for i, name := range t.CheckNames() {
		declare(&t.Checks[i].Name, name)
	}
	for i, u := range t.Uniques {
		declare(&t.Uniques[i].Name, t.UniqueName(u))
	}
	for i, key := range t.ForeignKeys {
		declare(&t.ForeignKeys[i].Name, t.ForeignKeyName(key))
	}
	return places
}

func (r *Rewrite) renameConstraint(c ast.TableChange) error {
	places := r.declareNames()
	switch {
	case places[c.Name.Text] == nil:
		return errUnknownConstraint(c.Name)
	case places[c.Text] != nil:
		return ConstraintExists(c.Text)
	}
	*places[c.Name.Text] = c.Text
	r.changed = true
	return nil
}

// ConstraintExists returns the error for a name that is in use.
func ConstraintExists(name string) error {
	return query.NewError(fault.ObjectExists, "the constraint or index `"+name+"` exists already", "choose another name")
}

// dropKey removes the PRIMARY KEY, whose columns stay NOT NULL.
func (r *Rewrite) dropKey() {
	for i := range r.table.Columns {
		if r.mentions(r.table.Key, i) {
			r.table.Columns[i].NotNull = true
		}
	}
	r.table.Key, r.table.KeyName, r.needsCopy = nil, "", true
	r.table.Labels = r.table.Labels.With(ast.Labels{ast.LabelPartName + "pkey": ""})
}

func (r *Rewrite) mentions(names []ast.SQLName, column int) bool {
	return slices.Contains(r.table.ColumnIndexes(names), column)
}

// retentionColumns returns the column of the table's RETENTION, if it has one.
func (r *Rewrite) retentionColumns() []ast.SQLName {
	if r.table.Retention == nil {
		return nil
	}
	return []ast.SQLName{r.table.Retention.Column}
}

// dropColumn also drops the constraints and indexes that have the column.
func (r *Rewrite) dropColumn(i int, span fault.Span) error {
	t := r.table
	if len(t.Columns) == 1 {
		return errorAt(span, fault.SQLUnsupported, "a table needs at least one column", "add another first")
	}
	if r.mentions(r.retentionColumns(), i) {
		return errorAt(span, fault.ObjectReferenced, "the RETENTION of the table depends on this column",
			"first SET RETENTION on another column, or SET RETENTION NONE")
	}
	if r.mentions(t.Key, i) {
		r.dropKey()
	}
	t.Uniques = slices.DeleteFunc(t.Uniques, func(u ast.Unique) bool { return r.mentions(u.Columns, i) })
	t.Checks = slices.DeleteFunc(t.Checks, func(c ast.Check) bool { return r.mentions(columnsIn(c.Text), i) })
	t.ForeignKeys = slices.DeleteFunc(t.ForeignKeys, func(k ast.ForeignKey) bool { return r.mentions(k.Columns, i) })
	t.Labels = t.Labels.With(ast.Labels{ast.LabelColumnComment + t.Columns[i].Name.Text: ""})
	r.indexes = slices.DeleteFunc(r.indexes, func(index *ast.CreateIndex) bool { return r.mentions(index.Columns, i) })
	t.Columns, r.origins = slices.Delete(t.Columns, i, i+1), slices.Delete(r.origins, i, i+1)
	return nil
}

// renameColumn keeps the names that constraints have derived from the old name.
func (r *Rewrite) renameColumn(i int, to ast.SQLName) error {
	t := r.table
	if r.hasExactColumn(to.Text) || r.usesSpelling(to.Text) && t.ColumnIndex(to.Text) != i {
		return errDuplicateColumn(to)
	}
	rename := func(names []ast.SQLName) (edits []parse.Edit) {
		for n, name := range names {
			if t.ColumnIndex(name.Text) == i {
				names[n].Text = to.Text
				edits = append(edits, parse.Edit{Span: name.Span, Text: print.SQLName(to.Text)})
			}
		}
		return edits
	}

	r.declareNames()
	comment := ast.LabelColumnComment + t.Columns[i].Name.Text
	labels := ast.Labels{comment: "", ast.LabelColumnComment + to.Text: t.Labels[comment]}
	if t.Columns[i].Identity != nil {
		labels[ast.LabelPartName+to.Text+"_seq"] = t.SequenceName(i)
	}
	t.Labels = t.Labels.With(labels)

	// The column itself comes last, because rename finds it by its old name.
	if r.mentions(r.retentionColumns(), i) {
		renamed := *t.Retention
		renamed.Column.Text = to.Text
		t.Retention = &renamed
	}
	rename(t.Key)
	for _, key := range t.ForeignKeys {
		rename(key.Columns)
	}
	for _, index := range r.indexes {
		rename(index.Columns)
	}
	for _, u := range t.Uniques {
		rename(u.Columns)
	}
	for n, check := range t.Checks {
		t.Checks[n].Text = parse.ApplyEdits(check.Text, rename(columnsIn(check.Text)))
	}
	for n, column := range t.Columns {
		t.Columns[n].GeneratedText = parse.ApplyEdits(column.GeneratedText, rename(columnsIn(column.GeneratedText)))
	}
	t.Columns[i].Name = to
	return nil
}
