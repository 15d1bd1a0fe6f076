// SPDX-License-Identifier: Apache-2.0

package capture

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/zeebo/xxh3"

	"github.com/nervix-go/nervix/plugins/descriptor"
)

// Field is one value of a row.
type Field struct {
	Kind byte
	Text []byte
}

// The kinds of fields. The first three are also those of PostgreSQL's protocol.
const (
	Text      = 't'
	Null      = 'n'
	Unchanged = 'u'
	// Oversized is a value that was dropped for its size.
	Oversized = 'x'
)

// Column locates a declared column in the rows of its source.
type Column struct {
	*descriptor.CapturedColumn
	Index int

	prefix  string // a comma, the member and a colon
	convert func(dst, text []byte) []byte
	warned  bool
}

// NewColumn returns a column whose values convert appends as JSON.
func NewColumn(declared *descriptor.CapturedColumn, index int, convert func(dst, text []byte) []byte) Column {
	return Column{CapturedColumn: declared, Index: index, prefix: `,"` + declared.Member + `":`, convert: convert}
}

// MatchColumn returns the index of a name among others: the exact one, or else the only one that differs in
// case, or else -1.
func MatchColumn(name string, among []string) int {
	similar := func(other string) bool { return strings.EqualFold(name, other) }
	first := slices.IndexFunc(among, similar)
	if first >= 0 && slices.ContainsFunc(among[first+1:], similar) {
		return slices.Index(among, name)
	}
	return first
}

// AppendChangeHead opens the JSON object of a table change. number is 0 if it has none.
func AppendChangeHead(dst []byte, table, op int, number uint64) []byte {
	dst = strconv.AppendInt(append(dst, `{"`+descriptor.ChangeTable+`":`...), int64(table), 10)
	dst = strconv.AppendInt(append(dst, `,"`+descriptor.ChangeOp+`":`...), int64(op), 10)
	if number != 0 {
		dst = strconv.AppendUint(append(dst, `,"`+descriptor.ChangeNumber+`":`...), number, 10)
	}
	return dst
}

// AppendValues appends the members of a tuple, which may be nil. A delete gets only its key. omits
// reports whether a value is Unchanged.
func AppendValues(dst []byte, columns []Column, op int, tuple []Field) (_ []byte, omits bool) {
	for i := range columns {
		c := &columns[i]
		switch {
		case tuple == nil, op > descriptor.OpRead && !c.Key:
		case tuple[c.Index].Kind == Text:
			dst = c.convert(append(dst, c.prefix...), tuple[c.Index].Text)
		case tuple[c.Index].Kind == Oversized:
			dst = append(append(dst, c.prefix...), descriptor.OversizedValue...)
		default:
			dst = append(append(dst, c.prefix...), "null"...)
			omits = omits || tuple[c.Index].Kind == Unchanged
		}
	}
	return dst, omits
}

// DropLargest returns a copy of a tuple in which the largest value of a nullable column is Oversized,
// or nil if there is none. It spares the indexes in key.
func DropLargest(columns []Column, tuple []Field, key []int) []Field {
	largest, size := -1, len(descriptor.OversizedValue)
	for _, c := range columns {
		if tuple != nil && !c.Required && len(tuple[c.Index].Text) > size && !slices.Contains(key, c.Index) {
			largest, size = c.Index, len(tuple[c.Index].Text)
		}
	}
	if largest < 0 {
		return nil
	}
	tuple = slices.Clone(tuple)
	tuple[largest] = Field{Kind: Oversized}
	return tuple
}

// Control returns a table change without a row, and the notice of its entry.
func Control(table, op int, number uint64) ([]byte, *Notice) {
	n := &Notice{Loading: map[int]bool{}}
	if op == descriptor.OpBeginSnapshot || op == descriptor.OpEndSnapshot {
		n.Loading[table] = op == descriptor.OpBeginSnapshot
	}
	return append(AppendChangeHead(nil, table, op, number), '}'), n
}

// maxGapBytes keeps the host from cutting off the end of a reason, which has the number of the table.
const maxGapBytes = 2000

// TableGap completes the reason of a gap or failed change that concerns only the table with an index,
// among so many. An empty reason stays empty.
func TableGap(reason string, index, tables int, adviseSnapshot bool) string {
	if reason == "" {
		return ""
	}
	if len(reason) > maxGapBytes {
		reason = strings.ToValidUTF8(reason[:maxGapBytes], "") + "..."
	}
	if adviseSnapshot {
		reason += "; add SNAPSHOT to read the rows again"
	}
	if tables > 1 {
		reason += fmt.Sprint(descriptor.ErrorTable, index+1)
	}
	return reason
}

// Declaration returns a nonzero hash of the source and the columns of a SQL table.
func Declaration(t *descriptor.CapturedTable) uint32 {
	text := fmt.Appendln(nil, t.Source, t.Snapshot)
	for _, c := range t.Columns {
		text = fmt.Appendln(text, c.Name, c.Form, c.List, c.Required)
	}
	return max(uint32(xxh3.Hash(text)), 1)
}

// AwaitsRefresh returns the problem of a mirror's table after a change of its definition, such as
// "a new key".
func AwaitsRefresh(change string) string {
	return "has " + change + ", so its rows wait until the mirror has applied that; see DESCRIBE MIRROR"
}
