// SPDX-License-Identifier: Apache-2.0

package mirrors

import (
	"maps"
	"slices"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model/astutil"
	"github.com/nervix-go/nervix/host/model/catalog"
	"github.com/nervix-go/nervix/host/model/infer"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

// Check validates the clients of a mirror, which must exist. If the mirror or one of them is new or
// different, it also asks the servers whether the mirror would read its own target.
func Check(d Domain, mirror *ast.CreateMirror) fault.Diagnostics {
	if errs := checkClients(d.After, mirror); errs != nil {
		return errs
	}
	return d.checkLoop(mirror)
}

// CanRefresh reports whether the clients of a mirror exist and fit.
func CanRefresh(definitions catalog.Catalog, mirror *ast.CreateMirror) bool {
	return definitions.HasDependencies(mirror) && checkClients(definitions, mirror) == nil
}

// checkClients has the checks that need no connection.
func checkClients(definitions catalog.Catalog, mirror *ast.CreateMirror) fault.Diagnostics {
	if errs := slices.Concat(checkSource(definitions, mirror.Source), checkOptions(mirror)); errs != nil {
		return errs
	}
	source, errs := infer.QueryFor(definitions, mirror.Source)
	if errs != nil || mirror.Target == nil {
		return errs
	}
	name := mirror.Target.Client
	target := clientOf(definitions, *mirror.Target)
	if errs := infer.CheckClientType(definitions, name, target, mirror.Target.Form); errs != nil {
		return errs
	}
	if target.Type.Kind() == source.Kind && maps.Equal(target.Config.Texts(), source.Client) {
		return loopError(mirror)
	}
	side, isSink := target.Terms().Side(true)
	declares := func(option string) bool { return descriptor.Find(side.Options, option) != nil }
	upsertsTables := declares(descriptor.TableOption) && target.Traits().Changes == descriptor.ChangesUpserted
	if target.Terms() != nil && !upsertsTables {
		return infer.SourceError(name.Span, "CLIENT "+string(name.Name)+" cannot be the target of a mirror",
			"its connector needs a sink with the options 'table' and 'create_if_missing', and the trait ChangesUpserted")
	}
	if isSink && !declares(descriptor.CreateIfMissing) {
		return infer.SourceError(name.Span, "CLIENT "+string(name.Name)+" was created with a connector that cannot create tables",
			"drop the client and create it again in one transaction, which keeps positions, or use nervix apply")
	}
	return nil
}

// checkSource rejects a source FROM PLUGIN whose connector cannot list and follow tables.
func checkSource(definitions catalog.Catalog, source ast.Connection) fault.Diagnostics {
	client := clientOf(definitions, source)
	traits := client.Traits()
	if source.Form != "" || client.Terms() == nil || traits.Captures && traits.Describes {
		return nil
	}
	return infer.SourceError(source.Client.Span, "CLIENT "+string(source.Client.Name)+" cannot be the source of a mirror",
		"its connector needs the traits Captures and Describes")
}

// checkOptions rejects the options that a mirror sets for each table.
func checkOptions(mirror *ast.CreateMirror) fault.Diagnostics {
	reserved := []string{descriptor.TableOption, descriptor.TablesOption, descriptor.SnapshotOption, descriptor.CreateIfMissing}
	entries := mirror.Source.Options.Entries
	if mirror.Target != nil {
		entries = slices.Concat(entries, mirror.Target.Options.Entries)
	}
	for _, e := range entries {
		if slices.Contains(reserved, e.Key.Value) {
			return infer.SourceError(e.Key.Span, "a mirror sets the option '"+e.Key.Value+"' itself",
				"remove it; TABLES and EXCEPT select the tables")
		}
	}
	return nil
}

// A mirror that read its own target would overwrite rows of the source with their older versions, or
// copy its copies without end. Addresses do not show that, so both servers are asked who they are.
//
// The checks in this file only report such a loop early, if both servers respond. The sink has the last
// word: it writes nothing until it has made the same comparison, with the result of SourceOf.

// SourceOf returns descriptor.TargetTable.Source for the emitter of a member table.
func SourceOf(definitions catalog.Catalog, table ast.Definition) (none descriptor.MirrorSource) {
	mirror, ok := definitions.Find(ident.Ref{Kind: ident.KindMirror, Name: table.Head().MemberOf}).(*ast.CreateMirror)
	if !ok || !definitions.HasDependencies(mirror) || !sidesOf(definitions, mirror).copiesTypes {
		return none
	}
	query, _ := infer.QueryFor(definitions, mirror.Source) // Check reports its errors
	return descriptor.MirrorSource{Client: query.Client, Options: query.Options, Schema: table.Head().Inferred.Schema}
}

// Emitters returns the emitters for which SourceOf reads a definition. There are none unless that is a mirror.
func Emitters(definitions catalog.Catalog, ref ident.Ref) (emitters []ident.Ref) {
	if ref.Kind != ident.KindMirror {
		return nil
	}
	for def := range definitions.OfKind(ident.KindEmitter) {
		if def.Head().MemberOf == ref.Name {
			emitters = append(emitters, definitions.Ref(def))
		}
	}
	return emitters
}

func loopError(mirror *ast.CreateMirror) fault.Diagnostics {
	return infer.SourceError(mirror.Target.Client.Span, "the mirror would write to the tables that it reads",
		"use a client of another database, or of a schema whose tables the mirror does not select")
}

// describeTarget describes the target of a mirror as if it were the source. The result is zero if it is
// another system, or if that fails, as it does for a database that lacks the source's publication.
func (d Domain) describeTarget(mirror *ast.CreateMirror) (none descriptor.Catalog) {
	if d.Describe == nil || !sidesOf(d.After, mirror).copiesTypes {
		return none
	}
	connection := mirror.Source
	connection.Client = mirror.Target.Client
	query, errs := infer.QueryFor(d.After, connection)
	if errs != nil {
		return none
	}
	found, err := d.Describe(query)
	if err != nil {
		return none
	}
	return found
}

// checkLoop rejects a mirror whose target can name one of its source tables. It connects only if
// the mirror or one of its clients is new or different.
func (d Domain) checkLoop(mirror *ast.CreateMirror) fault.Diagnostics {
	differs := func(ref ident.Ref) bool {
		old := d.Before.Find(ref)
		return old == nil || astutil.Shape(old) != astutil.Shape(d.After.Find(ref))
	}
	if !differs(d.After.Ref(mirror)) && !slices.ContainsFunc(d.After.Dependencies(mirror), differs) {
		return nil
	}
	target := d.describeTarget(mirror)
	members := Tables(d.After, mirror.DefName())
	onPath := func(t *ast.CreateTable) bool { return slices.Contains(target.SearchPath, t.Inferred.Schema) }
	overlaps := slices.ContainsFunc(members, onPath) || len(members) == 0 && slices.Contains(target.SearchPath, "")
	if !overlaps || target.Database == "" {
		return nil
	}
	query, _ := infer.QueryFor(d.After, mirror.Source) // checkClients has accepted it
	source, err := d.Describe(query)
	if err == nil && source.Database == target.Database {
		return loopError(mirror)
	}
	return nil
}

// skipOwnCopies removes from the new tables of an existing mirror those in the schemas of its target.
// database identifies the source. A new mirror with such tables is left to checkLoop.
func (r *refresh) skipOwnCopies(database string, tables map[tableIdentity]descriptor.SourceTable) {
	if len(tables) == 0 || database == "" || r.Before.Find(r.After.Ref(r.mirror)) == nil {
		return
	}
	target := r.describeTarget(r.mirror)
	if target.Database != database {
		return
	}
	for _, t := range slices.SortedFunc(maps.Values(tables), plainNamesFirst) {
		if slices.Contains(target.SearchPath, t.Schema) {
			r.skip(t, "it is in the schema to which the mirror writes")
			delete(tables, identityOf(t))
		}
	}
}
