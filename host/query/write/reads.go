// SPDX-License-Identifier: Apache-2.0

package write

import (
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/flow/epoch"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/vtime"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/query"
	"github.com/nervix-go/nervix/host/registry"
)

// A Read is the first access of a transaction to a table or view whose rows cannot be computed again.
type Read struct {
	definition ast.Definition
	domain     *registry.Domain
	// epoch is 0 if the read was not of an epoch.
	epoch epoch.Number
	at    vtime.Mono
	// returned means that the client has got rows. copied means that a statement has written some to
	// another table, and mayBeCopied that the client may have.
	returned, copied, mayBeCopied bool
}

// Name returns the name by which the transaction knows the relation.
func (r Read) Name() ident.Name { return r.definition.DefName() }

// Copied reports whether a write to another table has read the relation.
func (r Read) Copied() bool { return r.copied }

// MayBeCopied reports whether the client has inserted into another table after it got rows of the relation.
func (r Read) MayBeCopied() bool { return r.mayBeCopied }

// NameIn returns the name that the relation has in a graph, or "" if it is not there.
func (r Read) NameIn(graph *model.Graph) ident.Name {
	def := sameRelation(graph, r.definition)
	if def == nil {
		return ""
	}
	return def.DefName()
}

// Reads lists what a transaction has read. It is immutable. A savepoint does not restore it, because the
// client keeps the rows that it has seen.
type Reads []Read

// Sources returns the tables that some relations read, directly or through views, and the views among
// them that also depend on something other than writable tables.
func Sources(graph *model.Graph, relations []ident.Name) (sources []ast.Definition) {
	definitions := graph.Catalog()
	// recomputable has the visited relations. It is true for those that writable tables determine.
	recomputable := map[ident.Name]bool{}
	var visit func(ident.Name) bool
	visit = func(name ident.Name) bool {
		if result, visited := recomputable[name]; visited {
			return result
		}
		def := definitions.Relation(name)
		if def == nil {
			return false
		}
		recomputable[name] = true // a view may refer to itself
		isView := def.DefKind() == ident.KindView
		result := isView || ast.AsWritableTable(def) != nil
		for _, used := range def.References() {
			if isView && (ast.IsSQL(used.Kind) || used.Kind == ident.KindRelay) {
				result = visit(used.Name) && result
			}
		}
		recomputable[name] = result
		if !isView || !result {
			sources = append(sources, def)
		}
		return result
	}
	for _, name := range relations {
		visit(name)
	}
	return sources
}

// WithWritable returns relations with the writable tables among sources. A snapshot must pin these for
// Reads.AfterQuery.
func WithWritable(relations []ident.Name, sources []ast.Definition) []ident.Name {
	for _, def := range sources {
		if ast.AsWritableTable(def) != nil && !slices.Contains(relations, def.DefName()) {
			relations = append(slices.Clip(relations), def.DefName())
		}
	}
	return relations
}

// AfterQuery returns the reads after a query that returns rows of sources to the client.
func (reads Reads) AfterQuery(d *registry.Domain, sources []ast.Definition, snapshot query.Snapshot) Reads {
	for _, def := range sources {
		r := newRead(d, def, snapshot)
		r.returned = true
		reads = reads.With(r)
	}
	return reads
}

// AfterWrite returns the reads after a statement has succeeded. sources is the result of s.Sources.
func (reads Reads) AfterWrite(s *Statement, sources []ast.Definition, snapshot query.Snapshot) Reads {
	target := s.targets[0].name()
	if s.command == insertCommand || s.command == copyCommand {
		// The values may be those that an earlier query has returned.
		for _, r := range reads {
			r.mayBeCopied = r.returned && r.Name() != target
			reads = reads.With(r)
		}
	}
	for _, def := range sources {
		r := newRead(s.domain, def, snapshot)
		r.returned = s.returning != nil
		r.copied = def.DefName() != target
		reads = reads.With(r)
	}
	return reads
}

// AssumeCopied returns the reads with each possible copy counted as a certain one.
func (reads Reads) AssumeCopied() Reads {
	for _, r := range reads {
		r.copied = r.mayBeCopied
		reads = reads.With(r)
	}
	return reads
}

// HasWritten reports whether the transaction has buffered writes to a table.
func (tx *Transaction) HasWritten(table ident.Name) bool {
	return slices.ContainsFunc(tx.buffers, func(b buffer) bool { return b.table.name() == table })
}

// HasVisibleWrites reports whether the transaction has written to a table that is not staged.
func (tx *Transaction) HasVisibleWrites() bool {
	return slices.ContainsFunc(tx.buffers, func(b buffer) bool {
		return !strings.HasPrefix(string(b.table.name()), ast.StagingPrefix)
	})
}

