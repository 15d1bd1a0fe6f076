// SPDX-License-Identifier: Apache-2.0

package control

import "context"

type eventualReadsKey struct{}

// WithEventualReads returns a context that shows an Inspector whether its queries come from a session with
// SET consistency = eventual.
func WithEventualReads(ctx context.Context, eventual bool) context.Context {
	return context.WithValue(ctx, eventualReadsKey{}, eventual)
}

// EventualReads reports whether the queries of a request read current rows instead of an epoch.
func EventualReads(ctx context.Context) bool {
	eventual, _ := ctx.Value(eventualReadsKey{}).(bool)
	return eventual
}
