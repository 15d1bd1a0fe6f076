// SPDX-License-Identifier: Apache-2.0

package mirrors

import (
	"maps"
	"slices"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model/catalog"
	"github.com/nervix-go/nervix/host/model/defaults"
	"github.com/nervix-go/nervix/host/model/infer"
	"github.com/nervix-go/nervix/host/model/sinkid"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

const (
	// MaxTables is the number of tables that one mirror follows.
	MaxTables = descriptor.MaxSnapshots
	// maxIngestorBytes keeps the ingestor of a mirror below the size limit of a definition, with room for
	// columns that are added later.
	maxIngestorBytes = 1_900_000
	// maxMemberNameBytes leaves room for the suffixes of a table's parts.
	maxMemberNameBytes = ident.MaxNameBytes - 32
)

// Tables returns the tables of a mirror, by name.
func Tables(definitions catalog.Catalog, mirror ident.Name) (tables []*ast.CreateTable) {
	for def := range definitions.OfKind(ident.KindTable) {
		if def.Head().MemberOf == mirror {
			tables = append(tables, def.(*ast.CreateTable))
		}
	}
	return tables
}

// Ingestor returns the ingestor that the tables of a mirror share, or false if it has none.
func Ingestor(definitions catalog.Catalog, mirror ident.Name) (ident.Ref, bool) {
	for _, table := range Tables(definitions, mirror) {
		changes := ident.Ref{Domain: definitions.Domain, Kind: ident.KindRelay, Name: table.DefName() + ast.ChangesSuffix}
		for ingestor := range definitions.Upstream(changes) {
			return ingestor, true
		}
	}
	return ident.Ref{}, false
}

// TargetTableName returns the name of the table to which a mirror copies one of its own, without a namespace.
// It is empty if the mirror has no target.
func TargetTableName(definitions catalog.Catalog, member *ast.CreateTable) string {
	emitter, ok := definitions.Find(ident.Ref{Kind: ident.KindEmitter, Name: member.DefName()}).(*ast.CreateEmitter)
	if !ok || emitter.MemberOf != member.MemberOf {
		return ""
	}
	parts := descriptor.SplitTableName(emitter.Sink.Options.Texts()[descriptor.TableOption])
	return parts[len(parts)-1]
}

// WithTableName returns a copy of the options of a member's sink with another name for its table.
func WithTableName(options map[string]string, rename func(string) string) map[string]string {
	parts := descriptor.SplitTableName(options[descriptor.TableOption])
	parts[len(parts)-1] = rename(parts[len(parts)-1])
	options = maps.Clone(options)
	options[descriptor.TableOption] = descriptor.JoinTableName(parts...)
	return options
}

// Members returns the emitters and tables of a mirror. Each emitter precedes the table that it reads.
func Members(definitions catalog.Catalog, mirror ident.Name) (members []ident.Ref) {
	for _, table := range Tables(definitions, mirror) {
		members = append(members, withEmitter(definitions, table)...)
	}
	return members
}

// withEmitter returns the emitter of a member table, if it has one, and then the table.
func withEmitter(definitions catalog.Catalog, table *ast.CreateTable) (members []ident.Ref) {
	if TargetTableName(definitions, table) != "" {
		members = append(members, ident.Ref{Domain: definitions.Domain, Kind: ident.KindEmitter, Name: table.DefName()})
	}
	return append(members, definitions.Ref(table))
}

// ingestorBytes estimates what a table adds to the stored text of the ingestor, which repeats its names.
func ingestorBytes(table *ast.CreateTable) int {
	bytes := 500 + 4*len(table.DefName()) + 2*len(table.Inferred.Source)
	for i, column := range table.Columns {
		bytes += 115 + 5*len(column.Name.Text) + len(table.MirroredColumn(i).SourceType)
	}
	return bytes
}

// memberHead returns the head of a member. Errors in it are reported at the name of the mirror.
func (r *refresh) memberHead(name ident.Name) ast.Create {
	return ast.Create{Node: ast.Node{Span: r.Span}, Name: ast.Ident{Name: name, Span: r.Span}, MemberOf: r.mirror.DefName()}
}

// withTable returns a connection of the mirror for one table, with a further option that is TRUE.
func (r *refresh) withTable(connection ast.Connection, table, flag string) ast.Connection {
	connection.Span = r.Span
	connection.Client.Span = r.Span
	entries := slices.DeleteFunc(slices.Clone(connection.Options.Entries), func(e ast.MapEntry) bool {
		return e.Key.Value == ast.NamespaceOption && flag == descriptor.CreateIfMissing
	})
	connection.Options.Omitted = false
	connection.Options.Entries = append(entries,
		ast.MapEntry{Key: ast.Text{Value: descriptor.TableOption}, Value: &ast.Literal{Kind: ast.LiteralString, Text: table}},
		ast.MapEntry{Key: ast.Text{Value: flag}, Value: &ast.Literal{Kind: ast.LiteralBool, Bool: true}})
	return connection
}

func (r *refresh) memberTable(name ident.Name, source descriptor.SourceTable) (*ast.CreateTable, fault.Diagnostics) {
	return infer.WithInferred(&ast.CreateTable{
		Create: r.memberHead(name), Like: &ast.LikeSource{}, Text: ast.SQLText{Value: "(LIKE SOURCE)"},
		Source: ast.Source{Connection: r.withTable(r.mirror.Source, source.Source, descriptor.SnapshotOption)},
	}, &source)
}

// checkedTable is memberTable, or the reason why it would not compile. One such table must not fail the others.
func (r *refresh) checkedTable(name ident.Name, source descriptor.SourceTable) (_ *ast.CreateTable, problem string) {
	if problem := infer.UnfitReason(source); problem != "" {
		return nil, problem
	}
	table, errs := r.memberTable(name, source)
	if len(errs) == 0 {
		errs = r.validator.Compile(r.After, table)
	}
	if len(errs) > 0 {
		return nil, errs[0].Message + "; declare the table yourself, with LIKE SOURCE EXCLUDE"
	}
	return table, ""
}

// putMember adds a table to the result and, if the mirror has a target, its emitter.
func (r *refresh) putMember(table *ast.CreateTable, targetName string) {
	r.put(table)
	target := r.mirror.Target
	if target == nil {
		return
	}
	r.targets[targetName] = true
	namespace := descriptor.SplitTableName(targetNamespace(r.mirror))
	sink := r.withTable(*target, descriptor.JoinTableName(append(namespace, targetName)...), descriptor.CreateIfMissing)
	defaults.FillOptions(&sink.Options, target.Form.Short().Sink.Mirror.Phrases, false)
	emitter := &ast.CreateEmitter{
		Create: r.memberHead(table.DefName()), Attachment: ast.Attached,
		Inputs: ast.Inputs{From: []ast.Input{{Relay: table.Name}}}, Sink: ast.Sink{Connection: sink},
		Flush: ast.Flush{Omitted: true}, OnError: ast.MessagePolicy{Omitted: true}, OnGeneral: ast.GeneralPolicy{Omitted: true},
	}
	emitter.StorageInfo = sinkid.Target{ChangedTypes: changedTypes(*table.Inferred)}.Encode()
	r.put(emitter)
}

func (r *refresh) put(member ast.Definition) {
	r.After = r.After.With(member)
	r.result.Members = append(r.result.Members, member)
}
