// SPDX-License-Identifier: Apache-2.0

package client

import "context"

// Guard calls work, which is all that one goroutine does. A library inside a foreign process recovers from panics here; a client that has
// panicked must not be used again, and its Close may not return.
type Guard func(work func())

func (g Guard) run(work func()) {
	if g == nil {
		work()
		return
	}
	g(work)
}

// after is context.AfterFunc under the guard.
func (g Guard) after(ctx context.Context, work func()) (stop func() bool) {
	return context.AfterFunc(ctx, func() { g.run(work) })
}
