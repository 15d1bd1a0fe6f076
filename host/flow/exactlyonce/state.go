// SPDX-License-Identifier: Apache-2.0

package exactlyonce

import (
	"cmp"
	"encoding/binary"
	"slices"

	"github.com/nervix-go/nervix/host/flow/origin"
	"github.com/nervix-go/nervix/host/storage/keyed"
)

// Scanner is the part of a keyed.Log from which state is loaded.
type Scanner interface {
	Scan(from, to []byte, descending bool, yield func(key, value []byte) bool) error
}

// state is what a subtask stores.
type state struct {
	record
	applied []*origin.Set // by input
	// deletions is a delta that deletes the loaded entries. The first write begins with it and then
	// stores everything again, so the indexes of the inputs may change in between.
	deletions []byte
}

func newSets(n int) []*origin.Set {
	sets := make([]*origin.Set, n)
	for i := range sets {
		sets[i] = new(origin.Set)
	}
	return sets
}

// Load returns the machine for the state in a log, which may be empty. Its sink counts as closed.
func Load(log Scanner, c Config) (*Machine, error) {
	s, err := loadState(log)
	if err != nil {
		return nil, err
	}
	s.setInputs(c.Inputs)
	inDoubt := s.intent != ""
	m := &Machine{
		config: c, state: s, collected: newSets(len(c.Inputs)), staged: newSets(len(c.Inputs)),
		inherited: inDoubt, intentSent: inDoubt, storedIntent: inDoubt, changed: true,
	}
	m.SetRouting(c.Routing)
	return m, nil
}

func loadState(log Scanner) (s state, err error) {
	end := keyed.EntryKey(keyed.Shared(0), tableApplied+1, nil)
	scanErr := log.Scan(RecordKey(), end, false, func(key, value []byte) bool {
		s.deletions = keyed.AppendDeletion(s.deletions, key)
		err = s.loadEntry(key, value)
		return err == nil
	})
	return s, cmp.Or(err, scanErr)
}

// loadEntry relies on the record being the first entry.
func (s *state) loadEntry(key, value []byte) error {
	_, table, subkey, err := keyed.SplitEntryKey(key)
	switch {
	case err != nil:
		return err
	case table == tableRecord:
		s.record, err = decodeRecord(value)
		s.applied = newSets(len(s.inputs))
		return err
	case len(subkey) < 4 || binary.BigEndian.Uint32(subkey) >= uint32(len(s.applied)):
		return errMalformed
	}
	return s.applied[binary.BigEndian.Uint32(subkey)].Load(subkey[4:], value)
}

// delta returns the record and the changes of the applied origins.
func (s *state) delta() []byte {
	delta := keyed.AppendEntry(s.deletions, RecordKey(), s.encode())
	s.deletions = nil
	for i, set := range s.applied {
		prefix := keyed.EntryKey(keyed.Shared(0), tableApplied, binary.BigEndian.AppendUint32(nil, uint32(i)))
		prefix = slices.Grow(prefix, origin.KeyBytes)
		set.Changes(func(key, value []byte) {
			if value == nil {
				delta = keyed.AppendDeletion(delta, append(prefix, key...))
			} else {
				delta = keyed.AppendEntry(delta, append(prefix, key...), value)
			}
		})
	}
	return delta
}

// setInputs rearranges loaded state for the current inputs. If exactly one input replaces one other,
// it takes over its origins. With several, a wrong guess could skip rows, so they start empty.
func (s *state) setInputs(inputs []string) {
	applied, intended := newSets(len(inputs)), newSets(len(inputs))
	var added, removed []int
	for to, name := range inputs {
		from := slices.Index(s.inputs, name)
		if from < 0 {
			added = append(added, to)
			continue
		}
		applied[to], intended[to] = s.applied[from], s.intended[from]
		s.inputs[from] = ""
	}
	forgets := false
	for from, name := range s.inputs {
		if name != "" {
			removed = append(removed, from)
			forgets = forgets || !s.applied[from].Empty() || !s.intended[from].Empty()
		}
	}
	if len(added) == 1 && len(removed) == 1 {
		applied[added[0]], intended[added[0]] = s.applied[removed[0]], s.intended[removed[0]]
	} else if len(added) > 0 && forgets && len(s.routing.Producers) > 0 { // a drained stop clears the routing
		s.lapse = cmp.Or(s.lapse, LapseRouting)
	}
	s.inputs, s.applied, s.intended = inputs, applied, intended
}

// Rescale returns a delta for the log of each subtask that exists or has stored state. A delta may
// be nil. Every remaining subtask gets all applied origins, because a redelivered row can now reach
// any of them, and begins a new generation.
//
// The deltas of the remaining subtasks must be durable before the others are stored. After a crash,
// Rescale can then be called again, also with another parallelism.
func Rescale[S Scanner](logs []S, parallelism int) (deltas [][]byte, err error) {
	states := make([]state, len(logs))
	var union state
	for i := range states {
		s := &states[i]
		*s, err = loadState(logs[i])
		if err != nil {
			return nil, err
		}
		if union.inputs == nil {
			union.inputs, union.applied = s.inputs, newSets(len(s.inputs))
			union.routing.Producers = s.routing.Producers // the keys no longer matter
		} else {
			s.setInputs(union.inputs)
		}
		for input, set := range s.applied {
			union.applied[input].Union(set)
		}
		if s.intent != "" {
			s.lapse = cmp.Or(s.lapse, LapseRescale)
		}
		union.lapse = cmp.Or(union.lapse, s.lapse)
		union.backfill = cmp.Or(union.backfill, s.backfill)
		union.generation = max(union.generation, s.generation)
	}
	for i, s := range states {
		if i >= parallelism {
			deltas = append(deltas, s.deletions)
			continue
		}
		next := state{record: union.record, applied: newSets(len(union.inputs)), deletions: s.deletions}
		next.token, next.target = s.token, s.target
		for input, set := range union.applied {
			next.applied[input].Union(set)
		}
		deltas = append(deltas, next.delta())
	}
	return deltas, nil
}
