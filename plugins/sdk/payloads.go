// SPDX-License-Identifier: Apache-2.0

package sdk

import (
	"bytes"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"

	"github.com/nervix-go/nervix/plugins/descriptor"
	"github.com/nervix-go/nervix/plugins/wire"
)

// Payloads is what a sink is to write, in order. It is valid during Publish.
type Payloads struct {
	ids     *array.Uint64
	payload *array.Binary
	batch   arrow.RecordBatch
	headers *array.Binary // nil if the emitter writes none
	end     int           // bytes of each value that follow its payload: 1 in a block of lines, else 0
}

// payloadsOf wraps a batch whose schema has passed wire.CheckSinkSchema.
func payloadsOf(b arrow.RecordBatch, lines bool) Payloads {
	columns := b.Columns()
	p := Payloads{ids: columns[0].(*array.Uint64), payload: columns[1].(*array.Binary), batch: b}
	if last := len(columns) - 1; b.ColumnName(last) == descriptor.Headers.Name {
		p.headers = columns[last].(*array.Binary)
	}
	if lines {
		p.end = 1
	}
	return p
}

// Len is the number of payloads.
func (p Payloads) Len() int { return p.ids.Len() }

// ID is the identity of payload i; identities ascend.
func (p Payloads) ID(i int) uint64 { return p.ids.Value(i) }

// Payload returns payload i, which must not be modified. It is empty if the emitter has no codec.
func (p Payloads) Payload(i int) []byte {
	value := p.payload.Value(i)
	return value[:len(value)-p.end]
}

// Value returns a column of SinkRequest.Values, with one value for each payload. DATETIME is an
// array.Timestamp in nanoseconds, VEC an array.List, and ARRAY nested array.FixedSizeList values.
func (p Payloads) Value(column int) arrow.Array { return p.batch.Column(2 + column) }

// Headers returns the headers of payload i for descriptor.EachHeader, or nil if it has none.
func (p Payloads) Headers(i int) []byte {
	if p.headers == nil {
		return nil
	}
	return p.headers.Value(i)
}

// Lines is all payloads as one text, each followed by a line feed, to be read only. It costs no copy. ok is false, and the sink goes by
// Payload, if the descriptor does not ask for Lines, if the host does not know them, or if a payload holds a line feed itself.
func (p Payloads) Lines() (text []byte, ok bool) {
	if p.end == 0 {
		return nil, false
	}
	if text = p.payload.ValueBytes(); bytes.Count(text, []byte{'\n'}) != p.Len() {
		return nil, false
	}
	return text, true
}

// Bytes is the sum of all payloads.
func (p Payloads) Bytes() int {
	if p.Len() == 0 {
		return 0
	}
	offsets := p.payload.ValueOffsets()
	return int(offsets[p.Len()]-offsets[0]) - p.end*p.Len()
}

// Answers collects the outcome of an attempt. Each payload is answered at most once, in order.
type Answers struct{ a wire.Answers }

// Delivered answers the payloads with the identities first..last: they are safe at the destination.
func (a *Answers) Delivered(first, last uint64) {
	a.a.List = append(a.a.List, wire.Answer{First: first, Last: last})
}

// Rejected answers payloads that the destination will never take; reason must not quote them.
func (a *Answers) Rejected(first, last uint64, reason string) {
	if reason == "" {
		reason = "rejected"
	}
	a.a.List = append(a.a.List, wire.Answer{First: first, Last: last, Rejected: reason})
}

// AllDelivered answers everything that was offered.
func (a *Answers) AllDelivered(p Payloads) {
	if n := p.Len(); n > 0 {
		a.Delivered(p.ID(0), p.ID(n-1))
	}
}

// RetryAfter asks the host to wait at least d before it offers unresolved payloads again.
func (a *Answers) RetryAfter(d time.Duration) { a.a.RetryAfter = d }
