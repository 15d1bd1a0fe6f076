// SPDX-License-Identifier: Apache-2.0

package keyed

import (
	"maps"
	"math/rand/v2"
	"strconv"
	"testing"
)

func TestWalkBetweenChanges(t *testing.T) {
	s, err := Load(Config{Layouts: []Layout{Ordered, Ordered}})
	if err != nil {
		t.Fatal(err)
	}
	r, b := rand.New(rand.NewPCG(1, 2)), s.Open(nil)
	sizes, visited := map[string]int{}, map[string]bool{}
	var lasting map[string]int // the keys that exist throughout the walk
	change := func(count int) {
		for range count {
			key := strconv.Itoa(r.IntN(10_000))
			s.Put(b, 1, []byte(key), nil)
			if r.IntN(8) == 0 {
				s.Delete(b, 0, []byte(key))
				delete(sizes, key)
				delete(lasting, key)
			} else {
				sizes[key] = 100 * (1 + r.IntN(4))
				s.Put(b, 0, []byte(key), make([]byte, sizes[key]))
			}
		}
		s.Commit(func(error) {})
	}
	change(20_000)
	lasting = maps.Clone(sizes)

	closed := false
	w := s.StartWalk(0, func() bool { return closed })
	visit := func(branch Branch, key, value []byte) bool {
		if branch != b || visited[string(key)] || len(value) != sizes[string(key)] {
			t.Fatalf("key %s is repeated, or has an old value", key)
		}
		visited[string(key)] = true
		return r.IntN(500) > 0
	}
	for !w.Continue(700, visit) {
		change(500)
	}
	for key := range lasting {
		if !visited[key] {
			t.Fatalf("key %s was not visited", key)
		}
	}
	closed = true
	change(10)
	if len(s.arena.walks) > 0 {
		t.Error("a closed walk still follows the changes")
	}
}