func newRead(d *registry.Domain, def ast.Definition, snapshot query.Snapshot) Read {
	return Read{definition: def, domain: d, epoch: snapshot.Epoch(def.DefName()), at: osclock.Mono()}
}

// ReadAt returns the read of a writable table at an epoch. With writelog.AnyEpoch, its Fence only keeps writers out.
func ReadAt(d *registry.Domain, table *ast.CreateTable, n epoch.Number) Read {
	return Read{definition: table, domain: d, epoch: n, at: osclock.Mono()}
}

// WithoutUncopied returns the reads without that of a table, unless its rows may be in another one.
func (reads Reads) WithoutUncopied(table ident.Name) Reads {
	return slices.DeleteFunc(slices.Clone(reads), func(r Read) bool { return r.Name() == table && !r.copied && !r.mayBeCopied })
}

// WithCopiesOf returns the reads after ROLLBACK TO, which has undone the copies since a savepoint with the reads
// saved.
func (reads Reads) WithCopiesOf(saved Reads) Reads {
	reads = slices.Clone(reads)
	for i, r := range reads {
		var before Read
		sameStorage := func(other Read) bool { return other.definition.Head().StoredAs() == r.definition.Head().StoredAs() }
		if at := slices.IndexFunc(saved, sameStorage); at >= 0 {
			before = saved[at]
		}
		reads[i].returned = r.returned || before.returned // WithoutUncopied may have removed the earlier read
		reads[i].copied, reads[i].mayBeCopied = before.copied, before.mayBeCopied
	}
	return reads
}

// With returns the reads with a later one. The first read of a name is the one that can conflict.
func (reads Reads) With(later Read) Reads {
	i := slices.IndexFunc(reads, func(r Read) bool { return r.Name() == later.Name() })
	if i < 0 {
		return append(slices.Clip(reads), later)
	}
	merged := reads[i]
	merged.returned = merged.returned || later.returned
	merged.copied = merged.copied || later.copied
	merged.mayBeCopied = merged.mayBeCopied || later.mayBeCopied
	if merged == reads[i] {
		return reads
	}
	reads = slices.Clone(reads)
	reads[i] = merged
	return reads
}

// FollowDefinitions returns the reads after the transaction itself has altered or dropped the relations
// with the given names. The others stay as they were read, so that a change by someone else is noticed.
func (reads Reads) FollowDefinitions(d *registry.Domain, graph *model.Graph, changed map[ident.Name]bool) Reads {
	var followed Reads
	for _, r := range reads {
		if changed[r.Name()] {
			r.definition, r.domain = sameRelation(graph, r.definition), d
		}
		if r.definition != nil {
			followed = append(followed, r)
		}
	}
	return followed
}

// BackdateTruncations makes each TRUNCATE conflict with the writes since the transaction has copied its
// table. At READ COMMITTED, it would otherwise delete the rows that came between the two statements.
func (tx *Transaction) BackdateTruncations(reads Reads) {
	for _, b := range tx.buffers {
		for _, r := range reads {
			if (r.copied || r.mayBeCopied) && r.Name() == b.table.name() && r.epoch != 0 && r.epoch < b.truncated {
				b.truncated = r.epoch
				tx.store(b)
			}
		}
	}
}

// sameRelation returns the definition that a table or view has in another graph, or nil.
func sameRelation(graph *model.Graph, def ast.Definition) ast.Definition {
	table := ast.AsWritableTable(def)
	if table == nil {
		return graph.Catalog().FindStored(def.DefKind(), def.Head().StoredAs())
	}
	if same := SameTable(graph, table); same != nil {
		return same
	}
	return nil
}

// SameTable returns the definition that a writable table has in another graph, or nil.
func SameTable(graph *model.Graph, table *ast.CreateTable) *ast.CreateTable {
	def := ast.AsWritableTable(graph.Catalog().FindStored(ident.KindTable, table.StoredAs()))
	if def == nil || model.LoggedTableOf(def).ID != model.LoggedTableOf(table).ID {
		return nil
	}
	return def
}

// Sources returns the result of the function Sources for the relations that the statement reads.
func (s *Statement) Sources() []ast.Definition { return Sources(s.graph, s.reads) }

// ChangesTableOf reports whether the statement writes to a table that an earlier graph also has.
func (s *Statement) ChangesTableOf(earlier *model.Graph) bool {
	return slices.ContainsFunc(s.targets, func(t *table) bool { return SameTable(earlier, t.definition) != nil })
}
