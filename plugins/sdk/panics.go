// SPDX-License-Identifier: Apache-2.0

package sdk

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"runtime/debug"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// RecoverSources registers a function that is called, on the panicking goroutine, with the value of each
// panic that the server recovers from. It must be called before Run.
func (s *Server) RecoverSources(panicked func(value any)) { s.panicked = panicked }

// recovery confines a panic to the source, sink or call in which it occurs.
//
// The server logs the stack, discards the rows and answers of the interrupted method, calls Close and no
// other method, and reports a transient failure. The host then opens a new source or sink with backoff.
// A panic on a goroutine that the connector has started still ends the process.
type recovery struct {
	log      *slog.Logger
	panicked func(value any) // may be nil
}

// panicError is a recovered panic.
type panicError struct{ text string }

func (p panicError) Error() string { return p.text }

// GRPCStatus makes a control call fail with the panic, which the host counts like a crash during that call.
func (p panicError) GRPCStatus() *status.Status { return status.New(codes.Internal, p.text) }

func isPanic(err error) bool {
	_, ok := errors.AsType[panicError](err)
	return ok
}

// run calls f, and returns a panicError if it panics.
func (r recovery) run(f func() error) (err error) {
	defer func() {
		value := recover()
		if value == nil {
			return
		}
		text := fmt.Sprintf("panic: %v", value)
		err = panicError{text}
		r.log.Error("connector panicked", "trace", text+"\n\n"+string(debug.Stack()))
		if r.panicked != nil {
			r.panicked(value)
		}
	}()
	return f()
}

// recovered makes a call of a connector outside any source or sink.
func recovered[Request, Reply any](
	ctx context.Context, r recovery, call func(context.Context, Request) (Reply, error), request Request,
) (reply Reply, err error) {
	err = r.run(func() (err error) {
		reply, err = call(ctx, request)
		return err
	})
	return reply, err
}
