// SPDX-License-Identifier: Apache-2.0

// Package waits tells the callers of a statement what it is waiting for. As in net/http/httptrace, the
// listeners travel in the context, so the layers in between need not know them.
package waits

import "context"

type listenerKey struct{}

// WithListener returns a context whose reports go to listen, and to the listeners of ctx.
func WithListener(ctx context.Context, listen func(cause string)) context.Context {
	return context.WithValue(ctx, listenerKey{}, func(cause string) {
		listen(cause)
		Report(ctx, cause)
	})
}

// Report calls the listeners of ctx. cause names an object and says why it is not ready, and is empty when
// the wait has ended. The caller must be the goroutine that runs the statement.
func Report(ctx context.Context, cause string) {
	if listen, ok := ctx.Value(listenerKey{}).(func(string)); ok {
		listen(cause)
	}
}
