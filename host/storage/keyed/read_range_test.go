// SPDX-License-Identifier: Apache-2.0

package keyed

import (
	"encoding/binary"
	"maps"
	"math/rand/v2"
	"strings"
	"testing"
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
