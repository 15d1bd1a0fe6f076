// SPDX-License-Identifier: Apache-2.0

package ack

import (
	"errors"
	"testing"

	"github.com/nervix-go/nervix/host/kernel/lineage"
	"github.com/nervix-go/nervix/host/kernel/vtime"
)

// windowOwner passes the outcomes of blocks to a window at once.
type windowOwner struct{ *Window }

func (o windowOwner) BlockSettled(b *Block) { o.Settled(b, vtime.Mono{}) }
func (o windowOwner) BlockFailed(b *Block)  { o.Failed(b, vtime.Mono{}) }
func (o windowOwner) PartReleased(p *Part)  { o.Released(p, vtime.Mono{}) }

func TestOnlyTheGroupKeepsRowsUnapplied(t *testing.T) {
	w, reason := NewWindow(testTimeout, testBackoff, testMaxBackoff), errors.New("failed")
	deliver := func() (view, sink lineage.Lineage) {
		w.Due(vtime.Mono{}.Add(testMaxBackoff))
		token, _ := w.Arrive([]byte("position"))
		w.Expect(token)
		w.Seal(token)
		block := NewBlock(windowOwner{w}, []uint64{token}, 0)
		w.Begin(block)
		defer block.Release()
		view = lineage.Of(block.whole.addChild(block.whole.members, false).Block, 1)
		return view, view.Applied()
	}
	want := func(when string, applied bool, failure error) {
		t.Helper()
		if w.AllApplied() != applied || !errors.Is(w.UnappliedFailure(), failure) || w.Unresolved() != 1 {
			t.Fatalf("%s: applied %v, failure %v, unresolved %d", when, w.AllApplied(), w.UnappliedFailure(), w.Unresolved())
		}
	}

	view, sink := deliver()
	sink.Fail(reason)
	want("the view holds the row", false, nil)
	view.Fail(reason)
	want("the view has failed after the sink", false, reason)

	view, sink = deliver()
	view.Settle()
	want("only the sink holds the redelivery", true, nil)
	sink.Fail(reason)
	want("only the sink has failed", true, nil)
}
