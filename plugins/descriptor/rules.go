// SPDX-License-Identifier: Apache-2.0

package descriptor

import (
	"fmt"
	"regexp"
	"slices"
)

// Rules are the checks of a statement that go beyond the type of each option. The host applies them
// when a definition is created, after the options have passed their own checks.
type Rules struct {
	// Client applies to CONFIG. Source and Sink apply to OPTIONS and the mode.
	Client []Rule `json:"client,omitempty"`
	Source []Rule `json:"source,omitempty"`
	Sink   []Rule `json:"sink,omitempty"`
	// Hints maps keys that CONFIG does not have, but that users may try, to what to write instead.
	Hints map[string]string `json:"hints,omitempty"`
	// Placeholders maps keys of CONFIG to the placeholders that the connector expands in them.
	Placeholders map[string][]string `json:"placeholders,omitempty"`
}

// Rule is violated if all of When hold and one of Require does not. A rule without Require is violated
// whenever When holds. Only the first error about each key is reported. A rule is skipped if it
// depends on a secret reference, whose value only the node knows.
type Rule struct {
	// Key is the option that the message points at. The rule applies only if that option is set. If Key
	// is empty, the rule concerns the whole clause.
	Key string `json:"key,omitempty"`
	// Client, in a rule of a source or sink, means that all keys are those of the client's CONFIG.
	Client  bool        `json:"client,omitempty"`
	When    []Condition `json:"when,omitempty"`
	Require []Condition `json:"require,omitempty"`
	// Message describes what is wrong. If it is empty, the Format that failed supplies it.
	Message string `json:"message,omitempty"`
	// Hint is what to write instead.
	Hint string `json:"hint,omitempty"`
	// Warning accepts the statement and prints the message.
	Warning bool `json:"warning,omitempty"`
}

// Condition holds if an option is set and its value passes all the tests that are given. Defaults do
// not count as set.
type Condition struct {
	// Key names an option, KeyMode or KeyQuiesce. If it is empty, it is that of the rule.
	Key string `json:"key,omitempty"`
	// Part selects a part of a URL to test: PartScheme, or "?" and the name of a query parameter.
	Part string `json:"part,omitempty"`
	// Separator splits the value into items, each of which is trimmed of spaces and must pass.
	Separator string `json:"separator,omitempty"`
	// Pattern is a regular expression in Go's syntax that must match the whole value.
	Pattern  string `json:"pattern,omitempty"`
	Format   string `json:"format,omitempty"`
	MaxBytes int    `json:"max_bytes,omitempty"`
	// Not inverts the condition.
	Not bool `json:"not,omitempty"`
}

// The keys, parts and formats of conditions.
const (
	// KeyMode has the Mode of a source or sink, and KeyQuiesce the Quiesce of a source.
	KeyMode    = "MODE"
	KeyQuiesce = "ON QUIESCE"

	PartScheme = "scheme"

	FormatURL     = "url"
	FormatHTTPURL = "http_url"
	// FormatHTTPOrigin is an HTTP URL with only a scheme, host and port.
	FormatHTTPOrigin = "http_origin"
	FormatHTTPMethod = "http_method"
)

// Regexp compiles Pattern so that it matches whole values and "." matches a newline.
func (c Condition) Regexp() (*regexp.Regexp, error) {
	return regexp.Compile(`^(?s:` + c.Pattern + `)$`)
}

// check verifies that the patterns compile. r may be nil.
func (r *Rules) check() error {
	if r == nil {
		return nil
	}
	for _, rule := range slices.Concat(r.Client, r.Source, r.Sink) {
		for _, c := range slices.Concat(rule.When, rule.Require) {
			if _, err := c.Regexp(); err != nil {
				return fmt.Errorf("the rule %q has an invalid pattern: %w", rule.Message, err)
			}
		}
	}
	return nil
}

// Group is the option of a Replayable source that names a consumer group, which stores the positions.
const Group = "group"

