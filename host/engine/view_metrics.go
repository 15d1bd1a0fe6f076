// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"slices"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/observe"
	"github.com/nervix-go/nervix/host/operator/runtime"
)

// relayTraffic lists the metrics that would count a row again in each private relay of a view.
var relayTraffic = []observe.Metric{
	observe.MessagesTotal, observe.BatchesTotal, observe.BytesTotal, observe.MessagesPerBatch,
}

// labelViews labels the readings of private operators and relays with the kind and name of their table or
// view, so that its series keep their labels when it is rebuilt. It removes the traffic within a view.
// The readings are changed in place, and their labels must begin with domain, kind and name.
func (t *topology) labelViews(readings []observe.Reading) []observe.Reading {
	if len(readings) == 0 || !t.graph.Catalog().HasSQL() {
		return readings
	}
	const kindLabel, nameLabel = 1, 2
	kinds := make(map[string]ident.Kind)
	for _, kind := range ast.RuntimeKinds() {
		kinds[kind.String()] = kind
	}
	kept := readings[:0]
	for _, r := range readings {
		if r.Metric == observe.EdgeMessagesTotal && t.isPrivateRelay(ident.Name(r.Labels[len(r.Labels)-1])) {
			continue
		}
		ref := ident.Ref{Kind: kinds[r.Labels[kindLabel]], Name: ident.Name(r.Labels[nameLabel])}
		if def := t.graph.Catalog().Find(ref); ast.IsPrivate(def) {
			if ref.Kind == ident.KindRelay && slices.Contains(relayTraffic, r.Metric) {
				continue
			}
			owner := ast.OwnerOf(def)
			r.Labels = slices.Clone(r.Labels)
			r.Labels[kindLabel], r.Labels[nameLabel] = owner.Kind.String(), string(owner.Name)
		}
		kept = append(kept, r)
	}
	return kept
}

// publicTraffic omits the edges to and from private relays. The edge of a source or sink has no relay.
func (t *topology) publicTraffic(edges []runtime.Passed, relays []ident.Name) (public []runtime.Passed) {
	for i, passed := range edges {
		if i >= len(relays) || !t.isPrivateRelay(relays[i]) {
			public = append(public, passed)
		}
	}
	return public
}

func (t *topology) isPrivateRelay(name ident.Name) bool {
	return ast.IsPrivate(t.graph.Catalog().Find(ident.Ref{Kind: ident.KindRelay, Name: name}))
}

func routeRelays(plan *model.Node) (relays []ident.Name) {
	for _, route := range plan.Routes {
		relays = append(relays, route.Relay.Ref.Name)
	}
	return relays
}
