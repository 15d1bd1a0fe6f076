// SPDX-License-Identifier: Apache-2.0

package model

import (
	"encoding/json"
	"slices"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/model/astutil"
	"github.com/nervix-go/nervix/host/model/catalog"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/storage/keyed/rowcodec"
)

// StartHistories makes ADD COLUMN give a writable table an ast.ColumnHistory, instead of rewriting its rows.
// It must not be used while some nodes run a release without histories.
func StartHistories() Option {
	return func(c *candidate) { c.sql.startsHistories = true }
}

// storedTable returns the base definition of the writable table whose rows an altered one has, or nil.
func (c *candidate) storedTable(a *alteration) *ast.CreateTable {
	stored := ast.AsWritableTable(c.base.Find(a.ref))
	if stored == nil || c.sql.droppedTables[stored.StoredAs()] {
		return nil
	}
	return stored
}

// recordAddedColumn follows an ADD COLUMN.
func (c *candidate) recordAddedColumn(a *alteration) {
	stored, table := c.storedTable(a), a.def.(*ast.CreateTable)
	if a.err == nil && stored != nil && (table.HasHistory() || c.sql.startsHistories) {
		setHistory(table, historySince(stored, table))
	}
}

// historySince returns a copy of the history of a changed table. The columns that it lacks were added in the layout
// after that of stored, the definition before all changes.
func historySince(stored, changed *ast.CreateTable) ast.ColumnHistory {
	history := stored.History()
	if changed.HasHistory() {
		history = changed.History()
	}
	history.Columns = slices.Clone(history.Columns)
	for range len(changed.DeclaredColumns()) - len(history.Numbers()) {
		history.Layout = stored.History().Layout + 1
		history.Columns = append(history.Columns, ast.ColumnRecord{Added: history.Layout})
	}
	return history
}

func setHistory(table *ast.CreateTable, history ast.ColumnHistory) {
	compiled := astutil.CompiledOf(table)
	compiled.History = &history
	table.Compiled = &compiled
}

// redefineColumns applies ast.AlterColumns.
func (c *candidate) redefineColumns(a *alteration, table *ast.CreateTable, change ast.Redefinition) {
	before := *table
	table.Text = change.Elements
	a.redeclare(table, nil)
	if a.err == nil && !fitsRedefinition(&before, table, change) {
		a.fail(fault.SQLUnsupported, "cannot keep its rows with these columns", "run the transaction again")
	}
	if a.err != nil {
		return
	}
	followRetention(&before, table, change)
	stored := c.storedTable(a)
	if stored == nil {
		return
	}

	// All changes of one commit share a layout, because no row is written between them.
	history, layout := historySince(stored, &before), stored.History().Layout+1
	for position, number := range history.Numbers() {
		record := &history.Columns[number]
		kept, field := slices.Index(change.Kept, position), c.storedField(stored, number)
		switch {
		case kept < 0:
			history.Layout = layout
			*record = ast.ColumnRecord{Added: record.Added, Dropped: layout, Encoding: encodingText(field)}
		case table.Columns[kept].NotNull && field != nil && field.Optional:
			record.WasNullable = true
		}
	}
	for _, fill := range change.Added {
		history.Layout = layout
		history.Columns = append(history.Columns, ast.ColumnRecord{Added: layout, Fill: fill})
	}
	history.Revision++
	setHistory(table, history)
}

// fitsRedefinition reports whether the sources of a change describe how one writable table becomes another
// with the same key.
func fitsRedefinition(before, after *ast.CreateTable, change ast.Redefinition) bool {
	if !before.Writable || before.HasHiddenKey() != after.HasHiddenKey() ||
		len(change.Kept)+len(change.Added) != len(after.DeclaredColumns()) {
		return false
	}
	previous := -1
	for _, position := range change.Kept {
		if position <= previous || position >= len(before.DeclaredColumns()) {
			return false
		}
		previous = position
	}
	continues := func(old, next int) bool { return next >= 0 && next < len(change.Kept) && change.Kept[next] == old }
	return before.HasHiddenKey() ||
		slices.EqualFunc(before.ColumnIndexes(before.Key), after.ColumnIndexes(after.Key), continues)
}

// followRetention keeps the retention of a table on its column if a change renames that.
func followRetention(before, after *ast.CreateTable, change ast.Redefinition) {
	if before.Retention == nil {
		return
	}
	old := before.ColumnIndex(before.Retention.Column.Text)
	kept := slices.Index(change.Kept, old)
	if kept >= 0 && after.Columns[kept].Name.Text != before.Columns[old].Name.Text {
		after.Retention = new(*before.Retention)
		after.Retention.Column.Text = after.Columns[kept].Name.Text
	}
}

