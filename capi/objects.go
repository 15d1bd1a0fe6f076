// SPDX-License-Identifier: Apache-2.0

package main

// #include "objects.h"
import "C"

import (
	"encoding/json"
	"slices"
	"strings"
	"unsafe"

	"github.com/nervix-go/nervix/client"
	"github.com/nervix-go/nervix/host/clock"
)

// newObject makes a C object with copies of up to five texts, and returns their addresses.
// The object is nil if there is no memory. A NUL would cut a text short, so
// it becomes U+FFFD, as what is no UTF-8 does.
func newObject[T any](kind C.uint32_t, texts ...string) (object *T, at [5]*C.char) {
	size := 0
	for i, text := range texts {
		texts[i] = strings.ReplaceAll(strings.ToValidUTF8(text, "\uFFFD"), "\x00", "\uFFFD")
		size += len(texts[i]) + 1
	}
	p := C.object_new(kind, C.size_t(unsafe.Sizeof(*object)), C.size_t(size))
	if p == nil {
		return nil, at
	}
	room := unsafe.Slice((*byte)(unsafe.Pointer((*C.object)(p).texts)), size)
	for i, text := range texts {
		at[i] = (*C.char)(unsafe.Pointer(&room[0]))
		room[copy(room, text)] = 0
		room = room[len(text)+1:]
	}
	return (*T)(p), at
}

func orNull(text *C.char) *C.char {
	if *text == 0 {
		return nil
	}
	return text
}

func truth(b bool) C.int {
	if b {
		return 1
	}
	return 0
}

// give hands the failure to the caller, if it is an error and the caller wants it.
func (f *failure) give(out **C.nx_error) C.nx_status {
	switch {
	case f.status > 0 || out == nil:
		return f.status
	case f == errMemory:
		return C.error_constant(f.status, out)
	}
	e, at := newObject[C.nx_error](C.KIND_ERROR, string(f.code), strings.ReplaceAll(f.message, "\n", "; "), f.report, f.reference,
		f.sqlState)
	if e == nil {
		return errMemory.give(out)
	}
	e.status, e.retryable = f.status, truth(client.Retryable(string(f.code)))
	e.code, e.message, e.report, e.reference = at[0], at[1], at[2], orNull(at[3])
	e.sqlstate = at[4]
	*out = e
	return f.status
}

func giveResult(outcome client.Outcome, out **C.nx_result) error {
	var warnings []byte
	if len(outcome.Warnings) > 0 {
		warnings, _ = json.Marshal(outcome.Warnings) // they have only strings
	}
	r, at := newObject[C.nx_result](C.KIND_RESULT, outcome.Text, outcome.Data, string(warnings))
	if r == nil {
		return errMemory
	}
	r.text, r.json, r.already_existed = at[0], orNull(at[1]), truth(outcome.AlreadyExisted)
	r.warnings, r.affected = orNull(at[2]), C.int64_t(outcome.Affected())
	*out = r
	return nil
}

func giveEvent(event client.ClockEvent, out **C.nx_clock_event) error {
	e, at := newObject[C.nx_clock_event](C.KIND_EVENT, event.Domain, event.Refusal)
	if e == nil {
		return errMemory
	}
	switch event.Kind {
	case client.ClockObserved:
		e.kind, e.view = C.NX_CLOCK_EVENT_STATE, viewOf(event.Clock.State, event.FlatClock())
	case client.ClockTicked:
		e.kind, e.view.tick = C.NX_CLOCK_EVENT_TICK, tickOf(event.Tick.Flat())
		e.view.generation = e.view.tick.generation
	case client.ClockInterrupted:
		e.kind = C.NX_CLOCK_EVENT_INTERRUPTED
	case client.ClockRefused:
		e.kind, e.refusal, e.retry_ns = C.NX_CLOCK_EVENT_REFUSED, at[1], C.int64_t(event.RetryIn)
	case client.ClockEnded:
		e.kind, e.end_reason = C.NX_CLOCK_EVENT_ENDED, C.NX_CLOCK_END_DOMAIN_REMOVED
	}
	e.view.domain = at[0]
	*out = e
	return nil
}

func giveClock(known client.DomainClock, out **C.nx_domain_clock) error {
	k, at := newObject[C.nx_domain_clock](C.KIND_CLOCK, known.Domain)
	if k == nil {
		return errMemory
	}
	k.view, k.interrupted = viewOf(known.State, known.Flat()), truth(known.Interrupted)
	k.view.domain = at[0]
	if known.Tick != nil {
		k.view.tick, k.tick_arrived_ns = tickOf(known.Tick.Flat()), C.int64_t(known.TickArrived)
	}
	*out = k
	return nil
}

func viewOf(state clock.State, c client.FlatClock) C.clock_view {
	return C.clock_view{generation: C.uint64_t(c.Generation), state: C.int32_t(slices.Index(states[:], state)), mapping: C.nx_clock_mapping{
		wall_started_at_ns: C.int64_t(c.WallStartedAtNS), logical_start_ns: C.int64_t(c.LogicalStartNS), time_rate: C.double(c.TimeRate),
		period_ns: C.uint64_t(c.PeriodNS), skew_ns: C.uint64_t(c.SkewNS)}}
}

func tickOf(t client.FlatTick) C.nx_clock_tick {
	return C.nx_clock_tick{generation: C.uint64_t(t.Generation), id: C.uint64_t(t.ID), boundary_ns: C.int64_t(t.BoundaryNS),
		authority_utc_ns: C.int64_t(t.AuthorityUTCNS), node_logical_ns: C.int64_t(t.NodeLogicalNS)}
}
