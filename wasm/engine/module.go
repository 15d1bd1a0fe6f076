// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"bytes"
	"context"
	"errors"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/wasm/protocol"
)

// Module is compiled code. It is reference-counted by Acquire and by its instances.
type Module struct {
	Inspection Inspection
	engine     *Engine
	ready      chan struct{} // closed when code or err is there
	code       Code
	err        error
	refs       int // guarded by engine.mu
	// globals and hasImages are the results of exportGlobals.
	globals   []string
	hasImages bool
	symbols   symbols
	// initializerFuel is an upper bound for what Wasmtime charges to initialize globals, tables and memories:
	// a unit for each byte of their sections in the rewritten module.
	initializerFuel uint64
}

// Acquire validates and compiles a module, which may take seconds. Concurrent calls share one
// compilation, which continues if ctx ends. The caller must release the result.
func (e *Engine) Acquire(ctx context.Context, wasm []byte) (*Module, error) {
	ins, err := Inspect(wasm, &e.lim)
	if err != nil {
		return nil, err
	}
	e.mu.Lock()
	if e.stopping.Load() {
		e.mu.Unlock()
		return nil, compileFailureFrom(errStopping)
	}
	m := e.mu.modules[ins.Identity]
	if m == nil {
		m = &Module{Inspection: *ins, engine: e, ready: make(chan struct{}), refs: 1} // the build holds one
		e.mu.modules[ins.Identity] = m
		e.building.Add(1)
		go e.build(m, wasm)
	}
	m.refs++
	e.mu.Unlock()
	select {
	case <-m.ready:
		err = m.err
	case <-ctx.Done():
		err = compileFailureFrom(context.Cause(ctx))
	}
	if err != nil {
		m.Release()
		return nil, err
	}
	return m, nil
}

func compileFailureFrom(err error) *protocol.Failure {
	f := compileFailure(fault.WasmStopped, "")
	f.Cause = err
	return f
}

// build runs on a goroutine of its own that Close waits for.
func (e *Engine) build(m *Module, wasm []byte) {
	defer e.building.Done()
	e.compile <- struct{}{}
	began := osclock.Mono()
	event := Event{Module: m.Inspection.Identity}
	var exporting []byte
	exporting, m.globals, m.hasImages = exportGlobals(wasm)
	rewritten, indexes := callBulkImports(exporting)
	rewritten = mergeDataSegments(rewritten)
	m.initializerFuel = m.Inspection.initializerBytes + uint64(max(0, len(rewritten)-len(wasm)))
	m.code, event.FromCache, event.Cause, m.err = e.obtain(m.Inspection.Identity, rewritten)
	failure, failed := errors.AsType[*protocol.Failure](m.err)
	if failed && fault.Has(failure.Cause, fault.WasmModule) && !bytes.Equal(rewritten, wasm) {
		// The offsets in a compiler's message must be those of the user's file.
		if code, _, err := e.translate(wasm); err != nil {
			m.err = err
		} else {
			code.Close()
		}
	}
	if m.err == nil {
		m.symbols = readSymbols(wasm, len(exporting)-len(wasm), indexes)
	}
	<-e.compile
	event.Took = osclock.Mono().Sub(began)
	event.Err = m.err
	if m.err != nil {
		e.mu.Lock()
		delete(e.mu.modules, m.Inspection.Identity) // the next Acquire retries
		e.mu.Unlock()
	}
	if e.observe != nil {
		e.observe(event)
	}
	m.Release()    // first, so that the waiters hold the only references
	close(m.ready) // without waiters, the code is already freed
}

func (e *Engine) obtain(id Identity, wasm []byte) (code Code, fromCache bool, cause string, err error) {
	if e.cache != nil {
		var stored []byte
		if stored, err = e.cache.read(id); err == nil {
			if code, err = e.backend.Load(stored); err == nil {
				return code, true, "", nil
			}
		}
		if !errors.Is(err, errNotCached) {
			e.cache.remove(id)
		}
		cause = err.Error()
	}
	code, stored, err := e.translate(wasm)
	if err != nil {
		return nil, false, cause, err
	}
	if e.cache == nil {
		return code, false, cause, nil
	}
	if stored == nil {
		stored, err = code.Serialize()
	}
	if err == nil {
		err = e.cache.write(id, stored)
	}
	if err != nil {
		cause += "; " + err.Error() // the module is still usable
	}
	return code, false, cause, nil
}

// translate compiles a module. With an external Compiler it also returns the serialized code.
func (e *Engine) translate(wasm []byte) (code Code, stored []byte, err error) {
	if e.outside == nil {
		code, err = e.backend.Compile(wasm)
	} else {
		ctx, cancel := osclock.WithTimeout(e.builds, e.lim.CompileTime)
		defer cancel()
		stored, err = e.outside(ctx, wasm)
		switch {
		case e.builds.Err() != nil:
			return nil, nil, compileFailureFrom(errStopping)
		case err != nil && ctx.Err() != nil:
			return nil, nil, compileFailure(fault.WasmCompileTimeout,
				"the compiler did not finish within the compile timeout of %s; the machine may be too busy", e.lim.CompileTime)
		case err == nil:
			code, err = e.backend.Load(stored)
		}
	}
	if err != nil {
		return nil, nil, compileFailure(fault.WasmModule, "the module does not compile: %s", chain(err.Error()))
	}
	return code, stored, nil
}

func (m *Module) retain() {
	m.engine.mu.Lock()
	m.refs++
	m.engine.mu.Unlock()
}

// Release drops a reference. The last one frees the code.
func (m *Module) Release() {
	e := m.engine
	e.mu.Lock()
	m.refs--
	last := m.refs == 0 && !e.stopping.Load() // a stopping engine frees its modules itself, last
	if last && e.mu.modules[m.Inspection.Identity] == m {
		delete(e.mu.modules, m.Inspection.Identity)
	}
	e.mu.Unlock()
	if last {
		m.drop()
	}
}

func (m *Module) drop() {
	if m.code != nil {
		m.code.Close()
		m.code = nil
	}
}
