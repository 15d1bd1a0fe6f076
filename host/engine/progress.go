// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"strings"
	"time"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/vtime"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/model/astutil"
	"github.com/nervix-go/nervix/host/operator/runtime"
)

// Progress describes how far the finite sources of all executions have been processed.
type Progress struct {
	// Finite counts the ingestors whose sources end by themselves. Of those, Ended are read to their end,
	// Finished are also fully acknowledged, and Blocked are stuck on a failing row. A pacer behind them
	// counts as one more source until it has emitted its last row.
	Finite, Finished, Blocked, Ended int
	// Endless counts the other ingestors, and Constants the expanders without inputs.
	Endless, Constants int
	// Busy is set if rows are in flight in an execution whose sources are all finite.
	Busy bool
	// Read counts the payloads read from finite sources, without redeliveries. Moved adds those emitted.
	Read, Moved uint64
	// Early counts the rows that those pacers hold. If there are any, Now is the time of their domain.
	Early int64
	Now   vtime.Logical
	// SinkWait is the longest time for which a sink has been keeping its emitter waiting.
	SinkWait time.Duration
	// Failing is the error of a failing sink or finite S3 source, or describes a deadlock between a
	// stateful operator and its sources. Otherwise it is empty.
	Failing string
	// RefusedFile is the error of a FILE sink that cannot use its output file. Unlike a server, that
	// file will not recover by itself.
	RefusedFile string
	// Waiting describes rows in REQUIRED WAIT for which no source can provide an entry any more.
	Waiting string
}

// Ends reports whether a run ends by itself: it has a finite source, or reads only constants.
func (p Progress) Ends() bool { return p.Finite > 0 || p.Constants > 0 && p.Endless == 0 }

// A Violation describes the rows that an assertion skips at present.
type Violation struct {
	// Owner is the view, or the expander if a user has written that.
	Owner   ident.Ref
	Message string
	Rows    int64
}

// Violations returns the assertions that skip rows on this node.
func (e *Engine) Violations() (all []Violation) {
	e.eachHealthy(func(x *execution) {
		t := x.current()
		for _, plan := range model.Plans[model.Expander](t.graph) {
			if plan.Condition == model.NoField {
				continue
			}
			v := Violation{Owner: t.graph.Catalog().Declared(plan.Ref), Message: plan.Message}
			for _, c := range t.byRef.At(plan.Ref) {
				v.Rows += c.observe().State.Rows
			}
			if v.Rows > 0 {
				all = append(all, v)
			}
		}
	})
	return all
}

// Progress polls all running operators. It must not be called on a lane.
func (e *Engine) Progress() (p Progress) {
	e.eachHealthy(func(x *execution) { p.add(x) })
	p.Failing = e.InUserTerms(p.Failing)
	return p
}

func (p *Progress) add(x *execution) {
	t := x.current()
	endless := false
	for _, c := range t.ofKind(ident.KindIngestor) {
		source := &t.graph.Ingestor(c.ref.Name).Source
		if source.Endless {
			endless = true
			p.Endless++
			continue
		}
		o := c.observe().Source
		p.Finite++
		p.Moved += o.Read - o.Redelivered
		p.Read += o.Read - o.Redelivered
		switch o.Status {
		case runtime.SourceFinished:
			p.Ended++
			if o.Unresolved == 0 {
				p.Finished++
			}
		case runtime.SourceBlocked:
			p.Blocked++
		case runtime.SourceRunning:
			// A run waits for other sources to recover.
			if o.Transient != "" && o.Unresolved == 0 && source.Traits.FailsRun {
				p.Failing = c.ref.String() + ": " + o.Transient
			}
		}
	}
	for _, c := range t.ofKind(ident.KindEmitter) {
		o := c.observe().Sink
		p.Moved += o.Emitted
		p.SinkWait = max(p.SinkWait, o.Waiting)
		// A successor writes only after the leader has dropped its predecessor. A pause hides a queue from Activity.
		predecessor := t.graph.Emitter(c.ref.Name).Predecessor
		p.Busy = p.Busy || !endless && (predecessor != "" || o.Queued > 0)
		for _, old := range t.byRef.At(ident.Ref{Domain: c.ref.Domain, Kind: ident.KindEmitter, Name: predecessor}) {
			if pending := old.observe().Sink.Pending; pending.Count > 0 {
				p.Failing = old.ref.String() + ": " + pending.Reason
			}
		}
		if o.Failing {
			prefix := c.ref.String() + ": "
			p.Failing = prefix + strings.TrimPrefix(o.Detail, prefix)
			if o.Refused && t.graph.Emitter(c.ref.Name).Sink.Traits.LocalSink {
				p.RefusedFile = p.Failing
			}
		}
	}
	for _, c := range t.components {
		if astutil.EmitsOneRow(c.plan.Definition) {
			p.Constants++
		}
		if endless && c.expandsConstants() { // the drain would not complete its series
			p.Busy = p.Busy || c.activity().Has(inFlight)
		}
		if !hasKeyedState(c.ref.Kind) {
			continue
		}
		state := c.observe().State
		if c.ref.Kind == ident.KindPacer && !endless && (!state.Restored || state.Rows > 0) {
			p.Finite++
			p.Early += state.Rows
			p.Now, _ = x.clock.Now()
		}
		switch {
		case state.Blocked == nil || p.Failing != "":
		case state.KeysRetrying:
			p.Failing = c.ref.String() + ": " + state.Blocked.Error()
			p.Busy = p.Busy || !endless
		default:
			p.Failing = c.ref.String() + ": its results are not acknowledged: " + state.Blocked.Error()
		}
	}
	if endless {
		return
	}
	a := x.activity(t)
	if p.Failing == "" {
		p.Failing = t.deadlock(a)
	}
	if p.Waiting == "" {
		p.Waiting = t.starved()
	}
	p.Busy = p.Busy || a.Has(inFlight)
}

// Flush sends all buffered rows. Once no row is moving, each call also drains one stateful operator.
// It is meant for the end of a run, so it also stops the generators.
func (e *Engine) Flush() {
	e.eachHealthy(func(x *execution) {
		t := x.current()
		t.endTicks()
		t.flush()
		x.epochs.Flush()
		if !x.activity(t).Has(runtime.Moving) {
			t.drainNextStateful()
		}
	})
}
