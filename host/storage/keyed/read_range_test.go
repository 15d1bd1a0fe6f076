// SPDX-License-Identifier: Apache-2.0

package keyed

import (
	"bytes"
	"encoding/binary"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/internal/soak"
	"github.com/nervix-go/nervix/test/kit/require"
)

func TestReadRangeSkipsReplacedRecords(t *testing.T) {
	t.Run("in memory", func(t *testing.T) { testReadRange(t, 0) })
	t.Run("spilled", func(t *testing.T) { testReadRange(t, 1) })
}

func testReadRange(t *testing.T, memoryLimit int64) {
	log := NewMemory()
	log.Limit = memoryLimit
	s, err := Load(Config{Layouts: []Layout{Ordered}, Log: log.Open(1)[0]})
	if err != nil {
		t.Fatal(err)
	}
	const keys = 20_000
	b, want, random := s.Open(nil), map[string]string{}, rand.New(rand.NewPCG(1, 0))
	for round := range 8 {
		for i := range uint32(keys) {
			key := binary.BigEndian.AppendUint32(nil, i)
			switch action := random.IntN(50); {
			case round == 0 || action < 8:
				want[string(key)] = strings.Repeat(string(key), round)
				s.Put(b, 0, key, []byte(want[string(key)]))
			case action == 8:
				delete(want, string(key))
				s.Delete(b, 0, key)
			}
		}
		if round%2 == 0 {
			s.Commit(func(error) {})
			log.Compact()
			s.Commit(func(error) {})
		}
		spilled := s.Stats().Spilled
		got := map[string]string{}
		s.ReadRange(b, 0, nil, nil, func(key, value []byte) bool {
			got[string(key)] = string(value)
			return true
		})
		if memoryLimit > 0 && round%2 == 0 && (spilled == 0 || s.Stats().Spilled != spilled) {
			t.Fatalf("in round %d, %d entries were spilled before the read, and %d after", round, spilled, s.Stats().Spilled)
		}
		if !maps.Equal(got, want) {
			t.Fatalf("in round %d, the %d entries read differ from the %d written", round, len(got), len(want))
		}
	}
}

// Only the oldest entries are spilled. Reloading them would spill those that the scan reads next.
func TestReadRangeLeavesEntriesThatDoNotFitOnDisk(t *testing.T) {
	store := NewMemory()
	store.Limit = 4 << 20
	s, err := Load(Config{Layouts: []Layout{Ordered}, Log: store.Open(1)[0]})
	if err != nil {
		t.Fatal(err)
	}
	s.ExpectScans(0)
	b := s.Open(nil)
	var keys int64
	for s.Stats().Spilled <= keys/4 {
		for range 1000 {
			s.Put(b, 0, binary.BigEndian.AppendUint64(nil, uint64(keys)), make([]byte, 100))
			keys++
		}
		s.Commit(func(error) {})
	}
	read := func() {
		t.Helper()
		var next uint64
		s.ReadRange(b, 0, nil, nil, func(key, _ []byte) bool {
			if binary.BigEndian.Uint64(key) == next {
				next++
			}
			return true
		})
		if int64(next) != keys {
			t.Fatalf("key %d of %d was not read", next, keys)
		}
	}

	before, evictions := s.Stats(), s.evictions
	read()
	if s.Stats() != before || s.evictions != evictions {
		t.Errorf("the read changed %+v to %+v, with %d evictions", before, s.Stats(), s.evictions-evictions)
	}
	store.Limit *= 2
	read()
	if spilled := s.Stats().Spilled; spilled > 10 { // the entries of other tables stay
		t.Errorf("%d entries are still spilled, although they fit", spilled)
	}
}