// Traits tell the host how the system behind a connector behaves.
type Traits struct {
	// Replayable means that a source without a position starts at its oldest record. It allows RESET.
	Replayable bool `json:"replayable,omitempty"`
	// Bounded means that a Replayable source which is not Finite accepts BoundedOption. SELECT can read a
	// table without a key from a source that is Replayable, and either Finite or Bounded.
	Bounded bool `json:"bounded,omitempty"`
	// Live means that the source has no history, so a restore has no position to lose.
	Live bool `json:"live,omitempty"`
	// Handover means that the source accepts positions from the host after a restore or a change of Group.
	Handover bool `json:"handover,omitempty"`
	// RestoreWarning is printed after the name of a restored ingestor whose source cannot move back.
	RestoreWarning string `json:"restore_warning,omitempty"`
	// Reads names the records of a source, so that the host notices when an operator gets them twice.
	// "{key}" stands for the value of an option, and a final "**" for anything.
	Reads string `json:"reads,omitempty"`
	// LineColumn names the I64 metadata column with the line on which a record starts.
	LineColumn string `json:"line_column,omitempty"`
	// WantsPaths asks for sdk.SourceRequest.Paths. The source is reopened when they change.
	WantsPaths bool `json:"wants_paths,omitempty"`
	// SharesFiles means that the subtasks of a parallel ingestor divide the files of a glob; see sdk.Share.
	SharesFiles bool `json:"shares_files,omitempty"`
	// BuffersRecords means that the source prefetches records and keeps them until they are acknowledged.
	// ACK PARALLEL AUTO then uses a smaller window, so that they take less memory in both processes.
	BuffersRecords bool `json:"buffers_records,omitempty"`
	// FailsRun means that a lasting transient error of a finite source ends nervixd run.
	FailsRun bool `json:"fails_run,omitempty"`
	// LocalSink means that a target which refuses the sink will not recover by itself.
	LocalSink bool `json:"local_sink,omitempty"`
	// HTTPSink means that the sink sends one request for each row. The host validates its headers and
	// the values "method" and "path".
	HTTPSink bool `json:"http_sink,omitempty"`
	// ObjectStore means that the keys "endpoint", "bucket" and "prefix" locate what is read and written.
	// The host then detects a source that reads the output of a sink.
	ObjectStore bool `json:"object_store,omitempty"`
	// LingerKey names a client key with the milliseconds for which an emitter with FLUSH IMMEDIATE
	// waits for more rows. BatchBytesKey names one with the size in bytes that ends the wait.
	LingerKey     string `json:"linger_key,omitempty"`
	BatchBytesKey string `json:"batch_bytes_key,omitempty"`
	// Changes is how the sink applies the changes of an updating view. If it is empty, the sink gets
	// each change as an ordinary row with the field _op.
	Changes ChangeMode `json:"changes,omitempty"`
	// SystemName names the system in errors. The default is the client's type.
	SystemName string `json:"system_name,omitempty"`
	// Describes means that the connector has sdk.Connector.Describe, which LIKE SOURCE needs.
	Describes bool `json:"describes,omitempty"`
	// Captures means that the source follows the tables of a database; see TablesOption. Such tables have a
	// key, and no DECODE. With Describes, the connector can be the source of a mirror.
	Captures bool `json:"captures,omitempty"`
	// KeyDeletes means that the source may send DeletePrefix and the bounds of a snapshot in any format. Without
	// it, a table accepts them only with DECODE JSON.
	KeyDeletes bool `json:"key_deletes,omitempty"`
	// KeyedRecords means that the source reads a partitioned log whose records have keys, as Kafka's do. A
	// table with a key then sets UpsertsOption, and a Tombstone deletes the row of its record's key. The source
	// must declare that option and the columns of KeyedRecordsMetadata.
	KeyedRecords bool `json:"keyed_records,omitempty"`
	// Parquet means that the connector decodes and encodes PARQUET itself, and exchanges columns with the host.
	// Format.Layout then begins with an Arrow IPC schema message. Each payload of the source is a record
	// batch message of that schema with 1 to MaxColumnarRows rows, and its Source.Sequence is the number of
	// the first of them. The sink gets the fields as values, and no payload.
	Parquet bool `json:"parquet,omitempty"`
	// SlotCleanup completes the warning "the server keeps its log until you .." about a SlotOption that is
	// no longer read. "{slot}" stands for its value. If it is empty, there is no warning.
	SlotCleanup string `json:"slot_cleanup,omitempty"`
	// WorkTables means that tools such as gh-ost change the schema through tables like _orders_gho. A
	// mirror skips those.
	WorkTables bool `json:"work_tables,omitempty"`
	// Checksums means that the connector has sdk.Connector.Checksum, which VERIFY MIRROR needs on both sides.
	Checksums bool `json:"checksums,omitempty"`
	// SwapsTables means that the sink follows TargetTable.Replacement. It needs Checksums. Other targets of
	// a mirror get all changes of the schema in place.
	SwapsTables bool `json:"swaps_tables,omitempty"`
	// FixedKeyNames means that such a sink cannot rename a column of the key, and gets a Replacement instead.
	FixedKeyNames bool `json:"fixed_key_names,omitempty"`
	// LowerCaseHeaders means that the source reports the names of headers in lower case, so read_header
	// ignores case.
	LowerCaseHeaders bool `json:"lower_case_headers,omitempty"`
	// Dates means that the sink takes a DATE among its values. Other sinks get a DATETIME or text.
	Dates bool `json:"dates,omitempty"`
	// NestedValues means that the sink takes lists, structs, maps and decimals among its values as Arrow
	// columns of those types. Other sinks get them as text, which is JSON for a nested value.
	NestedValues bool `json:"nested_values,omitempty"`
	// FlushMillis, if not 0, makes FLUSH EACH with that interval the default of emitters.
	FlushMillis int `json:"flush_millis,omitempty"`
	// PendingCopies means that a sink whose rejected changes are retried gets CopiesOption.
	PendingCopies bool `json:"pending_copies,omitempty"`
	// FencesWrites means that a cancelled write cannot take effect after a later one of the same emitter.
	// With ChangesUpserted, a change of definitions then cancels a slow write instead of waiting for it.
	FencesWrites bool `json:"fences_writes,omitempty"`
	// StorageKind is the kind of the second client of a sink, as in TO ICEBERG ON S3. The connector gets that
	// client's CONFIG too, with the kind and a dot before each key.
	StorageKind string `json:"storage_kind,omitempty"`
	// Places shows when two domains use the same source or target. If it is nil, all keys and options must
	// be equal, and reading is taken to change the source for others unless that is Live, or Replayable and
	// has no Group.
	Places *Places `json:"places,omitempty"`
}

