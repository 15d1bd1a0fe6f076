// SPDX-License-Identifier: Apache-2.0

package takeover

import (
	"cmp"
	"encoding/json"
	"fmt"
	"strings"
	"testing"
)

// ledger judges an output. Lines are numbered from 1 and dealt to the branches in turn. A branch may step back, where an owner reads again, but
// never forward: that is a lost line or a second writer. A guest's count of a line is beyond its count of the line before, also after a step
// back, since that one was acknowledged.
type ledger struct {
	counted bool            // lines have the count of a guest
	last    []int64         // by branch
	counts  map[int64]int64 // by line, as it last came out
	resets  []int           // by branch, how often its count may still begin anew
	// repeated is how many lines came again, recounted how many a guest counted again.
	repeated, recounted int64
}

func newLedger(branches int) ledger {
	l := ledger{counts: map[int64]int64{}, resets: make([]int, branches)}
	for b := range branches {
		l.last = append(l.last, int64(b+1-branches))
	}
	return l
}

func (l *ledger) enter(line []byte) error {
	var row struct{ ID, N int64 }
	if err := json.Unmarshal(line, &row); err != nil || row.ID < 1 {
		return fmt.Errorf("%q is torn", line)
	}
	step := int64(len(l.last))
	branch, before := (row.ID-1)%step, l.counts[row.ID-step]
	switch {
	case row.ID > l.last[branch]+step:
		return fmt.Errorf("%q follows line %d in its branch", line, l.last[branch])
	case !l.counted:
	case row.N > before:
		l.recounted += row.N - before - 1
	case l.resets[branch] > 0:
		// If the owner fails right after a reset, the first counts are stored but never emitted.
		l.resets[branch]--
		l.recounted += row.N - 1
	default:
		return fmt.Errorf("%q: the guest had counted %d before", line, before)
	}
	if _, again := l.counts[row.ID]; again {
		l.repeated++
	}
	l.last[branch], l.counts[row.ID] = row.ID, row.N
	return nil
}

// covers says that all lines up to this one are out.
func (l *ledger) covers(line int64) bool {
	for id := max(1, line+1-int64(len(l.last))); id <= line; id++ {
		if _, out := l.counts[id]; !out {
			return false
		}
	}
	return true
}

func TestTheLedgerFindsEachSortOfLoss(t *testing.T) {
	for lines, want := range map[string]string{
		"1:1 2:1 4:2 3:2 3:3 5:4": "<nil>",
		"1:1 2:1 5:2":             "follows line 1",
		"4:1":                     "follows line 0",
		"1:1 3:2 1:3 5:4":         "follows line 1",
		"1:1 3:2 5:3 5:2":         "had counted 2",
		"1:1 3:1":                 "had counted 1",
		"1:1 3:":                  "torn",
	} {
		l := newLedger(2)
		l.counted = true
		var err error
		for line := range strings.FieldsSeq(lines) {
			err = cmp.Or(err, l.enter([]byte(`{"id":`+strings.Replace(line, ":", `,"n":`, 1)+"}")))
		}
		if !strings.Contains(fmt.Sprint(err), want) || err == nil && (!l.covers(5) || l.covers(6) || l.repeated != 1 || l.recounted != 1) {
			t.Errorf("%s: %v, %+v", lines, err, l)
		}
	}
}
