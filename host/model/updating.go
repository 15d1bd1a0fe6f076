// SPDX-License-Identifier: Apache-2.0

package model

import (
	"crypto/sha256"
	"fmt"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model/catalog"
	"github.com/nervix-go/nervix/host/model/sinkid"
	"github.com/nervix-go/nervix/host/model/sqlparts"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// The values of ast.OpField. A longer value is an insert that is meant for one emitter, or an update with
// its previous row; see sinkid.BackfillOp and PreviousRowMark.
const (
	OpInsert = "insert"
	OpUpdate = "update"
	OpDelete = "delete"
)

// ResultTableOf returns the operator that stores the rows of a relay, or nil.
func (g *Graph) ResultTableOf(relay ident.Name) *ResultTable {
	for writer := range g.catalog.Upstream(ident.Ref{Domain: g.Domain, Kind: ident.KindRelay, Name: relay}) {
		if writer.Kind == ident.KindResultTable {
			return Find[ResultTable](g, writer.Name)
		}
	}
	return nil
}

// backfillsOf returns the sinkid.BackfillOp of each emitter that reads an updating view.
func backfillsOf(c catalog.Catalog, relay ident.Ref) (ops []string) {
	for reader := range c.Downstream(relay) {
		if def, ok := c.Find(reader).(*ast.CreateEmitter); ok {
			ops = append(ops, sinkid.BackfillOp(c, def))
		}
	}
	return ops
}

// StaleSinkWarnings returns a warning for each emitter of an updating view, for when the views lose or go
// back in their state. They then cannot delete the rows that they have forgotten. The emitters of a mirror
// share one warning.
func StaleSinkWarnings(c catalog.Catalog) (warnings []string) {
	warned := map[ident.Name]bool{}
	for def := range c.OfKind(ident.KindEmitter) {
		from, mirror := def.(*ast.CreateEmitter).Inputs.From, def.Head().MemberOf
		switch {
		case len(from) != 1 || c.UpdatingTable(from[0].Relay.Name) == nil:
		case mirror == "":
			warnings = append(warnings, fmt.Sprintf("the sink of EMITTER %s may keep rows that VIEW %s no longer has; "+
				"to remove them, drop the emitter, empty its target, and create it again",
				def.DefName(), from[0].Relay.Name))
		case !warned[mirror]:
			warned[mirror] = true
			warnings = append(warnings, fmt.Sprintf("the copies of MIRROR %[1]s may keep rows that its source "+
				"no longer has; to remove them, run VERIFY MIRROR %[1]s REPAIR", mirror))
		}
	}
	return warnings
}

// needsBackfill reports whether def, which may be nil, is an emitter of an updating view that existed before
// the changes. The view's relay must then pause, so that no node passes the backfill on without the emitter.
// The same holds for any reader of a table with a key or of a feed.
func (c *candidate) needsBackfill(def ast.Definition) bool {
	inputs, _ := catalog.RelaysOf(def)
	for _, relay := range inputs {
		if keyedOwner(c.base, c.base.Find(c.ref(ident.KindRelay, relay))) != nil || sqlparts.FeedOperator(c.base, relay) != nil {
			return true
		}
	}
	e, ok := def.(*ast.CreateEmitter)
	if !ok || len(e.Inputs.From) != 1 {
		return false
	}
	from := e.Inputs.From[0]
	return c.base.UpdatingTable(from.Relay.Name) != nil || from.Snapshot && c.base.ResultTable(from.Relay.Name) != nil
}

// preferredStorageName returns the storage name of a new object, unless that is taken.
//
// A result table forgets the backfill of a dropped emitter only when it next runs. So an emitter that is
// added to a stopped domain needs a sinkid.BackfillOp that no emitter had during an earlier start.
func (c *candidate) preferredStorageName(def ast.Definition) ident.Name {
	name := def.Head().StoredAs()
	if def.DefKind() != ident.KindEmitter || c.running || c.allStarts() == 0 || !c.needsBackfill(def) {
		return name
	}
	suffix := ident.Name(fmt.Sprintf("~s%d", c.allStarts()))
	return name[:min(len(name), ident.MaxNameBytes-len(suffix))] + suffix
}

// with returns a fingerprint that also covers something that the definition does not refer to.
func (f Fingerprint) with(value any) Fingerprint { return sha256.Sum256(fmt.Append(f[:], value)) }

// checkUpdatingInput rejects an input that is an updating view, unless it is the only one of an emitter.
func (n *node) checkUpdatingInput(in ast.Input, inputs int) {
	view := "the updating view " + string(in.Relay.Name)
	switch {
	case n.b.c.now.UpdatingTable(in.Relay.Name) == nil:
	case !n.emits():
		n.r.at(fault.StageCheck, fault.SQLUpdating, in.Relay.Span,
			n.word()+" cannot read "+view+", because it would take updates and deletes for new rows",
			"write this step as a view")
	case inputs > 1:
		n.r.at(fault.StageCheck, fault.SQLUpdating, in.Relay.Span,
			view+" must be the only input of "+n.word(), "combine the inputs in a view with UNION ALL")
	}
}
