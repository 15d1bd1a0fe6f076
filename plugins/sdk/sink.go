// SPDX-License-Identifier: Apache-2.0

package sdk

import (
	"context"
	"time"

	"github.com/nervix-go/nervix/plugins/descriptor"
)

// SinkRequest is how a sink is to be opened.
type SinkRequest struct {
	Client, Options map[string]string
	Environment     Environment
	// Format describes the emitter's codec.
	Format Format
	// ID identifies the emitter among all clusters. It is the same on every node and after restarts.
	ID string
	// Values are the columns that the emitter computes, in the order of Payloads.Value.
	Values []descriptor.Column
	// Mode is the emitter's mode. Under ACK PARALLEL and ACK SEQUENTIAL, Window bounds the unconfirmed
	// payloads and AckTimeout the wait for a confirmation; otherwise both are zero.
	Mode       descriptor.Mode
	Window     int64
	AckTimeout time.Duration
}

// Sink writes payloads.
type Sink interface {
	// Open connects. ctx bounds the call only.
	Open(ctx context.Context, r SinkRequest) error
	// Publish writes the payloads in order and says in a which were delivered or rejected; payloads without an answer are unresolved and
	// are offered again. The error is the failure of the attempt, nil if there was none.
	Publish(ctx context.Context, p Payloads, a *Answers) error
	// Close flushes and lets go. It is called once, also after a failed Open.
	Close() error
}

type leasedSink struct {
	lease *Lease
	sink  Sink
}

func (s leasedSink) Open(ctx context.Context, r SinkRequest) error {
	r.Environment.Lease = s.lease
	return s.lease.call(ctx, func(ctx context.Context) error { return s.sink.Open(ctx, r) })
}

func (s leasedSink) Publish(ctx context.Context, p Payloads, a *Answers) error {
	return s.lease.call(ctx, func(ctx context.Context) error { return s.sink.Publish(ctx, p, a) })
}

func (s leasedSink) Drain(ctx context.Context) error {
	d, ok := s.sink.(Drainer)
	if !ok || s.lease.Check() != nil {
		return nil
	}
	return s.lease.call(ctx, d.Drain)
}

func (s leasedSink) Close() error { return s.lease.close() }
