// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"fmt"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/node/ingestor"
	"github.com/nervix-go/nervix/host/node/wasmproc"
	"github.com/nervix-go/nervix/host/nspl/ast"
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

// places are where rows may be: ingestors, relays, the other nodes. busy is what ingestors are asked.
func (x *execution) places(busy func(*ingestor.Ingestor) bool) []func() bool {
	var all []func() bool
	for _, i := range x.ingestors() {
		all = append(all, func() bool { return busy(i) })
	}
	for _, r := range x.relays {
		all = append(all, func() bool {
			o := r.Observe()
			return o.Depth > 0 || o.Waiting > 0
		})
	}
	for _, m := range x.components {
		if _, ok := m.component.(*ingestor.Ingestor); !ok {
			all = append(all, m.Busy)
		}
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
	text := fmt.Sprintf("ingestors_unsettled=%d ingestors_busy=%d relay_batches=%d relay_waiters=%d",
		countOf(x.ingestors(), (*ingestor.Ingestor).Busy), countOf(x.ingestors(), (*ingestor.Ingestor).Moving), buffered, waiting)
	for _, k := range ast.Kinds {
		if k.Kind != ident.KindIngestor {
			busy := countOf(x.components, func(m placed) bool { return m.plan.Ref.Kind == k.Kind && m.Busy() })
			text += fmt.Sprintf(" %ss_busy=%d", strings.TrimPrefix(k.Noun(), "WASM "), busy)
		}
	}
	return text + fmt.Sprintf(" processors_holding=%d", countOf(x.guests(), (*wasmproc.Processor).Holds))
}

func countOf[T any](all []T, is func(T) bool) (n int) {
	for _, one := range all {
		if is(one) {
			n++
		}
	}
	return n
}
