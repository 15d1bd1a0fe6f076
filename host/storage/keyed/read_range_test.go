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
	s, err := Load(Config{Layouts: []Layout{Ordered}})
	if err != nil {
		t.Fatal(err)
	}
	const keys = 5000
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
		}
		got := map[string]string{}
		s.ReadRange(b, 0, nil, nil, func(key, value []byte) bool {
			got[string(key)] = string(value)
			return true
		})
		if !maps.Equal(got, want) {
			t.Fatalf("in round %d, the %d entries read differ from the %d written", round, len(got), len(want))
		}
	}
}
