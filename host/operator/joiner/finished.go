// SPDX-License-Identifier: Apache-2.0

package joiner

import (
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/operator/stateful"
	"github.com/nervix-go/nervix/host/storage/keyed"
)

// A row is stored only so that later rows of the other side find it. In a temporary store, no such row
// follows once that side has finished, so rows are then joined and discarded. With durable state, the next
// run could find that a file has grown.

var finishedTables = [...]keyed.Table{left: leftFinished, right: rightFinished}

// hasFinished reports whether all rows of a side have been joined, and no more come in this execution.
func (j *hashJoin) hasFinished(s *stateful.Step, side keyed.Table) bool {
	for i, in := range j.plan.Inputs {
		if keyed.Table(in.Side-model.Left) == side && !s.InputFinished(i) {
			return false
		}
	}
	return true
}

// checkFinished sets j.discards for the current input. It fails the step and returns false if the input
// needs rows that were discarded, as when a source is opened again after its file has grown.
func (j *hashJoin) checkFinished(s *stateful.Step, in *stateful.Input) bool {
	state := s.State.(*keyed.Tables)
	if state.Count(finishedTables[j.side]) > 0 {
		s.Err = stateful.ErrInputResumed
		return false
	}
	j.discards = state.Count(finishedTables[j.other()]) > 0
	if !j.discards && s.Temporary && j.isSymmetric() && j.hasFinished(s, j.other()) {
		state.Put(in.Branches[0], finishedTables[j.other()], nil, nil)
		j.discards = true
	}
	return true
}
