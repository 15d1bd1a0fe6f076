// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"context"

	"github.com/nervix-go/nervix/host/kernel/vtime"
	"github.com/nervix-go/nervix/wasm/protocol"
)

// Modules compiles pinned files and makes instances of them. It may be used from any goroutine.
type Modules struct {
	engine *Engine
	read   func(context.Context, protocol.Pin) ([]byte, error)
}

var _ protocol.Modules = (*Modules)(nil)

// NewModules returns Modules that run on e, which the caller still closes. read returns the
// contents of a pinned file and is called concurrently.
func NewModules(e *Engine, read func(context.Context, protocol.Pin) ([]byte, error)) *Modules {
	return &Modules{engine: e, read: read}
}

// Acquire implements protocol.Modules.
func (m *Modules) Acquire(ctx context.Context, pin protocol.Pin) (protocol.Module, error) {
	code, err := m.acquire(ctx, pin)
	if err != nil {
		return nil, err
	}
	return pinned{code}, nil
}

// Prepare validates a module before a definition uses it. It compiles the module into the cache and
// checks that its initial memory fits in maxMemory bytes. The error is a *protocol.Failure of stage
// `module compilation`, or `instantiation` if the memory does not fit.
func (m *Modules) Prepare(ctx context.Context, pin protocol.Pin, maxMemory uint64) error {
	code, err := m.acquire(ctx, pin)
	if err != nil {
		return err
	}
	defer code.Release()
	return code.Inspection.CheckMemory(maxMemory)
}

func (m *Modules) acquire(ctx context.Context, pin protocol.Pin) (*Module, error) {
	bytes, err := m.read(ctx, pin)
	if err != nil {
		return nil, &protocol.Failure{Stage: protocol.StageCompilation, Gone: true, Cause: err}
	}
	return m.engine.Acquire(ctx, bytes)
}

// pinned adapts Module to protocol.Module.
type pinned struct{ *Module }

// Instantiate implements protocol.Module.
func (m pinned) Instantiate(limits protocol.Limits, now vtime.Logical) (protocol.Guest, error) {
	inst, err := m.Module.Instantiate(limits, now)
	if err != nil {
		return nil, err
	}
	return inst, nil
}

// Identity implements protocol.Identified.
func (m pinned) Identity() string { return m.Inspection.Identity.String() }
