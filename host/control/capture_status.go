// SPDX-License-Identifier: Apache-2.0

package control

import (
	"context"
	"encoding/json"
	"time"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/print"
	"github.com/nervix-go/nervix/host/operator"
	"github.com/nervix-go/nervix/host/registry"
	"github.com/nervix-go/nervix/plugins/descriptor/bundled"
)

// captureStatus is part of the description of an ingestor that follows the tables of a database.
type captureStatus struct {
	// CatalogHash is empty until the source has reported its status.
	CatalogHash string `json:"catalog_hash"`
	Unread      []struct{ Path, Reason string }
}

// captureStatus asks the owner of an ingestor. It returns zero if that fails.
func (ld *Leader) captureStatus(ctx context.Context, s *registry.State, ingestor ident.Ref) (status captureStatus) {
	ld.describeInto(ctx, s, ingestor, &status)
	return status
}

// hasFailingSink reports whether some emitter of a domain is known to be retrying after an error.
func (ld *Leader) hasFailingSink(d *registry.Domain) bool {
	ctx, cancel := osclock.WithTimeout(ld.ctx, catalogInterval)
	defer cancel()
	for key := range d.OfKind(ident.KindEmitter) {
		if fails, _ := ld.sinkStatus(ctx, key.In(d.Name)); fails {
			return true
		}
	}
	return false
}

// sinkStatus reports whether an emitter is retrying, or waits for the answer to a long write.
func (ld *Leader) sinkStatus(ctx context.Context, emitter ident.Ref) (fails, silent bool) {
	var status struct {
		Error  string `json:"transient_error"`
		Detail string
	}
	ld.describeInto(ctx, ld.State(), emitter, &status)
	return status.Error != "", status.Detail == operator.SinkSilent
}

// describeInto decodes the JSON description of an operator into status, which a failure leaves unchanged.
func (c *core) describeInto(ctx context.Context, s *registry.State, ref ident.Ref, status any) {
	ctx, cancel := osclock.WithTimeout(ctx, catalogInterval)
	defer cancel()
	stmt := &ast.Describe{Kind: ref.Kind, Name: ast.Ident{Name: ref.Name}, Format: ast.FormatJSON}
	var seen Inspection
	if c.cfg.Others != nil {
		seen, _ = c.cfg.Others.Inspect(ctx, ref.Domain, print.Statement(stmt))
	} else {
		seen, _ = c.cfg.Inspector.Inspect(ctx, s, ref.Domain, stmt)
	}
	_ = json.Unmarshal(seen.JSON, status)
}

// watermarkOf implements model.WatermarkReader.
func (c *core) watermarkOf(operator ident.Ref) (ns int64, ok bool) {
	var status struct{ Watermark struct{ Time time.Time } }
	if c.cfg.Others != nil || c.cfg.Inspector != nil {
		c.describeInto(c.ctx, c.cfg.Log.State(), operator, &status)
	}
	return status.Watermark.Time.UnixNano(), !status.Watermark.Time.IsZero()
}

// firstStatusTimeout bounds how long START waits for the first status of its sources.
const firstStatusTimeout = 5 * time.Second

// captureWarnings returns what the databases of a domain that has just started do not deliver. Each line
// starts with "\n". The source of a slot is left out, because it reports that only within its stream.
func (ld *Leader) captureWarnings(name ident.Domain) (text string) {
	s := ld.State()
	d := s.Domains[name]
	if d == nil {
		return ""
	}
	ctx, cancel := osclock.WithTimeout(ld.ctx, firstStatusTimeout)
	defer cancel()
	at, _ := ld.preflight.Read(d) // an unreadable domain has not started
	for def := range at.Catalog.OfKind(ident.KindIngestor) {
		options := def.(*ast.CreateIngestor).Source.Options.Texts()
		if !ast.IsGenerated(def) || ld.cfg.Sources == nil || options[bundled.TablesOption] == "" ||
			options[bundled.SlotOption] != "" {
			continue
		}
		var status captureStatus
		for status.CatalogHash == "" && osclock.Wait(ctx, 10*time.Millisecond) == nil {
			status = ld.captureStatus(ctx, s, at.Catalog.Ref(def))
		}
		for _, unread := range status.Unread {
			text += "\nwarning: " + unread.Path + ": " + unread.Reason
		}
	}
	return text
}
