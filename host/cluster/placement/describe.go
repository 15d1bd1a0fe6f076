// SPDX-License-Identifier: Apache-2.0

package placement

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/registry"
)

// Summary is a line of SHOW PLACEMENTS.
type Summary struct {
	Name   ident.Name `json:"name"`
	Policy string     `json:"policy"`
	Rank   *uint64    `json:"rank"`
	// Coverage is `empty` if the rule relates nothing. Otherwise it is `effective`, `partial` or
	// `overridden`, if stronger rules impose another policy on none, some or all of what it relates.
	Coverage string `json:"coverage"`
}

// List is the response to SHOW PLACEMENTS.
type List struct {
	Default    string    `json:"default"`
	Placements []Summary `json:"placements"`
}

// Description is the response to DESCRIBE PLACEMENT.
type Description struct {
	Summary
	From  []ident.Name `json:"from"`
	To    []ident.Name `json:"to"`
	Pairs []Pair       `json:"pairs"`
	// Groups are those of several members that the rule touches.
	Groups []Group `json:"groups"`
}

// Pair is one FROM/TO pair of a rule.
type Pair struct {
	Coverage
	// Witness is a shortest path. Effective is the policy between the two ends, and OverriddenBy the
	// rule that sets it, if that is another one.
	Witness      []ident.Name `json:"witness"`
	Effective    *string      `json:"effective_policy"`
	OverriddenBy *ident.Name  `json:"overridden_by"`
}

// Group is a set of members that must share a node.
type Group struct {
	Members []ident.Name `json:"members"`
	// Hosts has the owner of each subtask.
	Hosts []string `json:"hosts"`
}

// List summarizes all rules.
func (r *Rules) List() *List {
	list := &List{Default: r.fallback.String(), Placements: []Summary{}}
	for _, one := range r.rules {
		list.Placements = append(list.Placements, r.summary(one))
	}
	return list
}

func (r *Rules) summary(one *rule) Summary {
	s := Summary{Name: one.def.DefName(), Policy: one.def.Policy.String()}
	if one.def.Rank != nil {
		s.Rank = &one.def.Rank.Value
	}
	own := newBitset(len(r.corridors))
	for i, c := range r.corridors {
		if c.rule == one {
			own.set(i)
		}
	}
	var wins, loses bool
	for a, first := range r.classes {
		if firstCommon(first.corridors, own, nil) < 0 {
			continue
		}
		for b := a; b < len(r.classes); b++ {
			if (a != b || len(first.members) > 1) && firstCommon(first.corridors, r.classes[b].corridors, own) >= 0 {
				same := r.decider(a, b).rule.def.Policy == one.def.Policy
				wins, loses = wins || same, loses || !same
			}
		}
	}
	switch {
	case wins && loses:
		s.Coverage = "partial"
	case wins:
		s.Coverage = "effective"
	case loses:
		s.Coverage = "overridden"
	default:
		s.Coverage = "empty"
	}
	return s
}

// Describe describes a rule of d, or returns nil if there is none of that name.
func (r *Rules) Describe(d *registry.Domain, name ident.Name) *Description {
	i := slices.IndexFunc(r.rules, func(one *rule) bool { return one.def.DefName() == name })
	if i < 0 {
		return nil
	}
	one := r.rules[i]
	out := &Description{Summary: r.summary(one), From: r.names(one.from), To: r.names(one.to), Groups: []Group{}}
	touched := map[int]bool{}
	for _, c := range one.pairs {
		pair := Pair{Coverage: r.coverage(c.from, c.to, c.covered), Witness: []ident.Name{}}
		if pair.Connected {
			relation := r.decider(r.classOf[c.from], r.classOf[c.to]).relation()
			pair.Witness, pair.Effective = r.names(r.witness(c.from, c.to)), new(relation.Policy.String())
			if relation.Policy != one.def.Policy {
				pair.OverriddenBy = &relation.Rule
			}
		}
		for _, m := range c.covered {
			touched[r.groupOf[m]] = true
		}
		out.Pairs = append(out.Pairs, pair)
	}
	for i, members := range r.groups {
		if touched[i] && len(members) > 1 {
			out.Groups = append(out.Groups, r.describeGroup(d, members))
		}
	}
	return out
}

// DescribeGroups returns the groups of d that have several members.
func (r *Rules) DescribeGroups(d *registry.Domain) (groups []Group) {
	for _, members := range r.groups {
		if len(members) > 1 {
			groups = append(groups, r.describeGroup(d, members))
		}
	}
	return groups
}

func (r *Rules) describeGroup(d *registry.Domain, members []int) Group {
	group := Group{Members: r.names(members)}
	for subtask := range r.parallelism[members[0]] {
		group.Hosts = append(group.Hosts, d.OwnerOf(r.task(d.Name, unit{members[0], subtask})).String())
	}
	return group
}

func (s Summary) rank() string {
	if s.Rank == nil {
		return "none"
	}
	return strconv.FormatUint(*s.Rank, 10)
}

// Text returns the response as lines.
func (l *List) Text() string {
	lines := []string{"default: " + l.Default, "placements:"}
	if len(l.Placements) == 0 {
		lines[1] += " none"
	}
	for _, s := range l.Placements {
		lines = append(lines, fmt.Sprintf("- name=%s policy=%s rank=%s coverage=%s", s.Name, s.Policy, s.rank(), s.Coverage))
	}
	return strings.Join(lines, "\n")
}

// Text returns the response as lines.
func (d *Description) Text() string {
	var b strings.Builder
	fmt.Fprintf(&b, "placement: %s\npolicy: %s\nrank: %s\ncoverage: %s\nfrom: %s\nto: %s\npairs:",
		d.Name, d.Policy, d.rank(), d.Coverage, join(d.From, ", "), join(d.To, ", "))
	for _, p := range d.Pairs {
		fmt.Fprintf(&b, "\n- %s", p.text())
		if p.Connected {
			fmt.Fprintf(&b, " witness=%s effective=%s overridden_by=%s",
				join(p.Witness, ","), *p.Effective, *cmp.Or(p.OverriddenBy, new(ident.Name("none"))))
		}
	}
	b.WriteString("\ngroups:")
	if len(d.Groups) == 0 {
		b.WriteString(" none")
	}
	for _, g := range d.Groups {
		fmt.Fprintf(&b, "\n- members=%s host=%s", join(g.Members, ","), join(g.Hosts, ","))
	}
	return b.String()
}
