// SPDX-License-Identifier: Apache-2.0

package sdk

import (
	"bytes"
	"time"

	"github.com/nervix-go/nervix/host/arrowipc"
	"github.com/nervix-go/nervix/plugins/wire"
)

// Payloads holds the payloads that a sink must write, in order. It is valid only during the call of
// Publish.
type Payloads struct {
	payloadColumns
	end int // bytes of each value that follow its payload: 1 in a block of lines, else 0
}

// Len returns the number of payloads.
func (p Payloads) Len() int { return p.ids.Len() }

// ID returns the ID of payload i. IDs are in ascending order.
func (p Payloads) ID(i int) uint64 { return p.ids.Value(i) }

// Payload returns payload i, which must not be modified. It is empty if the emitter has no codec.
func (p Payloads) Payload(i int) []byte {
	value := p.payload.Value(i)
	return value[:len(value)-p.end]
}

// ArrowStream returns the batch as an Arrow IPC stream, for an Arrow library of the caller's choice.
// Its columns are the IDs, the payloads, those of SinkRequest.Values, and the headers if there are any.
// With Sink.Lines, a payload may end with a newline there. The result is a copy that stays valid after
// Publish.
func (p Payloads) ArrowStream() ([]byte, error) {
	messages, err := p.messages()
	if err != nil {
		return nil, err
	}
	return bytes.Join(append(messages, arrowipc.EndOfStream), nil), nil
}

// Headers returns the headers of payload i for descriptor.EachHeader, or nil if it has none.
func (p Payloads) Headers(i int) []byte {
	if p.headers == nil {
		return nil
	}
	return p.headers.Value(i)
}

// Lines returns all payloads as one text without copying, each followed by a newline. The text must
// not be modified.
//
// ok is false if the descriptor does not set Lines, if the host does not support it, or if a
// payload contains a newline. The sink must then use [Payloads.Payload].
func (p Payloads) Lines() (text []byte, ok bool) {
	if p.end == 0 {
		return nil, false
	}
	if text = p.payload.ValueBytes(); bytes.Count(text, []byte{'\n'}) != p.Len() {
		return nil, false
	}
	return text, true
}

// Bytes returns the total size of the payloads.
func (p Payloads) Bytes() int {
	if p.Len() == 0 {
		return 0
	}
	offsets := p.payload.ValueOffsets()
	return int(offsets[p.Len()]-offsets[0]) - p.end*p.Len()
}

// Answers collects the outcomes of one call of Publish. Outcomes must be recorded in order, and at
// most once for each payload.
type Answers struct{ a wire.Answers }

// Delivered records that the payloads with IDs from first to last, inclusive, are safely stored at
// the destination.
func (a *Answers) Delivered(first, last uint64) {
	a.a.List = append(a.a.List, wire.Answer{First: first, Last: last})
}

// Rejected records that the destination will never accept the payloads with IDs from first to last,
// inclusive. reason must not quote them.
func (a *Answers) Rejected(first, last uint64, reason string) {
	if reason == "" {
		reason = "rejected"
	}
	a.a.List = append(a.a.List, wire.Answer{First: first, Last: last, Rejected: reason})
}

// AllDelivered records that all payloads of p were delivered.
func (a *Answers) AllDelivered(p Payloads) {
	if n := p.Len(); n > 0 {
		a.Delivered(p.ID(0), p.ID(n-1))
	}
}

// RetryAfter asks the host to wait at least d before it retries the payloads that have no outcome.
func (a *Answers) RetryAfter(d time.Duration) { a.a.RetryAfter = d }
