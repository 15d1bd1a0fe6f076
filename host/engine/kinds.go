// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"context"

	"github.com/nervix-go/nervix/host/engine/wasmop"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/observe/describe"
	"github.com/nervix-go/nervix/host/operator"
	"github.com/nervix-go/nervix/host/operator/aggregator"
	"github.com/nervix-go/nervix/host/operator/correlator"
	"github.com/nervix-go/nervix/host/operator/deduplicator"
	"github.com/nervix-go/nervix/host/operator/expirer"
	"github.com/nervix-go/nervix/host/operator/inference"
	"github.com/nervix-go/nervix/host/operator/inferencer"
	"github.com/nervix-go/nervix/host/operator/invoker"
	"github.com/nervix-go/nervix/host/operator/joiner"
	"github.com/nervix-go/nervix/host/operator/junction"
	"github.com/nervix-go/nervix/host/operator/pacer"
	"github.com/nervix-go/nervix/host/operator/ranker"
	"github.com/nervix-go/nervix/host/operator/reingestor"
	"github.com/nervix-go/nervix/host/operator/reorderer"
	"github.com/nervix-go/nervix/host/operator/resulttable"
	"github.com/nervix-go/nervix/host/operator/runtime"
	"github.com/nervix-go/nervix/host/operator/window"
)

// KindConfig configures the kinds of operators that need more than Config provides.
type KindConfig struct {
	WASM wasmop.Config
	// IdleGuests keeps the idle guests of all invokers.
	IdleGuests *invoker.Pool
	// Functions runs the WASM functions that expressions call.
	Functions model.FunctionHosts
	// Models runs the models of inferencers.
	Models *inference.Runtime
}

// kind describes how the engine runs the operators of one row of ast.Kinds.
type kind struct {
	build func(site) (runner, error)
	// compare returns how a running operator follows a change of its plan.
	compare func(old, next *model.Graph, ref ident.Ref) action
	// reconfigure switches a running operator to a new plan. All lanes are stopped during the call.
	reconfigure func(site)
	// keepMemory, if set, is called before an operator is recreated, and release once its successor is built.
	keepMemory func(runner) (release func())
	// observe, if set, adds to what DESCRIBE shows for every operator.
	observe func(inspection, ident.Ref, *describe.Observation)
	// backend is set if the operators can have stored state.
	backend operator.Backend
}

// newKinds registers the kinds of operators.
func newKinds(c Config) map[ident.Kind]kind {
	return map[ident.Kind]kind{
		ident.KindIngestor:   ingestorKind(),
		ident.KindJunction:   statelessKind(junction.New),
		ident.KindReingestor: reingestorKind(),
		ident.KindWASM:       wasmKind(c),
		ident.KindInvoker:    invokerKind(c),
		ident.KindInferencer: inferencerKind(c),
		ident.KindEmitter:    emitterKind(c),
		ident.KindRelay:      relayKind(c),
		ident.KindGenerator:  generatorKind(),

		ident.KindAggregator:  keyedKind(c, ident.KindAggregator, aggregator.Spec),
		ident.KindResultTable: keyedKind(c, ident.KindResultTable, resulttable.Spec),
		ident.KindJoiner:      keyedKind(c, ident.KindJoiner, joiner.Spec),
		ident.KindRanker:      keyedKind(c, ident.KindRanker, ranker.Spec),
		ident.KindExpander:    keyedKind(c, ident.KindExpander, expanderSpec),
		ident.KindExpirer:     keyedKind(c, ident.KindExpirer, expirer.Spec),

		ident.KindDeduplicator: keyedKind(c, ident.KindDeduplicator, deduplicator.Spec),
		ident.KindPacer:        keyedKind(c, ident.KindPacer, pacer.Spec),
		ident.KindReorderer:    keyedKind(c, ident.KindReorderer, reorderer.Spec),
		ident.KindWindow:       keyedKind(c, ident.KindWindow, window.Spec),
		ident.KindCorrelator:   keyedKind(c, ident.KindCorrelator, correlator.Spec),
	}
}

// regionKinds has the kinds of operators that can run in a region.
var regionKinds = map[ident.Kind]bool{
	ident.KindJunction: true, ident.KindReingestor: true, ident.KindExpander: true, ident.KindResultTable: true,
	ident.KindAggregator: true, ident.KindJoiner: true, ident.KindRanker: true,
}

// statelessKind returns a kind of processor that needs nothing beyond runtime.Base.
func statelessKind[R runner](build func(runtime.Setup) R) kind {
	return kind{
		build: func(s site) (runner, error) { return build(s.setup()), nil },
		compare: func(old, next *model.Graph, ref ident.Ref) action {
			a := compareWiring(old, next, ref)
			if a == reconfigure && old.Node(ref.Kind, ref.Name).SlowCalls {
				return reconfigureDrained // a batch may be in a section, and must not see both plans
			}
			return a
		},
		reconfigure: reconfigureBase,
	}
}

func inferencerKind(c Config) kind {
	return kind{
		build: func(s site) (runner, error) {
			plan := model.Find[model.Inferencer](s.graph, s.ref.Name)
			version := s.domain.Resources[plan.Model.Resource].Version(plan.Model.Version).Digest
			return inferencer.New(s.setup(), plan, func(ctx context.Context) (inferencer.Model, error) {
				return c.Kinds.Models.Open(ctx, plan.Ref, version, plan.Definition)
			}), nil
		},
		compare: func(_, _ *model.Graph, _ ident.Ref) action { return recreate },
	}
}

func wasmKind(c Config) kind {
	backend := wasmop.NewBackend(c.Kinds.WASM, wasmop.Node{
		ID: c.Node, Store: c.Store, Transient: c.Transient, Standby: c.Standby, Log: c.Log,
	})
	return kind{
		build: func(s site) (runner, error) {
			op, err := backend.New(model.Find[model.WASM](s.graph, s.ref.Name), s.setup(), s.env())
			if err != nil {
				return nil, err
			}
			if len(s.plan.Dependencies) > 0 {
				op.ReadState(s.dependencies())
			}
			return op, nil
		},
		compare: func(old, next *model.Graph, ref ident.Ref) action {
			from, to := model.Find[model.WASM](old, ref.Name), model.Find[model.WASM](next, ref.Name)
			switch {
			case compareWiring(old, next, ref) == recreate, !from.SameGuestView(to):
				return recreate
			case wasmop.NeedsPause(from, to):
				return reconfigurePaused
			}
			return reconfigure
		},
		reconfigure: reconfigureBase,
		backend:     backend,
	}
}

// compareWiring keeps an operator as long as it reads and writes the same relays.
func compareWiring(old, next *model.Graph, ref ident.Ref) action {
	if old.Node(ref.Kind, ref.Name).SameWiring(next.Node(ref.Kind, ref.Name)) {
		return reconfigure
	}
	return recreate
}

func reconfigureBase(s site) { s.op.(interface{ Reconfigure(*model.Node) }).Reconfigure(s.plan) }

func reingestorKind() kind {
	k := statelessKind(reingestor.New)
	k.build = func(s site) (runner, error) {
		r := reingestor.New(s.setup())
		r.JoinFilter = s.schedule().Scan(s.ref)
		return r, nil
	}
	return k
}

// hasGuestTimeouts reports whether the operators of a kind run guests whose timeouts can be lost.
func hasGuestTimeouts(kind ident.Kind) bool { return kind == ident.KindWASM }
