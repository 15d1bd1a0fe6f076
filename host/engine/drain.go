// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"context"
	"slices"
	"time"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/node/ingestor"
	"github.com/nervix-go/nervix/host/node/wasmproc"
	"github.com/nervix-go/nervix/host/osclock"
)

// A drain that has not come to rest after urgeAfter asks all guests to flush, and again every urgeEvery those that got input since: one stuck sink
// or looping branch must not keep the rows of all others in their guests.
const (
	urgeAfter = 2 * time.Second
	urgeEvery = 100 * time.Millisecond
)

// drain stops intake for good and settles.
func (x *execution) drain(ctx context.Context) bool {
	if x.failed() == nil {
		x.stopIntake(ctx)
	}
	return x.settle(ctx)
}

// settle flushes until nothing admitted is left. It returns false when ctx, or the execution, ends before, and when all that is
// left are rows that guests keep though they were asked for them.
func (x *execution) settle(ctx context.Context) bool {
	if x.failed() != nil {
		return false
	}
	defer x.contain()
	urgeAt := osclock.Mono().Add(urgeAfter)
	for rested := false; x.ctx.Err() == nil && x.engine.config.Store.Err() == nil; { // nothing settles on a failed store
		x.flush()
		rests := x.still() && !x.askGuests()
		switch now := osclock.Mono(); {
		case rests && x.quiet():
			return true
		case rests && rested && slices.ContainsFunc(x.guests(), (*wasmproc.Processor).Holds):
			return false // at the second look, so that the position of what settled during the first is stored
		case urgeAt.Before(now):
			urgeAt = now.Add(urgeEvery)
			for _, p := range x.guests() {
				p.Quiesce()
			}
		}
		rested = rests
		if osclock.Wait(ctx, drainPoll) != nil {
			return x.quiet()
		}
	}
	return false // what was left has failed
}

// askGuests asks the guests of the first processor that has some to flush (W-239), processors in the order of the graph. It is called when all is
// still, so that each guest flushes once, after everything before it is through.
func (x *execution) askGuests() bool {
	for _, ref := range slices.Backward(x.graph.Runtime()) { // upstream first
		if ref.Kind == ident.KindWASM && x.guest(ref.Name).Quiesce() {
			return true
		}
	}
	return false
}

// deadlock says that guests wait for more rows while the sources wait for the rows that those guests hold; it is empty when they do not.
func (x *execution) deadlock() string {
	at := slices.IndexFunc(x.guests(), (*wasmproc.Processor).Holds)
	if at < 0 || slices.ContainsFunc(x.guests(), (*wasmproc.Processor).Timed) || !x.still() || x.quiet() {
		return ""
	}
	why := "its guests keep rows after nervix_flush; emit or decide every held row there"
	for n, i := range x.ingestors() {
		if i.Observe().Status == ingestor.Finished {
			continue
		}
		if !i.Full() {
			return ""
		}
		why = "its guests hold rows and wait for no timeout, and " + x.graph.Ingestors[n].Ref.String() +
			" reads no more until these are acknowledged; raise its PARALLEL MAX, or let the guest give rows up on a timeout"
	}
	return x.graph.WASMs[at].Ref.String() + ": " + why
}
