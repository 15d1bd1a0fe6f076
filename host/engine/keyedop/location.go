// SPDX-License-Identifier: Apache-2.0

package keyedop

import (
	"encoding/hex"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/operator"
	"github.com/nervix-go/nervix/host/operator/resulttable"
	"github.com/nervix-go/nervix/host/registry"
)

// Location returns where d keeps the state of an operator.
func (b *Backend) Location(d *registry.Domain, plan *model.Node) operator.Location {
	l := operator.Location{Ref: plan.Ref, Storage: operator.StoresKeyed, Fingerprint: hex.EncodeToString(plan.State[:])}
	l.Generation, _ = b.generation(d, plan.Ref)
	if plan.Ref.Kind == ident.KindResultTable {
		// Sinks may have got changes after the backup. Without these entries, they get all rows again.
		table := model.PlanOf[model.ResultTable](plan)
		l.NotRestored = func(key []byte) bool { return resulttable.IsEmitterBackfill(table, key) }
	}
	return l
}
