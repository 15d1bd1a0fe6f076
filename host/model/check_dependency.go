// SPDX-License-Identifier: Apache-2.0

package model

import (
	"crypto/sha256"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"

	"github.com/nervix-go/nervix/host/expr/construct"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/model/astutil"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// resolveDependencies checks USING MATERIALIZED STATE and sets n.dependencies. It runs before any
// expression is checked, and reports whether they can be.
func (n *node) resolveDependencies(list ast.Dependencies) bool {
	complete := true
	for _, d := range list {
		relay := n.materialized(d.Relay)
		switch {
		case relay == nil:
			complete = false
		case slices.ContainsFunc(n.dependencies, func(other Dependency) bool { return other.Relay == relay }):
			n.r.check(fault.ModelDuplicate, d.Relay.Span, "USING MATERIALIZED STATE "+string(d.Relay.Name)+" is listed twice")
		default:
			plan := Dependency{Relay: relay, Absent: Absence(d.OnAbsent.Absence)}
			if plan.Absent == AbsentDefault {
				plan.Default, plan.written = n.defaultEntry(d.OnAbsent, relay.Schema), astutil.Shape(d.OnAbsent.Default)
			}
			n.dependencies = append(n.dependencies, plan)
		}
	}
	return complete
}

// materialized returns a relay whose state the operator reads, or nil if the relay is invalid. It
// reports an error unless the relay is materialized and has the branch of the operator's rows.
func (n *node) materialized(name ast.Ident) *Relay {
	relay := n.b.g.Relay(name.Name)
	if relay == nil {
		return nil
	}
	if !relay.Materialized {
		n.r.at(fault.StageCheck, fault.ModelNotMaterialized, name.Span,
			n.word()+" reads the state of "+object(relay.Ref)+", which is not materialized", "", relay.Ref)
	}
	const hint = "a row reads the entry of its own branch, so both need the same one; a REINGESTOR can change a row's branch"
	emitter, ok := n.e.def.(*ast.CreateEmitter)
	if !ok {
		n.sameBranch(relay, n.branch, name.Span, hint)
		return relay
	}
	for _, in := range emitter.Inputs.From {
		if input := n.b.g.Relay(in.Relay.Name); input != nil && !n.sameBranch(relay, input.Branch, name.Span, hint) {
			break
		}
	}
	return relay
}

// defaultEntry evaluates DEFAULT {..}. It returns one column of one row for each field of the schema.
func (n *node) defaultEntry(p ast.AbsencePolicy, schema *types.Schema) []arrow.Array {
	rec := construct.Records{Place: "DEFAULT record", Warn: n.r.warn, UDFs: n.b.g.function}
	columns, faults := construct.Constant(p.Default, rec, schema, p.Span)
	n.r.all(faults)
	return columns
}

// StateSchema returns the fields of relay_state for a list of dependencies, or nil if it is empty.
// They are named RELAY.FIELD.
func StateSchema(dependencies []Dependency) *types.Schema {
	if len(dependencies) == 0 {
		return nil
	}
	var fields []types.Field
	for _, d := range dependencies {
		for _, f := range d.Relay.Schema.Fields() {
			f.Name = d.Relay.Ref.Name + "." + f.Name
			fields = append(fields, f)
		}
	}
	return types.NewSchema("relay_state", fields)
}

// SameDependencies reports whether two plans of an operator read the same materialized relays with
// the same policies.
func (n *Node) SameDependencies(o *Node) bool {
	return slices.EqualFunc(n.Dependencies, o.Dependencies, func(a, b Dependency) bool {
		return a.Relay.Same(b.Relay) && a.Absent == b.Absent && a.written == b.written
	})
}

// StatePlan returns the plan of the operator that keeps the state of a materialized relay. It has the
// relay's Ref and no routes, and it is not among the nodes of the graph.
func (r *Relay) StatePlan() *Node {
	// The hash is stored with the state, so its computation must not change.
	text := "RELAY\nrows " + r.Schema.StoredFingerprint().String() + storedBranch(r.Branch)
	return &Node{
		Ref: r.Ref, Fingerprint: r.Fingerprint, State: sha256.Sum256([]byte(text)), Attached: true,
		Inputs: []Input{{Relay: r}}, InputSchema: r.Schema, Branch: r.Branch, Parallelism: r.Parallelism,
		storedAs: r.storedAs, Conversions: r.conversions, layout: stateLayout{rows: []*types.Schema{r.Schema}},
	}
}
