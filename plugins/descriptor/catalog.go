// SPDX-License-Identifier: Apache-2.0

package descriptor

// Catalog lists the tables of a source, as sdk.Connector.Describe returns them.
type Catalog struct {
	Tables []SourceTable `json:"tables"` // a Skipped entry without Columns may concern just part of a table
	// Database is equal for two clients that reach the same database at the same time, whatever their
	// addresses. It is empty if it is unknown, and is never stored.
	Database string `json:"database,omitempty"`
	// SearchPath has the schemas in which the client looks for a table whose name has none. They are
	// spelled as in SourceTable.
	SearchPath []string `json:"search_path,omitempty"`
	// Samples replaces Tables for JSON and CSV, whose columns the host infers. It is never stored.
	Samples []Sample `json:"samples,omitempty"`
	// Notes has what the user should know about that inference. Only the host sets it.
	Notes []SampleNote `json:"notes,omitempty"`
}

// A source samples about SampleBytes in all, from at most SampleFiles files or objects.
const (
	SampleBytes = 4 << 20
	SampleFiles = 16
)

// A Sample is a part of a file, object or topic.
type Sample struct {
	// Name is the path or the topic. The key=value directories of a path become columns.
	Name string `json:"name"`
	// Payloads has JSON records, or a single element with the start of a CSV file.
	Payloads [][]byte `json:"payloads"`
}

// A SampleNote explains a choice of the inference. Column is empty if it concerns the whole table.
type SampleNote struct {
	Column string `json:"column,omitempty"`
	Text   string `json:"text"`
}

// SourceTable describes a table of a database, or the records of a topic.
type SourceTable struct {
	// Schema and Name are spelled as in the source. Schema is empty for the default one, such as
	// PostgreSQL's public.
	Schema string `json:"schema,omitempty"`
	Name   string `json:"name"`
	// Source is the value of the option "table" that selects exactly this table.
	Source  string         `json:"source,omitempty"`
	Columns []SourceColumn `json:"columns,omitempty"`
	// Key has the names of the columns of the primary key, in order. It is empty if there is none.
	Key []string `json:"key,omitempty"`
	// Keyless means that the table has no key, but can be followed as in CapturedTable.Keyless.
	// A mirror then adds a column and a Key of its own.
	Keyless bool `json:"keyless,omitempty"`
	// Sampled means that the types of Columns are inferred from some rows, and may differ in the next call. A
	// mirror changes one only from BIGINT to DOUBLE, or to VARCHAR. An empty SourceType marks a mere guess.
	Sampled bool `json:"sampled,omitempty"`
	// History is set only by the host.
	History MirrorHistory `json:"history,omitzero"`
	// Skipped, if not empty, says why the source cannot follow the table and what to do about it.
	Skipped string `json:"skipped,omitempty"`
	// Layout replaces Columns for encoded records. It and Message are as in sdk.Format.
	Layout  []byte `json:"layout,omitempty"`
	Message string `json:"message,omitempty"`
}

// SourceColumn is a column of a SourceTable.
type SourceColumn struct {
	Name string `json:"name"`
	// Type is the SQL type that holds its values, such as BIGINT, DECIMAL(20,0) or VARCHAR[].
	// A source may use any spelling of SQL. The host passes on one for each type: TIMESTAMP also for
	// timestamptz and TIMESTAMP(6), or BIGINT for int8.
	Type string `json:"type"`
	// RawJSON is set for a sampled column of type JSON, which holds the text of any value.
	RawJSON bool `json:"raw_json,omitempty"`
	// SourceType is the type in the source's own dialect. Sinks receive it as TargetColumn.SourceType.
	SourceType string `json:"source_type,omitempty"`
	// PostgresType is set if PostgreSQL has a type that describes the column better than Type, such as
	// integer, jsonb or timestamp(3). INCLUDING TYPES chooses it. The source must send values that are valid
	// for it, because the host does not check or normalize text.
	PostgresType string `json:"postgres_type,omitempty"`
	// HasPostgresType means that the table's column has that type. Only the host sets it.
	HasPostgresType bool `json:"has_postgres_type,omitempty"`
	// ID identifies the column within its table across renames. It is empty if the source has no such id.
	ID string `json:"id,omitempty"`
	// Comparison is set for a VARCHAR that the source does not compare byte by byte. In a list, it
	// applies to the elements.
	Comparison Comparison `json:"comparison,omitempty"`
	// Labels has the values of an enum, in ascending order. Without CompareEnum, only ORDER BY uses them.
	Labels []string `json:"labels,omitempty"`
	// FormerTypes has the earlier values of SourceType that a mirror has seen. Only the host sets it.
	FormerTypes []string `json:"former_types,omitempty"`
	// FormerNames likewise has the earlier values of Name, oldest first.
	FormerNames []string `json:"former_names,omitempty"`
	// CopyOf is set in a column that a mirror has added, and names the one whose values it repeats.
	// With AsText it has the source's text of them, and otherwise it preserves a former name.
	CopyOf string `json:"copy_of,omitempty"`
	AsText bool   `json:"as_text,omitempty"`
}

