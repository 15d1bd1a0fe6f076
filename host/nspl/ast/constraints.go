// SPDX-License-Identifier: Apache-2.0

package ast

import (
	"cmp"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/ident"
)

// Identity is `GENERATED (ALWAYS | BY DEFAULT) AS IDENTITY [(options)]`, or a type such as `SERIAL [(options)]`.
// The options are SEQUENCE NAME, AS, START WITH, INCREMENT BY, MAXVALUE and OWNED BY NONE. Increment is positive.
type Identity struct {
	Always, Serial   bool
	Start, Increment int64
	// Name is that of the sequence, without a schema. It is empty for the name that the column implies.
	Name string `shape:"-"`
	// Bits is the size of the sequence's integer type, or 0 if it has the type of the column.
	Bits int `shape:"omitzero"`
	// Max is the MAXVALUE, or 0 if only the type limits the values.
	Max int64 `shape:"omitzero"`
	// Unowned is OWNED BY NONE: the sequence outlives the column, and its use as the default.
	Unowned bool `shape:"omitzero"`
}

// Greatest returns the maximum of the sequence, given the size of the column's type. It may not fit the column.
func (i *Identity) Greatest(columnBits int) int64 {
	return min(int64(math.MaxInt64)>>(64-cmp.Or(i.Bits, columnBits)), cmp.Or(i.Max, math.MaxInt64))
}

// TypeName returns the SQL of the sequence's type, or "" if it has the type of the column.
func (i *Identity) TypeName() string {
	return map[int]string{16: "smallint", 32: "integer", 64: "bigint"}[i.Bits]
}

// SequenceSuffix ends the name of the table that stores a sequence of CREATE SEQUENCE.
//
// The write log keeps counters only for identity columns. So a sequence s that no column uses is an empty table
// s__sequence, whose only column has the sequence name s. It is stored, backed up and restored like any table.
// A column whose default becomes nextval('s') takes the counter over, and that table is dropped. Unless
// the column owns the sequence, the counter moves back to such a table when the column or its default is dropped.
const SequenceSuffix = "__sequence"

// IsSequence reports whether the table only stores a sequence; see SequenceSuffix.
func (c *CreateTable) IsSequence() bool {
	return strings.HasSuffix(string(c.DefName()), SequenceSuffix) && len(c.Columns) == 1 &&
		c.Columns[0].Identity != nil && c.Columns[0].Identity.Name != ""
}

// NextvalSequence returns the s of nextval('s') or nextval('s'::regclass), without the quotes of its names.
// It returns "" for any other expression. e may be nil.
func NextvalSequence(e *SQLExpr) string {
	if !e.IsCall("nextval") || len(e.Args) != 1 {
		return ""
	}
	name := e.Args[0]
	for name.Kind == SQLCast {
		name = name.Args[0]
	}
	if name.Kind != SQLString {
		return ""
	}
	return strings.ReplaceAll(name.Text, `"`, "")
}

// Unique is `[CONSTRAINT Name] UNIQUE [INDEX] (Columns)`, on a column or on the table.
type Unique struct {
	Name    string
	Columns []SQLName
	// Index means that the catalog lists only an index, as after CREATE UNIQUE INDEX.
	Index bool
}

// ForeignKey is `[CONSTRAINT Name] FOREIGN KEY (Columns) REFERENCES .. NOT ENFORCED`. It only documents.
type ForeignKey struct {
	Name    string
	Columns []SQLName
	// Text is the SQL from REFERENCES on.
	Text string
	// Table is as it is written. Referenced is nil for its PRIMARY KEY.
	Table      ident.Name
	Referenced []SQLName
	// Actions has the words from ON DELETE, MATCH and the like up to NOT ENFORCED, in upper case.
	Actions string
}

// ColumnIndex returns the position of a declared column, or -1. Case matters only between names that
// are otherwise equal.
func (c *CreateTable) ColumnIndex(name string) int {
	columns := c.DeclaredColumns()
	if i := slices.IndexFunc(columns, func(c TableColumn) bool { return c.Name.Text == name }); i >= 0 {
		return i
	}
	return slices.IndexFunc(columns, func(c TableColumn) bool { return strings.EqualFold(c.Name.Text, name) })
}

