// SPDX-License-Identifier: Apache-2.0

package owners

import (
	"fmt"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/registry"
)

// Report is the answer of DRAIN NODE; as JSON, its data.
type Report struct {
	Node     string    `json:"node"`
	Moves    []Moved   `json:"moves"`
	Failures []Unmoved `json:"failures"`
	Text     string    `json:"-"`
	// Err tells the first failure; nil without one.
	Err error `json:"-"`
}

// Unit is a runtime node, or a whole domain.
type Unit struct {
	Domain ident.Domain `json:"domain"`
	Kind   string       `json:"kind"`
	Name   ident.Name   `json:"name"`
}

// Moved is a unit that left the node.
type Moved struct {
	Unit
	From string `json:"from"`
	To   string `json:"to"`
}

// Unmoved is a unit that did not.
type Unmoved struct {
	Unit
	Code    fault.Code `json:"code"`
	Message string     `json:"message"`
}

// NewReport words the outcomes of a drain.
func NewReport(n ident.Node, outcomes []Outcome) Report {
	r := Report{Node: n.String(), Moves: []Moved{}, Failures: []Unmoved{}}
	lines := []string{"node " + r.Node + " drained; it is cordoned until UNCORDON NODE " + r.Node}
	for _, o := range outcomes {
		for _, unit := range units(o.Domain) {
			if o.To != 0 {
				r.Moves = append(r.Moves, Moved{unit, r.Node, o.To.String()})
			} else {
				r.Failures = append(r.Failures, Unmoved{unit, o.Failure.Code, o.Failure.Text})
			}
		}
		if o.To != 0 {
			lines = append(lines, fmt.Sprintf("- domain %s moved to %s", o.Domain.Name, o.To))
			continue
		}
		stays := fmt.Sprintf("domain %s stays on %s: %s", o.Domain.Name, n, o.Failure.Text)
		lines = append(lines, "- "+stays)
		if r.Err == nil {
			lines[0], r.Err = "node "+r.Node+" is cordoned and not drained; another DRAIN NODE does the rest", failed(o.Failure.Code, stays)
		}
	}
	r.Text = strings.Join(lines, "\n")
	return r
}

// unitsListed bounds the runtime nodes of one domain in a report, which is stored in the log.
const unitsListed = 1000

// units names the runtime nodes of a domain as SHOW CLUSTER STATUS does; a domain with none, or with too many, stands for itself.
func units(d *registry.Domain) (list []Unit) {
	if d.Schedule.Len() == 0 || d.Schedule.Len() > unitsListed {
		return []Unit{{d.Name, "domain", d.Name}}
	}
	for k := range d.Schedule.Keys() {
		list = append(list, Unit{d.Name, strings.ToLower(strings.ReplaceAll(k.Kind.String(), " ", "_")), k.Name})
	}
	return list
}