// Places names the keys that locate a source or target.
type Places struct {
	// Server names the client keys that tell one server from another, and must not be empty. The host
	// ignores the login and the query of a URL.
	Server []string `json:"server,omitempty"`
	// Writes names the keys that tell the targets of one server apart.
	Writes []string `json:"writes,omitempty"`
	// Consumers lists the ways in which reading changes the source for others.
	Consumers []Consumer `json:"consumers,omitempty"`
}

// Consumer describes something on a server that its readers share, such as a consumer group, a queue
// or a replication slot. A record that one of them acknowledges is not delivered to another.
type Consumer struct {
	// Keys are the options and client keys that name it. It is used if all of them are set.
	Keys []string `json:"keys"`
	// Prefix, if not empty, must also begin the value of the first key.
	Prefix string `json:"prefix,omitempty"`
}

// ChangeMode is how a sink applies inserts, updates and deletes.
type ChangeMode string

// The values of Traits.Changes.
const (
	// ChangesUpserted is for a sink that writes VALUES to a table. The host appends DeletedValue. If
	// the view has a key, it sets the option "on_conflict" to "update", and "conflict_columns" to a
	// JSON array of the key's columns. Writing a change twice must be harmless.
	ChangesUpserted ChangeMode = "upserted"
	// ChangesKeyed is for a log of keyed records. The host sets the value "key" to the view's key and
	// rejects BATCH. Unless the format is DEBEZIUM, it adds DeletedValue, which asks for a tombstone.
	ChangesKeyed ChangeMode = "keyed"
	// ChangesRejected is for a table that the sink can only append to. It cannot take an updating view.
	ChangesRejected ChangeMode = "rejected"
)

// DeletedValue names the BOOL that follows the written VALUES under ChangesUpserted and ChangesKeyed.
// It is true for a delete. No written key can contain NUL.
const DeletedValue = "\x00deleted"
