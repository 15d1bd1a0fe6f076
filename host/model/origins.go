// SPDX-License-Identifier: Apache-2.0

package model

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/nervix-go/nervix/host/expr"
	"github.com/nervix-go/nervix/host/kernel/hashtrie"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model/catalog"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// Feed describes what lies upstream of an operator with keyed state.
type Feed struct {
	// Producers are the nearest operators that give rows their origins and event times: ingestors,
	// generators, and operators that store rows. They are in order of kind and name.
	Producers []ident.Ref
	// InputProducers has the Producers of each input.
	InputProducers [][]ident.Ref
	// Endless has the producers that never finish and give their rows no origins.
	Endless map[ident.Ref]bool
	// Above has all operators upstream, also those beyond the producers.
	Above map[ident.Ref]bool
	// ExpirySources has the ingestors whose unread rows may need the state, so that it must not expire
	// while they lag. The value is true if those rows may wait for a result of the operator.
	ExpirySources map[ident.Ref]bool
	// ExpiryRelays has the relays that those rows pass on their way.
	ExpiryRelays map[ident.Name]bool
	// Identifies reports, by input, whether different rows always have different origins.
	Identifies []bool
	// Stores reports whether the operator stores rows and emits them under origins of its own.
	Stores bool
	// Finite reports whether the sources of all ingestors upstream come to an end.
	Finite bool
	// Inexact is the reason why the graph lets a row count twice, or empty. It assumes that the sources
	// give their rows origins.
	Inexact string
	// Lead is how far the windows upstream can move an event time forward. The time of a result is the
	// end of its window, which lies in the future if the window was closed early.
	Lead time.Duration
	// Peers has an entry for each SQL operator downstream whose watermark also depends on other ingestors:
	// those ingestors. UpstreamLateness is the greatest ALLOWED LATENESS among Above.
	Peers            [][]ident.Ref
	UpstreamLateness time.Duration
	// SensitiveTime reports whether an ingestor upstream takes event times from a sensitive value.
	SensitiveTime bool
	// ProducerHashes identify the Producers of an emitter, and KeyHashes the clauses that choose among
	// its subtasks. Both are stored, and are nil for other operators.
	ProducerHashes, KeyHashes []uint64
}

// Feeds has feeds by operator.
type Feeds = hashtrie.Map[ident.Ref, *Feed]

// Feeds returns the feed of each operator with keyed state, exactly-once emitter and materialized
// relay. The feeds are shared, and must not be modified.
func (g *Graph) Feeds() Feeds {
	if g.feeds == nil {
		return g.findFeeds()
	}
	return *g.feeds
}

// CacheFeeds computes the result of Feeds once. It must be called before the graph is shared.
func (g *Graph) CacheFeeds() {
	g.feeds = new(g.findFeeds())
	g.inherited = nil
}

func (g *Graph) findFeeds() (feeds Feeds) {
	candidates := g.Nodes
	if g.inherited != nil {
		feeds, candidates = g.inherited.byOperator, g.nodesOf(g.inherited.stale)
		for _, ref := range g.inherited.stale {
			feeds.Delete(ref)
		}
	}
	var analyzed []*Node
	for _, n := range candidates {
		if ast.StateOf(n.Ref.Kind).Keyed() || ast.IsExactlyOnce(n.Definition) {
			analyzed = append(analyzed, n)
		}
	}
	analyzed = append(analyzed, g.StatePlans()...)
	if feeds.Len()+len(analyzed) == 0 {
		return feeds
	}

	a := newFlowAnalysis(g)
	ingestors := Plans[Ingestor](g)
	for _, n := range analyzed {
		in := a.into(n)
		feed := &Feed{
			Producers: in.producers(1), Endless: make(map[ident.Ref]bool),
			Above: in.above, Stores: storesRows(n.Ref.Kind), Inexact: in.inexact,
		}
		feed.Finite = !slices.ContainsFunc(ingestors, func(i *Ingestor) bool { return i.Source.Endless && in.above[i.Ref] })
		for _, ref := range feed.Producers {
			feed.Endless[ref] = ast.KindOf(ref.Kind).Origins == ast.NoOrigins
		}
		for _, input := range n.Inputs {
			f := a.relay(input.Relay.Ref.Name)
			feed.InputProducers = append(feed.InputProducers, f.producers(1))
			feed.Identifies = append(feed.Identifies, f.ambiguous == "" && n.Attached)
			feed.Inexact = cmp.Or(f.ambiguous, feed.Inexact)
		}
		g.setEventTime(feed)
		if n.Ref.Kind == ident.KindEmitter {
			feed.ProducerHashes, feed.KeyHashes = g.routingHashes(n, feed)
		}
		feeds.Set(n.Ref, feed)
	}
	a.setExpirySources(analyzed, feeds)
	g.setPeers(analyzed, feeds)
	g.awaitWholeViews(feeds)
	return feeds
}

