// SPDX-License-Identifier: Apache-2.0

// Package reference is the plain backend of wasm/engine: public wasmtime-go calls only, the
// library's own linear memories, one crossing per guest call. It is slow and simple, and the shim
// is tested against it. The public interface does not expose two things, so this backend cannot
// report them: memory growth that the limit rejected (the guest sees -1 and continues), and memory
// maps.
package reference

import (
	"errors"
	"sync/atomic"

	"github.com/bytecodealliance/wasmtime-go/v48"

	"github.com/nervix-go/nervix/wasm/engine"
	"github.com/nervix-go/nervix/wasm/protocol"
)

const (
	maxReason     = protocol.MaxReason
	maxTimeouts   = 65536
	tableElements = 65536
	tables        = 4
	memories      = 4
)

type backend struct {
	engine *wasmtime.Engine
	live   atomic.Int64
}

// Open is the backend for engine.New. It has one layout of memory, whatever the profile.
func Open(o engine.BackendOptions) (engine.Backend, error) {
	c := wasmtime.NewConfig()
	c.SetConsumeFuel(true)
	c.SetEpochInterruption(true)
	c.SetMaxWasmStack(int(o.StackBytes))
	c.SetWasmThreads(false)
	c.SetWasmTailCall(false)
	c.SetWasmGC(false)
	c.SetWasmFunctionReferences(false)
	c.SetWasmExceptions(false)
	c.SetGCSupport(false)
	c.SetWasmRelaxedSIMD(false)
	c.SetWasmMemory64(false)
	c.SetWasmComponentModel(false)
	c.SetWasmMultiMemory(true)
	c.SetParallelCompilation(false)
	return &backend{engine: wasmtime.NewEngineWithConfig(c)}, nil
}

func (b *backend) Version() string { return "reference48" }

func (b *backend) Compile(wasm []byte) (engine.Code, error) {
	m, err := wasmtime.NewModule(b.engine, wasm)
	if err != nil {
		return nil, err
	}
	return b.code(m)
}

func (b *backend) Load(bytes []byte) (engine.Code, error) {
	m, err := wasmtime.NewModuleDeserialize(b.engine, bytes)
	if err != nil {
		return nil, err
	}
	return b.code(m)
}

func (b *backend) code(m *wasmtime.Module) (engine.Code, error) {
	c := &code{b: b, module: m, has: map[engine.Export]bool{}}
	types := map[string]*wasmtime.FuncType{}
	for _, x := range m.Exports() {
		if f := x.Type().FuncType(); f != nil {
			types[x.Name()] = f
		}
	}
	for x := range engine.NoExport {
		f := types[x.String()]
		c.has[x] = f != nil && is(f.Params(), x.Signature().Params) && is(f.Results(), x.Signature().Results)
		if !c.has[x] && x <= engine.ResetState {
			m.Close()
			return nil, errors.New("missing required export " + x.String())
		}
	}
	return c, nil
}

func is(have []*wasmtime.ValType, want []protocol.ValueType) bool {
	if len(have) != len(want) {
		return false
	}
	for k, w := range want {
		kind := wasmtime.KindI32
		if w == protocol.I64 {
			kind = wasmtime.KindI64
		}
		if have[k].Kind() != kind {
			return false
		}
	}
	return true
}

func (b *backend) Tick(epochs uint64) {
	for range epochs {
		b.engine.IncrementEpoch()
	}
}

func (b *backend) Usage() engine.Usage { return engine.Usage{LinearBytes: uint64(b.live.Load())} }

func (b *backend) Close() { b.engine.Close() }

type code struct {
	b      *backend
	module *wasmtime.Module
	has    map[engine.Export]bool
}

func (c *code) Serialize() ([]byte, error) { return c.module.Serialize() }

func (c *code) Close() { c.module.Close() }

