// SPDX-License-Identifier: Apache-2.0

package resulttable_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/host/flow/epoch"
	"github.com/nervix-go/nervix/host/operator/versioned"
	"github.com/nervix-go/nervix/host/storage/keyed"
	"github.com/nervix-go/nervix/internal/soak"
)

// A table without readers queues no keys. A reader that arrives inside an epoch must still get whole epochs.
func TestReaderAfterSkippedChanges(t *testing.T) {
	for _, kind := range []string{"key", "copies", "changes"} {
		for _, reader := range []string{"none", "emitter", "subscription"} {
			for seed := range soak.Seeds(6, 300) {
				t.Run(fmt.Sprint(kind, "/", reader, "/", seed), func(t *testing.T) {
					s := newPassSimulation(t, kind, seed)
					defer s.stop()
					s.runUnread()

					s.noCrashes = reader == "subscription" // it would end
					s.feed(s.change(8))
					s.expectNoQueuedKeys()
					switch reader {
					case "emitter":
						s.addSink()
						s.crash()
					case "subscription":
						s.addSubscription()
					}
					s.unread.Store(reader == "none")
					s.feed(s.change(s.IntN(4)))
					s.until("the reader has the last epoch", func() bool {
						s.deliver()
						return s.nextPass()
					})
					s.deleteAll()
				})
			}
		}
	}
}

// runUnread publishes some epochs without a reader of the changes, and checks those that are pinned.
func (s *passSimulation) runUnread() {
	s.unread.Store(true)
	s.start(1)
	s.state.Epoch = 1
	s.announce(epoch.Open)
	s.finishPasses()
	for range 8 {
		s.feed(s.change(1 + s.IntN(8)))
		s.feed(s.change(s.IntN(4)))
		for _, n := range s.view.Pinned {
			s.read(n).Require(s.t, s.truth[n])
		}
		s.finishPasses()
		if s.IntN(4) == 0 {
			s.pins = []epoch.Number{s.view.Published}
		}
	}
}

// addSubscription adds a sink without a backfill, which starts with a query of the published epoch.
func (s *passSimulation) addSubscription() {
	sink := map[string]string{}
	for values, copies := range s.truth[s.view.Published] {
		for i := range copies {
			key, _, _ := strings.Cut(values, "|")
			if s.plan.Multiset {
				key = fmt.Sprint(values, "|", i+1)
			}
			sink[key] = values
		}
	}
	s.sinks = append(s.sinks, sink)
}

// expectNoQueuedKeys fails if an entry waits for a pass. The first byte of each has its flags.
func (s *passSimulation) expectNoQueuedKeys() {
	check := func(key, value []byte) bool {
		var h versioned.History
		if err := h.Decode(value[0], nil, nil, nil); err != nil || h.Queued() {
			s.t.Errorf("the key %x is queued without a reader (error: %v)", key, err)
		}
		return true
	}
	s.eachPart(func(state keyed.State) {
		for b := range state.Branches {
			state.Scan(b, versioned.RowsTable, nil, nil, false, check)
		}
	})
}
