// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"math"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/vtime"
	"github.com/nervix-go/nervix/wasm/protocol"
)

var _ protocol.Guest = (*Instance)(nil)

const (
	idle uint32 = iota
	busy
	gone
	closed
)

// Instance is one live guest: a store of its own, with shared code.
type Instance struct {
	mod        *Module
	store      Store
	spec       protocol.Limits
	state      atomic.Uint32
	prev, next *Instance // of the engine's list

	op       protocol.Op
	allow    uint8 // see Request.Allow
	begun    bool  // the operation's first call is made
	rows     int   // of the operation's input batch, if Send has encoded one
	now      int64
	turn     uint64
	handle   int64
	memory   uint64
	grantAt  uint32
	grantLen uint32
	loans    loans
	recorder recorder
	timeouts []protocol.Timeout // lent with an answer; a copy, as those of the store die with it
}

// crossing is the scratch space of one call. It is separate so that idle instances do not hold it.
type crossing struct {
	req Request
	res Result
}

var crossings = sync.Pool{New: func() any { return new(crossing) }}

func prepare(req Request) *crossing {
	c := crossings.Get().(*crossing)
	c.req = req
	c.res.Status = StatusOK
	return c
}

func (c *crossing) done() {
	c.req.Payload = nil
	crossings.Put(c)
}

// Begin implements protocol.Guest.
func (i *Instance) Begin(op protocol.Op, now vtime.Logical) {
	i.op, i.begun, i.rows, i.now = op, false, 0, now.NS()
	i.allow = opTable[op].allow
}

// AllowTimeouts lets the operation that has just begun request timeouts, whatever its kind.
func (i *Instance) AllowTimeouts() { i.allow |= AllowTimeout }

// Alloc calls nervix_alloc(size) and lends the range to write into. The buffer may have moved since
// the last call.
func (i *Instance) Alloc(size uint32) (View, error) {
	if size > i.mod.engine.lim.MaxBuffer {
		return View{}, i.tooLarge(uint64(size))
	}
	c := prepare(Request{Ask: true, Size: size, Entry: NoExport})
	defer c.done()
	if err := i.run(c); err != nil {
		return View{}, err
	}
	i.grantAt, i.grantLen = c.res.GrantPtr, size
	return i.view(c.res.GrantPtr, c.res.Grant), nil
}

func (i *Instance) tooLarge(size uint64) error {
	return &protocol.Failure{Stage: i.op.Stage(), Export: protocol.ExportAlloc,
		Cause: coded(fault.WasmBuffer, nil, "guest buffer size %d exceeds configured limit %d", size, i.mod.engine.lim.MaxBuffer)}
}

// Send implements protocol.Guest. It encodes the message directly into guest memory.
func (i *Instance) Send(m protocol.Message) (protocol.Answer, error) {
	if input, ok := m.(*protocol.InputEncoder); ok {
		i.rows = input.Rows()
	}
	size := uint32(m.Size())
	grant, err := i.Alloc(size)
	if err != nil {
		return i.answer(), err
	}
	if size > 0 {
		if err := m.WriteTo(grant.Bytes()); err != nil {
			return i.answer(), &protocol.Failure{Stage: i.op.Stage(), Export: protocol.ExportAlloc, Cause: err}
		}
	}
	i.recordRequest(opTable[i.op].entry, 0, grant.Bytes())
	return i.SendGranted(opTable[i.op].entry, grant.At(), size)
}

// SendGranted calls Init, ProcessBatch or LoadState with a range inside the last grant. After an
// accepted batch the first emit is read too.
func (i *Instance) SendGranted(entry Export, at, size uint32) (protocol.Answer, error) {
	if uint64(at) < uint64(i.grantAt) || uint64(at)+uint64(size) > uint64(i.grantAt)+uint64(i.grantLen) {
		return i.answer(), i.misuse("a message of %d bytes at %d lies outside the granted range", size, at)
	}
	return i.call(Request{Entry: entry, A: int64(at), B: int64(size)})
}

// Deliver is Alloc, a copy of payload and SendGranted in one crossing.
func (i *Instance) Deliver(entry Export, payload []byte) (protocol.Answer, error) {
	if uint64(len(payload)) > uint64(i.mod.engine.lim.MaxBuffer) {
		return i.answer(), i.tooLarge(uint64(len(payload)))
	}
	if payload == nil {
		payload = []byte{}
	}
	i.grantAt, i.grantLen = 0, 0
	return i.call(Request{Ask: true, Size: uint32(len(payload)), Payload: payload, Entry: entry})
}

// OnTimeout implements protocol.Guest.
func (i *Instance) OnTimeout(handle int64) (protocol.Answer, error) {
	return i.call(Request{Entry: OnTimeout, A: handle})
}

// Flush implements protocol.Guest.
func (i *Instance) Flush() (protocol.Answer, error) { return i.call(Request{Entry: Flush}) }

// ReadEmit implements protocol.Guest.
func (i *Instance) ReadEmit() (protocol.Answer, error) { return i.call(Request{Entry: ReadEmit}) }

// Dump implements protocol.Guest.
func (i *Instance) Dump() (protocol.Answer, error) { return i.call(Request{Entry: DumpState}) }

// MemoryBytes is the linear memory that the instance holds.
func (i *Instance) MemoryBytes() uint64 { return i.memory }

