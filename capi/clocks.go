// SPDX-License-Identifier: Apache-2.0

package main

// #include "objects.h"
import "C"

import (
	"context"
	"errors"
	"time"

	"github.com/nervix-go/nervix/client"
	"github.com/nervix-go/nervix/host/clock"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/vtime"
)

func (s *session) attachClock(ctx context.Context, domain string) error {
	if domain == "" {
		return errNoDomain
	}
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	_, err := s.client.AttachDomainClock(ctx, domain)
	switch {
	case errors.Is(err, client.ErrUncertain) && ctx.Err() != nil:
		return context.Cause(ctx) // the client takes the request back, so nothing happened
	case errors.Is(err, client.ErrDomainUnknown): // without the node's hint, which is for the command line
		return newFailure(C.NX_ERR_REFUSED, fault.SessionDomainUnknown, "there is no domain "+domain)
	}
	return err
}

func (s *session) detachClock(ctx context.Context, domain string) error {
	if domain == "" {
		return errNoDomain
	}
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	err := s.client.DetachDomainClock(ctx, domain)
	if client.Code(err) == string(fault.SessionDetaching) {
		return newFailure(C.NX_ERR_UNCERTAIN, fault.SessionDetaching,
			"the node has not confirmed detaching the clock of domain "+domain+" yet")
	}
	return err
}

func (s *session) domainClock(domain string) (client.DomainClock, error) {
	known, follows := s.client.DomainClock(domain)
	switch {
	case domain == "":
		return known, errNoDomain
	case !follows:
		return known, newFailure(C.NX_ERR_REFUSED, fault.SessionClockNotAttached, "the session does not follow the clock of domain "+domain)
	}
	return known, nil
}

// states are those of the clock by their numbers in nervix.h.
var states = [...]clock.State{
	C.NX_CLOCK_PACED: clock.Paced, C.NX_CLOCK_UNPACED: clock.Unpaced, C.NX_CLOCK_STOPPED: clock.Stopped, C.NX_CLOCK_UNINSTALLED: clock.Uninstalled,
}

// clockOf is as much of a clock as arithmetic needs. It is read from the C structure each time, so a clock outlives its session and its
// release does not enter Go.
func clockOf(k *C.nx_domain_clock) (c client.DomainClock) {
	m := &k.view.mapping
	c.State, c.Pace = states[k.view.state], clock.Pace{Period: uint64(m.period_ns), Skew: uint64(m.skew_ns)}
	c.Mapping = clock.Mapping{WallStartedAt: vtime.UTCFromNS(int64(m.wall_started_at_ns)), LogicalStart: vtime.LogicalFromNS(int64(m.logical_start_ns)),
		Rate: float64(m.time_rate)}
	return c
}

// project answers a question to a clock whose answer is one number.
func project(k *C.nx_domain_clock, out *C.int64_t, err **C.nx_error, ask func(client.DomainClock) (int64, error)) C.nx_status {
	return answer(err, func() error {
		n, failed := ask(clockOf(k))
		if failed != nil {
			return ofDomain(k, failed)
		}
		*out = C.int64_t(n)
		return nil
	})
}

// ofDomain names the domain in a fault of arithmetic, which does not know it.
func ofDomain(k *C.nx_domain_clock, err error) error {
	if f, ok := errors.AsType[*fault.Error](err); ok {
		return fault.New(f.Code, f.Op, ident.Ref{Kind: ident.KindDomain, Name: ident.Name(C.GoString(k.view.domain))}, f.Detail, f.Err)
	}
	return err
}

func byTick(c client.DomainClock, tick *C.nx_clock_tick, sinceArrival time.Duration) (int64, error) {
	const op = "capi.byTick"
	switch err := c.State.Readable(op, ""); {
	case err != nil:
		return 0, err
	case c.State == clock.Unpaced:
		return 0, fault.New(fault.ClockUnpaced, op, ident.Ref{}, "an unpaced domain has no ticks; its time is UTC", nil)
	case tick.id == 0:
		return 0, fault.New(fault.ClockNoTick, op, ident.Ref{}, "this clock has not received a tick yet", nil)
	}
	c.Tick = &client.ClockTick{NodeLogical: vtime.LogicalFromNS(int64(tick.node_logical_ns))}
	now, _, err := c.FromReading(sinceArrival)
	return now.NS(), err
}
