// SPDX-License-Identifier: Apache-2.0

package describe

import (
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/print"
)

// Traffic is what passed the inputs and routes of an operator.
type Traffic struct{ Received, Sent []EdgeObservation }

// Processor describes what all operators between relays have: inputs, filter, branch and routes.
func Processor(plan *model.Node, at Placement, seen Traffic) Inspection {
	def := ast.ProcessorOf(plan.Definition)
	lines := append(head(plan.Ref, at),
		pair{"from", from(def.Inputs)},
		pair{"filter", expression(def.Filter)},
		pair{"branch", branchWords(plan.Branch)},
		pair{"attachment", def.Attachment.String()},
	)
	for _, r := range plan.Routes {
		lines = append(lines, output(r, def.Routes[r.Index]))
	}
	return Inspection{append(lines, pair{"metrics", section{
		{"incoming_edges", edges("received", seen.Received)}, {"outgoing_edges", edges("sent", seen.Sent)},
	}})}
}

// from lists the inputs of a node with their predicates.
func from(in ast.Inputs) spoken {
	var texts []string
	var list rows
	for _, one := range in.From {
		text, where := string(one.Relay.Name), any(nil)
		if one.Where != nil {
			predicate := print.Expr(one.Where)
			text, where = text+" WHERE "+predicate, predicate
		}
		texts = append(texts, text)
		list = append(list, record{{"relay", string(one.Relay.Name)}, {"where", where}})
	}
	return spoken{strings.Join(texts, ", "), list}
}

// output is the line of one route: `output 0: into=r construction=present branch=b flush=1s
// max-batch-size=256KiB`.
func output(plan model.Route, written ast.Route) pair {
	return pair{"output " + strconv.Itoa(plan.Index), record{
		{"into", string(plan.Relay.Ref.Name)}, {"construction", construction(written.Construct)}, {"branch", branchWords(plan.Relay.Branch)},
		{"flush", flushWord(written.Flush)}, {"max-batch-size", batchSize(written.Flush)},
	}}
}

// construction reports whether a route changes its rows.
func construction(c ast.Construct) string {
	if c.Inherit == nil && len(c.Set) == 0 && c.Where == nil {
		return "absent"
	}
	return "present"
}

// flushWord is the interval as it was written.
func flushWord(f ast.Flush) string {
	if f.Immediate {
		return "IMMEDIATE"
	}
	return f.Each.Text
}

func batchSize(f ast.Flush) any {
	if f.Immediate {
		return nil
	}
	return f.MaxBatch.Text
}

// expression is a predicate in words, nil when there is none.
func expression(x ast.Expr) any {
	if x == nil {
		return nil
	}
	return print.Expr(x)
}

// options lists connector options by name.
func options(o map[string]string) record {
	names := slices.Sorted(maps.Keys(o))
	var made record
	for _, name := range names {
		made = append(made, pair{name, o[name]})
	}
	return made
}

// span is a duration, nil for zero.
func span(d time.Duration) any {
	if d == 0 {
		return nil
	}
	return d.String()
}
