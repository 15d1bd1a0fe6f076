// SPDX-License-Identifier: Apache-2.0

package model

import (
	"fmt"
	"slices"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model/catalog"
	"github.com/nervix-go/nervix/host/model/generations"
	"github.com/nervix-go/nervix/host/model/retired"
	"github.com/nervix-go/nervix/host/model/sinkid"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// claimsOf names what an emitter must not use while a retired one does: its identity towards the sink, and
// a destination that has only one writer or in which the order of changes matters.
func claimsOf(c catalog.Catalog, emitter *ast.CreateEmitter) []string {
	claims := []string{fmt.Sprintf("writer %s %s", clientTypeOf(c, emitter), retired.WriterName(emitter.StoredAs()))}
	if target := c.Target(emitter); target != "" {
		return append(claims, "target "+target)
	}
	record, client := retired.RecordOf(emitter), c.Client(emitter)
	updating := retired.TableOf(c, emitter) != nil || record != nil && record.Table != ""
	if client == nil || emitter.Sink.Client.Name == "" || !updating {
		return claims
	}
	location := sinkid.UnqualifiedLocation(emitter)
	if slices.Max(location) == "" { // only the client says where the rows go
		return append(claims, serverOf(c, emitter))
	}
	return append(claims, fmt.Sprintf("%s %q", client.Type, location))
}

// clientTypeOf returns the type of an emitter's client, or "" if c lacks that.
func clientTypeOf(c catalog.Catalog, emitter *ast.CreateEmitter) ast.ClientType {
	client := c.Client(emitter)
	if client == nil {
		return ""
	}
	return client.Type
}

// IsObsolete reports whether a retired emitter of an updating view delays a successor that has moved to another
// table, topic or file. That gets a backfill, so the queue is discarded, like that of any redirected emitter.
func IsObsolete(c catalog.Catalog, old *ast.CreateEmitter) bool {
	next, ok := retired.SuccessorOf(c, old.StoredAs()).(*ast.CreateEmitter)
	return ok && retired.RecordOf(old).Table != "" && !sinkid.MayCoincide(old, next) && waitsFor(c, next, old)
}

// serverOf identifies the settings of an emitter's client. It omits the name, since the client may have been
// dropped and created again.
func serverOf(c catalog.Catalog, emitter *ast.CreateEmitter) string {
	client := c.Client(emitter)
	if client == nil {
		return ""
	}
	return fmt.Sprintf("%s %q", client.Type, client.Config.Texts())
}

// emittersByClaim indexes some emitters by their claimsOf.
func emittersByClaim[D ast.Definition](c catalog.Catalog, emitters []D) map[string][]D {
	index := map[string][]D{}
	for _, def := range emitters {
		for _, claim := range claimsOf(c, any(def).(*ast.CreateEmitter)) {
			index[claim] = append(index[claim], def)
		}
	}
	return index
}

// waitsFor reports whether an emitter must not open its sink while the retired emitter old exists, whose older
// rows could overwrite its own.
func waitsFor(c catalog.Catalog, emitter, old *ast.CreateEmitter) bool {
	held := claimsOf(c, old)
	if !slices.ContainsFunc(claimsOf(c, emitter), func(claim string) bool { return slices.Contains(held, claim) }) {
		return false
	}
	peers, writer := retired.RecordOf(old).Peers, retired.WriterName(emitter.StoredAs())
	switch {
	case slices.Contains(peers, emitter.StoredAs()):
		return false
	case writer == retired.WriterName(old.StoredAs()) || c.Target(old) != "":
		return true
	}

	// Two clients that were written side by side lead to different servers, also for a successor.
	succeedsPeer := slices.ContainsFunc(peers, func(peer ident.Name) bool { return retired.WriterName(peer) == writer })
	return sinkid.MayCoincide(emitter, old) && (!succeedsPeer || serverOf(c, emitter) == serverOf(c, old))
}

// Predecessors maps the name of each emitter that must not open its sink yet to one of the retired
// emitters for which it waits.
func Predecessors(c catalog.Catalog) map[ident.Name]ident.Name {
	holders := emittersByClaim(c, retired.Emitters(c))
	if len(holders) == 0 {
		return nil
	}
	predecessors := map[ident.Name]ident.Name{}
	for def := range c.OfKind(ident.KindEmitter) {
		emitter := def.(*ast.CreateEmitter)
		for _, claim := range claimsOf(c, emitter) {
			for _, holder := range holders[claim] {
				if waitsFor(c, emitter, holder) {
					predecessors[def.DefName()] = holder.DefName()
				}
			}
		}
	}
	return predecessors
}

// Waiters returns the emitters that wait for a retired one.
func Waiters(c catalog.Catalog, old *ast.CreateEmitter) (waiters []ast.Definition) {
	for def := range c.OfKind(ident.KindEmitter) {
		if waitsFor(c, def.(*ast.CreateEmitter), old) {
			waiters = append(waiters, def)
		}
	}
	return waiters
}

// Replacements returns the emitters for whose sake the queue of a retired one is discarded. They send changes to a
// table or topic that may be the same, and should not wait for a sink that may never recover.
//
// With another client they may still reach the same server, where the queue would overwrite their rows.
// With other columns of the same view they may correct an emitter that can never finish. Any other emitter
// just waits, so that the queued deletes are applied too.
func Replacements(c catalog.Catalog, old *ast.CreateEmitter) (replacements []ast.Definition) {
	sameColumn := func(a, b ast.Value) bool { return a.Key.Value == b.Key.Value }
	for _, live := range possibleWriters(c, old) {
		sameServer, sameView := serverOf(c, live) == serverOf(c, old), readsSameRows(c, live, old)
		replaces := sameServer && sameView
		if waitsFor(c, live, old) {
			sameColumns := slices.EqualFunc(live.Sink.Values.Entries, old.Sink.Values.Entries, sameColumn)
			replaces = !sameServer || sameView && !sameColumns
		}
		if replaces {
			replacements = append(replacements, live)
		}
	}
	return replacements
}

// ConcurrentWriters returns the emitters that write the same view as a retired one to a table or topic of the same
// name, and began before it retired. They usually reach another server, but nothing proves that.
func ConcurrentWriters(c catalog.Catalog, old *ast.CreateEmitter) []*ast.CreateEmitter {
	return slices.DeleteFunc(possibleWriters(c, old), func(live *ast.CreateEmitter) bool {
		return !readsSameRows(c, live, old) || waitsFor(c, live, old)
	})
}

// possibleWriters returns the live emitters that may send changes to the table or topic of a retired one.
func possibleWriters(c catalog.Catalog, old *ast.CreateEmitter) (writers []*ast.CreateEmitter) {
	client := c.Client(old)
	if retired.RecordOf(old).Table == "" || client == nil || c.Target(old) != "" || slices.Max(sinkid.Location(old)) == "" {
		return nil
	}
	for def := range c.OfKind(ident.KindEmitter) {
		live, liveClient := def.(*ast.CreateEmitter), c.Client(def)
		sendsChanges := !retired.Is(live) && retired.TableOf(c, live) != nil && liveClient != nil
		if sendsChanges && liveClient.Type == client.Type && sinkid.MayCoincide(live, old) {
			writers = append(writers, live)
		}
	}
	return writers
}

func readsSameRows(c catalog.Catalog, live, old *ast.CreateEmitter) bool {
	return generations.SendingTable(retired.TableOf(c, live)) == retired.RecordOf(old).Table
}
