// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"context"
	"sync"
)

// taskGroup owns goroutines that share a context. Unlike with a sync.WaitGroup, spawn and stop may
// be called concurrently.
type taskGroup struct {
	ctx     context.Context
	cancel  context.CancelFunc
	guarded func(func()) // handles panics

	mu sync.Mutex
	wg sync.WaitGroup
}

func (x *execution) newTaskGroup(parent context.Context) *taskGroup {
	g := &taskGroup{guarded: x.guarded}
	g.ctx, g.cancel = context.WithCancel(parent)
	return g
}

// spawn runs f in a new goroutine, unless the context has ended. The returned channel is closed when
// f has returned or will not run.
func (g *taskGroup) spawn(f func(context.Context)) <-chan struct{} {
	done := make(chan struct{})
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.ctx.Err() != nil {
		close(done)
		return done
	}
	g.wg.Go(func() {
		defer close(done)
		g.guarded(func() { f(g.ctx) })
	})
	return done
}

// stop cancels the context and waits for the goroutines.
func (g *taskGroup) stop() {
	g.mu.Lock()
	g.cancel()
	g.mu.Unlock()
	g.wg.Wait()
}

// bind returns a child of ctx that also ends with the group.
func (g *taskGroup) bind(ctx context.Context) (context.Context, func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	stop := context.AfterFunc(g.ctx, func() { cancel(errStopped) })
	return ctx, func() {
		stop()
		cancel(nil)
	}
}

// waitFor calls f and waits for it until ctx ends. f then continues in the background.
func waitFor(ctx context.Context, f func()) error {
	done := make(chan struct{})
	go func() {
		defer close(done)
		f()
	}()
	return receive(ctx, done)
}

// receive waits until done is closed or ctx ends.
func receive(ctx context.Context, done <-chan struct{}) error {
	select {
	case <-done:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// signal puts a token into a channel of capacity 1, unless it already holds one.
func signal(wake chan<- struct{}) {
	select {
	case wake <- struct{}{}:
	default:
	}
}
