// SPDX-License-Identifier: Apache-2.0

package writelog

import (
	"cmp"
	"encoding/binary"
	"math"
	"strconv"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/vtime"
	"github.com/nervix-go/nervix/host/operator/stateful"
	"github.com/nervix-go/nervix/host/storage/keyed"
)

// The record of a sequence is its next value, as 8 bytes in little-endian order. Its key is the ID of
// its table, sequenceSeparator, and the ast.CreateTable.ColumnNumber of its column in decimal digits.
const sequenceSeparator = "\x00"

// A SequenceChange advances or sets the counter of an identity column.
type SequenceChange struct {
	// Table is a model.LoggedTable.ID.
	Table  string
	Column int
	// Name is as in TableWrites. A change without it ignores fences, because earlier releases cannot wait.
	Name ident.Name `json:",omitempty"`
	// Start is the next value if the sequence is unused or Restart is set.
	Start   int64
	Restart bool `json:",omitempty"`
	// From, if not nil, replaces the next value with that of another sequence.
	From *SequenceChange `json:",omitempty"`
	// Advance is then added. It is not negative, and the sum stops at the greatest int64.
	Advance int64 `json:",omitempty"`
}

func (c *SequenceChange) key() []byte {
	return []byte(c.Table + sequenceSeparator + strconv.Itoa(c.Column))
}

// commitSequences decides on a transaction that changes only sequences. It waits at a fence like a write,
// because the counters of a fenced table may have passed to its copy.
func (m *machine) commitSequences(s *stateful.Step, tx *Transaction, now vtime.Mono) Outcome {
	for i, c := range tx.Sequences {
		if t := m.tables[c.Table]; t != nil && c.Name != "" && t.fence.blocks(tx) && !t.fence.admitsSequences {
			return Outcome{Verdict: Fenced, Table: i, Fence: t.fence.holder, FenceAge: now.Sub(t.fence.since)}
		}
	}
	return m.changeSequences(s, tx.Sequences)
}

// changeSequences applies changes in their order. The outcome has no epoch, because no reader sees them.
func (m *machine) changeSequences(s *stateful.Step, changes []SequenceChange) Outcome {
	outcome := Outcome{Verdict: Accepted}
	for _, c := range changes {
		if m.tables[c.Table] == nil {
			outcome.Verdict = TableChanged
			continue
		}
		outcome.Next = m.nextValue(s, cmp.Or(c.From, &c))
		next := min(outcome.Next, math.MaxInt64-c.Advance) + c.Advance
		s.State.Put(m.branch, records, c.key(), binary.LittleEndian.AppendUint64(nil, uint64(next)))
	}
	return outcome
}

// nextValue returns the value that a change would advance.
func (m *machine) nextValue(s *stateful.Step, c *SequenceChange) int64 {
	stored, _ := s.State.Get(m.branch, records, c.key())
	if len(stored) != 8 || c.Restart {
		return c.Start
	}
	return int64(binary.LittleEndian.Uint64(stored))
}

// StoredNext returns the next value of the sequence that a change names, from the stored state of a log.
// known is false if that has no record of the table.
func StoredNext(state keyed.State, c SequenceChange) (next int64, known bool) {
	b, exists := state.Find(nil)
	if !exists {
		return 0, false
	}
	if stored, _ := state.Get(b, records, c.key()); len(stored) == 8 {
		return int64(binary.LittleEndian.Uint64(stored)), true
	}
	_, known = state.Get(b, records, []byte(c.Table))
	return c.Start, known
}
