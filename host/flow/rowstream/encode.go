// SPDX-License-Identifier: Apache-2.0

package rowstream

import (
	"encoding/binary"
	"encoding/json"
	"slices"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/nervix-go/nervix/host/arrowipc"
	"github.com/nervix-go/nervix/host/kernel/batch"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/wire"
)

const (
	// FrameBytes is the size of rows, and of keys, after which a frame ends. Smaller frames than the
	// protocol allows let the client decode one while the next is in transit.
	FrameBytes = 1 << 20
	// maxKeyBytes is the size above which a key is withheld, so that it always fits into a frame.
	maxKeyBytes = wire.MaxGroupsBytes - FrameBytes - 64
)

// Control returns a frame without an Arrow message. The body must be valid.
func Control(body wire.RowsServerBody) Frame {
	head, err := wire.EncodeRowsServer(body)
	if err != nil {
		panic(err)
	}
	return Frame{Bytes: wire.AppendFrame(make([]byte, 0, 4+len(head)), head)}
}

// Text shortens a message to what a frame may carry, and makes it valid UTF-8.
func Text(s string) string {
	const limit = 1000
	if len(s) > limit {
		s = s[:limit] + "..."
	}
	return strings.ToValidUTF8(s, "?")
}

// NewFrame returns a frame that begins with head and has room for a message after it.
func NewFrame(alloc memory.Allocator, head []byte, messageBytes int) (f Frame, message []byte) {
	f = Frame{Bytes: alloc.Allocate(4 + len(head) + messageBytes), Alloc: alloc}
	binary.LittleEndian.PutUint32(f.Bytes, uint32(len(head)))
	return f, f.Bytes[4+copy(f.Bytes[4:], head):]
}

// Encoder makes frames of rows. It is used by one goroutine at a time.
type Encoder struct {
	Alloc memory.Allocator
	ipc   arrowipc.Encoder
}

// Encode returns a frame with the rows [from, to) of record, which it copies. body returns the frame's
// body, which must have the given groups, for the size of the Arrow message.
func (e *Encoder) Encode(
	record arrow.RecordBatch, from, to int, groups wire.Groups, body func(messageBytes uint32) wire.RowsServerBody,
) (Frame, error) {
	rows := record.NewSlice(int64(from), int64(to))
	defer rows.Release()
	parts, size, err := e.ipc.Encode(rows)
	if err != nil {
		return Frame{}, err
	}
	head, err := wire.EncodeRowsServer(body(uint32(size)))
	if err != nil {
		return Frame{}, err
	}
	f, message := NewFrame(e.Alloc, head, size)
	for _, part := range parts {
		message = message[copy(message, part):]
	}
	f.Cost = wire.RowsCost(uint32(size), groups)
	return f, nil
}

// MaxRowBytes returns how many bytes of rows, as Sizes counts them, fit into one Arrow message.
func MaxRowBytes(schema *arrow.Schema) int64 {
	// Each array has a node and up to three buffers, with 16 bytes of metadata each, and padding.
	const fixed, perArray = 256, 4*16 + 3*64 + 8
	return wire.MaxRowsMessage - fixed - perArray*countArrays(schema.Fields())
}

// countArrays returns the number of fields at all levels.
func countArrays(fields []arrow.Field) int64 {
	count := int64(len(fields))
	for _, f := range fields {
		if nested, ok := f.Type.(arrow.NestedType); ok {
			count += countArrays(nested.Fields())
		}
	}
	return count
}

// Sizes holds the cumulative sizes of the rows of a record. A nil Sizes counts every row as empty.
type Sizes []int64

// SizesOf measures the rows of a record, unless they all fit into limit together.
func SizesOf(record arrow.RecordBatch, limit int64) Sizes {
	whole := batch.Piece{Record: record}
	if whole.Bytes() <= limit {
		return nil
	}
	s := make(Sizes, 1, record.NumRows()+1)
	for i, size := range whole.RowBytes(nil) {
		s = append(s, s[i]+int64(size))
	}
	return s
}

// Between returns the size of the rows [from, to).
func (s Sizes) Between(from, to int) int64 {
	if s == nil {
		return 0
	}
	return s[to] - s[from]
}

// End returns the end of the longest prefix of the rows [from, to) that fits into limit. The prefix has
// at least one row.
func (s Sizes) End(from, to int, limit int64) int {
	if s.Between(from, to) <= limit {
		return to
	}
	n, _ := slices.BinarySearch(s[from+1:to+1], s[from]+limit+1)
	return from + max(n, 1)
}

// KeyText returns a function that gives the keys of a relay as clients see them: as JSON objects in
// which sensitive fields are masked. It returns "" for a nil key.
func KeyText(relay *model.Relay) func(*batch.Key) string {
	var fields []types.Field
	if relay.Branch != nil {
		fields = relay.Branch.Schema.Fields()
	}
	sensitive := slices.ContainsFunc(fields, func(f types.Field) bool { return f.Sensitive })
	return func(k *batch.Key) (text string) {
		if k == nil {
			return ""
		}
		text = k.DisplayText()
		if sensitive {
			text = mask(text, fields)
		}
		if len(text) > maxKeyBytes {
			return ""
		}
		return text
	}
}

// mask replaces the sensitive members of a JSON object. If it cannot parse it, it withholds all of it.
func mask(key string, fields []types.Field) string {
	d := json.NewDecoder(strings.NewReader(key))
	if _, err := d.Token(); err != nil {
		return ""
	}
	var out strings.Builder
	copied := 0
	for d.More() {
		var value json.RawMessage
		name, err := d.Token()
		if err != nil || d.Decode(&value) != nil {
			return ""
		}
		if !slices.ContainsFunc(fields, func(f types.Field) bool { return name == string(f.Name) && !f.Sensitive }) {
			end := int(d.InputOffset())
			out.WriteString(key[copied:end-len(value)] + `"<masked>"`)
			copied = end
		}
	}
	return out.String() + key[copied:]
}