// Comparison is the way in which a source compares the values of a column that arrives as text.
type Comparison string

// The comparisons. They are stored.
const (
	CompareNumber   Comparison = "number"
	CompareInterval Comparison = "interval"
	CompareEnum     Comparison = "enum"
	// ComparePadded ignores trailing spaces.
	ComparePadded Comparison = "padded"
	// CompareCollated sorts by a collation. With CompareInsensitive, different texts can also be equal.
	CompareCollated    Comparison = "collated"
	CompareInsensitive Comparison = "insensitive"
	// CompareUUID ignores the case of constants.
	CompareUUID Comparison = "uuid"
	// CompareOpaque has an order that queries cannot reproduce, such as that of network addresses.
	CompareOpaque Comparison = "opaque"
)

// CreateIfMissing, a sink option of TypeBool, is the clause CREATE IF MISSING. The sink then gets a
// TargetTable. With TableOption and ChangesUpserted, it lets the connector be the target of a mirror.
const CreateIfMissing = "create_if_missing"

// TargetTable describes the table of a sink with CreateIfMissing. The sink adds missing columns. It
// drops none, and alters one only as TargetColumn.FormerTypes allows.
type TargetTable struct {
	// MayCreate is true until the first acknowledged write after the emitter was created or reset. Later,
	// a missing table is an error, because an empty one would hide that rows were lost.
	MayCreate bool `json:"may_create,omitempty"`
	// Mirrored means that the emitter belongs to a mirror, so the table should have no other rows.
	Mirrored bool `json:"mirrored,omitempty"`
	// SourceKind is the kind of the connector that reported the source types, or empty.
	SourceKind string `json:"source_kind,omitempty"`
	// Source is zero unless the sink belongs to a mirror whose source is of the sink's own kind.
	Source MirrorSource `json:"source,omitzero"`
	// Rekeyed and Replacement are those of MirrorHistory. Until Replacement is filled, the option
	// "table" names the new copy.
	Rekeyed     bool        `json:"rekeyed,omitempty"`
	Replacement Replacement `json:"replacement,omitzero"`
	// OldCopy is then the unquoted name of the table that it will replace.
	OldCopy string `json:"old_copy,omitempty"`
	// Columns has an element for each of the sink's values except DeletedValue, in the same order.
	Columns []TargetColumn `json:"columns"`
}

// MirrorSource lets a sink verify that it does not write to the source of its mirror.
type MirrorSource struct {
	// Client and Options are as in sdk.DescribeRequest.
	Client  map[string]string `json:"client,omitempty"`
	Options map[string]string `json:"options,omitempty"`
	// Schema is that of the SourceTable.
	Schema string `json:"schema,omitempty"`
}

// SourceClientPrefix starts the keys of MirrorSource.Client in the protocol. They are sent among those of
// the sink's client, whose secrets the host resolves. Package sdk moves them back.
const SourceClientPrefix = "mirror source: "

// TargetColumn is a column of a TargetTable.
type TargetColumn struct {
	Name string `json:"name"`
	// Type is the SQL type of the values that the sink receives, spelled as in SourceColumn.
	Type string `json:"type"`
	// AsText means that the values arrive as the text of their source, because some exceed Type.
	AsText bool `json:"as_text,omitempty"`
	// SourceType is empty unless the values are those of an inferred column. It comes from another server,
	// so a sink must validate it before it puts it into a statement.
	SourceType string `json:"source_type,omitempty"`
	// FormerTypes has the earlier values of SourceType. A column that still has one of them may be
	// altered to the current one.
	FormerTypes []string `json:"former_types,omitempty"`
	// FormerNames has the earlier values of Name, oldest first. If the table lacks the column but has
	// one of these, the sink renames that.
	FormerNames []string `json:"former_names,omitempty"`
	Nullable    bool     `json:"nullable,omitempty"`
	// Key marks the columns by which changes are applied. The option "conflict_columns" has their order.
	Key bool `json:"key,omitempty"`
}