// ReadRange reads only the Log if that has all changes of the table. Each round changes one table in one way,
// and the commits and merges follow after random delays.
func TestReadRangeSeesUnmergedChanges(t *testing.T) {
	var mergedReads, unmergedReads int
	for seed := range soak.Seeds(2, 300) {
		r, store := rand.New(rand.NewPCG(seed, 2)), NewMemory()
		store.Manual = true
		s, err := Load(Config{Layouts: []Layout{Ordered, Ordered}, Log: store.Open(1)[0], MostlyCold: seed%2 == 0})
		require.NoError(t, err)
		b, models := s.Open(nil), [2]tableModel{}
		for round := range 60 {
			table := Table(r.IntN(2))
			if round < 8 { // these changes are postponed, and later committed in parts
				models[table].appendEntries(s, b, table, 1100, 600)
				s.Postpone()
				continue
			}
			store.Limit = 1
			models[table].change(r, s, b, table)
			for range r.IntN(3) {
				commit(t, s)
				store.Sync(r.IntN(8))
				store.Compact()
			}

			table = Table(r.IntN(2))
			switch {
			case !s.maybeSpilled(b):
			case s.isMerged(table):
				mergedReads++
			default:
				unmergedReads++
			}
			if !models[table].equalsTable(s, b, table) {
				t.Fatalf("seed %d, round %d: table %d differs from its model", seed, round, table)
			}
		}
	}
	if mergedReads == 0 || unmergedReads == 0 {
		t.Errorf("%d reads of merged tables, and %d of others", mergedReads, unmergedReads)
	}
}

// These changes bypass the usual write, or reach the Log later than the next commit.
func TestReadRangeSeesUnindexedAndPostponedEntries(t *testing.T) {
	store := NewMemory()
	store.Manual = true
	s, err := Load(Config{Layouts: []Layout{Ordered}, Log: store.Open(1)[0], MostlyCold: true})
	require.NoError(t, err)
	b, model := s.Open(nil), tableModel{}
	mergeAndCommit := func() {
		store.Sync(store.Waiting())
		store.Compact()
		commit(t, s)
	}

	model.appendEntries(s, b, 0, 3*minAscendingRun, 100)
	store.Limit = 1
	for range 3 {
		mergeAndCommit()
	}
	model.appendEntries(s, b, 0, 1, 8)
	require.Equal(t, s.maybeSpilled(b) && len(s.ascending.unindexed) > 0, true)
	require.Equal(t, model.equalsTable(s, b, 0), true)

	store = NewMemory()
	store.Manual = true
	s = load(t, store.Open(1)[0])
	b, model = s.Open(nil), tableModel{}
	for range 8 {
		model.appendEntries(s, b, ordered, 1000, 600)
		require.Equal(t, s.Postpone(), true)
	}
	store.Limit = 1
	for s.Postponed() {
		mergeAndCommit()
	}
	require.Equal(t, s.maybeSpilled(b), true)
	require.Equal(t, model.equalsTable(s, b, ordered), true) // the last part is not merged
}

// A tableModel has the values of a table whose keys are their indexes. A deleted one is nil.
type tableModel [][]byte

func modelKey(i int) []byte { return binary.BigEndian.AppendUint32(nil, uint32(i)) }

func (m *tableModel) appendEntries(s *Tables, b Branch, t Table, count, size int) {
	for range count {
		value := make([]byte, size)
		s.Put(b, t, modelKey(len(*m)), value)
		*m = append(*m, value)
	}
}

// change appends, replaces, edits or deletes an entry.
func (m *tableModel) change(r *rand.Rand, s *Tables, b Branch, t Table) {
	action, i := r.IntN(4), r.IntN(max(len(*m), 1))
	switch {
	case action == 0 || len(*m) == 0:
		m.appendEntries(s, b, t, 1, 8)
	case action == 1:
		(*m)[i] = binary.AppendUvarint(nil, r.Uint64())
		s.Put(b, t, modelKey(i), (*m)[i])
	case action == 2:
		value, _ := s.Update(b, t, modelKey(i), 1)
		value[0]++
		(*m)[i] = bytes.Clone(value)
	default:
		(*m)[i] = nil
		s.Delete(b, t, modelKey(i))
	}
}

func (m tableModel) equalsTable(s *Tables, b Branch, t Table) bool {
	got := make(tableModel, len(m))
	s.ReadRange(b, t, nil, nil, func(key, value []byte) bool {
		got[binary.BigEndian.Uint32(key)] = bytes.Clone(value)
		return true
	})
	return slices.EqualFunc(got, m, bytes.Equal)
}
