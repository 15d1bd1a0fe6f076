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

// NewModules makes a source of modules. read gives the bytes of a pinned file, of which no more than the engine's Limits.ModuleBytes are of use; it is
// called from any goroutine. The engine stays the caller's.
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

// Prepare judges a file before a definition binds it: everything that Acquire checks, and that the memory it begins with fits under maxMemory
// bytes (W-017). Its code is kept on disk, so that a later Acquire need not compile. The error is a *protocol.Failure of stage `module
// compilation`, or of stage `instantiation` when the memory does not fit.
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

// pinned is a Module whose instances are known by their interface.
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
