// SPDX-License-Identifier: Apache-2.0

package placement

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/registry"
)

// Selection is what a RELOCATE statement moves.
type Selection struct {
	rules    *Rules
	parts    map[part]*strategy
	selected map[unit]bool
	coverage []Coverage
}

// part is one subtask of a group, which moves as a whole.
type part struct{ group, subtask int }

// unit is one subtask of a member.
type unit struct{ member, subtask int }

type strategy struct {
	follow bool
	// preferred is set if the part moves only because it prefers colocation with another.
	preferred bool
}

// Select resolves the members of a RELOCATE statement, and adds the rest of their groups and the partners
// that follow them.
func (r *Rules) Select(stmt *ast.Relocate) (*Selection, fault.Diagnostics) {
	s := &Selection{rules: r, parts: map[part]*strategy{}, selected: map[unit]bool{}, coverage: []Coverage{}}
	members, bad := r.units(stmt.Members)
	if len(bad) > 0 {
		return nil, bad
	}
	for _, u := range members {
		s.selected[u] = true
	}
	if bad := s.selectCorridor(stmt); len(bad) > 0 {
		return nil, bad
	}
	overrides := map[part]bool{}
	for _, f := range stmt.For {
		units, bad := r.unitsOf(f.Member)
		if len(bad) > 0 {
			return nil, bad
		}
		for _, u := range units {
			if follow, repeated := overrides[r.partOf(u)]; repeated && follow != f.Follow {
				return nil, reject(f.Name.Span, "this FOR contradicts an earlier one for the group of "+r.label(u.member),
					"members that REQUIRE COLOCATION joins have one strategy")
			}
			overrides[r.partOf(u)] = f.Follow
		}
	}
	s.expand(stmt.Follow, overrides)
	for _, f := range stmt.For {
		units, _ := r.unitsOf(f.Member)
		if !slices.ContainsFunc(units, func(u unit) bool { return s.parts[r.partOf(u)] != nil }) {
			return nil, reject(f.Name.Span, "FOR names "+r.label(units[0].member)+", which is not part of this relocation",
				"add it to the selection, or remove the FOR clause")
		}
	}
	return s, nil
}

func reject(span fault.Span, message, hint string) fault.Diagnostics {
	return fault.Diagnostics{fault.At(fault.StagePlan, fault.ClusterSelection, span, message, hint)}
}

func (r *Rules) partOf(u unit) part { return part{r.groupOf[u.member], u.subtask} }

func (r *Rules) units(members []ast.Member) (units []unit, _ fault.Diagnostics) {
	for _, m := range members {
		named, bad := r.unitsOf(m)
		if len(bad) > 0 {
			return nil, bad
		}
		units = append(units, named...)
	}
	slices.SortFunc(units, compareUnits)
	return slices.Compact(units), nil
}

// unitsOf returns the unit that a member names, or those of a table or view. The parts of one that are
// not parallel belong to its subtask 0.
func (r *Rules) unitsOf(m ast.Member) (units []unit, _ fault.Diagnostics) {
	key := registry.Key{Kind: m.Kind, Name: m.Name.Name}
	members := r.membersOf(key)
	if len(members) == 0 {
		hint := ""
		for _, kind := range append(ast.RuntimeKinds(), ident.KindTable, ident.KindView) {
			if len(r.membersOf(registry.Key{Kind: kind, Name: key.Name})) > 0 {
				hint = fmt.Sprintf("did you mean %s %s?", kind, key.Name)
			}
		}
		return nil, fault.Diagnostics{
			fault.At(fault.StageResolve, fault.ResolveUnknown, m.Name.Span, "there is no "+key.In("").String(), hint),
		}
	}
	member := slices.MaxFunc(members, func(a, b int) int { return cmp.Compare(r.parallelism[a], r.parallelism[b]) })
	subtask := 0
	switch n := r.parallelism[member]; {
	case m.Subtask == nil && n > 1:
		return nil, reject(m.Name.Span, fmt.Sprintf("%s has %d subtasks, which move separately", r.label(member), n),
			fmt.Sprintf("add SUBTASK and a number from 0 to %d", n-1))
	case m.Subtask == nil:
	case n == 1:
		return nil, reject(m.Subtask.Span, r.label(member)+" is not parallel", "remove SUBTASK")
	case m.Subtask.Value >= uint64(n):
		return nil, reject(m.Subtask.Span, fmt.Sprintf("%s has the subtasks 0 to %d", r.label(member), n-1), "")
	default:
		subtask = int(m.Subtask.Value)
	}
	for _, member := range members {
		if subtask < r.parallelism[member] {
			units = append(units, unit{member, subtask})
		}
	}
	return units, nil
}

