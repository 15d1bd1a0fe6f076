// SPDX-License-Identifier: Apache-2.0

package inproc

import (
	"context"
	"fmt"

	"github.com/nervix-go/nervix/plugins/sdk"
)

// contain tells a panic in a call of the connector to panicked, on the goroutine that panics, and lets the call fail. The server goes on to
// close the source or sink, which frees what the end of a process would: files and their locks.
func contain(c sdk.Connector, panicked catcher) sdk.Connector {
	contained := c
	if c.Source != nil {
		contained.Source = func() sdk.Source {
			s := containedSource{panicked, c.Source()}
			if a, ok := s.source.(sdk.Acknowledger); ok {
				return containedAcknowledger{s, a}
			}
			return s
		}
	}
	if c.Sink != nil {
		contained.Sink = func() sdk.Sink { return containedSink{panicked, c.Sink()} }
	}
	return contained
}

type catcher func(value any)

// catch is deferred by each call.
func (c catcher) catch(err *error) {
	if p := recover(); p != nil {
		c(p)
		*err = fmt.Errorf("panic: %v", p)
	}
}

type containedSource struct {
	catcher
	source sdk.Source
}

func (c containedSource) Open(ctx context.Context, r sdk.SourceRequest) (_ sdk.SourceOpened, err error) {
	defer c.catch(&err)
	return c.source.Open(ctx, r)
}

func (c containedSource) Read(ctx context.Context, b *sdk.Batch) (err error) {
	defer c.catch(&err)
	return c.source.Read(ctx, b)
}

func (c containedSource) Reject(ctx context.Context, position []byte, b *sdk.Batch) (err error) {
	defer c.catch(&err)
	return c.source.Reject(ctx, position, b)
}

func (c containedSource) Close() (err error) {
	defer c.catch(&err)
	return c.source.Close()
}

type containedAcknowledger struct {
	containedSource
	acknowledger sdk.Acknowledger
}

func (c containedAcknowledger) Acknowledge(ctx context.Context, position []byte) (err error) {
	defer c.catch(&err)
	return c.acknowledger.Acknowledge(ctx, position)
}

type containedSink struct {
	catcher
	sink sdk.Sink
}

func (c containedSink) Open(ctx context.Context, r sdk.SinkRequest) (err error) {
	defer c.catch(&err)
	return c.sink.Open(ctx, r)
}

func (c containedSink) Publish(ctx context.Context, p sdk.Payloads, a *sdk.Answers) (err error) {
	defer c.catch(&err)
	return c.sink.Publish(ctx, p, a)
}

func (c containedSink) Drain(ctx context.Context) (err error) {
	defer c.catch(&err)
	if d, ok := c.sink.(sdk.Drainer); ok {
		return d.Drain(ctx)
	}
	return nil
}

func (c containedSink) Close() (err error) {
	defer c.catch(&err)
	return c.sink.Close()
}
