// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"fmt"

	"github.com/nervix-go/nervix/host/node/emitter"
	"github.com/nervix-go/nervix/host/node/ingestor"
	"github.com/nervix-go/nervix/host/node/junction"
	"github.com/nervix-go/nervix/host/node/wasmproc"
)

// quiet says that nothing admitted is left.
func (x *execution) quiet() bool { return settled(x.places((*ingestor.Ingestor).Busy), x.admissions) }

// still says that nothing admitted moves: what is left, guests hold.
func (x *execution) still() bool { return settled(x.places((*ingestor.Ingestor).Moving), x.admissions) }

// settled is one observation (data-plane 9): what the relays admitted, then the places in the order of the path, relays before the nodes that
// read them, then the admissions again. Every place counts a row before the place before it lets go, so a row could only hide by entering
// a relay behind the look, and then the admissions moved.
func settled(places []func() (busy bool), admissions func() uint64) bool {
	before := admissions()
	for _, busy := range places {
		if busy() {
			return false
		}
	}
	return before == admissions()
}

// places are where rows may be: ingestors, relays, junctions, WASM processors, emitters. busy is what ingestors are asked.
func (x *execution) places(busy func(*ingestor.Ingestor) bool) []func() bool {
	var all []func() bool
	for _, i := range x.ingestors {
		all = append(all, func() bool { return busy(i) })
	}
	for _, r := range x.relays {
		all = append(all, func() bool {
			o := r.Observe()
			return o.Depth > 0 || o.Waiting > 0
		})
	}
	for _, j := range x.junctions {
		all = append(all, j.Node().Busy)
	}
	for _, p := range x.guests {
		all = append(all, p.Busy)
	}
	for _, m := range x.emitters {
		all = append(all, m.Busy)
	}
	return all
}

// admissions is the number of batches that all relays admitted so far.
func (x *execution) admissions() (n uint64) {
	for _, r := range x.relays {
		n += r.Observe().Batches
	}
	return n
}

// outstanding says where the work is that a drain has left (D-031).
func (x *execution) outstanding() string {
	if x == nil || x.ctx.Err() != nil {
		return "the execution has ended"
	}
	defer x.contain()
	if x.quiet() {
		return "nothing is seen, but no flush has confirmed that"
	}
	var buffered, waiting uint64
	for _, r := range x.relays {
		o := r.Observe()
		buffered, waiting = buffered+o.Depth, waiting+uint64(o.Waiting)
	}
	return fmt.Sprintf("ingestors_unsettled=%d ingestors_busy=%d relay_batches=%d relay_waiters=%d junctions_busy=%d processors_busy=%d processors_holding=%d emitters_busy=%d",
		countOf(x.ingestors, (*ingestor.Ingestor).Busy), countOf(x.ingestors, (*ingestor.Ingestor).Moving), buffered, waiting,
		countOf(x.junctions, func(j *junction.Junction) bool { return j.Node().Busy() }),
		countOf(x.guests, (*wasmproc.Processor).Busy), countOf(x.guests, (*wasmproc.Processor).Holds), countOf(x.emitters, (*emitter.Emitter).Busy))
}

func countOf[T any](all []T, is func(T) bool) (n int) {
	for _, one := range all {
		if is(one) {
			n++
		}
	}
	return n
}
