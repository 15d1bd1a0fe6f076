// SPDX-License-Identifier: Apache-2.0

package arrowcodec

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"

	"github.com/nervix-go/nervix/host/arrowipc"
	"github.com/nervix-go/nervix/host/kernel/bounds"
)

// Layout describes, for the connector of a columnar format, which fields a codec has and how they
// are stored.
type Layout struct {
	Schema *arrow.Schema
	// Columns has an entry for each field that the codec names in PATHS or ENCODE.
	Columns map[string]Column
	// Pushdown belongs to one ingestor, which appends it to the result of Marshal.
	Pushdown Pushdown
}

// Pushdown describes what a source may leave out. The ingestor still applies its filters.
type Pushdown struct {
	// Unread has the indexes of the fields that may have any value.
	Unread []int `json:"unread,omitempty"`
	// NullInvalid has the indexes of the fields in which a value that does not fit becomes null. The source
	// reports each with NulledPrefix.
	NullInvalid []int `json:"null_invalid,omitempty"`
	// Rows holds for all rows that are needed.
	Rows bounds.Condition `json:"rows,omitzero"`
	// Packed allows payloads that a Packer has written. Only those can omit single rows.
	Packed bool `json:"packed,omitempty"`
	// JoinKeys holds for all rows that are needed, too. Its ranges have key sets, and are for one session.
	JoinKeys bounds.Condition `json:"join_keys,omitzero"`
}

// These bound the encodings of Pushdown.Rows and Pushdown.JoinKeys, and so their nesting.
const (
	maxRowsBytes     = 32 << 10
	maxJoinKeysBytes = 16 << 20
)

// AppendTo returns a marshaled layout followed by a newline and p as JSON, without conditions that are too
// large. It returns layout itself if that leaves nothing, and never modifies it.
func (p Pushdown) AppendTo(layout []byte) []byte {
	if rows, err := json.Marshal(p.Rows); err != nil || len(rows) > maxRowsBytes {
		p.Rows = bounds.Condition{}
	}
	encoded, err := json.Marshal(p)
	if len(encoded) > maxJoinKeysBytes {
		p.JoinKeys = bounds.Condition{}
		encoded, err = json.Marshal(p)
	}
	if err != nil || string(encoded) == "{}" {
		return layout
	}
	return slices.Concat(layout, []byte("\n"), encoded)
}

// Column describes how a field is stored.
type Column struct {
	// Name is the exact name of the column, or empty to find it by the name of the field.
	Name string `json:"name,omitempty"`
	// Unit is the length of one tick of a DATETIME in nanoseconds, or 0 if the codec names none.
	Unit int64 `json:"unit,omitempty"`
}

// Marshal returns an Arrow schema message, followed by the columns as JSON if there are any.
func (l Layout) Marshal() ([]byte, error) {
	message, err := arrowipc.SchemaMessage(l.Schema)
	if err != nil || len(l.Columns) == 0 {
		return message, err
	}
	columns, err := json.Marshal(l.Columns)
	return append(message, columns...), err
}

// ParseLayout reverses Layout.Marshal and Pushdown.AppendTo.
func ParseLayout(b []byte) (l Layout, err error) {
	const envelope = 8 // a marker and the length of the message
	end := len(b)
	if end >= envelope {
		end = min(end, envelope+int(binary.LittleEndian.Uint32(b[4:])))
	}
	l.Schema, err = arrowipc.ParseSchema(b[:end])
	columns, pushdown, _ := bytes.Cut(b[end:], []byte("\n"))
	if err == nil && len(columns) > 0 {
		err = json.Unmarshal(columns, &l.Columns)
	}
	if err == nil && len(pushdown) > 0 {
		err = json.Unmarshal(pushdown, &l.Pushdown)
	}
	return l, err
}
