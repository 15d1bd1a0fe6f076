// SPDX-License-Identifier: Apache-2.0

package placement

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/registry"
)

// maxUnsatisfied limits the preferences that a Relocation lists. There can be one for each pair of members.
const maxUnsatisfied = 100

// Relocation is the response to DESCRIBE RELOCATION and RELOCATE.
type Relocation struct {
	Destination string `json:"destination"`
	Level       string `json:"level"`
	// GatedRelays are the relays through which rows enter what moves.
	GatedRelays []ident.Name `json:"gated_relays"`
	Coverage    []Coverage   `json:"coverage"`
	Unsatisfied []Preference `json:"unsatisfied"`
	Units       []Unit       `json:"units"`
	// HoldMS is nil unless the relocation was carried out.
	HoldMS *int64 `json:"hold_ms,omitempty"`
}

// Coverage describes the paths between two members.
type Coverage struct {
	From      ident.Name   `json:"from"`
	To        ident.Name   `json:"to"`
	Connected bool         `json:"connected"`
	Covered   []ident.Name `json:"covered"`
}

// Preference is a policy between two members that their nodes do not satisfy.
type Preference struct {
	Policy string `json:"policy"`
	// Rule is nil for the domain's default.
	Rule    *ident.Name   `json:"rule"`
	Members [2]ident.Name `json:"members"`
}

// Unit is one operator or relay of a relocation, or one of its subtasks.
type Unit struct {
	Kind    string     `json:"kind"`
	Name    ident.Name `json:"name"`
	Subtask *int       `json:"subtask,omitempty"`
	// Group numbers the sets that REQUIRE COLOCATION joins, from 1 within the relocation.
	Group    int    `json:"group"`
	Strategy string `json:"strategy"`
	Reason   string `json:"reason"`
	// Owner is the node before the relocation, and Replicas are those after it.
	Owner    string   `json:"owner"`
	Moves    bool     `json:"moves"`
	Replicas []string `json:"replicas"`
	// PromotedReplica is set if the destination has its state already.
	PromotedReplica bool `json:"promoted_replica"`
}

// names lists members. A table or view appears once for all its parts.
func (r *Rules) names(members []int) []ident.Name {
	names, listed := []ident.Name{}, map[registry.Key]bool{}
	for _, m := range members {
		if key := r.declared[m]; !listed[key] {
			listed[key] = true
			names = append(names, key.Name)
		}
	}
	return names
}

func (r *Rules) coverage(from, to int, covered []int) Coverage {
	return Coverage{r.declared[from].Name, r.declared[to].Name, len(covered) > 0, r.names(covered)}
}

// Report describes the move of the selection to a node.
func (s *Selection) Report(c Change, to ident.Node) *Relocation {
	r, before, after := s.rules, c.Before, c.After
	out := &Relocation{
		Destination: to.String(), Level: model.LevelDynamic.String(), Coverage: s.coverage,
		GatedRelays: []ident.Name{}, Unsatisfied: []Preference{},
	}
	units, numbers, moves := s.units(), map[part]int{}, map[int]bool{}
	type shownUnit struct { // the parts of a table or view on one node share a line
		key     registry.Key
		subtask int
		owner   ident.Node
	}
	listed := map[shownUnit]bool{}
	for _, u := range units {
		p, key := r.partOf(u), r.keys[u.member]
		old, _ := before.SubtaskAssignment(key, u.subtask)
		now, _ := after.SubtaskAssignment(key, u.subtask)
		moves[u.member] = moves[u.member] || old.Node != to
		shown := shownUnit{r.declared[u.member], u.subtask, old.Node}
		if listed[shown] {
			continue
		}
		listed[shown] = true
		if numbers[p] == 0 {
			numbers[p] = len(numbers) + 1
		}
		line := Unit{
			Kind: kindWord(shown.key.Kind), Name: shown.key.Name, Group: numbers[p], Strategy: "ignore", Reason: "required",
			Owner: old.Node.String(), Moves: old.Node != to, Replicas: []string{},
			PromotedReplica: slices.Contains(old.Replicas, to) && before.Shard(old.Shard).Replica(to).Complete,
		}
		if r.parallelism[u.member] > 1 {
			line.Subtask = &u.subtask
		}
		if s.parts[p].follow {
			line.Strategy = "follow"
		}
		if s.selected[u] {
			line.Reason = "selected"
		} else if s.parts[p].preferred {
			line.Reason = "preferred"
		}
		for _, n := range now.Replicas {
			line.Replicas = append(line.Replicas, n.String())
		}
		out.Units = append(out.Units, line)
	}
	if before.Status == registry.Running {
		out.gate(r, moves)
	}
	s.findUnsatisfied(out, units, after)
	return out
}

