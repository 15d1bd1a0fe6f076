// SPDX-License-Identifier: Apache-2.0

package ast

import (
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/types"
)

// The fields that SQL adds to rows.
const (
	// WeightField is the I64 number of copies that a row inserts. It is negative for a retraction.
	WeightField ident.Name = "_weight"
	// OpField is "insert", "update" or "delete" in the relay of an updating view.
	OpField ident.Name = "_op"
	// SortFieldPrefix and a number name a key of ORDER BY that the query does not select.
	SortFieldPrefix = "_sort"
	// CopyField numbers the equal rows of an updating view without a key, from 1.
	CopyField ident.Name = "_copy"
	// ItemField is the element of the list that an expander unnests.
	ItemField ident.Name = "_item"
	// ReadersField selects the views that read a row of a Feed or a table with a key: those whose
	// Compiled.Serial is at most this value, or equals its negation.
	ReadersField ident.Name = "_readers"
)

// A table with a key owns these objects, whose names start with its own.
const (
	// ChangesSuffix names the relay from its ingestor, RowsSuffix its result table, and WeightedSuffix the
	// relay that views read.
	ChangesSuffix  = "__changes"
	RowsSuffix     = "__rows"
	WeightedSuffix = "__weighted"
)

// In a paced domain, the ingestor of a table with event time writes to a relay with EarlySuffix. The pacer
// with PacerSuffix moves the rows from there to the relay of the table.
const (
	EarlySuffix = "__early"
	PacerSuffix = "__pacer"
)

// CreateTable is `CREATE TABLE name [PARALLELISM n] (columns [, watermark] [, key]) [FROM source DECODE coding]
// [ON MESSAGE ERROR policy]`.
type CreateTable struct {
	Create
	Parallelism Parallelism
	Columns     []TableColumn
	// Watermark is nil if the table has no event time.
	Watermark *Watermark
	// Key is the PRIMARY KEY, or empty if the table is append-only.
	Key     []SQLName
	Checks  []Check  `shape:"omitzero"`
	Uniques []Unique `shape:"omitzero"`
	// ForeignKeys are not enforced.
	ForeignKeys []ForeignKey `shape:"-"`
	// Text is the list of columns with its parentheses.
	Text SQLText
	// KeyName is the name in `CONSTRAINT name PRIMARY KEY`, or empty.
	KeyName string `shape:"-"`
	// Writable means that FROM is omitted. Source and Decode are then zero.
	Writable bool `shape:"omitzero"`
	Source   Source
	Decode   Coding
	// Like is nil without LIKE SOURCE. Once Create.Inferred is set, Columns and Key include what is inferred.
	Like *LikeSource `shape:"omitzero"`
	// OnError is nil if omitted. Its To names the dead letters, and it has no Set.
	OnError *MessagePolicy `shape:"omitzero"`
}

// LikeSource is `LIKE SOURCE [INCLUDING TYPES] [EXCLUDE (Exclude)]`.
type LikeSource struct {
	Node
	IncludingTypes bool `shape:"omitzero"`
	Exclude        []SQLName
}

// TableColumn is `Name Type [NOT NULL] [SENSITIVE] [AS Computed]`. A computed column may omit its type.
type TableColumn struct {
	Node
	Name SQLName
	Type types.Type
	// Date and Zoned report that the type was written as DATE or as TIMESTAMPTZ.
	Date      bool
	Zoned     bool `shape:"omitzero"`
	NotNull   bool
	Sensitive bool
	Computed  *SQLExpr
	// JSON reports that the type is JSON, which is stored as a STRING.
	JSON bool `shape:"omitzero"`
	// Hidden marks the column RowIDField, which the user has not declared.
	Hidden bool `shape:"omitzero"`
	// TypeNames is as in SQLExpr. It affects the values only in a writable table.
	TypeNames []string     `shape:"-"`
	Spelling  TypeSpelling `shape:"-"`
	// Default is nil for a column whose default is null. DefaultText is its SQL.
	Default     *SQLExpr `shape:"omitzero"`
	DefaultText string   `shape:"-"`
	// Identity is nil unless the column is SERIAL or GENERATED AS IDENTITY.
	Identity *Identity `shape:"omitzero"`
	// Generated is the expression of `GENERATED ALWAYS AS (..) STORED`, or nil. GeneratedText is its SQL.
	Generated     *SQLExpr `shape:"omitzero"`
	GeneratedText string   `shape:"-"`
	// TypeText is the SQL of the type. For a SERIAL, it is that of its integers.
	TypeText string `shape:"-"`
	// SourceTyped means that the type is descriptor.SourceColumn.PostgresType. It has no syntax.
	SourceTyped bool `shape:"-"`
}

// Cast returns a cast of a value, which may be nil, to the type of the column. function is its Text.
func (c TableColumn) Cast(function string, value *SQLExpr) *SQLExpr {
	return &SQLExpr{
		Kind: SQLCast, Text: function, Args: []*SQLExpr{value}, Type: c.Type, TypeNames: c.TypeNames, Spelling: c.Spelling,
	}
}