// nodesOf returns the operators among some objects, in the same order.
func (g *Graph) nodesOf(objects []ident.Ref) (nodes []*Node) {
	for _, ref := range objects {
		if n := g.Node(ref.Kind, ref.Name); n != nil {
			nodes = append(nodes, n)
		}
	}
	return nodes
}

func storesRows(kind ident.Kind) bool { return ast.StateOf(kind) == ast.StoresRows }

// numbering is a set of origins. All routes of an ingestor share one. An operator that stores rows
// numbers the results of each route separately, so its routes can meet without ambiguity.
type numbering struct {
	producer ident.Ref
	route    *Route // nil unless the producer stores rows
}

// producers returns, in order, the producers from which at least the given number of paths lead here.
func (f *flow) producers(paths int) (refs []ident.Ref) {
	for from, n := range f.paths {
		if n >= paths {
			refs = append(refs, from.producer)
		}
	}
	slices.SortFunc(refs, catalog.CompareRefs)
	return slices.Compact(refs)
}

// flow describes the rows at one point of the graph.
type flow struct {
	// paths counts the paths from each source of origins.
	paths map[numbering]int
	above map[ident.Ref]bool
	// volatile has the names of the fields that may differ when a row is redelivered.
	volatile map[ident.Name]bool
	// ambiguous is the reason why different rows can have one origin, and inexact any other reason why a
	// row can count twice.
	ambiguous, inexact string
	udfs               expr.UDFs
}

func (a *flowAnalysis) newFlow() *flow {
	return &flow{udfs: a.udfs, paths: map[numbering]int{}, above: map[ident.Ref]bool{}, volatile: map[ident.Name]bool{}}
}

func (f *flow) join(other *flow) {
	for ref, n := range other.paths {
		f.paths[ref] = min(f.paths[ref]+n, 2)
	}
	maps.Copy(f.above, other.above)
	maps.Copy(f.volatile, other.volatile)
	f.ambiguous, f.inexact = cmp.Or(f.ambiguous, other.ambiguous), cmp.Or(f.inexact, other.inexact)
}

// flowAnalysis derives flows from the sources downwards. A graph has no cycles.
type flowAnalysis struct {
	graph *Graph
	// indexed has all operators, or only the unshared ones if the graph inherits feeds. The others have
	// no dependencies, and write only the relays that the catalog lists for them.
	indexed []*Node
	writers map[ident.Name][]*Node // those among indexed
	relays  map[ident.Name]*flow
	inputs  map[*Node]*flow
	udfs    expr.UDFs
}

func newFlowAnalysis(g *Graph) *flowAnalysis {
	a := &flowAnalysis{
		graph: g, udfs: g.function, indexed: g.Nodes,
		writers: map[ident.Name][]*Node{}, relays: map[ident.Name]*flow{}, inputs: map[*Node]*flow{},
	}
	if g.inherited != nil {
		a.indexed = g.nodesOf(g.unshared)
	}
	for _, n := range a.indexed {
		for _, relay := range writtenRelays(n) {
			a.writers[relay.Name] = append(a.writers[relay.Name], n)
		}
	}
	return a
}