// gate sets the level and the relays at the boundary of the members that move.
func (out *Relocation) gate(r *Rules, moves map[int]bool) {
	for m, moving := range moves {
		if !moving {
			continue
		}
		out.Level = model.LevelEntityPause.String()
		for _, upstream := range r.previous[m] {
			relay := upstream
			if r.keys[m].Kind == ident.KindRelay {
				relay = m
			}
			if !moves[upstream] {
				out.GatedRelays = append(out.GatedRelays, r.declared[relay].Name)
			}
		}
	}
	slices.Sort(out.GatedRelays)
	out.GatedRelays = slices.Compact(out.GatedRelays)
}

func (s *Selection) findUnsatisfied(out *Relocation, units []unit, d *registry.Domain) {
	r, listed := s.rules, map[[2]registry.Key]bool{}
	for _, u := range units {
		owner := d.OwnerOf(r.task(d.Name, u))
		for other, relation := range r.preferences(u.member) {
			partner := unit{other, min(u.subtask, r.parallelism[other]-1)}
			together := d.OwnerOf(r.task(d.Name, partner)) == owner
			pair := [2]registry.Key{r.declared[min(u.member, other)], r.declared[max(u.member, other)]}
			if together == (relation.Policy == ast.PlacementPreferColocation) || listed[pair] || pair[0] == pair[1] {
				continue
			}
			p := Preference{Policy: relation.Policy.String(), Members: [2]ident.Name{pair[0].Name, pair[1].Name}}
			if relation.Rule != "" {
				p.Rule = &relation.Rule
			}
			if listed[pair], out.Unsatisfied = true, append(out.Unsatisfied, p); len(out.Unsatisfied) == maxUnsatisfied {
				return
			}
		}
	}
}

func join[S ~string](list []S, separator string) string {
	words := make([]string, len(list))
	for i, s := range list {
		words[i] = string(s)
	}
	return cmp.Or(strings.Join(words, separator), "none")
}

func (c Coverage) text() string {
	return fmt.Sprintf("%s -> %s connected=%t covered=%s", c.From, c.To, c.Connected, join(c.Covered, ","))
}

// Text returns the response as lines.
func (out *Relocation) Text() string {
	var b strings.Builder
	fmt.Fprintf(&b, "destination: %s\nlevel: %s\ngated relays: %s\n", out.Destination, out.Level, join(out.GatedRelays, ", "))
	if len(out.Coverage) > 0 {
		b.WriteString("coverage:\n")
	}
	for _, c := range out.Coverage {
		fmt.Fprintf(&b, "- %s\n", c.text())
	}
	b.WriteString("units:\n")
	for _, u := range out.Units {
		fmt.Fprintf(&b, "- kind=%s name=%s", u.Kind, u.Name)
		if u.Subtask != nil {
			fmt.Fprintf(&b, " subtask=%d", *u.Subtask)
		}
		fmt.Fprintf(&b, " group=%d strategy=%s reason=%s owner=%s moves=%t replicas=%s promoted_replica=%t\n",
			u.Group, u.Strategy, u.Reason, u.Owner, u.Moves, join(u.Replicas, ","), u.PromotedReplica)
	}
	b.WriteString("unsatisfied preferences:")
	if len(out.Unsatisfied) == 0 {
		b.WriteString(" none")
	}
	for _, p := range out.Unsatisfied {
		why := Relation{Rule: *cmp.Or(p.Rule, new(ident.Name))}
		fmt.Fprintf(&b, "\n- %s of %s and %s, by %s", p.Policy, p.Members[0], p.Members[1], why.source())
	}
	if out.HoldMS != nil {
		fmt.Fprintf(&b, "\nhold: %d ms", *out.HoldMS)
	}
	return b.String()
}

// Change is a domain before and after a relocation. They are the same if nothing had to move.
type Change struct {
	Before, After *registry.Domain
	// Hold is how long the affected operators were paused.
	Hold time.Duration
}

// Moved returns the number of subtasks that have another owner.
func (c Change) Moved() (n int) {
	if c.Before == c.After {
		return 0
	}
	for k := range c.Before.Definitions.Keys() {
		for _, subtask := range ident.Subtasks(c.Before.Parallelism(k)) {
			t := ident.Task{Ref: k.In(c.Before.Name), Subtask: subtask}
			if c.Before.OwnerOf(t) != c.After.OwnerOf(t) && k.Kind.Runtime() {
				n++
			}
		}
	}
	return n
}
