// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"cmp"
	"context"
	"slices"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/node/wasmproc"
)

// Pause implements control.Guests. Processors stop in the order of the graph, so that what one flushes still passes those behind it.
func (e *Engine) Pause(ctx context.Context, domain ident.Domain, modules map[ident.Name]model.Module) (resume func(), err error) {
	x := e.execution(domain)
	var paused []*wasmproc.Pause
	resume = func() {
		for _, p := range slices.Backward(paused) {
			x.guarded(func() { p.Resume(x.ctx) })
		}
	}
	if x == nil {
		return resume, nil
	}
	for _, ref := range slices.Backward(x.graph.Runtime()) {
		module, changes := modules[ref.Name]
		if !changes || ref.Kind != ident.KindWASM {
			continue
		}
		p, err := x.pause(ctx, ref.Name, func(ctx context.Context, p *wasmproc.Pause) error { return p.Alter(ctx, module) })
		if err != nil {
			resume()
			return nil, err
		}
		paused = append(paused, p)
	}
	return resume, nil
}

// pause takes the turn of a processor and stops it; after an error it runs on.
func (x *execution) pause(ctx context.Context, processor ident.Name, stop func(context.Context, *wasmproc.Pause) error) (*wasmproc.Pause, error) {
	ctx, release := x.within(ctx)
	defer release()
	p, err := x.guest(processor).Pause(ctx)
	if err == nil {
		x.guarded(func() {
			if err = stop(ctx, p); err != nil {
				p.Resume(x.ctx)
			}
		})
	}
	if x.ctx.Err() != nil {
		err = errNotRunning(x.domain)
	}
	return p, cmp.Or(x.failed(), err)
}

// within gives a context that also ends with the execution.
func (x *execution) within(ctx context.Context) (context.Context, func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	stop := context.AfterFunc(x.ctx, func() { cancel(errStopped) })
	return ctx, func() {
		stop()
		cancel(nil)
	}
}

func errNotRunning(domain ident.Domain) error {
	return fault.New(fault.DomainStopped, "engine.pause", ident.Ref{Kind: ident.KindDomain, Name: domain}, "it does not run here", nil)
}