// selectCorridor selects everything between FROM and TO. A parallel member inside takes the subtask of an
// end with the same parallelism.
func (s *Selection) selectCorridor(stmt *ast.Relocate) fault.Diagnostics {
	r := s.rules
	from, bad := r.units(stmt.From)
	to, worse := r.units(stmt.To)
	if bad = append(bad, worse...); len(bad) > 0 || len(from) == 0 {
		return bad
	}
	span := stmt.From[0].Name.Span
	if len(from)*len(to) > MaxPairs {
		return reject(span, fmt.Sprintf("the selection has %d FROM/TO pairs; the limit is %d", len(from)*len(to), MaxPairs), "")
	}
	for _, a := range from {
		for _, b := range to {
			covered := r.between(a.member, b.member)
			s.addCoverage(a.member, b.member, covered)
			for _, m := range covered {
				found := r.parallelism[m] == 1
				if found {
					s.selected[unit{m, 0}] = true
				}
				for _, end := range [...]unit{a, b} {
					if r.parallelism[end.member] == r.parallelism[m] {
						s.selected[unit{m, end.subtask}], found = true, true
					}
				}
				if !found {
					return reject(span,
						fmt.Sprintf("the path passes through %s, which has %d subtasks", r.label(m), r.parallelism[m]),
						"list the members, each with its SUBTASK")
				}
			}
		}
	}
	if len(s.selected) == 0 {
		return reject(span, "no path leads from a FROM member to a TO member", "FROM must be upstream of TO")
	}
	return nil
}

// addCoverage lists a FROM/TO pair. Of the pairs between the parts of tables and views, it keeps the one
// that covers most.
func (s *Selection) addCoverage(from, to int, covered []int) {
	r := s.rules
	added := r.coverage(from, to, covered)
	generated := ast.IsSQL(r.declared[from].Kind) || ast.IsSQL(r.declared[to].Kind)
	at := slices.IndexFunc(s.coverage, func(c Coverage) bool { return c.From == added.From && c.To == added.To })
	if !generated || at < 0 {
		s.coverage = append(s.coverage, added)
	} else if len(added.Covered) > len(s.coverage[at].Covered) {
		s.coverage[at] = added
	}
}

// expand adds the groups of the selected units, and then the groups that follow them.
func (s *Selection) expand(follow bool, overrides map[part]bool) {
	r := s.rules
	var queue []part
	add := func(p part, preferred bool) {
		if s.parts[p] == nil {
			own, overridden := overrides[p]
			s.parts[p], queue = &strategy{follow: own || !overridden && follow, preferred: preferred}, append(queue, p)
		}
	}
	for _, u := range slices.SortedFunc(maps.Keys(s.selected), compareUnits) {
		add(r.partOf(u), false)
	}
	for ; len(queue) > 0; queue = queue[1:] {
		if !s.parts[queue[0]].follow {
			continue
		}
		for _, m := range r.groups[queue[0].group] {
			for other, relation := range r.preferences(m) {
				p := part{r.groupOf[other], queue[0].subtask}
				if relation.Policy == ast.PlacementPreferColocation && r.parallelism[other] == r.parallelism[m] &&
					s.parts[p] == nil && !s.separated(p) {
					add(p, true)
				}
			}
		}
	}
}

// separated reports whether SUGGEST SEPARATION relates a part to one that moves.
func (s *Selection) separated(p part) bool {
	for _, m := range s.rules.groups[p.group] {
		for other, relation := range s.rules.preferences(m) {
			if relation.Policy == ast.PlacementSuggestSeparation && s.parts[part{s.rules.groupOf[other], p.subtask}] != nil {
				return true
			}
		}
	}
	return false
}

func compareUnits(a, b unit) int {
	return cmp.Or(cmp.Compare(a.member, b.member), cmp.Compare(a.subtask, b.subtask))
}

func (s *Selection) units() (all []unit) {
	for p := range s.parts {
		for _, m := range s.rules.groups[p.group] {
			all = append(all, unit{m, p.subtask})
		}
	}
	slices.SortFunc(all, compareUnits)
	return all
}

func (r *Rules) task(domain ident.Domain, u unit) ident.Task {
	return ident.Task{Ref: r.keys[u.member].In(domain), Subtask: ident.NewSubtask(u.subtask, r.parallelism[u.member])}
}

// Tasks returns the subtasks that must end on the destination, in order.
func (s *Selection) Tasks(domain ident.Domain) (tasks []ident.Task) {
	for _, u := range s.units() {
		tasks = append(tasks, s.rules.task(domain, u))
	}
	return tasks
}
