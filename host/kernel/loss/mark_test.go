// SPDX-License-Identifier: Apache-2.0

package loss

import (
	"math"
	"slices"
	"testing"
)

func TestApply(t *testing.T) {
	skip := func(cause string, ids ...uint64) Update {
		return Update{Op: Add, Event: Event{SkippedRow, uint64(len(ids)), cause}, IDs: ids}
	}
	unread := func(source uint64, cause string) Update {
		return Update{Op: SetUnread, Event: Event{Cause: cause}, Source: source}
	}
	begin, end := Update{Op: BeginSnapshot}, Update{Op: EndSnapshot}
	half := Update{Op: Add, Event: Event{MissedChange, 1 << 63, "a"}}
	for name, c := range map[string]struct {
		updates []Update
		count   uint64
		cause   string
	}{
		"redelivery":               {[]Update{skip("a", 2, 1), skip("b", 2, 3)}, 3, "a"},
		"unfinished snapshot":      {[]Update{skip("a", 1), begin}, 1, "a"},
		"repair":                   {[]Update{skip("a", 1), begin, skip("b", 2), begin, end}, 0, ""},
		"same row in the snapshot": {[]Update{skip("a", 1), begin, skip("b", 1), end, end}, 1, "b"},
		"reported after begin":     {[]Update{begin, {Op: AddEarlier, Event: Event{SkippedRow, 1, "a"}}, end}, 0, ""},
		"after acknowledgement":    {[]Update{skip("a", 1, 2), {Op: Acknowledge}, skip("b", 1)}, 1, "b"},
		"one source recovers":      {[]Update{unread(1, "a"), unread(2, "b"), unread(2, "b"), unread(1, "")}, 1, "b"},
		"acknowledged in snapshot": {[]Update{skip("a", 1), begin, unread(1, "b"), {Op: Acknowledge}}, 0, ""},
		"restarted snapshot":       {[]Update{skip("a", 1), begin, skip("b", 2), begin}, 2, "a"},
		"overflow":                 {[]Update{half, half}, math.MaxUint64, "a"},
	} {
		var m Mark
		for _, u := range c.updates {
			m = m.Apply(u, 1)
		}
		if got := m.Total(); got.Count() != c.count || got.Cause != c.cause {
			t.Errorf("%s: got %+v, want %d losses and the cause %q", name, got, c.count, c.cause)
		}
	}
}

func TestUnreadKeepsItsTimeWhenTheCauseChanges(t *testing.T) {
	m := Mark{}.Apply(Update{Op: SetUnread, Event: Event{Cause: "a"}}, 1)
	m = m.Apply(Update{Op: SetUnread, Event: Event{Cause: "b"}}, 2)
	if got, want := m.Total(), (Tally{MissedChanges: 1, Cause: "b", SinceNS: 1}); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

func TestIDsAreBounded(t *testing.T) {
	var m Mark
	for id := range uint64(ExactCount + 1) {
		m = m.Apply(Update{Op: Add, Event: Event{SkippedRow, 1, "a"}, IDs: []uint64{id}}, 1)
	}
	if len(m.Counted) != ExactCount || m.Total().Count() != ExactCount+1 {
		t.Errorf("got %d IDs and %d losses", len(m.Counted), m.Total().Count())
	}
}

// Earlier revisions of the registry share the slices of a mark.
func TestApplyDoesNotModifyItsReceiver(t *testing.T) {
	m := Mark{Counted: append(make([]uint64, 0, 2), 2)}
	m.Apply(Update{Op: Add, Event: Event{SkippedRow, 1, "a"}, IDs: []uint64{1}}, 1)
	if !slices.Equal(m.Counted, []uint64{2}) {
		t.Errorf("the IDs have become %v", m.Counted)
	}
}