// TextLength returns the n of varchar(n) or char(n), -1 for a varchar without one, and otherwise 0.
func (c TableColumn) TextLength() int {
	switch {
	case c.Type.Leaf() != types.String || c.Type.Has(types.Map):
	case c.Spelling.HasLength:
		return c.Spelling.Length
	case strings.Contains(strings.ToLower(c.TypeText), "var"):
		return -1
	}
	return 0
}

// Check is `[CONSTRAINT Name] CHECK (Condition)`, on a column or on the table.
type Check struct {
	Name      string
	Condition *SQLExpr
	// Text is the SQL of the condition.
	Text string `shape:"-"`
}

// Watermark is `WATERMARK FOR Column AS Column [- Delay] [IDLE TIMEOUT IdleTimeout]`. Omitted parts
// are nil.
type Watermark struct {
	Node
	Column      SQLName
	Delay       *SQLExpr
	IdleTimeout *SQLExpr `shape:"omitzero"`
}

// CreateView is `CREATE [OR REPLACE] [MATERIALIZED] VIEW name [PARALLELISM n] [(Query.Columns)]
// [PRIMARY KEY (Key)] [ON MESSAGE ERROR policy] [NOT MATERIALIZED] [ACCEPT LOSS] AS Query`.
type CreateView struct {
	Create
	Materialized bool
	Parallelism  Parallelism
	Key          []SQLName
	Query        *Query
	// OnError is as in CreateTable.
	OnError *MessagePolicy `shape:"omitzero"`
	// NotMaterialized asks for Compiled.Computed. It excludes Materialized and HasStorageClause.
	NotMaterialized bool `shape:"omitzero"`
	// OrReplace and AcceptLoss belong to the request. They are printed, so they must be cleared before
	// the definition is stored.
	OrReplace, AcceptLoss bool `shape:"-"`
}

// HasStorageClause reports whether the view has a clause that applies only to a maintained view.
func (v *CreateView) HasStorageClause() bool {
	return len(v.Key) > 0 || v.Retention != nil || v.OnError != nil || v.Parallelism.Count() > 1
}

// ReplaceCommand returns the first words of a statement that changes only the view's query. Without
// MATERIALIZED, the view might stop storing its rows.
func (v *CreateView) ReplaceCommand() string {
	if v.Materialized {
		return "CREATE OR REPLACE MATERIALIZED VIEW"
	}
	return "CREATE OR REPLACE VIEW"
}

// QueryStatement is a query that stands alone. A server answers it from the rows of a view.
type QueryStatement struct {
	Node
	Query  *Query
	Format Format
	// Parameters is the highest n of any $n in the query.
	Parameters int
}

func (*QueryStatement) statement() {}

// DefKind returns KindTable.
func (*CreateTable) DefKind() ident.Kind { return ident.KindTable }

// References names the client and the codec. A compiled table also names its types and routines.
func (c *CreateTable) References() []Reference {
	return slices.Concat(c.Source.references(), c.Decode.references(), c.Compiled.references())
}

// AsKeyedTable returns def if it is a table with a key, and otherwise nil. def may be nil.
func AsKeyedTable(def Definition) *CreateTable {
	if table, ok := def.(*CreateTable); ok && len(table.Key) > 0 {
		return table
	}
	return nil
}

// Captured reports whether the table follows a table of a database, and so has no DECODE. After FROM
// PLUGIN, only the lack of DECODE shows that. The model then requires the trait Captures of the client.
func (c *CreateTable) Captured() bool {
	if len(c.Key) == 0 && c.Like == nil {
		return false
	}
	if c.Source.Form == "" {
		return !c.Source.Inline() && c.Decode == (Coding{})
	}
	return c.Source.Form.Traits().Captures
}

// OtherSourceType returns the type that INCLUDING TYPES would give column i, if it is inferred without that
// clause and the results of queries can differ. Otherwise it returns "". c may be nil.
func (c *CreateTable) OtherSourceType(i int) string {
	if c == nil || c.Inferred == nil || i >= len(c.Columns) || c.Columns[i].TypeNames != nil || c.Columns[i].Computed != nil {
		return ""
	}
	for _, source := range c.Inferred.Columns[min(i, len(c.Inferred.Columns)):] { // EXCLUDE only moves columns forward
		if source.Name == c.Columns[i].Name.Text {
			return source.PostgresType
		}
	}
	return ""
}

// DefKind returns KindView.
func (*CreateView) DefKind() ident.Kind { return ident.KindView }

// References returns Compiled.Uses, or nil if the view is not compiled.
func (c *CreateView) References() []Reference { return c.Compiled.references() }

// references returns Uses. c may be nil.
func (c *Compiled) references() (list []Reference) {
	if c == nil {
		return nil
	}
	for _, used := range c.Uses {
		list = append(list, Reference{Kind: used.Kind, Name: used.Name})
	}
	return list
}
