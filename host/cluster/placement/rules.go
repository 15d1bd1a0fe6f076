// SPDX-License-Identifier: Apache-2.0

// Package placement evaluates the placement rules of a domain. It finds the operators and relays that
// must or should share a node, and those that a RELOCATE statement moves. Package schedule chooses the
// nodes.
//
// A rule has a corridor for each pair of its FROM and TO members: both ends and everything on a path
// between them. Any two members of a corridor are related by the rule's policy, unless a rule of a
// stronger rank covers both as well. Neighbours that no rule relates get the domain's default policy.
// REQUIRE COLOCATION is transitive, and divides the domain into groups.
package placement

import (
	"cmp"
	"fmt"
	"iter"
	"math"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model/catalog"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/registry"
)

// MaxPairs limits the FROM/TO pairs of all rules of a domain.
const MaxPairs = 1024

// Rules is the evaluated placement of one domain. It is immutable.
type Rules struct {
	graph
	fallback  ast.Placement
	rules     []*rule     // by name
	corridors []*corridor // strongest first
	// Members that the same corridors cover form a class, so the work depends on the number of classes
	// and not on the square of the members.
	classes []class
	classOf []int   // by member; -1 if no corridor covers it
	groupOf []int   // by member
	groups  [][]int // ordered by their first member
}

type rule struct {
	def      *ast.CreatePlacement
	rank     uint64 // math.MaxUint64 if it has none
	from, to []int
	pairs    []*corridor
}

type corridor struct {
	rule     *rule
	from, to int
	covered  []int  // ascending; empty if there is no path
	rivals   bitset // the corridors of equal rank and another policy
}

type class struct {
	corridors bitset
	members   []int
}

// Relation is the policy between two operators or relays.
type Relation struct {
	Policy ast.Placement
	// Rule is empty for the domain's default.
	Rule ident.Name
}

func (r Relation) source() string {
	if r.Rule == "" {
		return "the domain's default placement"
	}
	return "PLACEMENT " + string(r.Rule)
}

// Default converts the stored default policy of a domain.
func Default(d *registry.Domain) ast.Placement {
	switch d.Placement {
	case registry.PlacementRequireColocation:
		return ast.PlacementRequireColocation
	case registry.PlacementPreferColocation:
		return ast.PlacementPreferColocation
	case registry.PlacementSuggestSeparation:
		return ast.PlacementSuggestSeparation
	}
	return ast.PlacementNeutral
}

// Stored converts a policy to the form in which a domain stores its default.
func Stored(p ast.Placement) registry.Placement {
	switch p {
	case ast.PlacementRequireColocation:
		return registry.PlacementRequireColocation
	case ast.PlacementPreferColocation:
		return registry.PlacementPreferColocation
	case ast.PlacementSuggestSeparation:
		return registry.PlacementSuggestSeparation
	}
	return registry.PlacementNeutral
}

// HasRules reports whether a catalog has a PLACEMENT.
func HasRules(c catalog.Catalog) bool {
	for range c.OfKind(ident.KindPlacement) {
		return true
	}
	return false
}

// New evaluates the rules of a valid catalog under a default policy. The diagnostics, which have no
// location, report rules that contradict each other or the parallelism of their members.
func New(c catalog.Catalog, fallback ast.Placement) (*Rules, fault.Diagnostics) {
	r := &Rules{graph: newGraph(c), fallback: fallback}
	pairs := 0
	for def := range c.OfKind(ident.KindPlacement) {
		def := def.(*ast.CreatePlacement)
		one := &rule{def: def, rank: math.MaxUint64, from: r.resolve(c, def.From, r.previous), to: r.resolve(c, def.To, r.next)}
		if def.Rank != nil {
			one.rank = min(def.Rank.Value, math.MaxUint64-1)
		}
		r.rules, pairs = append(r.rules, one), pairs+len(one.from)*len(one.to)
	}
	if pairs > MaxPairs {
		return nil, invalid(fmt.Sprintf("the placement rules have %d FROM/TO pairs; the limit is %d", pairs, MaxPairs),
			"name only the two ends of each path, which covers everything between them")
	}
	r.findCorridors()
	r.findClasses()
	if bad := r.findGroups(); len(bad) > 0 {
		return nil, bad
	}
	return r, nil
}

func invalid(message, hint string) fault.Diagnostics {
	return fault.Diagnostics{{Stage: fault.StagePlan, Code: fault.ClusterRules, Message: message, Hint: hint}}
}

func (r *Rules) findCorridors() {
	for _, one := range r.rules {
		for _, from := range one.from {
			for _, to := range one.to {
				one.pairs = append(one.pairs, &corridor{rule: one, from: from, to: to, covered: r.between(from, to)})
			}
		}
		r.corridors = append(r.corridors, one.pairs...)
	}
	slices.SortStableFunc(r.corridors, func(a, b *corridor) int { return cmp.Compare(a.rule.rank, b.rule.rank) })
	for _, c := range r.corridors {
		c.rivals = newBitset(len(r.corridors))
		for i, other := range r.corridors {
			if other.rule.rank == c.rule.rank && other.rule.def.Policy != c.rule.def.Policy {
				c.rivals.set(i)
			}
		}
	}
}

