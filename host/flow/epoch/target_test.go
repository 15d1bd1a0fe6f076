// SPDX-License-Identifier: Apache-2.0

package epoch

import (
	"testing"

	"github.com/nervix-go/nervix/host/kernel/ident"
)

// publishRevising publishes an epoch in which sum lags, and returns its next target.
func (s *script) publishRevising(cost RevisionCost, working bool) TargetID {
	cause := Delay{Reason: "it lags", LaggingSince: 1}
	drained := Summary{Revisions: map[ident.Name]Revision{"sum": {Cost: cost, Working: working, Cause: cause}}}
	if working {
		drained.Loading = map[ident.Name]Delay{"totals": cause}
	}
	for _, summary := range []Summary{{Pending: true}, {}, drained, {}} {
		s.answer(summary)
	}
	s.stored()
	return s.state.Targets["sum"]
}

func TestLaggingViewIsPublishedAtItsTarget(t *testing.T) {
	s := newScript(t, nil)
	s.publish(Summary{})
	first := s.publishRevising(LongRevision, true)
	if kept := s.publishRevising(LongRevision, true); first == 0 || kept != first {
		t.Fatalf("the targets are %d and %d, want the same", first, kept)
	}
	s.wantView("totals", Record{Published: 1, Pass: 1, Loading: true, Lagging: true}, 1)

	next := s.publishRevising(LongRevision, false)
	s.wantView("totals", Record{Published: 4, Pass: 1, Loading: true, Lagging: true}, 1, 4)
	if got := s.TargetProgress("totals"); got != (TargetProgress{Reached: first, Next: next, NextIsNew: true}) {
		t.Errorf("the progress is %+v", got)
	}

	s.answer(Summary{Incarnation: 5})
	if len(s.state.Targets) > 0 {
		t.Error("a restarted operator keeps its target")
	}
	s.publish(Summary{Incarnation: 5})
	s.wantView("totals", Record{Published: 5, Pass: 1}, 1, 5)
}

func TestViewWithAnotherInputIsNotPublishedAtATarget(t *testing.T) {
	s := newScript(t, nil)
	s.group.Operators["sum"].Next["other"] = []ident.Name{"copy"}
	s.publish(Summary{})
	if s.publishRevising(LongRevision, true) != 0 {
		t.Error("the operator gets a target, although it can rejoin")
	}
	if s.publishRevising(ExcessiveRevision, true) == 0 {
		t.Error("the operator gets no target, although it cannot rejoin")
	}
	s.publishRevising(ExcessiveRevision, false)
	if totals, mixed := s.state.View("totals"), s.state.View("copy"); totals.Published != 4 || mixed.Published == 4 {
		t.Errorf("the views are %+v and %+v, want only the first at epoch 4", totals, mixed)
	}
}

func TestLoadingViewNamesItsLag(t *testing.T) {
	s := newScript(t, nil)
	s.publish(Summary{Loading: map[ident.Name]Delay{"sum": {Reason: "backfill"}}})
	for want, reasons := range map[string]map[ident.Name]string{"pairs": {"sum": "pairs"}, "backfill": nil} {
		s.answer(Summary{LagReasons: reasons})
		if got := s.Update(s.now).Loading["totals"].Reason; got != want {
			t.Errorf("the reason is %q, want %q", got, want)
		}
	}
}