// writersOf returns the operators that write to a relay: first the emitters, and then the others by kind
// and name.
func (a *flowAnalysis) writersOf(relay ident.Name) []*Node {
	g, writers := a.graph, slices.Clone(a.writers[relay])
	if g.inherited != nil {
		listed := g.catalog.Upstream(ident.Ref{Domain: g.Domain, Kind: ident.KindRelay, Name: relay})
		writers = append(writers, g.nodesOf(slices.Collect(listed))...)
	}
	rank := func(n *Node) int {
		if n.Ref.Kind == ident.KindEmitter {
			return 0
		}
		return 1
	}
	slices.SortFunc(writers, func(x, y *Node) int { return cmp.Or(rank(x)-rank(y), catalog.CompareRefs(x.Ref, y.Ref)) })
	return slices.Compact(writers)
}

func noun(n *Node) string {
	if function := ast.FunctionOf(n.Definition); function != "" {
		return "function " + string(function)
	}
	return ast.KindOf(n.Ref.Kind).Noun() + " " + string(n.Ref.Name)
}

// relay returns the flow in a relay.
func (a *flowAnalysis) relay(name ident.Name) *flow {
	f := a.relays[name]
	if f != nil {
		return f
	}
	f = a.newFlow()
	a.relays[name] = f
	for _, n := range a.writersOf(name) {
		if n.Ref.Kind == ident.KindEmitter {
			f.ambiguous = cmp.Or(f.ambiguous, "the error records of "+noun(n)+" have no origins")
		}
		isLog, target := ast.IsWriteLog(n.Definition), a.graph.Relay(name)
		for i := range n.Routes {
			r := &n.Routes[i]
			if isLog && r.Relay != target && r.Policy.Relay == nil { // it has too many routes to read their names
				continue
			}
			if r.Relay != nil && r.Relay.Ref.Name == name {
				f.join(a.route(n, r))
			}
			switch {
			case r.Policy.Relay == nil || r.Policy.Relay.Ref.Name != name:
			case r.Policy.Letters == nil:
				f.join(a.route(n, r))
				f.ambiguous = cmp.Or(f.ambiguous, "the error records of "+noun(n)+" have no origins")
			case !r.Policy.Letters.Rereads: // a replay must not hold the watermark of the table's other views
				f.join(a.route(n, r))
			}
		}
	}
	if refs := f.producers(2); len(refs) > 0 && f.ambiguous == "" {
		f.ambiguous = "several paths lead from " + ast.KindOf(refs[0].Kind).Noun() + " " + string(refs[0].Name) +
			" to relay " + string(name)
	}
	return f
}

// into returns the flow of the rows that an operator accepts.
func (a *flowAnalysis) into(n *Node) *flow {
	f := a.inputs[n]
	if f != nil {
		return f
	}
	f = a.newFlow()
	a.inputs[n] = f
	for _, in := range n.Inputs {
		f.join(a.relay(in.Relay.Ref.Name))
	}
	if len(n.Inputs) > 0 && !n.Attached {
		f.inexact = cmp.Or(f.inexact, noun(n)+" is DETACHED")
	}
	if slices.ContainsFunc(n.Dependencies, func(d Dependency) bool { return d.Absent == AbsentSkip }) {
		f.inexact = cmp.Or(f.inexact, noun(n)+" skips rows depending on materialized state")
	}
	if n.Ref.Kind == ident.KindRelay {
		return f
	}
	if def, ok := n.Definition.(*ast.CreateEmitter); ok { // its other clauses only compute what is written
		f.decides(n, &def.Inputs)
		for _, set := range def.Construct.Set {
			if f.varies(&set.Value) {
				f.volatile[set.Field.Name] = true
			}
		}
		f.decides(n, &def.Construct.Where)
		return f
	}
	for _, c := range ast.KindOf(n.Ref.Kind).Clauses {
		if c.Field != "Routes" && c.Field != "Dependencies" {
			f.decides(n, c.In(n.Definition))
		}
	}
	return f
}