func (r *Rules) findClasses() {
	covering := make([]bitset, len(r.keys))
	for i, c := range r.corridors {
		for _, m := range c.covered {
			if covering[m] == nil {
				covering[m] = newBitset(len(r.corridors))
			}
			covering[m].set(i)
		}
	}
	known := map[string]int{}
	r.classOf = make([]int, len(r.keys))
	for m, set := range covering {
		r.classOf[m] = -1
		if set == nil {
			continue
		}
		id := fmt.Sprint(set)
		if _, ok := known[id]; !ok {
			known[id], r.classes = len(r.classes), append(r.classes, class{corridors: set})
		}
		r.classOf[m] = known[id]
		r.classes[known[id]].members = append(r.classes[known[id]].members, m)
	}
}

// decider returns the strongest corridor that covers two classes, or nil.
func (r *Rules) decider(a, b int) *corridor {
	if a < 0 || b < 0 {
		return nil
	}
	if i := firstCommon(r.classes[a].corridors, r.classes[b].corridors, nil); i >= 0 {
		return r.corridors[i]
	}
	return nil
}

func (c *corridor) relation() Relation { return Relation{c.rule.def.Policy, c.rule.def.DefName()} }

// findGroups unites the members that REQUIRE COLOCATION relates, and finds conflicts on the way.
func (r *Rules) findGroups() fault.Diagnostics {
	sets := newPartition(len(r.keys))
	var bad fault.Diagnostics
	unite := func(a, b int, why Relation) {
		sets.unite(a, b)
		if r.parallelism[a] != r.parallelism[b] && bad == nil {
			bad = invalid(fmt.Sprintf("%s requires colocation of %s, with parallelism %d, and %s, with parallelism %d",
				why.source(), r.label(a), r.parallelism[a], r.label(b), r.parallelism[b]),
				"only equal subtasks can share a node: use PREFER COLOCATION, or give both the same PARALLELISM")
		}
	}
	united := make([]bool, len(r.classes))
	for a, first := range r.classes {
		for b := a; b < len(r.classes); b++ {
			second, c := r.classes[b], r.decider(a, b)
			x, y := first.members[0], second.members[len(second.members)-1]
			if c == nil || x == y {
				continue
			}
			if i := firstCommon(first.corridors, second.corridors, c.rivals); i >= 0 {
				return r.conflict(c.rule, r.corridors[i].rule, x, y)
			}
			if c.rule.def.Policy != ast.PlacementRequireColocation {
				continue
			}
			unite(x, y, c.relation())
			for _, class := range [...]int{a, b} {
				members := r.classes[class].members
				if !united[class] {
					united[class] = true
					for _, m := range members[1:] {
						unite(members[0], m, c.relation())
					}
				}
			}
		}
	}
	for a, successors := range r.next {
		for _, b := range successors {
			if r.fallback == ast.PlacementRequireColocation && r.decider(r.classOf[a], r.classOf[b]) == nil {
				unite(a, b, Relation{Policy: r.fallback})
			}
		}
	}
	r.groupOf, r.groups = sets.sets()
	return bad
}

func (r *Rules) conflict(a, b *rule, x, y int) fault.Diagnostics {
	rank := "neither has a rank"
	if a.def.Rank != nil {
		rank = fmt.Sprintf("both have rank %d", a.def.Rank.Value)
	}
	return invalid(fmt.Sprintf("PLACEMENT %s (%s) and PLACEMENT %s (%s) conflict for %s and %s, and %s",
		a.def.DefName(), a.def.Policy, b.def.DefName(), b.def.Policy, r.label(x), r.label(y), rank),
		"give the rule that should win a lower RANK")
}

// Members returns all operators and relays, in order. The caller must not modify the result.
func (r *Rules) Members() []registry.Key { return r.keys }

// Parallelism returns the number of subtasks of a member.
func (r *Rules) Parallelism(k registry.Key) int { return r.parallelism[r.index[k]] }

// Groups yields the sets of members that must share a node. Most have one member. The members of a group
// have equal parallelism, and it is their equal subtasks that share a node.
func (r *Rules) Groups() iter.Seq[[]registry.Key] {
	return func(yield func([]registry.Key) bool) {
		for _, group := range r.groups {
			if !yield(r.keysOf(group)) {
				return
			}
		}
	}
}

// Preferences yields the members that PREFER COLOCATION or SUGGEST SEPARATION relates to k, except those
// of its own group.
func (r *Rules) Preferences(k registry.Key) iter.Seq2[registry.Key, Relation] {
	return func(yield func(registry.Key, Relation) bool) {
		for other, relation := range r.preferences(r.index[k]) {
			if !yield(r.keys[other], relation) {
				return
			}
		}
	}
}

func soft(p ast.Placement) bool {
	return p == ast.PlacementPreferColocation || p == ast.PlacementSuggestSeparation
}

func (r *Rules) preferences(m int) iter.Seq2[int, Relation] {
	return func(yield func(int, Relation) bool) {
		for i, class := range r.classes {
			c := r.decider(r.classOf[m], i)
			if c == nil || !soft(c.rule.def.Policy) {
				continue
			}
			for _, other := range class.members {
				if r.groupOf[other] != r.groupOf[m] && !yield(other, c.relation()) {
					return
				}
			}
		}
		if !soft(r.fallback) {
			return
		}
		for _, other := range slices.Concat(r.previous[m], r.next[m]) {
			if r.groupOf[other] != r.groupOf[m] && r.decider(r.classOf[m], r.classOf[other]) == nil &&
				!yield(other, Relation{Policy: r.fallback}) {
				return
			}
		}
	}
}

// kindWord returns a kind as SHOW CLUSTER STATUS names it.
func kindWord(k ident.Kind) string {
	if k == ident.KindHashMap {
		return "lookup"
	}
	return strings.ToLower(strings.ReplaceAll(k.String(), " ", "_"))
}
