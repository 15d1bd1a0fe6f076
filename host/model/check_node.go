// SPDX-License-Identifier: Apache-2.0

package model

import (
	"github.com/nervix-go/nervix/host/expr/construct"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// ownChecks are the kinds that have more to check than their row in ast.Kinds says.
var ownChecks = map[ident.Kind]func(*node){
	ident.KindAggregator:  (*node).aggregator,
	ident.KindResultTable: (*node).resultTable,

	ident.KindIngestor:   (*node).ingestor,
	ident.KindReorderer:  (*node).reorderer,
	ident.KindPacer:      (*node).pacer,
	ident.KindWindow:     (*node).window,
	ident.KindCorrelator: (*node).correlator,
	ident.KindJoiner:     (*node).joiner,
	ident.KindRanker:     (*node).ranker,
	ident.KindExpander:   (*node).expander,
	ident.KindExpirer:    (*node).expirer,
	ident.KindInferencer: (*node).inferencer,
	ident.KindWASM:       (*node).wasm,
	ident.KindInvoker:    (*node).invoker,
	ident.KindGenerator:  (*node).generator,
	ident.KindEmitter:    (*node).emitter,
}

// node is what the checks of one runtime node have in common.
type node struct {
	b    *builder
	r    *report
	e    *entry
	kind *ast.Kind
	// input is the schema of the rows the node works on; nil when it could not be found.
	input *types.Schema
	// metadata has the source facts of an ingestor.
	metadata *types.Schema
	// metadataRead says, by field of metadata, whether an expression checked so far reads it.
	metadataRead []bool
	// branch is what the node's expressions can read as `branch`; nil in unbranched execution.
	branch *Branch
	// dependencies are what the expressions can read as `relay_state`.
	dependencies []Dependency
	// left and right are the schemas of a correlator's sides. side is the one whose inputs are being
	// checked.
	left, right *types.Schema
	side        ast.Scope
	// inputless means that the routes can be checked although input is nil.
	inputless bool
	// setOnly, if set, replaces constructSet for the routes of a kind without INHERIT.
	setOnly func(route ast.Route, output *types.Schema) *construct.Plan
}

// hasRecords reports whether the schemas that the routes read are known.
func (n *node) hasRecords() bool { return n.input != nil || n.inputless }

func (n *node) word() string { return object(n.e.ref) }

// node checks a node of any kind.
func (b *builder) node(r *report, e *entry) {
	n := &node{b: b, r: r, e: e, kind: ast.KindOf(e.ref.Kind)}
	if check := ownChecks[e.ref.Kind]; check != nil {
		check(n)
	} else {
		n.fromRow()
	}
}

// fromRow checks a processor that its row in ast.Kinds describes completely. Its plan is a plain Node.
func (n *node) fromRow() {
	plan := new(Node)
	complete := n.processor(plan)
	if n.kind.State.Keyed() {
		n.keyedState(plan)
	}
	if complete {
		n.add(plan)
	}
}

// processor checks what all nodes between relays have. It is false when something they need is invalid itself.
func (n *node) processor(plan *Node) (complete bool) {
	def := ast.ProcessorOf(n.e.def)
	if n.branch, complete = n.b.declared(def.Branch); !complete {
		return false
	}
	if n.kind.Inputs == ast.OneBranch && len(def.Inputs.From) > 0 {
		first := n.b.g.Relay(def.Inputs.From[0].Relay.Name)
		if first == nil {
			return false
		}
		n.branch = first.Branch
	}
	if !n.resolveDependencies(def.Dependencies) {
		return false
	}
	plan.Inputs = n.inputs(def.Inputs)
	return n.routes(plan, def.Filter, def.Routes)
}

// add completes a plan and puts it into the graph, unless an error was reported.
func (n *node) add(whole wholePlan) bool {
	plan := whole.node()
	if !n.r.failed {
		n.parallelism(plan)
	}
	if n.r.failed {
		return false
	}
	plan.whole = whole
	plan.Ref = n.e.ref
	plan.Definition = n.e.def
	plan.Fingerprint = n.b.prints.of(n.e)
	plan.storedAs = n.e.def.Head().StorageName
	plan.Conversions = storageInfoOf(n.e.def).Conversions
	plan.InputSchema = n.input
	plan.Branch = n.branch
	plan.Dependencies = n.dependencies
	plan.CallsGuests = n.callsGuests()
	plan.SlowCalls = plan.CallsGuests || hasCostlyExpression(n.e.def)
	if attachment := ast.AttachmentOf(n.e.def); attachment != nil {
		plan.Attached = *attachment == ast.Attached
	}

	// The builder checks kinds by number and operators by name, so appending keeps Nodes sorted.
	n.b.g.Nodes = append(n.b.g.Nodes, plan)
	return true
}
