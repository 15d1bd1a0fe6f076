// SPDX-License-Identifier: Apache-2.0

package model

import (
	"fmt"
	"math"

	"github.com/nervix-go/nervix/host/expr/construct"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// MaxRouteFields limits the fields of all routes of a definition. INHERIT ALL compiles to a step for each.
const MaxRouteFields = 1 << 18

// flush turns a FLUSH clause into its plan.
func flush(f ast.Flush) Flush {
	if f.Immediate {
		return Flush{Immediate: true}
	}
	return Flush{Each: f.Each.Value(), MaxBytes: int64(min(f.MaxBatch.Bytes, math.MaxInt64))}
}

func collect(c *ast.Collect) (plan Collect) {
	if c != nil {
		plan.For = c.For.Value()
		if c.MaxBatch != nil {
			plan.MaxBytes = int64(min(c.MaxBatch.Bytes, math.MaxInt64))
		}
	}
	return plan
}

// inputs checks the FROM clause: no relay twice, one schema by name. Branches follow the rule of the kind.
// It also finds the input schema; nil when the inputs do not agree.
func (n *node) inputs(from ast.Inputs) []Input {
	if len(from.From) == 0 {
		n.r.check(fault.ModelEmpty, n.r.name(), n.word()+" needs at least one input")
		return nil
	}
	seen := make(map[ident.Name]bool, len(from.From))
	var inputs []Input
	agree := true
	for _, in := range from.From {
		if seen[in.Relay.Name] {
			n.r.check(fault.ModelDuplicate, in.Relay.Span, "RELAY "+string(in.Relay.Name)+" is listed twice")
		}
		seen[in.Relay.Name] = true
		relay := n.b.g.Relay(in.Relay.Name)
		if relay == nil {
			agree = false
			continue
		}
		if len(inputs) > 0 && inputs[0].Relay.Schema.Name() != relay.Schema.Name() {
			first := inputs[0].Relay
			n.r.check(fault.ModelSchema, in.Relay.Span, object(relay.Ref)+" has SCHEMA "+string(relay.Schema.Name())+", but "+object(first.Ref)+
				" has SCHEMA "+string(first.Schema.Name()), relay.Ref, first.Ref)
			agree = false
		}
		n.checkUpdatingInput(in, len(from.From))
		switch {
		case n.b.c.now.UpdatingTable(in.Relay.Name) != nil: // its branch is private
		case n.kind.Inputs == ast.OwnBranch:
			n.sameBranch(relay, n.branch, in.Relay.Span, "")
		case n.kind.Inputs == ast.OneBranch:
			n.sameBranch(relay, n.branch, in.Relay.Span,
				"all inputs must have the same branch; write one "+n.kind.Noun()+" for each branch")
		}
		inputs = append(inputs, Input{Relay: relay, Collect: collect(from.Collect)})
	}
	if !agree {
		return nil
	}
	n.input = inputs[0].Relay.Schema
	for i := range inputs {
		if from.From[i].Where != nil {
			inputs[i].Where = n.predicate(from.From[i].Where)
		}
	}
	return inputs
}

// sameBranch requires that a relay has exactly the branch of the node that uses it; the text names both. An empty hint takes that
// of the catalogue.
func (n *node) sameBranch(relay *Relay, branch *Branch, span fault.Span, hint string) bool {
	if relay.Branch.same(branch) {
		return true
	}
	related := []ident.Ref{relay.Ref}
	for _, one := range []*Branch{relay.Branch, branch} {
		if one != nil {
			related = append(related, one.Ref)
		}
	}
	n.r.at(fault.StageCheck, fault.ModelBranch, span,
		object(relay.Ref)+" is "+relay.Branch.declaration()+", but "+n.word()+" is "+branch.declaration()+" here", hint, related...)
	return false
}

// routes checks FILTER WHERE and the routes. It is false when something they need is invalid itself.
func (n *node) routes(plan *Node, filter ast.Expr, routes []ast.Route) (complete bool) {
	if complete = n.hasRecords(); complete && filter != nil {
		plan.Filter = n.predicate(filter)
	}
	if len(routes) == 0 {
		n.r.check(fault.ModelEmpty, n.r.name(), n.word()+" needs at least one route")
	}
	fields := 0
	for i, route := range routes {
		if relay := n.b.g.Relay(route.To.Name); relay != nil {
			fields += relay.Schema.Len()
		}
		if fields > MaxRouteFields && n.e.origin != stored {
			n.r.at(fault.StageCheck, fault.SyntaxLimit, route.To.Span,
				fmt.Sprintf("the routes of %s write more than %d fields together", n.word(), MaxRouteFields),
				"use fewer routes or narrower schemas")
			return false
		}
		made, ok := n.route(i, route)
		complete = complete && ok
		plan.Routes = append(plan.Routes, made)
	}
	return complete
}

func (n *node) route(index int, route ast.Route) (Route, bool) {
	plan := Route{Index: index, Relay: n.b.g.Relay(route.To.Name), Flush: flush(route.Flush)}
	if plan.Relay == nil {
		return plan, false
	}
	ok := true
	if n.kind.Routes == ast.BoundRoutes {
		plan.Key, ok = n.routeBranch(route.Branch, plan.Relay)
	} else {
		n.sameBranch(plan.Relay, n.branch, route.To.Span, "")
	}
	plan.Flush.Immediate = plan.Flush.Immediate || !n.kind.Routes.Flushes()
	switch output := plan.Relay.Schema; {
	case n.kind.Routes == ast.GuestRoutes:
		plan.Construct = n.generated(route, output)
	case !n.hasRecords():
	case n.kind.Routes.Inherits():
		plan.Construct = n.construct(route.Construct, output, route.To.Span, nil)
	case n.setOnly != nil:
		plan.Construct = n.setOnly(route, output)
	default:
		plan.Construct = n.constructSet(route, n.records(), output)
	}
	plan.Policy = n.policy(route.OnError, plan.Relay.Schema, []*Branch{n.branch})
	return plan, ok && (route.OnError.Policy != ast.PolicySendTo || plan.Policy.Relay != nil)
}

// routeBranch requires that a bound route declares exactly the branch of its relay, and compiles the
// key unless the rows have it already.
func (n *node) routeBranch(clause ast.RouteBranch, relay *Relay) (key *construct.Plan, ok bool) {
	span := clause.Span
	if clause.Branch != nil {
		span = clause.Branch.Span
	}
	branch, ok := n.b.declared(clause.BranchDecl)
	ok = ok && n.sameBranch(relay, branch, span, "a route must have the branch of its relay; omit the clause to use it")
	switch {
	case !ok || branch == nil || n.input == nil:
	case !branch.same(n.branch):
		key = n.branchKey(clause, branch, relay.Schema)
	case len(clause.Set) > 0:
		n.r.at(fault.StageCheck, fault.ModelBranch, clause.Set[0].Span, "the rows are "+branch.declaration()+" already and keep their key",
			"leave SET out, or create another branch for the other key", branch.Ref)
	}
	return key, ok
}

// policy checks a message-error policy. Error records go to a relay with exactly the branch of the failing operation, given by each of
// at, and read the output that failed.
func (n *node) policy(p ast.MessagePolicy, output *types.Schema, at []*Branch) Policy {
	plan := Policy{Kind: PolicyKind(p.Policy)}
	if p.Policy != ast.PolicySendTo {
		return plan
	}
	relay := n.b.g.Relay(p.To.Name)
	if relay == nil {
		return plan
	}
	for _, branch := range at {
		if !n.sameBranch(relay, branch, p.To.Span, n.errorHint()) {
			return plan
		}
	}
	plan.Relay, plan.State = relay, StateSchema(n.dependencies)
	if n.hasRecords() && output != nil {
		plan.Record = n.errorRecord(p, relay, output)
	}
	return plan
}

// errorHint explains the branch that an error relay needs.
func (n *node) errorHint() string {
	if n.e.ref.Kind == ident.KindIngestor {
		return "rows fail before they have a branch: the error relay of an ingestor must be UNBRANCHED"
	}
	switch n.kind.Inputs {
	case ast.OneBranch:
		return "rows fail before they change their branch: the error relay must have the branch of the inputs"
	case ast.AnyBranches:
		return "the error relay of an emitter must have the branch of every input"
	default:
		return "the error relay must have the branch of the operator"
	}
}
