// SPDX-License-Identifier: Apache-2.0

package placement_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/host/cluster/placement"
	"github.com/nervix-go/nervix/host/control/planner"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/parse"
	"github.com/nervix-go/nervix/host/registry"
)

var policies = []ast.Placement{
	ast.PlacementRequireColocation, ast.PlacementPreferColocation, ast.PlacementSuggestSeparation, ast.PlacementNeutral,
}

const relays, members = 5, 11

// matrix is a relation between members. Those from relays on are junctions.
type matrix [members][members]bool

// closure returns the reflexive and transitive closure.
func (m matrix) closure() matrix {
	for via := range members {
		m[via][via] = true
		for a := range members {
			for b := range members {
				m[a][b] = m[a][b] || m[a][via] && m[via][b]
			}
		}
	}
	return m
}

type rule struct {
	from, to, rank int
	policy         ast.Placement
}

// example is a random graph with rules.
type example struct {
	text     string
	edges    matrix
	rules    []rule
	fallback ast.Placement
}

func newExample(random *rand.Rand) example {
	const unranked = 4
	e := example{text: "CREATE SCHEMA s (n I64);", fallback: policies[random.IntN(len(policies))]}
	for m := range relays {
		e.text += fmt.Sprintf("CREATE RELAY m%d SCHEMA s UNBRANCHED;", m)
	}
	for m := relays; m < members; m++ {
		from := random.IntN(relays - 1)
		to := from + 1 + random.IntN(relays-1-from)
		e.edges[from][m], e.edges[m][to] = true, true
		e.text += fmt.Sprintf("CREATE JUNCTION m%d FROM m%d TO m%d;", m, from, to)
	}
	for i := range random.IntN(8) {
		r := rule{random.IntN(members), random.IntN(members), 1 + random.IntN(unranked), policies[random.IntN(len(policies))]}
		e.text += fmt.Sprintf("CREATE PLACEMENT p%d FROM m%d TO m%d %s", i, r.from, r.to, r.policy)
		if r.rank != unranked {
			e.text += fmt.Sprint(" RANK ", r.rank)
		}
		e.text, e.rules = e.text+";", append(e.rules, r)
	}
	return e
}

// policy follows the manual word by word, for two different members.
func (e example) policy(reaches *matrix, a, b int) (policy ast.Placement, conflict bool) {
	policy, rank := ast.PlacementNeutral, 0
	if e.edges[a][b] || e.edges[b][a] {
		policy = e.fallback
	}
	for _, r := range e.rules {
		covers := func(m int) bool { return reaches[r.from][m] && reaches[m][r.to] }
		switch {
		case !covers(a) || !covers(b):
		case rank == 0 || r.rank < rank:
			policy, rank, conflict = r.policy, r.rank, false
		case r.rank == rank && r.policy != policy:
			conflict = true
		}
	}
	return policy, conflict
}

// relations returns the policy between any two members, which is REQUIRE COLOCATION within a group.
// Neutral pairs are left out.
func (e example) relations() (all map[string]ast.Placement, conflict bool) {
	all, reaches := map[string]ast.Placement{}, e.edges.closure()
	var required matrix
	for pair := range members * members {
		if a, b := pair/members, pair%members; a != b {
			policy, contested := e.policy(&reaches, a, b)
			if policy != ast.PlacementNeutral {
				all[fmt.Sprintf("m%d m%d", a, b)] = policy
			}
			required[a][b], conflict = policy == ast.PlacementRequireColocation, conflict || contested
		}
	}
	for a, row := range required.closure() {
		for b, joined := range row {
			if joined && a != b {
				all[fmt.Sprintf("m%d m%d", a, b)] = ast.PlacementRequireColocation
			}
		}
	}
	return all, conflict
}

func TestRulesAgreeWithAnEvaluationOfEveryPair(t *testing.T) {
	random, conflicts := rand.New(rand.NewPCG(1, 2)), 0
	for range 400 {
		e := newExample(random)
		parsed, bad := parse.Text(e.text)
		var statements []ast.Statement
		for _, p := range parsed {
			statements = append(statements, p.Stmt)
		}
		empty, _ := planner.Read(&registry.Domain{Name: "d", Pace: registry.Unpaced}, planner.Domain{})
		steps, worse := empty.Batch(statements)
		want, conflict := e.relations()
		if len(bad) > 0 || conflict != (len(worse) > 0) || conflict && !strings.Contains(worse[0].Message, "conflict") {
			t.Fatalf("%s\nhas the errors %v %v; conflict: %t", e.text, bad, worse, conflict)
		} else if conflict {
			conflicts++
			continue
		}
		rules, bad := placement.New(steps[0].After.Catalog, e.fallback)
		if len(bad) > 0 {
			t.Fatal(e.text, bad)
		}

		got := map[string]ast.Placement{}
		for group := range rules.Groups() {
			for _, a := range group {
				for _, b := range group {
					if a != b {
						got[fmt.Sprint(a.Name, " ", b.Name)] = ast.PlacementRequireColocation
					}
				}
				for b, relation := range rules.Preferences(a) {
					got[fmt.Sprint(a.Name, " ", b.Name)] = relation.Policy
				}
			}
		}
		if !maps.Equal(got, want) {
			t.Fatalf("%s\nwith the default %s:\ngot  %v\nwant %v", e.text, e.fallback, got, want)
		}
	}
	if conflicts == 0 {
		t.Error("no example has a conflict")
	}
}
