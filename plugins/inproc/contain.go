// SPDX-License-Identifier: Apache-2.0

package inproc

import (
	"context"
	"errors"
	"fmt"

	"github.com/nervix-go/nervix/plugins/sdk"
)

// contain passes a panic in a method of a sink to panicked, on the goroutine that panics, and makes the
// call fail. The server then closes the sink, which releases its files and locks.
func contain(c sdk.Connector, panicked catcher) sdk.Connector {
	contained := c
	if c.Sink != nil {
		contained.Sink = func() sdk.Sink {
			s := containedSink{panicked, c.Sink()}
			if stager, ok := s.sink.(sdk.Stager); ok {
				return containedStager{s, stager}
			}
			return s
		}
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

func (c containedSink) Token(ctx context.Context, expected []byte) (token []byte, err error) {
	defer c.catch(&err)
	committer, ok := c.sink.(sdk.Committer)
	if !ok {
		return nil, sdk.Definitive(errors.New("the sink does not support MODE EXACTLY ONCE"))
	}
	return committer.Token(ctx, expected)
}

// CommitToken is called only after Token has succeeded.
func (c containedSink) CommitToken(ctx context.Context, previous, next []byte) (err error) {
	defer c.catch(&err)
	return c.sink.(sdk.Committer).CommitToken(ctx, previous, next)
}

func (c containedSink) Close() (err error) {
	defer c.catch(&err)
	return c.sink.Close()
}

type containedStager struct {
	containedSink
	stager sdk.Stager
}

func (c containedStager) Commit(ctx context.Context) (err error) {
	defer c.catch(&err)
	return c.stager.Commit(ctx)
}