func (c *code) Instantiate(q *engine.Request, r *engine.Result) engine.Store {
	s := &store{c: c, store: wasmtime.NewStore(c.b.engine), ceiling: q.Ceiling}
	s.store.Limiter(int64(min(q.Ceiling, 1<<62)), tableElements, 1, tables, memories)
	*r = engine.Result{At: engine.NoExport}
	s.begin(q)
	s.linker = wasmtime.NewLinker(c.b.engine)
	err := s.define(s.linker)
	if err == nil {
		s.instance, err = s.linker.Instantiate(s.store, c.module)
	}
	if err != nil {
		s.failed(r, engine.NoExport, err)
	} else if c.has[engine.Initialize] {
		s.resolve()
		s.call(r, engine.Initialize)
	} else {
		s.resolve()
	}
	s.report(r)
	if r.Status != engine.StatusOK {
		s.Close()
		return nil
	}
	return s
}

// define makes the host functions; they record what the guest asks for.
func (s *store) define(l *wasmtime.Linker) error {
	now := func() int64 {
		s.readTime = true
		return s.now
	}
	timeout := func(delay int64) int64 {
		if s.allow&engine.AllowTimeout == 0 || len(s.timeouts) == maxTimeouts {
			return -1
		}
		s.timeouts = append(s.timeouts, protocol.Timeout{Handle: s.handle, Delay: delay})
		s.handle++
		return s.handle - 1
	}
	reset := func() int32 {
		if s.allow&engine.AllowReset == 0 {
			return protocol.ResetRefused
		}
		s.reset = true
		return protocol.ResetTaken
	}
	return errors.Join(
		l.DefineFunc(s.store, protocol.ImportModule, "nervix_domain_time_nanos", now),
		l.DefineFunc(s.store, protocol.ImportModule, "nervix_timeout_after_nanos", timeout),
		l.DefineFunc(s.store, protocol.ImportModule, "nervix_request_state_reset", reset),
		l.DefineFunc(s.store, protocol.ImportModule, protocol.LogImport().Name, s.logLine),
		l.DefineFunc(s.store, protocol.ImportModule, engine.MemoryCopyImport, s.memoryCopy),
		l.DefineFunc(s.store, protocol.ImportModule, engine.MemoryFillImport, s.memoryFill),
	)
}

// logLine implements protocol.LogImport.
func (s *store) logLine(caller *wasmtime.Caller, level, ptr, size int32) {
	line := engine.LogLine{Level: protocol.LogLevel(min(uint32(level), uint32(protocol.LogError)))}
	if line.Level < s.logLevel {
		return
	}
	if len(s.log) == protocol.MaxLogLines {
		s.logDropped++
		return
	}
	memory := caller.GetExport("memory").Memory().UnsafeData(caller)
	start, length := int(uint32(ptr)), int(uint32(size))
	line.Text = engine.InvalidLogText
	if start+length <= len(memory) {
		line.Text = protocol.Printable(memory[start:][:min(length, protocol.MaxLogBytes)])
	}
	s.log = append(s.log, line)
}

// memoryCopy implements engine.MemoryCopyImport.
func (s *store) memoryCopy(caller *wasmtime.Caller, to, from, size int32) *wasmtime.Trap {
	destination, trap := s.locate(caller, to, size)
	if trap != nil {
		return trap
	}
	source, trap := s.locate(caller, from, size)
	copy(destination, source)
	return trap
}

// memoryFill implements engine.MemoryFillImport.
func (s *store) memoryFill(caller *wasmtime.Caller, to, value, size int32) *wasmtime.Trap {
	destination, trap := s.locate(caller, to, size)
	for k := range destination {
		destination[k] = byte(value)
	}
	return trap
}

// locate returns a range of the guest's memory, or a trap if the range is out of bounds.
func (s *store) locate(caller *wasmtime.Caller, ptr, size int32) ([]byte, *wasmtime.Trap) {
	memory := caller.GetExport("memory").Memory().UnsafeData(caller)
	start, length := int(uint32(ptr)), int(uint32(size))
	if start+length > len(memory) {
		s.outOfBounds = true
		return nil, wasmtime.NewTrap("out of bounds")
	}
	return memory[start:][:length], nil
}
