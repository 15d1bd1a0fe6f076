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
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/parse"
	"github.com/nervix-go/nervix/host/nspl/print"
	"github.com/nervix-go/nervix/host/query"
)

// UnknownSequence returns the error for a name that FindSequence cannot resolve.
func UnknownSequence(written string) error {
	return query.NewError(fault.QueryRelation, fmt.Sprintf("there is no sequence %.200q", written), "check search_path")
}

// IsTaken reports whether a table, view, index or sequence has a full name.
func (n Names) IsTaken(name ident.Name) bool {
	return n.exists(name) || n.FindSequence(ast.PublicSchema+"."+string(name)).Table != nil
}

// SequenceTable returns the table for a sequence with a full name; see ast.SequenceSuffix.
func SequenceTable(name ident.Name, column ast.TableColumn) *ast.CreateTable {
	column.Name.Text = "value"
	table := &ast.CreateTable{Writable: true, Columns: []ast.TableColumn{column}, Key: []ast.SQLName{column.Name}}
	table.Name.Name, table.Checks = name+ast.SequenceSuffix, []ast.Check{{Text: "false"}}
	table.Text.Value = print.TableElements(table)
	return table
}

// CheckSequence fails if the maximum of a new sequence does not fit its type, or is below its start. table is a
// result of SequenceTable.
func CheckSequence(table *ast.CreateTable) error {
	stmt, faults := parse.Statement(print.Statement(table)) // only that sets the type of the column
	if len(faults) > 0 {
		return nil // the control plane reports them
	}
	column := stmt.(*ast.CreateTable).Columns[0]
	if greatest := column.Identity.Greatest(column.Type.Scalar.Bits()); column.Identity.Max > greatest {
		return query.NewError(fault.QueryOption, "MAXVALUE is outside the range of the type of the sequence",
			fmt.Sprint("write at most ", greatest, ", or use a wider type"))
	}
	return CheckStarts(column)
}

// CheckStarts fails if the sequence of one of some new columns starts above its maximum.
func CheckStarts(columns ...ast.TableColumn) error {
	for _, column := range columns {
		if column.Identity == nil {
			continue
		}
		if err := CheckNext(column, column.Identity.Start); err != nil {
			return err
		}
	}
	return nil
}

// CheckNext fails if the sequence of an identity column cannot start or restart with a value.
func CheckNext(column ast.TableColumn, next int64) error {
	if greatest := column.Identity.Greatest(column.Type.Scalar.Bits()); next > greatest {
		return query.NewError(fault.QueryOption, "the sequence cannot start above its maximum",
			fmt.Sprint("write a number from 1 to ", greatest))
	}
	return nil
}

// OwnerLabel returns the value of ast.LabelSequenceOwner for a column. It is empty if Table is nil.
func OwnerLabel(column TablePart) string {
	if column.Table == nil {
		return ""
	}
	return string(column.Table.DefName()) + "." + column.Table.Columns[column.Index].Name.Text
}

// StoredSequence returns the column of a committed table that has the counter for an identity column of the draft.
// Its Table is nil if the sequence has not been used.
func (d *Draft) StoredSequence(part TablePart) TablePart {
	stored := ast.AsWritableTable(d.Stored(part.Table))
	if stored == nil {
		return TablePart{}
	}
	column := slices.Index(stored.History().Numbers(), part.Table.ColumnNumber(part.Index)) // earlier ones may be dropped
	if column < 0 || stored.Columns[column].Identity == nil {
		return TablePart{}
	}
	return TablePart{stored, column}
}

// A Release moves a sequence from a column that does not own it to a table of its own. It undoes an Adoption.
type Release struct {
	Table *ast.CreateTable
	// Stored is the result of StoredSequence.
	Stored TablePart
}

// Releases returns those that a change of a table needs. r is nil if the table is dropped.
func (d *Draft) Releases(table *ast.CreateTable, r *Rewrite) (releases []Release) {
	namespace, _ := d.Catalog.SplitName(table.DefName())
	for i, column := range table.Columns {
		if column.Identity == nil || !column.Identity.Unowned || r != nil && r.keepsSequence(i) {
			continue
		}
		identity := *column.Identity
		identity.Name = table.SequenceName(i)
		typeName := cmp.Or(identity.TypeName(), column.TypeText)
		identity.Always, identity.Serial, identity.Unowned, identity.Bits = true, false, false, 0
		name := ast.InNamespace(namespace, strings.ToLower(identity.Name))
		free := SequenceTable(name, ast.TableColumn{TypeText: typeName, Identity: &identity})
		releases = append(releases, Release{free, d.StoredSequence(TablePart{table, i})})
	}
	return releases
}

// keepsSequence reports whether the column at a position in the table of the draft continues with its sequence.
func (r *Rewrite) keepsSequence(previous int) bool {
	i := slices.IndexFunc(r.origins, func(o origin) bool { return o.previous == previous })
	return i >= 0 && r.table.Columns[i].Identity != nil && !r.origins[i].restarts
}

// WithoutNextval removes the defaults nextval('s') from the text of a table, and returns the changes that set them.
func WithoutNextval(table *ast.CreateTable, text string) (_ string, changes []ast.TableChange) {
	var edits []parse.Edit
	for _, column := range table.Columns {
		if ast.NextvalSequence(column.Default) != "" {
			edits = append(edits, parse.Edit{Span: column.Default.Span, Text: "NULL"})
			changes = append(changes, ast.TableChange{Action: ast.SetColumnDefault, Name: column.Name, Default: column.Default})
		}
	}
	return parse.ApplyEdits(text, edits), changes
}