// route returns the flow on one route of an operator.
func (a *flowAnalysis) route(n *Node, r *Route) *flow {
	f := a.newFlow()
	f.join(a.into(n))
	f.above[n.Ref] = true
	kind := ast.KindOf(n.Ref.Kind)

	// An operator that makes rows starts a new numbering, which ends any ambiguity of its inputs. This
	// comes first, because the rule of its kind may add a reason of its own.
	if len(n.Inputs) == 0 || kind.State == ast.StoresRows {
		from := numbering{producer: n.Ref}
		if kind.State == ast.StoresRows {
			from.route = r
		}
		f.paths = map[numbering]int{from: 1}
		f.ambiguous = ""
		for _, in := range n.Inputs { // its results have origins, but may stand for a row twice
			f.inexact = cmp.Or(f.inexact, a.relay(in.Relay.Ref.Name).ambiguous)
		}
	}
	switch kind.Origins {
	case ast.DistinctOrigins:
	case ast.RepairsOrigins:
		a.assignOrigins(n, f)
	case ast.MixesOrigins:
		f.ambiguous = cmp.Or(f.ambiguous, noun(n)+" is upstream")
	case ast.NoOrigins:
		f.inexact = "the rows of " + noun(n) + " have no origins"
	}

	// The remaining reasons depend on the definition, not only on its kind.
	switch def := n.Definition.(type) {
	case *ast.CreateIngestor:
		// Each subtask numbers a partition's rows in a stream of its own.
		if n.Parallelism > 1 && def.Source.Options.Find("group") != nil {
			f.inexact = "a consumer group can move partitions between the subtasks of " + noun(n)
		}
		// An origin is a row's index in its payload, which may then belong to another row in a redelivery.
		if i := PlanOf[Ingestor](n); i.Codec != nil && i.Codec.Volatile {
			f.ambiguous = "the codec of " + noun(n) + " depends on time"
		}
	case *ast.CreateInferencer:
		if f.varies(&def.TensorInputs) {
			for _, out := range def.TensorOutputs {
				f.volatile[TensorField(out.Name.Value)] = true
			}
		}
	}
	for _, c := range kind.Clauses {
		if routes, ok := c.In(n.Definition).(*[]ast.Route); ok && r.Side == NoSide && r.Index < len(*routes) {
			written := &(*routes)[r.Index]
			for _, set := range written.Construct.Set {
				if f.varies(&set.Value) {
					f.volatile[set.Field.Name] = true
				}
			}
			f.decides(n, &written.Construct.Where)
			for _, set := range written.Branch.Set {
				f.decides(n, &set.Value)
			}
		}
	}
	return f
}

// assignOrigins adjusts the flow after a deduplicator, which gives new origins to the rows of its ambiguous
// inputs. The reason remains, because nothing shows that the key tells the repeats of a row from other rows.
func (a *flowAnalysis) assignOrigins(n *Node, f *flow) {
	if !n.Attached {
		return
	}
	f.inexact = cmp.Or(f.ambiguous, f.inexact)
	f.ambiguous = ""
	clear(f.paths)
	for _, in := range n.Inputs {
		input := a.relay(in.Relay.Ref.Name)
		for from := range input.paths {
			if input.ambiguous == "" {
				f.paths[from]++
			}
		}
	}
	for from := range a.into(n).paths {
		f.paths[from] = min(max(f.paths[from], 1), 2)
	}
}

// decides notes a clause that selects or keys rows. A redelivered row must get the same answer.
func (f *flow) decides(n *Node, clause any) {
	if f.varies(clause) {
		f.inexact = cmp.Or(f.inexact, "a filter or key of "+noun(n)+" depends on time, randomness or materialized state")
	}
}

// varies reports whether an expression of a clause may have another value when its row is redelivered.
// Fields are told apart by name only, which can err on the side of true.
func (f *flow) varies(clause any) (varies bool) {
	ast.WalkClause(clause, func(x ast.Expr) bool {
		switch x := x.(type) {
		case *ast.Call:
			varies = varies || f.udfs.IsVolatile(x)
		case *ast.Path:
			varies = varies || x.Scope == ast.ScopeRelayState || f.volatile[x.Field.Name]
		}
		return !varies
	})
	return varies
}
