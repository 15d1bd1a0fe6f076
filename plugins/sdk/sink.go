// SPDX-License-Identifier: Apache-2.0

package sdk

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/nervix-go/nervix/plugins/descriptor"
)

// SinkRequest holds the settings with which a [Sink] is opened.
type SinkRequest struct {
	Client, Options map[string]string
	Environment     Environment
	// Format describes the emitter's codec.
	Format Format
	// ID identifies the emitter, and is unique across clusters. It is the same on every node and
	// after restarts.
	ID string
	// Values are the columns that the emitter computes, in the order of Payloads.Value.
	Values []descriptor.Column
	// Mode is the emitter's mode. Under ACK PARALLEL and ACK SEQUENTIAL, Window bounds the unconfirmed
	// payloads and AckTimeout the wait for a confirmation; otherwise both are zero.
	Mode       descriptor.Mode
	Window     int64
	AckTimeout time.Duration
	// Pool is zero unless the client has a POOL SIZE.
	Pool Pool
	// ExactlyOnce means that the emitter has MODE EXACTLY ONCE. See [Committer]. Mode is then the
	// default mode of the sink, and AckTimeout is always set.
	ExactlyOnce bool
	// Target is nil unless the emitter has CREATE IF MISSING.
	Target *descriptor.TargetTable
	// Warnings reports problems that do not stop the sink. It may be used from Open until Close.
	Warnings *Warnings
}

// Pool limits the connections of a client. All sinks with the same Name may have at most Max
// connections in total.
type Pool struct {
	Name string
	Max  uint64
}

// ValueIndex returns the index of the named column of Values, or -1 if the emitter does not compute it.
func (r SinkRequest) ValueIndex(name string) int {
	return slices.IndexFunc(r.Values, func(c descriptor.Column) bool { return c.Name == name })
}

// Sink writes the payloads of an emitter to a destination.
type Sink interface {
	// Open connects to the destination. ctx bounds only this call.
	Open(ctx context.Context, r SinkRequest) error
	// Publish writes the payloads in order and records in a which were delivered or rejected. The
	// others are offered again: after the emitter's backoff if Publish fails or returns at once, and
	// immediately if it worked for a second or more. ctx is cancelled when the attempt times out or the
	// emitter is torn down; a sink that then does not return has its whole process killed.
	Publish(ctx context.Context, p Payloads, a *Answers) error
	// Close flushes buffered data and releases the sink's resources. It is called once, even if
	// Open failed.
	Close() error
}

type reopen struct{ error }

func (r reopen) Unwrap() error { return r.error }

// Reopen wraps an error of Publish or Commit after which the sink is unusable, such as a failed
// login. The outcomes recorded so far remain valid. The host then closes the sink and opens another
// with backoff, reading the client's secrets again.
func Reopen(err error) error { return reopen{err} }

// IsReopen reports whether err is or wraps an error returned by [Reopen].
func IsReopen(err error) bool { return errors.As(err, new(reopen)) }

// Stager is implemented by sinks that deliver in large commits, such as table formats. The payloads
// that their Publish reports as delivered are only staged, and the host does not acknowledge them.
// The options descriptor.CommitEach and descriptor.CommitMaxSize set the cadence; without them, each
// flush is committed. A drain always commits.
//
// Close discards what is staged. The host offers those payloads again to the next Sink that it opens.
type Stager interface {
	// Commit delivers all staged payloads. After an error they must remain staged, and Commit is
	// called again after the emitter's backoff. A sink that has lost them returns a Reopen error.
	Commit(ctx context.Context) error
}

func commitSink(ctx context.Context, s Sink) error {
	if stager, ok := s.(Stager); ok {
		return stager.Commit(ctx)
	}
	return nil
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

func (s leasedSink) Commit(ctx context.Context) error {
	return s.lease.call(ctx, func(ctx context.Context) error { return commitSink(ctx, s.sink) })
}

func (s leasedSink) Drain(ctx context.Context) error {
	d, ok := s.sink.(Drainer)
	if !ok || s.lease.Check() != nil {
		return nil
	}
	return s.lease.call(ctx, d.Drain)
}

func (s leasedSink) Close() error { return s.lease.close() }
