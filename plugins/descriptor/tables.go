// SPDX-License-Identifier: Apache-2.0

package descriptor

// The options of a source with Traits.Captures, which follows several tables of a database.
//
// A user declares each table with TableOption and SnapshotOption. The tables of one client whose other
// options are equal share one source. That gets TablesOption in place of the two, and sends table changes:
// JSON objects with ChangeTable, ChangeOp and the CapturedColumn.Member of each value. For example:
//
//	{"_table":1,"_change":8}
//	{"_table":1,"_change":3,"id":7,"name":"Ada"}
//	{"_table":1,"_change":9}
//	{"_table":1,"_change":4,"id":7}
//
// This is a snapshot with one row, which is then deleted. sdk.Connector.WithCapture declares the options and
// writes the changes.
const (
	// TableOption, of TypeString, is SourceTable.Source. A mirror also sets it in its sinks, to a result of
	// JoinTableName.
	TableOption = "table"
	// SnapshotOption, of TypeBool, asks for the existing rows too.
	SnapshotOption = "snapshot"
	// TablesOption, of TypeString, is a JSON array of CapturedTable. Only the host sets it.
	TablesOption = "tables"
	// SlotOption may name a place in the log that the server keeps for one reader. The tables that share a
	// slot must agree in their other options.
	SlotOption = "slot"
)

// CapturedTable describes a SQL table that follows a table of a database.
type CapturedTable struct {
	// ID changes whenever the SQL table starts without rows.
	ID string `json:"id"`
	// Source is the table's TableOption.
	Source   string `json:"source"`
	Snapshot bool   `json:"snapshot,omitempty"`
	// Mirrored means that a mirror has declared the table. If it does not fit the source, or is missing there,
	// it is suspended, and never keeps the source from opening.
	Mirrored bool `json:"mirrored,omitempty"`
	// Keyless means that changes identify rows by RowHash. The source lacks the key column.
	Keyless bool `json:"keyless,omitempty"`
	// WholeRows means that no change may omit a value, because columns are computed from them.
	WholeRows bool             `json:"whole_rows,omitempty"`
	Columns   []CapturedColumn `json:"columns"`
}

// SuspendedTable returns the name under which a source reports, with sdk.Batch.Unread, that it cannot
// read a table. source is CapturedTable.Source.
func SuspendedTable(source string) string { return "changes of " + source }

// InexactColumn likewise returns the name under which a source reports that some values of a column
// are not copied exactly.
func InexactColumn(source, column string) string {
	return "exact values of column " + column + " of " + source
}

// MissingColumn likewise returns the name under which a source reports that its table lacks a column.
func MissingColumn(source, column string) string { return "column " + column + " of " + source }

// CapturedColumn is a column of a CapturedTable.
type CapturedColumn struct {
	// Name matches a column of the source exactly, or else ignoring case.
	Name string `json:"name"`
	// Field names the column in ChangeOmitted, and Member in the JSON of a change. Both are ASCII words.
	Field  string `json:"field"`
	Member string `json:"member"`
	// Form is that of the value or, if List is set, of its elements.
	Form     ValueForm `json:"form"`
	List     bool      `json:"list,omitempty"`
	Key      bool      `json:"key,omitempty"`
	Required bool      `json:"required,omitempty"`
	// AllYears marks a column of FormTime that holds the years 1 to 9999.
	AllYears bool `json:"all_years,omitempty"`
	// Infinities marks a column with AllYears that also holds infinity and -infinity.
	Infinities bool `json:"infinities,omitempty"`
	// DateKey marks a DATE column of the key. The table drops its time of day.
	DateKey bool `json:"date_key,omitempty"`
	// SourceType, if not empty, is the SourceColumn.SourceType that a mirror expects. The table
	// is suspended while the column has another, so that no row overtakes the change of its copy.
	SourceType string `json:"source_type,omitempty"`
	// Scale is the number of decimals of a DECIMAL, and otherwise nil.
	Scale *int `json:"scale,omitempty"`
}

// ValueForm is the JSON that a column expects.
type ValueForm string

// The forms.
const (
	FormText   ValueForm = "text" // the server's text of any type
	FormNumber ValueForm = "number"
	FormBool   ValueForm = "boolean"
	FormBytes  ValueForm = "bytes"
	FormTime   ValueForm = "time" // RFC 3339; dates and times without a zone count as UTC
	FormNested ValueForm = "JSON"
)

// A table change is a row with these fields beside the columns.
const (
	// ChangeOp is one of the operations below.
	ChangeOp = "_change"
	// ChangeTable is the position of the table in TablesOption, from 1. OpResume has 0, for all tables.
	ChangeTable = "_table"
	// ChangeNumber increases with the changes of a log, from 2, and is the same if the source sends one again
	// under another origin. It is null for the rows of a snapshot. A source may always omit it.
	// For keyed records, the host derives it from their timestamp and partition.
	ChangeNumber = "_number"
	// ChangeOmitted lists the fields that keep their stored value, separated by commas.
	// For Debezium, the host appends what it knows of the event.
	ChangeOmitted = "_omitted"
	// ChangeRecordKey is the key of a record under UpsertsOption. Only the host sets it.
	ChangeRecordKey = "_record_key"
)

// RowIDs starts ChangeOmitted if the log identifies rows by other columns than the table's key. Two opaque
// ids follow, each ended by a comma: that of the row before the change, and that after it. The change
// replaces or deletes the row that has the first id, whatever its key. The ids are no field of their own,
// because stored plans would not pass it on.
const RowIDs = "@"

// RowHash starts ChangeOmitted in a table without a key, and a hash of all values of the row follows.
// OpUpsert and OpRead then add one such row, and OpDelete removes one. A change without the hash
// only advances ChangeNumber.
const RowHash = "#"

// The operations of table changes. They are stored.
const (
	// OpUpsert replaces the row of a key. It fails if it omits values and no row is stored.
	OpUpsert = 1
	// OpPatch is like OpUpsert, but is ignored in that case, because OpRead will supply the row.
	OpPatch = 2
	// OpRead is an upsert of a snapshot.
	OpRead   = 3
	OpDelete = 4
	// OpRekey deletes the old key of a row. The change that directly follows has the new key, and takes its
	// omitted values from the deleted row.
	OpRekey = 5
	// OpTombstone deletes the row that was last written with the same ChangeRecordKey.
	OpTombstone = 6
	OpTruncate  = 7
	// OpEndSnapshot deletes the rows that were not written since the last OpBeginSnapshot.
	OpBeginSnapshot = 8
	OpEndSnapshot   = 9
	// OpResume is the first row after a reconnect. It cancels the rows with a sequence between its
	// ChangeNumber and its own, because some of those may never arrive. The source sends their changes again.
	OpResume = 10
	// OpReplace is OpTombstone and OpUpsert in one, for a topic that keeps only the last record of each key.
	OpReplace = 11
)

// ErrorTable and the value of ChangeTable end the error of a change, if there are several tables.
// They also end the reason of a gap that concerns only one of them.
const ErrorTable = "; " + ChangeTable + "="

// OversizedValue replaces a value that would make the JSON of a change exceed the payload limit. It is not
// JSON, so the host makes it null and counts it. The tab distinguishes it from any content of a string.
const OversizedValue = "\tNaN"