// formerRetention returns the retention of a table or view before a change, with the name that its column has after it.
func formerRetention(before, after ast.Definition) *ast.Retention {
	retention, old, next := before.Head().Retention, ast.AsWritableTable(before), ast.AsWritableTable(after)
	if retention == nil || old == nil || !next.HasHistory() || next.Retention == nil {
		return retention
	}
	number := old.ColumnNumber(old.ColumnIndex(retention.Column.Text))
	position := slices.Index(next.History().Numbers(), number)
	if position < 0 || position != next.ColumnIndex(next.Retention.Column.Text) {
		return retention
	}
	renamed := *retention
	renamed.Column = next.Retention.Column
	return &renamed
}

// storedField returns the field of the column with a number, or nil if a table of the base lacks that.
func (c *candidate) storedField(stored *ast.CreateTable, number int) *ast.FieldDecl {
	position := slices.Index(stored.History().Numbers(), number)
	if position < 0 {
		return nil
	}
	return &ColumnFields(c.base, stored)[position]
}

// encodingText returns ast.ColumnRecord.Encoding. field is nil for a column that no row has had.
func encodingText(field *ast.FieldDecl) json.RawMessage {
	if field == nil {
		return nil
	}
	text, _ := json.Marshal(rowcodec.EncodingOf(field.Type.Arrow())) // none of its types can fail
	return text
}

// ColumnFields returns the field of each column of a compiled table with a key.
func ColumnFields(definitions catalog.Catalog, table *ast.CreateTable) []ast.FieldDecl {
	return definitions.RelayFields(table.DefName())[1:] // the first is ast.OpField
}

// RowLayouts is the plan for the ast.ColumnHistory of a table. It is immutable. A nil value stands for a table
// without a history.
type RowLayouts struct {
	// Current is the layout of new rows.
	Current int
	// columns and encodings are indexed by the numbers of the columns. A hidden key follows those.
	columns   []ast.ColumnRecord
	encodings []rowcodec.Encoding
	// numbers is indexed by the stored fields.
	numbers []int
}

// A LayoutChange is the part of a StateConversion for a table with RowLayouts. It leaves the rows and the
// indexes of the table as they are, and converts only the changes that are yet to be sent.
type LayoutChange struct {
	From int `json:"from"`
	To   int `json:"to"`
}

// newRowLayouts returns the layouts of a table, which may be nil, whose rows have some fields. ok is false if its
// history does not fit them.
func newRowLayouts(table *ast.CreateTable, fields []types.Field) (_ *RowLayouts, ok bool) {
	if !table.HasHistory() {
		return nil, true
	}
	history := table.History()
	if table.HasHiddenKey() {
		history.Columns = append(slices.Clip(history.Columns), ast.ColumnRecord{})
	}
	l := &RowLayouts{
		Current: history.Layout, columns: history.Columns, numbers: history.Numbers(),
		encodings: make([]rowcodec.Encoding, len(history.Columns)),
	}
	if len(l.numbers) != len(fields) {
		return nil, false
	}
	for position, number := range l.numbers {
		l.encodings[number] = rowcodec.EncodingOf(fields[position].Type.Arrow())
	}
	for number, column := range l.columns {
		if column.Encoding != nil && json.Unmarshal(column.Encoding, &l.encodings[number]) != nil {
			return nil, false
		}
	}
	return l, true
}

// current returns Current, or 0 if l is nil.
func (l *RowLayouts) current() int {
	if l == nil {
		return 0
	}
	return l.Current
}

// Number returns the number of the column that a stored field has.
func (l *RowLayouts) Number(field int) int {
	if l == nil {
		return field
	}
	return l.numbers[field]
}

// Mapping returns the conversion of rows from one layout to a later one.
func (l *RowLayouts) Mapping(from, to int) *rowcodec.Mapping {
	m := &rowcodec.Mapping{Defaults: map[int][]byte{}}
	for number, column := range l.columns {
		source := -1
		if column.In(from) {
			source = len(m.Columns)
			m.Columns = append(m.Columns, l.encodings[number])
		}
		if !column.In(to) {
			continue
		}
		if source < 0 {
			m.Defaults[len(m.Sources)] = column.Fill.Encoded
		}
		m.Sources = append(m.Sources, source)
	}
	return m
}
