// SPDX-License-Identifier: Apache-2.0

package owners

import (
	"fmt"
	"strings"

	definitions "github.com/nervix-go/nervix/host/control/planner"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/registry"
)

// Report is the response to DRAIN NODE or REBALANCE.
type Report struct {
	Node     string    `json:"node,omitempty"`
	Moves    []Moved   `json:"moves"`
	Failures []Unmoved `json:"failures"`
	Text     string    `json:"-"`
	// Err is the first failure, or nil.
	Err error `json:"-"`
}

// Unit is an operator, a relay or a whole domain.
type Unit struct {
	Domain ident.Domain `json:"domain"`
	Kind   string       `json:"kind"`
	Name   ident.Name   `json:"name"`
	// Subtask is nil unless the operator or relay is parallel.
	Subtask *int `json:"subtask,omitempty"`
}

// Moved is a unit that changed owner.
type Moved struct {
	Unit
	From string `json:"from"`
	To   string `json:"to"`
}

// Unmoved is a unit whose move failed.
type Unmoved struct {
	Unit
	Code    fault.Code `json:"code"`
	Message string     `json:"message"`
}

// DrainReport describes the outcomes of Drain.
func DrainReport(n ident.Node, outcomes []Outcome) Report {
	r := newReport(outcomes,
		fmt.Sprintf("node %s drained; it is cordoned until UNCORDON NODE %[1]s", n),
		fmt.Sprintf("node %s is cordoned and not drained; repeat DRAIN NODE to move the rest", n))
	r.Node = n.String()
	return r
}

// RebalanceReport describes the outcomes of Rebalance.
func RebalanceReport(outcomes []Outcome) Report {
	success := "cluster rebalanced"
	if len(outcomes) == 0 {
		success = "nothing to move: no less loaded node can take a running domain"
	}
	return newReport(outcomes, success, "some moves failed; repeat REBALANCE to retry them")
}

func newReport(outcomes []Outcome, success, failure string) Report {
	r := Report{Moves: []Moved{}, Failures: []Unmoved{}}
	lines := []string{success}
	for _, o := range outcomes {
		for _, unit := range units(o.Shard) {
			if o.To != 0 {
				r.Moves = append(r.Moves, Moved{unit, o.From.String(), o.To.String()})
			} else {
				r.Failures = append(r.Failures, Unmoved{unit, o.Failure.Code, o.Failure.Text})
			}
		}
		what := "domain " + string(o.Shard.ID.Domain)
		if o.Shard.Domain.Split() {
			what = fmt.Sprintf("shard %d of %s", o.Shard.ID.Shard, what)
		}
		if o.To != 0 {
			lines = append(lines, fmt.Sprintf("- %s moved to %s", what, o.To))
			continue
		}
		stays := fmt.Sprintf("%s stays on %s: %s", what, o.From, o.Failure.Text)
		lines = append(lines, "- "+stays)
		if r.Err == nil {
			lines[0], r.Err = failure, failed(o.Failure.Code, stays)
		}
	}
	r.Text = strings.Join(lines, "\n")
	return r
}

// maxUnits limits the units of one shard in a report, which is stored in the log.
const maxUnits = 1000

// units lists the operators and relays of a shard as SHOW CLUSTER STATUS names them. A shard with
// none, or with too many, is listed as its domain.
func units(sh registry.Shard) (list []Unit) {
	name, listed := sh.ID.Domain, make(map[ident.Task]bool)
	for k := range sh.Domain.Definitions.Keys() {
		if !k.Kind.Runtime() || !sh.Holds(k) || len(list) > maxUnits {
			continue
		}
		shown := definitions.Declared(sh.Domain, k)
		for i, subtask := range ident.Subtasks(sh.Domain.Parallelism(k)) {
			unit := Unit{Domain: name, Kind: strings.ToLower(strings.ReplaceAll(shown.Kind.String(), " ", "_")), Name: shown.Name}
			if subtask.Parallel() {
				unit.Subtask = &i
			}
			task := ident.Task{Ref: shown.In(name), Subtask: subtask}
			if !listed[task] && sh.Domain.ShardOfTask(ident.Task{Ref: k.In(name), Subtask: subtask}) == sh.ID.Shard {
				listed[task] = true
				list = append(list, unit)
			}
		}
	}
	if len(list) == 0 || len(list) > maxUnits {
		return []Unit{{Domain: name, Kind: "domain", Name: name}}
	}
	return list
}
