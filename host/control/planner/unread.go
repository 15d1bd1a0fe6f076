// SPDX-License-Identifier: Apache-2.0

package planner

import (
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/parse"
)

// Unread returns a warning for each relay that no operator reads, up to parse.MaxDiagnostics.
// Such a relay is not an error, because a later statement may add its reader. Materialized relays, tables
// and views need none.
func (d Domain) Unread() (warnings fault.Diagnostics) {
	for relay := range d.Catalog.OfKind(ident.KindRelay) {
		ref := d.Catalog.Ref(relay)
		if relay.(*ast.CreateRelay).Materialized || ast.IsGenerated(relay) || d.Catalog.HasReader(ref.Name) {
			continue
		}
		w := fault.At(fault.StagePlan, fault.RelayNoConsumer, relay.Head().Name.Span,
			"nobody reads RELAY "+string(ref.Name)+" of domain "+string(ref.Domain)+": rows sent to it will fail",
			"name it in the FROM of an emitter or junction, or remove it and the routes to it")
		w.Located = d.offline // stored definitions have no place in a text
		if warnings = append(warnings, w); len(warnings) == parse.MaxDiagnostics {
			break
		}
	}
	return warnings
}
