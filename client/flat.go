// SPDX-License-Identifier: Apache-2.0

package client

import (
	"context"
	"time"

	"github.com/nervix-go/nervix/host/clock"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/vtime"
)

// FlatClock is a clock in plain types, for programs that import nothing but this package. Instants are nanoseconds from 1970.
type FlatClock struct {
	Generation uint64
	// State is "paced", "unpaced", "stopped" or "uninstalled". The other fields are set for a paced clock.
	State string
	// WallStartedAtNS is the UTC at which domain time was LogicalStartNS.
	WallStartedAtNS, LogicalStartNS int64
	TimeRate                        float64
	PeriodNS, SkewNS                uint64
}

// FlatTick is a ClockTick in plain types.
type FlatTick struct {
	Generation, ID                            uint64
	BoundaryNS, AuthorityUTCNS, NodeLogicalNS int64
}

// FlatDiagnostic is one defect of a statement in plain types.
type FlatDiagnostic struct {
	Stage, Code, Message, Hint string
	// Offset and Length count bytes of the command's text, if Located.
	Offset, Length int
	Located        bool
}

// Flat is generation, state and mapping of the clock.
func (c DomainClock) Flat() FlatClock { return flatClock(c.Observed) }

// FlatClock is the clock of an event of kind ClockObserved.
func (e ClockEvent) FlatClock() FlatClock { return flatClock(e.Clock) }

func flatClock(o clock.Observed) FlatClock {
	return FlatClock{Generation: uint64(o.Generation), State: o.State.String(), WallStartedAtNS: o.Mapping.WallStartedAt.NS(),
		LogicalStartNS: o.Mapping.LogicalStart.NS(), TimeRate: o.Mapping.Rate, PeriodNS: o.Pace.Period, SkewNS: o.Pace.Skew}
}

// Flat is the tick in plain types.
func (t ClockTick) Flat() FlatTick {
	return FlatTick{Generation: uint64(t.Generation), ID: t.ID, BoundaryNS: t.Boundary.NS(), AuthorityUTCNS: t.AuthorityUTC.NS(),
		NodeLogicalNS: t.NodeLogical.NS()}
}

// FlatDiagnostics is Diagnostics in plain types.
func (o Outcome) FlatDiagnostics() []FlatDiagnostic { return flatDiagnostics(o.Diagnostics) }

// FlatDiagnostics is Diagnostics in plain types.
func (o Operation) FlatDiagnostics() []FlatDiagnostic { return flatDiagnostics(o.Diagnostics) }

func flatDiagnostics(list fault.Diagnostics) (flat []FlatDiagnostic) {
	for _, d := range list {
		flat = append(flat, FlatDiagnostic{Stage: string(d.Stage), Code: string(d.Code), Message: d.Message, Hint: d.Hint,
			Offset: d.Span.Offset, Length: d.Span.Length, Located: d.Located})
	}
	return flat
}

// LogicalAtNS is At for nanoseconds from 1970, as time.Time.UnixNano gives them.
func (c DomainClock) LogicalAtNS(utcNS int64) (int64, error) {
	now, err := c.At(vtime.UTCFromNS(utcNS))
	return now.NS(), err
}

// WaitNS is Wait for nanoseconds from 1970.
func (c DomainClock) WaitNS(utcNS, targetNS int64) (time.Duration, error) {
	return c.Wait(vtime.UTCFromNS(utcNS), vtime.LogicalFromNS(targetNS))
}

// AdmitsNS is Admits for many timestamps at one observation of UTC. admitted is at least as long as eventsNS, and untouched after an error.
func (c DomainClock) AdmitsNS(utcNS int64, eventsNS []int64, admitted []bool) error {
	if c.State == clock.Unpaced {
		for i := range eventsNS {
			admitted[i] = true
		}
		return nil
	}
	w, err := c.Window(vtime.UTCFromNS(utcNS))
	if err != nil {
		return err
	}
	for i, ns := range eventsNS {
		admitted[i] = w.Admits(ns)
	}
	return nil
}

// WaitForDomainTimeNS is WaitForDomainTime for nanoseconds from 1970.
func (c *Client) WaitForDomainTimeNS(ctx context.Context, domain string, generation uint64, targetNS int64, utcNS func() int64) error {
	return c.WaitForDomainTime(ctx, domain, ident.Generation(generation), vtime.LogicalFromNS(targetNS),
		func() vtime.UTC { return vtime.UTCFromNS(utcNS()) })
}