// NextHandle is the handle of the next timeout; a successor of this instance starts there.
func (i *Instance) NextHandle() int64 { return i.handle }

// answer returns the fields of an Answer that do not depend on a call.
func (i *Instance) answer() protocol.Answer {
	return protocol.Answer{Memory: i.memory, NextHandle: i.handle}
}

func (i *Instance) call(req Request) (protocol.Answer, error) {
	if req.Entry != Init && req.Entry != LoadState && req.Entry != ProcessBatch { // Send records those
		i.recordRequest(req.Entry, req.A, nil)
	}
	c := prepare(req)
	defer c.done()
	err := i.run(c)
	if err != nil && c.res.Status == StatusOK {
		return i.answer(), err // nothing ran
	}
	res := &c.res
	i.timeouts = append(i.timeouts[:0], res.Timeouts...)
	a := i.answer()
	a.Code, a.Reset, a.Timeouts, a.FuelUsed = int32(res.Code), res.Reset, i.timeouts, i.spec.Fuel-res.FuelLeft
	if a.ReadTime = res.ReadTime; err != nil {
		return a, err
	}
	if f := checkResult(i.op, req.Entry, res); f != nil {
		return a, f
	}
	i.recordResult(req.Entry, res.Output, a.FuelUsed)
	switch {
	case len(res.Output) == 0:
	case i.spec.Alloc == nil || i.op == protocol.OpSave: // a state is kept
		a.Output = slices.Clone(res.Output)
	default:
		a.Alloc, a.Output = i.spec.Alloc, i.spec.Alloc.Allocate(len(res.Output))
		copy(a.Output, res.Output)
	}
	return a, nil
}

// run executes one Request.
func (i *Instance) run(c *crossing) error {
	if err := i.enter(c.req.Entry); err != nil {
		return err
	}
	i.turn++
	i.loans.settle()
	i.fill(&c.req, !i.begun)
	i.begun = true
	i.store.Run(&c.req, &c.res)
	i.handle, i.memory = c.res.NextHandle, c.res.Memory
	i.forwardLog(&c.res)
	return i.leave(c)
}

// fill adds what the instance knows.
func (i *Instance) fill(req *Request, begin bool) {
	lim := &i.mod.engine.lim
	req.MaxBuffer = lim.MaxBuffer
	if begin {
		req.Begin, req.Fuel, req.Ticks, req.Ceiling = true, i.spec.Fuel, lim.ticks(), i.spec.Memory
		req.Now, req.NextHandle, req.Allow = i.now, i.handle, i.allow
		req.LogLevel = i.logLevel()
	}
}

func (i *Instance) enter(entry Export) error {
	if !i.state.CompareAndSwap(idle, busy) {
		switch i.state.Load() {
		case busy:
			return i.misuse("two callers use one guest instance")
		case gone:
			return i.misuse("the guest instance failed before and has to be closed")
		default:
			return i.misuse("the guest instance is closed")
		}
	}
	if i.mod.engine.stopping.Load() {
		i.state.Store(idle)
		return &protocol.Failure{Stage: i.op.Stage(), Export: entry.String(), Gone: true, Cause: errStopping}
	}
	return nil
}

func (i *Instance) leave(c *crossing) error {
	if c.res.Status == StatusOK {
		i.state.Store(idle)
		return nil
	}
	if c.res.Status == StatusNoBuffer {
		c.res.LiedLen = int64(c.req.Size)
	}
	f := i.failure(i.op, &c.res)
	if f.Gone {
		i.state.Store(gone)
	} else {
		i.state.Store(idle)
	}
	return f
}

func (i *Instance) misuse(format string, args ...any) *protocol.Failure {
	return &protocol.Failure{Stage: i.op.Stage(), Gone: i.state.Load() >= gone, Cause: coded(fault.WasmMisuse, nil, format, args...)}
}

// Close implements protocol.Guest.
func (i *Instance) Close() error {
	if i.state.CompareAndSwap(idle, closed) || i.state.CompareAndSwap(gone, closed) {
		i.turn++
		i.loans.settle()
		i.store.Close()
		i.mod.engine.forget(i)
		i.mod.Release()
		return nil
	}
	if i.state.Load() == closed {
		return nil
	}
	return i.misuse("a guest instance was closed during a call")
}

// start makes the store. The instance is busy and listed already, so that a shutdown interrupts a
// start function.
func (i *Instance) start(now vtime.Logical) error {
	e := i.mod.engine
	if e.stopping.Load() {
		return &protocol.Failure{Stage: protocol.StageInstantiation, Gone: true, Cause: errStopping}
	}
	c := prepare(Request{Entry: NoExport})
	defer c.done()
	i.now = now.NS()
	i.fill(&c.req, true)
	// MAX FUEL is for the guest's code, and not for copying its data into the new instance.
	c.req.Fuel += min(i.mod.initializerFuel, math.MaxUint64-c.req.Fuel)
	i.store = i.mod.code.Instantiate(&c.req, &c.res)
	i.memory = c.res.Memory
	i.forwardLog(&c.res)
	if c.res.Status != StatusOK {
		return i.failure(protocol.OpInstantiate, &c.res)
	}
	i.recorder.createdAt = i.now
	if i.spec.Record {
		i.startRecording(originCreation)
	}
	i.begun = true
	i.state.Store(idle)
	return nil
}
