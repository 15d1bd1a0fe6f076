// SPDX-License-Identifier: Apache-2.0

package modeltest

import (
	"fmt"
	"iter"
	"math/rand/v2"
	"slices"
)

// RandomChanges yields a number of statements that create, alter and drop writable tables and the views
// over them. Each is valid after the earlier ones. The names are random too, so that new operators appear
// at any position in a graph.
func RandomChanges(seed uint64, count int) iter.Seq[string] {
	return func(yield func(string) bool) {
		s := randomSchema{random: rand.New(rand.NewPCG(seed, 0))}
		for step := range count {
			if !yield(s.change(step)) {
				return
			}
		}
	}
}

// randomSchema has the relations that exist, each after those that it reads.
type randomSchema struct {
	random    *rand.Rand
	relations []randomRelation
}

// randomRelation has the columns k and v. It is a table if it reads nothing.
type randomRelation struct {
	name  string
	reads []string
}

// change returns the next statement. step makes its new names unique.
func (s *randomSchema) change(step int) string {
	name := fmt.Sprintf("%c%d", 'a'+s.random.IntN(26), step)
	choice := s.random.IntN(12)
	if choice < 3 || len(s.relations) == 0 {
		s.relations = append(s.relations, randomRelation{name: name})
		return "CREATE TABLE " + name + " (k BIGINT PRIMARY KEY, v BIGINT)"
	}

	at := s.random.IntN(len(s.relations))
	first, second := s.relations[at], s.relations[s.random.IntN(len(s.relations))]
	createView := func(query string, reads ...string) string {
		s.relations = append(s.relations, randomRelation{name, reads})
		return "CREATE VIEW " + name + " AS " + query
	}
	isRead := slices.ContainsFunc(s.relations, func(r randomRelation) bool { return slices.Contains(r.reads, first.name) })
	switch {
	case choice < 5:
		return createView("SELECT v AS k, count(*) AS v FROM "+first.name+" GROUP BY v", first.name)
	case choice == 5:
		query := "SELECT l.k, r.v FROM " + first.name + " l JOIN " + second.name + " r ON l.v = r.k"
		return createView(query, first.name, second.name)
	case choice == 6:
		return createView("SELECT k, v FROM "+first.name+" WHERE v > 1", first.name)
	case choice == 7 && first.reads == nil:
		return "ALTER TABLE " + first.name + " ADD COLUMN " + name + " BIGINT"
	case choice < 10 && first.reads == nil && !isRead:
		s.relations[at].name = name
		return "ALTER TABLE " + first.name + " RENAME TO " + name
	default:
		return s.drop(first)
	}
}

// drop returns the statement that drops a relation and all that depend on it.
func (s *randomSchema) drop(relation randomRelation) string {
	dropped := map[string]bool{relation.name: true}
	for _, r := range s.relations {
		if slices.ContainsFunc(r.reads, func(name string) bool { return dropped[name] }) {
			dropped[r.name] = true
		}
	}
	s.relations = slices.DeleteFunc(s.relations, func(r randomRelation) bool { return dropped[r.name] })
	if relation.reads == nil {
		return "DROP TABLE " + relation.name + " CASCADE"
	}
	return "DROP VIEW " + relation.name + " CASCADE"
}
