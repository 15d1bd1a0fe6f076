// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"context"
	"fmt"
	"runtime"
	"runtime/debug"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/operator"
	"github.com/nervix-go/nervix/host/osclock"
)

// A panic in the work of a domain ends that domain's execution and nothing else (ADR 0011). Its lanes recover by themselves; every other goroutine
// that enters an execution defers contain.

// contain turns a panic of the calling goroutine into the failure of the execution. It must be deferred directly.
func (x *execution) contain() {
	if value := recover(); value != nil {
		x.panicked(value)
	}
}

// guarded runs f under contain.
func (x *execution) guarded(f func()) {
	defer x.contain()
	f()
}

// panicked fails the execution; it is called on the stack of the panic. From here on no position is stored, because what the counters of
// acknowledgements say may be wrong. Later panics follow from the first and are not told.
func (x *execution) panicked(value any) {
	e := x.engine
	err := fault.New(fault.DomainPanicked, "engine", ident.Ref{Kind: ident.KindDomain, Name: x.domain}, "stopped by a panic: "+panicText(value), nil)
	if !x.failure.CompareAndSwap(nil, err) {
		return
	}
	e.config.Log.Error("a defect of Nervix stopped the domain; START reads again what was not acknowledged; please report this entry",
		"domain", x.domain, "error", err, "stack", string(debug.Stack()))
	e.mu.Lock()
	e.mu.failures[x.domain] = err
	e.mu.Unlock()
	x.cancel()
}

// panicText leaves out values that may quote a row: errors of parsers do.
func panicText(value any) string {
	switch v := value.(type) {
	case runtime.Error:
		return v.Error()
	case string:
		return v
	default:
		return fmt.Sprintf("a value of type %T", v)
	}
}

// failed is why the execution failed; nil if it did not.
func (x *execution) failed() error {
	if err := x.failure.Load(); err != nil {
		return err
	}
	return nil
}

// supervise owns the lanes of an execution. It ends one that failed and has its domain stopped; the lanes go when the last guest call has returned.
func (x *execution) supervise() {
	e := x.engine
	<-x.ctx.Done()
	if x.failed() != nil {
		ending, cancel := osclock.WithTimeout(context.Background(), sessionsEnd)
		_ = within(ending, func() { x.end(ending) }) // the panic may have left a lock held
		cancel()
		select {
		case e.halts <- operator.Halt{Domain: x.domain, Generation: x.generation, OwnerEpoch: x.tenure}:
		case <-x.removed:
		}
	}
	<-x.removed
	for _, p := range x.guests() {
		x.guarded(func() { _ = p.End(e.ctx, errStopped) })
	}
	_ = x.exec.Close(context.Background())
}

// Halts tells the generations whose executions failed, each once, for control to stop their domains.
func (e *Engine) Halts() <-chan operator.Halt { return e.halts }

// Failure says why a panic stopped a domain on this node; nil if none did. It is kept until the next START, in memory.
func (e *Engine) Failure(domain ident.Domain) error {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.mu.failures[domain]
}

// Failures lists Failure of every domain that has one.
func (e *Engine) Failures() (all []error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, err := range e.mu.failures {
		all = append(all, err)
	}
	return all
}

// SinkUnclosed says whether a sink has ever failed to close, so that its output may be unfinished. The log says why.
func (e *Engine) SinkUnclosed() bool { return e.unclosed.Load() }

// eachSound visits the executions that have not failed, under contain.
func (e *Engine) eachSound(visit func(*execution)) {
	for _, x := range e.all() {
		if x.failed() == nil {
			x.guarded(func() { visit(x) })
		}
	}
}
