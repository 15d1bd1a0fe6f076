// SPDX-License-Identifier: Apache-2.0

package codec

import (
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
)

// Decoder turns consecutive payloads into one group of columns. It is used by one goroutine at a time.
type Decoder interface {
	// Decode reads the payloads at the given rows, all of them if rows is nil, in that order. The payload column is only read; nothing
	// in the result points into it. A payload that does not fit is a reject and leaves no trace in the columns. The error is for misuse
	// and for results beyond what a column can hold, and then there is no result.
	Decode(mem memory.Allocator, payloads *array.Binary, rows []int32) (Decoded, error)
}

// GroupRows is the size of a full group of messages. A decoder gives more only for more payloads, or for a single one that unfolds.
const GroupRows = 1024

// Decoded is a group of messages. The receiver owns it.
type Decoded struct {
	// Columns are in schema order, one value a message. Release them with Release, or hand them on.
	Columns []arrow.Array
	// Rows says which payload each message came from. It ascends as the given rows do; a payload that unfolds repeats.
	Rows []int32
	// Omitted counts the rows of a columnar payload that its source has filtered out. If there are any,
	// Indexes has the index of each message among all rows of the payload.
	Omitted int
	Indexes []uint16
	// Rejects are the payloads, and the elements of those that unfold, that gave no message because they do not fit, in the given order.
	Rejects []Reject
	// Nulled lists the values that became null under Options.NullInvalid, in the given order.
	Nulled []Reject
	// Left is how many payloads at the end of the given ones were not read, because those before them unfolded into a full group. The first
	// is always read.
	Left int
	// Unmatched counts valid payloads that gave no message because Selector found nothing in them.
	// An empty or null array is a match.
	Unmatched int
	// Selector is the clause that selects the messages of a payload, such as "EACH 'records'", or empty.
	Selector string
}

// Len is the number of messages.
func (d Decoded) Len() int { return len(d.Rows) }

// Release ends the ownership of the columns.
func (d Decoded) Release() {
	for _, c := range d.Columns {
		c.Release()
	}
}

// Encoder turns records into payloads, one a record. It is used by one goroutine at a time.
type Encoder interface {
	// Encode writes the record's given rows, all of them if rows is nil, in that order. The record has the codec's schema and is only
	// read. A row that the format cannot express is a reject and leaves no trace (spec: an `encode` error of that row). The error is for
	// misuse and for results beyond what a column can hold, and then there is no result.
	Encode(mem memory.Allocator, record arrow.RecordBatch, rows []int32) (Encoded, error)
}

// Encoded is a column of payloads. The receiver owns it.
type Encoded struct {
	// Payloads has one value a written row. Release it.
	Payloads *array.Binary
	// Rows says which row of the record each payload came from.
	Rows []int32
	// Rejects are the rows that could not be written, in the given order.
	Rejects []Reject
}

// Release ends the ownership of the payloads.
func (e Encoded) Release() { e.Payloads.Release() }

// Options adapt a decoder to the ingestor that uses it.
type Options struct {
	// Unread marks, by index in the schema, the fields that nothing reads. Their values are validated,
	// but may be left empty. It may be nil.
	Unread []bool
	// LenientTime, if not nil, parses a time that is not RFC 3339 into nanoseconds since the Unix epoch.
	// An empty string is then null.
	LenientTime func(text []byte) (ns int64, ok bool)
	// NonFinite lets a float in JSON or CSV be NaN or infinite; see ParseNonFinite.
	NonFinite bool
	// NullInvalid marks, by index in the schema, the fields in which a value that the field
	// cannot hold becomes null, and does not reject its payload. It may be nil.
	NullInvalid []bool
	// Unreported marks the fields of NullInvalid that are left out of Decoded.Nulled, because no
	// result depends on them. It may be nil.
	Unreported []bool
}

// NullsInvalid reports whether NullInvalid marks the field with the given index.
func (o *Options) NullsInvalid(field int) bool {
	return field < len(o.NullInvalid) && o.NullInvalid[field]
}

// AppendNulled adds a value of a field to a list for Decoded.Nulled, unless the field is Unreported.
func (o *Options) AppendNulled(nulled []Reject, field int, why Reject) []Reject {
	if field < len(o.Unreported) && o.Unreported[field] {
		return nulled
	}
	why.Text = strings.Replace(why.Text, NotATime, NotATime+" in the years 1678 to 2261 (VARCHAR holds any)", 1)
	return append(nulled, why)
}

// IsUnread reports whether nothing reads the field with the given index.
func (o *Options) IsUnread(field int) bool { return field < len(o.Unread) && o.Unread[field] }

// NotATime follows the name of a field whose value Options.LenientTime rejects.
const NotATime = "is not a date or time such as 2026-03-01 09:00:00"

// Configure applies options to a new decoder, if it supports them, and returns it.
func Configure(d Decoder, o Options) Decoder {
	if configurable, ok := d.(interface{ Configure(Options) }); ok {
		configurable.Configure(o)
	}
	return d
}