// An Adoption is a sequence of CREATE SEQUENCE whose counter a column takes over; see ast.SequenceSuffix.
type Adoption struct {
	// Stored is the committed table that has the counter, or nil if the sequence has not been used.
	Stored *ast.CreateTable
	// name is that of its table in the draft. sequence is the name of the sequence, which tells the column.
	name     ident.Name
	sequence string
}

// Adoptions yields each with the position of its column in the new table.
func (r *Rewrite) Adoptions(yield func(int, Adoption) bool) {
	for _, a := range r.adoptions {
		for i, column := range r.table.Columns {
			if column.Identity != nil && r.table.SequenceName(i) == a.sequence && !yield(i, a) {
				return
			}
		}
	}
}

// ApplyChange is Rewrite.Apply for any change. A column whose default becomes nextval('s') turns into a SERIAL
// with that sequence. names must have the catalog of the draft.
func (d *Draft) ApplyChange(r *Rewrite, names Names, c ast.TableChange) error {
	column, value := c.Name, c.Default
	if c.Action == ast.AddElement && len(c.Added.Columns) > 0 {
		column, value = c.Added.Columns[0].Name, c.Added.Columns[0].Default
	}
	written := ast.NextvalSequence(value)
	if written == "" || c.Optional && r.hasExactColumn(column.Text) {
		return r.Apply(c)
	}
	part := names.FindSequence(written)
	isAdopted := func(a Adoption) bool { return a.name == part.Table.DefName() }
	switch {
	case part.Table == nil:
		return UnknownSequence(written)
	case part.Table == r.before && part.Index == r.before.ColumnIndex(column.Text) && c.Action != ast.AddElement:
		return nil
	case !part.Table.IsSequence(), slices.ContainsFunc(r.adoptions, isAdopted):
		return errorAt(value.Span, fault.SQLUnsupported, "a sequence for several columns is not supported",
			"create one for each column, or call nextval in a query of its own")
	}
	ownSchema, _ := d.Catalog.SplitName(r.before.DefName())
	if schema, _ := d.Catalog.SplitName(part.Table.DefName()); schema != ownSchema {
		return errorAt(value.Span, fault.SQLUnsupported, "a default from a sequence of another schema is not supported",
			"create the sequence beside the table")
	}

	identity := *part.Table.Columns[0].Identity
	identity.Always, identity.Serial = false, true
	if c.Action == ast.AddElement {
		c.Added.Columns = []ast.TableColumn{c.Added.Columns[0]}
		c.Added.Columns[0].Default, c.Added.Columns[0].DefaultText, c.Added.Columns[0].Identity = nil, "", &identity
	}
	c.Text = "" // any earlier default is dropped
	if err := r.Apply(c); err != nil {
		return err
	}
	r.Preconditions = append(r.Preconditions, d.expect(part.Table, planner.SameDefinition)...)
	r.adoptions = append(r.adoptions, Adoption{ast.AsWritableTable(d.Stored(part.Table)), part.Table.DefName(), identity.Name})

	i, free := r.table.ColumnIndex(column.Text), part.Table.Columns[0]
	identity.Unowned = part.Table.Labels[ast.LabelSequenceOwner] != OwnerLabel(TablePart{r.table, i})
	if bits := free.Type.Scalar.Bits(); bits != r.table.Columns[i].Type.Scalar.Bits() {
		identity.Bits = bits
		if bits == 32 { // the parser reads the option AS integer as bigint
			identity.Max = identity.Greatest(bits)
		}
	}
	return r.setIdentity(i, identity, value.Span)
}

// changeIdentity applies an action that concerns the sequence of column i.
func (r *Rewrite) changeIdentity(i int, c ast.TableChange) error {
	column := &r.table.Columns[i]
	switch {
	case c.Action == ast.SetSequenceName:
		column.Identity.Name = c.Text
	case c.Action == ast.AttachSequence, c.Action == ast.DetachSequence:
		column.Identity.Unowned = c.Action == ast.DetachSequence
	case c.Action == ast.DropIdentity:
		if column.Identity != nil && !column.Identity.Serial {
			column.Identity = nil
		}
	case column.Identity != nil || column.DefaultText != "" || column.GeneratedText != "":
		return errorAt(c.Name.Span, fault.SyntaxUnexpected, "the column has a default or an identity already", "drop that first")
	default:
		return r.setIdentity(i, *c.Identity, c.Name.Span)
	}
	return nil
}

// setIdentity sets a new sequence for column i. That needs a copy, because the column may have had a counter before.
func (r *Rewrite) setIdentity(i int, identity ast.Identity, span fault.Span) error {
	column := &r.table.Columns[i]
	if !slices.Contains([]types.Scalar{types.I16, types.I32, types.I64}, column.Type.Scalar) {
		return errorAt(span, fault.SQLUnsupported, "a sequence for a column of this type is not supported",
			"use SMALLINT, INTEGER or BIGINT")
	}
	if column.TypeText != r.declaredType(i) { // SERIAL is printed by the parsed type
		return errorAt(span, fault.SQLUnsupported, "a new type and a new sequence in one statement are not supported",
			"use two statements")
	}
	if identity.Name == r.table.DerivedSequenceName(i) {
		identity.Name = ""
	}
	column.Identity, column.NotNull = &identity, true
	r.origins[i].restarts, r.needsCopy = true, true
	return CheckStarts(*column)
}

// declaredType returns the SQL of the type that column i had before the changes, or with which it was added.
func (r *Rewrite) declaredType(i int) string {
	if previous := r.origins[i].previous; previous >= 0 {
		return r.before.Columns[previous].TypeText
	}
	return r.table.Columns[i].TypeText
}