// ColumnIndexes returns the ColumnIndex of each name.
func (c *CreateTable) ColumnIndexes(names []SQLName) (indexes []int) {
	for _, name := range names {
		indexes = append(indexes, c.ColumnIndex(name.Text))
	}
	return indexes
}

// nameEnding returns what follows the table in a name such as orders_customer_key.
func nameEnding(suffix string, columns ...SQLName) (ending string) {
	for _, column := range columns {
		ending += column.Text + "_"
	}
	return ending + suffix
}

// derivedName returns the name that PostgreSQL chooses for a constraint or sequence.
func (c *CreateTable) derivedName(ending string) string {
	return cmp.Or(c.Labels[LabelPartName+ending], LastPart(c.SpelledName())+"_"+ending)
}

// DerivedNames returns the labels with which the constraints and sequences keep their present names.
func (c *CreateTable) DerivedNames() Labels {
	names := Labels{}
	add := func(declared, ending string) {
		if declared == "" {
			names[LabelPartName+ending] = c.derivedName(ending)
		}
	}
	if len(c.Key) > 0 && !c.HasHiddenKey() {
		add(c.KeyName, "pkey")
	}
	for _, u := range c.Uniques {
		add(u.Name, u.nameEnding())
	}
	for _, check := range c.Checks {
		add(check.Name, check.nameEnding())
	}
	for _, column := range c.Columns {
		if column.Identity != nil {
			add("", nameEnding("seq", column.Name))
		}
	}
	return names
}

func (u Unique) nameEnding() string {
	if u.Index {
		return nameEnding("idx", u.Columns...)
	}
	return nameEnding("key", u.Columns...)
}

func (c Check) nameEnding() string {
	columns := slices.CompactFunc(c.Columns(), func(a, b SQLName) bool { return a.Text == b.Text })
	if len(columns) > 1 {
		columns = nil
	}
	return nameEnding("check", columns...)
}

// UniqueName returns the declared or derived name of a constraint.
func (c *CreateTable) UniqueName(u Unique) string {
	return cmp.Or(u.Name, c.derivedName(u.nameEnding()))
}

// ForeignKeyName returns the declared or derived name of a constraint.
func (c *CreateTable) ForeignKeyName(k ForeignKey) string {
	return cmp.Or(k.Name, c.derivedName(nameEnding("fkey", k.Columns...)))
}

// CheckNames returns the declared or derived name of each CHECK. A repeated name gets a number.
func (c *CreateTable) CheckNames() (names []string) {
	for _, check := range c.Checks {
		stem := cmp.Or(check.Name, c.derivedName(check.nameEnding()))
		name := stem
		for n := 1; slices.Contains(names, name); n++ {
			name = stem + strconv.Itoa(n)
		}
		names = append(names, name)
	}
	return names
}

// PrimaryKeyName returns the declared or derived name of the PRIMARY KEY.
func (c *CreateTable) PrimaryKeyName() string { return cmp.Or(c.KeyName, c.derivedName("pkey")) }

// SequenceName returns the name of the sequence of an identity column, without a schema.
func (c *CreateTable) SequenceName(column int) string {
	return cmp.Or(c.Columns[column].Identity.Name, c.DerivedSequenceName(column))
}

// DerivedSequenceName returns the name that the sequence of a column has without SEQUENCE NAME.
func (c *CreateTable) DerivedSequenceName(column int) string {
	return c.derivedName(nameEnding("seq", c.Columns[column].Name))
}

// Columns returns each mention of a column in the condition.
func (c Check) Columns() (names []SQLName) {
	var schemas []*SQLExpr
	InspectSQL(c.Condition, func(node any) bool {
		e, ok := node.(*SQLExpr)
		switch {
		case !ok:
		case e.CallQualifier() == PublicSchema:
			schemas = append(schemas, e.Args[0])
		case e.Kind == SQLColumn && !slices.Contains(schemas, e):
			names = append(names, e.Names[0])
		}
		return true
	})
	return names
}
