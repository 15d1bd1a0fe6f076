// SPDX-License-Identifier: Apache-2.0

package control

import (
	"time"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/registry"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

// captureStatus is part of the description of an ingestor that follows the tables of a database.
type captureStatus struct {
	// CatalogHash and Snapshot are both empty until the source has reported its status.
	CatalogHash string `json:"catalog_hash"`
	Snapshot    string
	Unread      []struct{ Path, Reason string }
}

// firstStatusTimeout bounds how long START waits for the first status of its sources.
const firstStatusTimeout = 5 * time.Second

// captureWarnings returns what the databases of a domain that has just started do not deliver. The source
// of a slot is left out, because it reports that only within its stream.
func (ld *Leader) captureWarnings(name ident.Domain) (warnings []registry.Notice) {
	d := ld.State().Domains[name]
	if d == nil {
		return nil
	}
	ctx, cancel := osclock.WithTimeout(ld.ctx, firstStatusTimeout)
	defer cancel()
	at, _ := ld.preflight.Read(d) // an unreadable domain has not started
	for def := range at.Catalog.OfKind(ident.KindIngestor) {
		options := def.(*ast.CreateIngestor).Source.Options.Texts()
		if !ast.IsGenerated(def) || ld.cfg.Sources == nil || options[descriptor.TablesOption] == "" ||
			options[descriptor.SlotOption] != "" || !at.Catalog.Client(def).Traits().Captures {
			continue
		}
		var status captureStatus
		for range osclock.Ticks(ctx, 10*time.Millisecond) {
			status, _ = statusOf[captureStatus](ctx, ld.core, at.Catalog.Ref(def)) // asked again until the timeout
			if status.CatalogHash != "" || status.Snapshot != "" {
				break
			}
		}
		for _, unread := range status.Unread {
			warnings = append(warnings, warningNotice(unread.Path+": "+unread.Reason))
		}
	}
	return warnings
}
